import { describeError } from '../../base/errors.ts';
import type { ArchivePoint } from '../../protocol/recovery/jobs.ts';
import type { Archive } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { whyBeyondArchive } from '../restore/archive-end.ts';
import { fullsToTry, planRestore } from '../restore/restore-plan.ts';
import { targetOf } from '../restore/restore-target.ts';
import { ArchivedHistory } from './archived-history.ts';
import { checkVersion } from './suitability.ts';
import { isDataError } from './unusable-source.ts';

/**
 * Reads and checks everything that a restore to `point` needs, without storing any of it. Resolves with the reason why
 * the point cannot be restored, or with `null`. Rejects if the store fails.
 * @param options.etcdVersions the versions that the members run
 * @param options.knownRevision the highest revision that a member has reported in the point's epoch
 */
export async function whyUnreadable(
  archive: Archive,
  point: ArchivePoint,
  options: {
    readonly etcdVersions: readonly string[];
    readonly knownRevision: bigint;
    readonly nowMs: number;
    readonly signal: AbortSignal;
  },
): Promise<string | null> {
  const { etcdVersions, knownRevision, nowMs, signal } = options;
  const notes: string[] = [];
  try {
    const parsed = targetOf(point);
    const plan = await planRestore(archive, parsed, { epoch: point.epoch, nowMs, signal });
    const beyond = whyBeyondArchive(parsed, plan, knownRevision);
    if (beyond !== null) return beyond;
    const { ancestry, revision } = plan;
    const history = new ArchivedHistory(archive, ancestry, (note) => notes.push(note), signal);
    for await (const full of fullsToTry(plan)) {
      if (!(await isReadable(history, full, etcdVersions))) continue;
      let reached = revisionOf(full);
      for await (const { revisions } of history.changes(reached, revision))
        reached += BigInt(revisions.length);
      if (reached === revision) return null;
      // Older backups need the same part of the log.
      break;
    }
  } catch (error) {
    if (!isDataError(error)) throw error;
    return describeError(error);
  }
  return [...new Set([notes[0], notes.at(-1)])].join(' ');
}

async function isReadable(
  history: ArchivedHistory,
  full: Full,
  etcdVersions: readonly string[],
): Promise<boolean> {
  const checked = await history.inspect(
    full,
    async (backend) => {
      for (const version of etcdVersions) await checkVersion(backend, version);
      return true;
    },
    () => true,
  );
  return checked !== null;
}
