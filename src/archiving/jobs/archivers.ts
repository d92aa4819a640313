import { type Archiver, startArchiver } from '../../backup/archiver/archiver.ts';
import type { ArchiverSource, ArchiverTarget } from '../../backup/archiver/archiver-options.ts';
import { orAborted, withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import type { OpenedArchive } from '../host.ts';
import type { Location } from '../location.ts';

/* What the jobs `archive` and `feed` share. */

/** How long to wait for a stopping archiver to flush its buffered data. */
const SETTLE_MS = 10_000;

/** @param own what depends on the job */
export function startArchiverIn(
  location: Location,
  { archive, epoch, generation, restoredAt, headStart, admitFull }: OpenedArchive,
  own: Pick<ArchiverTarget, 'writer' | 'spool' | 'onLocked' | 'onMissing'>,
  signal: AbortSignal,
): Archiver {
  signal.throwIfAborted();
  const { access, passes, fulls, spare, testsAtOnce, clock, ids, log: logger } = location.shared;
  const { connect, createSnapshotFile, fullSchedule } = access;
  const { limits } = location.place.access;

  const members: ArchiverSource['members'] = () => Promise.resolve(passes.members);
  const source = { members, connect, spare, createSnapshotFile, restoredAt, headStart };
  const target = { archive, epoch, generation, admitFull, ...own };
  const firstTest = restoredAt === undefined ? { testsAtOnce } : { onFirstFull: fulls.add };
  const policy = { ...location.policyFor(archive), ...firstTest, fullSchedule, repeats: fulls.repeats };

  return startArchiver({ source, target, policy, limits, clock, ids, logger }, signal);
}

/** Waits for the archiver to stop. Once `signal` aborts, the wait is limited to {@link SETTLE_MS}. */
export async function endOf(archiver: Archiver, clock: Clock, signal: AbortSignal): Promise<void> {
  try {
    await orAborted(signal, archiver.ended);
  } catch (error) {
    if (!signal.aborted) throw error;
    await withDeadline(clock, SETTLE_MS, new AbortController().signal, async () => await archiver.ended);
  }
}
