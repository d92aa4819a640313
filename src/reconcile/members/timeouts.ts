import { backoffMs } from '../../base/backoff.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';

/** Whether the seat has been unavailable for longer than `--unreachable-timeout` or `--volume-timeout`. */
export function hasTimedOut({ spec }: Pass, { taskEnd, absentMs }: DraftSeat): boolean {
  const isOver = taskEnd?.standing === 'ended' || taskEnd?.standing === 'never-ran';
  return absentMs >= (isOver ? spec.volumeTimeoutMs : spec.unreachableTimeoutMs);
}

/** Whether the supervisor is responding or may still return, meaning its seat is neither abandoned nor timed out. */
export function isAwaited(pass: Pass, seat: DraftSeat): boolean {
  return freshStatus(pass, seat) !== null || (seat.lost === null && !hasTimedOut(pass, seat));
}

/** Maximum relaunch backoff. The shorter limit applies while the cluster has no quorum. */
const NEEDED_RELAUNCH_MS_MAX = 60_000;
const SPARE_RELAUNCH_MS_MAX = 600_000;

/** Returns the remaining delay before a terminated task is relaunched, or 0 to relaunch it now. */
export function relaunchWaitMs(pass: Pass, seat: DraftSeat, hasQuorum: boolean): number {
  if (seat.taskEnd === null) return 0;
  const longestMs = hasQuorum ? SPARE_RELAUNCH_MS_MAX : NEEDED_RELAUNCH_MS_MAX;
  // The first failed launch is retried immediately.
  const delayMs = backoffMs(seat.quickEnds - 1, 1000, longestMs);
  const waitedMs = pass.seen.wallMs - seat.taskEnd.atMs;
  // If the wall clock has jumped back to before the task terminated, relaunch immediately.
  return waitedMs >= 0 && waitedMs < delayMs ? delayMs - waitedMs : 0;
}
