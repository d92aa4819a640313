import { backoffMs } from '../../base/backoff.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import { needsDownload } from './failing-launches.ts';

/** Whether the seat has been unavailable for longer than `--unreachable-timeout` or `--volume-timeout`. */
export function hasTimedOut({ spec }: Pass, { taskEnd, absentMs }: DraftSeat): boolean {
  const hasTerminated = taskEnd?.standing === 'ended' || taskEnd?.standing === 'never-ran';
  return absentMs >= (hasTerminated ? spec.volumeTimeoutMs : spec.unreachableTimeoutMs);
}

/**
 * Whether the supervisor responds or may still return. The scheduler stops expecting it once the seat is abandoned or
 * times out.
 */
export function isAwaited(pass: Pass, seat: DraftSeat): boolean {
  return freshStatus(pass, seat) !== null || (seat.lost === null && !hasTimedOut(pass, seat));
}

/** Maximum relaunch backoff. The shorter limit applies while the cluster has no quorum. */
const NO_QUORUM_RELAUNCH_MAX_MS = 60_000;
const RELAUNCH_MAX_MS = 600_000;

/** Returns the remaining delay before a terminated task is relaunched, or 0 to relaunch it now. */
export function relaunchWaitMs(pass: Pass, seat: DraftSeat, hasQuorum: boolean): number {
  if (seat.taskEnd === null || needsDownload(seat.taskEnd)) return 0;
  const longestMs = hasQuorum ? RELAUNCH_MAX_MS : NO_QUORUM_RELAUNCH_MAX_MS;
  // The first failed launch is retried immediately.
  const delayMs = backoffMs(seat.quickEnds - 1, 1000, longestMs);
  const waitedMs = pass.seen.wallMs - seat.taskEnd.atMs;
  // If the wall clock has jumped back to before the task terminated, relaunch immediately.
  return waitedMs >= 0 && waitedMs < delayMs ? delayMs - waitedMs : 0;
}
