import { isDamage } from '../../backup/errors.ts';
import { logPrefix, segmentKey, sequenceOf } from '../../backup/format/object-keys.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { findLogEnd } from '../../backup/log/log-end.ts';
import { segmentItems, sizeOf } from '../../backup/log/log-segments.ts';
import { findAncestry } from '../../backup/restore/ancestry.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { planRestore, type RestorePlan, restorableRanges } from '../../backup/restore/restore-plan.ts';

/** Plans a restore of everything. If the archive has a hole, rejects with a `RestoreError` that names the revisions. */
export async function planWholeRestore(archive: Archive, signal: AbortSignal): Promise<RestorePlan> {
  const plan = await planRestore(archive, { kind: 'head' }, { nowMs: Date.now(), signal }).catch(
    async (cause: unknown) => {
      if (!(cause instanceof RestoreError)) throw cause;
      const ancestry = await findAncestry(archive, null, signal);
      const reached = (await restorableRanges(archive, ancestry, signal)).at(-1)?.to;
      if (reached === undefined || reached >= ancestry.head) throw cause;
      const lost = `revisions ${reached + 1n} to ${ancestry.head} cannot be reached, because the log has a hole`;
      throw new RestoreError('unreachable', lost, { cause });
    },
  );
  const cutOff = await findCutOff(archive, plan, signal);
  if (cutOff !== null) throw new RestoreError('unreachable', cutOff);
  return plan;
}

/**
 * A restore takes a missing segment or a damaged frame for the end of the log, and succeeds. This function says which
 * revisions that would cost, or returns `null` if the log really ends there.
 */
async function findCutOff(
  archive: Archive,
  { ancestry: { epoch }, revision }: RestorePlan,
  signal: AbortSignal,
): Promise<string | null> {
  const { epoch: number } = epoch.document;
  const { nextSequence, tornTail } = await findLogEnd(archive, epoch, signal);
  if (tornTail?.damage != null) return `the revisions after ${revision} cannot be read: ${tornTail.damage}`;
  const next = segmentKey(number, nextSequence);
  let last = 0;
  for await (const { key } of archive.store.list(logPrefix(number), { after: next, signal })) {
    last = sequenceOf(key) ?? last;
  }
  // The scheduler may have gone on writing.
  if (last === 0 || (await sizeOf(archive, next, signal)) !== null) return null;
  let highest: bigint | null = null;
  try {
    for await (const { lastRevision } of segmentItems(archive, epoch, last, signal)) highest = lastRevision;
  } catch (error) {
    if (!isDamage(error)) throw error;
  }
  if (highest !== null && highest <= revision) return null;
  return `revisions ${revision + 1n} to ${highest ?? 'the end'} cannot be reached, because ${next} is missing`;
}
