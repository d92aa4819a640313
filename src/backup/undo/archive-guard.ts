import type { Clock } from '../../base/ports.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import { whyBeyondArchive } from '../history/archive-end.ts';
import type { History } from '../history/history.ts';
import { findAncestry } from '../restore/ancestry.ts';
import type { RestorePlan } from '../restore/restore-plan.ts';
import { parseTarget } from '../restore/restore-target.ts';
import { UndoError } from './undo-error.ts';

/* Only the archive itself can say what it holds, because the command may have been given an old copy. */

export interface ArchiveView {
  readonly archive: Pick<PublishedArchive, 'id' | 'state' | 'archivedRevision'> | null;
}

export interface ArchiveGuard {
  readonly history: History;
  /** Whether the cluster writes to this archive. */
  readonly isOwnArchive: boolean;
  readonly view: () => Promise<ArchiveView>;
  readonly clock: Clock;
  readonly remark: (text: string) => void;
}

const WAIT_MS = 10_000;
/** A working archiver may buffer revisions for up to a minute. */
const BUFFERED_MS = 70_000;
const POLL_MS = 500;

/** Plans a moment once the archive is known to cover it. `known` is the cluster's revision. */
export async function coveredPoint(
  { moment, epoch }: { readonly moment: string; readonly epoch: number | undefined },
  known: bigint,
  guard: ArchiveGuard,
): Promise<RestorePlan> {
  const { history, isOwnArchive } = guard;
  const target = parseTarget(moment);
  if (!isOwnArchive) return await history.plan(moment, epoch);
  return await awaitArchive(known, guard, async () => {
    const { head, epoch: newest } = await findAncestry(history.archive, null, history.signal);
    const isNewest = (number = newest.document.epoch): boolean => number === newest.document.epoch;
    if (target.kind === 'revision' && isNewest(epoch) && head < target.revision && target.revision <= known)
      return `the archive ends at revision ${head}, before revision ${target.revision}`;
    const point = await history.plan(moment, epoch);
    return (
      (isNewest(point.ancestry.epoch.document.epoch) ? whyBeyondArchive(target, point, known) : null) ?? point
    );
  });
}

/** Resolves once the log has a revision of the cluster. Another cluster's archive is taken as it is. */
export async function awaitRevision(known: bigint, guard: ArchiveGuard): Promise<void> {
  if (guard.isOwnArchive) await coveredPoint({ moment: String(known), epoch: undefined }, known, guard);
}

/**
 * Resolves once the archive can restore the values that the cluster had at revision `known`.
 * @param lost ends the message of a refusal
 */
export async function awaitArchived(known: bigint, guard: ArchiveGuard, lost: string): Promise<void> {
  if (!guard.isOwnArchive) {
    throw new UndoError('not-archived', `the cluster does not write to this archive, ${lost}`, {
      hint: 'Nothing was changed. Only missing keys can come back from this archive.',
    });
  }
  await awaitArchive(known, guard, async () => {
    const end = await guard.history.plan('head', undefined);
    return end.revision >= known
      ? end
      : `the archive ends at revision ${end.revision}, but the cluster is at revision ${known}, ${lost}`;
  });
}

/** @param look resolves with a point, or with the reason to wait */
async function awaitArchive(
  known: bigint,
  { history: { signal }, clock, remark, view }: ArchiveGuard,
  look: () => Promise<RestorePlan | string>,
): Promise<RestorePlan> {
  const startMs = clock.monotonicMs();
  let limitMs = WAIT_MS;
  for (let found = await look(), isFirst = true; ; found = await look(), isFirst = false) {
    if (typeof found !== 'string') return found;
    const waitedMs = clock.monotonicMs() - startMs;
    if (waitedMs >= limitMs) {
      throw new UndoError('not-archived', found, {
        hint: 'Nothing was changed. Check that --archive is not an old copy, and see etcd-mesos backup status.',
      });
    }
    if (isFirst) remark('Waiting for the archive to catch up with the cluster.');
    const { archive } = await view();
    if (archive?.state === 'following' && BigInt(archive.archivedRevision) < known)
      limitMs = Math.min(waitedMs + WAIT_MS, BUFFERED_MS);
    await clock.sleep(POLL_MS, signal);
    signal.throwIfAborted();
  }
}
