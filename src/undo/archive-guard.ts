import { revisionOf } from '../backup/log/full.ts';
import { findAncestry, withAllFulls } from '../backup/restore/ancestry.ts';
import { whyBeyondArchive } from '../backup/restore/archive-end.ts';
import { findFreshStart } from '../backup/restore/earlier-epochs.ts';
import type { RestorePlan } from '../backup/restore/restore-plan.ts';
import { parseTarget } from '../backup/restore/restore-target.ts';
import { command, sentences } from '../base/message.ts';
import type { Clock } from '../base/ports.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { Reading } from './history/changes.ts';
import type { History } from './history/history.ts';
import { UndoError } from './undo-error.ts';

/* Only the archive itself can say what it holds, because the command may have been given an old copy. */

export interface ArchiveView {
  readonly archive: Pick<PublishedArchive, 'id' | 'state' | 'archivedRevision'> | null;
}

/** Whether a cluster continues an epoch of the archive (rule F2). */
export type Continuity =
  | { readonly kind: 'same' }
  | { readonly kind: 'unchecked' | 'other'; readonly reason: string };

/** Who knows which archive is the cluster's. */
export type TargetKind =
  | { readonly kind: 'scheduled' }
  /** An etcd without a scheduler can only be compared with an epoch. `null` means the newest. */
  | {
      readonly kind: 'external';
      checkContinuity(reading: Reading, epoch: number | null): Promise<Continuity>;
    };

export interface ArchiveGuard {
  readonly history: History;
  /** Whether the cluster writes to this archive. */
  readonly isOwnArchive: boolean;
  readonly view: () => Promise<ArchiveView>;
  readonly target: TargetKind;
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

/** Returns why nothing may be overwritten in a cluster that has no scheduler, or `null` if it may (rule F5). */
export async function whyNoOverwrite(known: bigint, guard: ArchiveGuard): Promise<string | null> {
  if (!guard.isOwnArchive)
    return (await whyNotContinued(guard)) ?? 'the archive has only just begun to follow this cluster';

  try {
    await awaitArchived(known, guard, 'so no follower seems to keep it up to date');
  } catch (error) {
    if (error instanceof UndoError) return error.message;
    throw error;
  }
  return await whyNotContinued(guard);
}

/** Somebody may have restored or replaced the cluster while a question waited for its answer. */
export async function checkStillContinued(guard: ArchiveGuard): Promise<void> {
  const why = await whyNotContinued(guard);
  if (why !== null)
    throw new UndoError('not-archived', why, { hint: 'Run this command again for a new preview.' });
}

/** The newest epoch must have the values that are overwritten. The past ones may come from any epoch. */
async function whyNotContinued({ target, history }: ArchiveGuard): Promise<string | null> {
  if (target.kind === 'scheduled') return null;

  const { epoch } = (await findAncestry(history.archive, null, history.signal)).epoch.document;
  const found = await target.checkContinuity(history, epoch);
  if (found.kind === 'same') return null;

  const verdict = found.kind === 'other' ? 'does not continue' : 'is not known to continue';
  return `the cluster ${verdict} epoch ${epoch} of this archive: ${found.reason}`;
}

/** An undo spares the keys that were written after `until`, and knows them by their revisions. */
export async function whyUntilIsAmbiguous(
  point: RestorePlan,
  until: bigint,
  { archive, signal }: Reading,
): Promise<string | null> {
  const newest = await findAncestry(archive, null, signal);
  const start = findFreshStart(newest);
  if (start === null || start.epoch <= point.ancestry.epoch.document.epoch) return null;

  const { fulls } = await withAllFulls(archive, newest, signal);
  if (fulls.every((full) => revisionOf(full) >= until)) return null;
  return `epoch ${start.epoch} uses the revisions before --until again, so its writes cannot be told from those to undo`;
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
        hint: sentences`Nothing was changed. Check that --archive is not an old copy, and see ${command('backup status')}.`,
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
