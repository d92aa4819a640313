import type { Archive } from '../../backup/log/archive.ts';
import { findLogEnd } from '../../backup/log/log-end.ts';
import { findAncestry } from '../../backup/restore/ancestry.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { lastRestorable, planRestore, type RestorePlan } from '../../backup/restore/restore-plan.ts';

/** Plans a restore of everything. If the archive has a hole, rejects with a `RestoreError` that names the revisions. */
export async function planWholeRestore(archive: Archive, signal: AbortSignal): Promise<RestorePlan> {
  const plan = await planRestore(archive, { kind: 'head' }, { nowMs: Date.now(), signal }).catch(
    async (cause: unknown) => {
      if (!(cause instanceof RestoreError)) throw cause;
      const ancestry = await findAncestry(archive, null, signal);
      const reached = (await lastRestorable(archive, ancestry, signal))?.to;
      if (reached === undefined || reached >= ancestry.head) throw cause;
      const lost = `revisions ${reached + 1n} to ${ancestry.head} cannot be reached, because the log has a hole`;
      throw new RestoreError('unreachable', lost, { cause });
    },
  );
  // A restore takes a damaged frame for the end of the log.
  const damage = (await findLogEnd(archive, plan.ancestry.epoch, signal)).tornTail?.damage ?? null;
  if (damage !== null)
    throw new RestoreError('unreachable', `the revisions after ${plan.revision} cannot be read: ${damage}`);
  return plan;
}
