import { backoffMs } from '../../base/backoff.ts';
import { type DraftSeat, evidenceOf, freshStatus, type Pass, viewOf } from '../pass.ts';
import { needsDownload } from './failing-launches.ts';

/** `--volume-timeout` if the seat's task has terminated, otherwise `--unreachable-timeout`. */
export function timeoutMsOf({ spec }: Pass, { taskEnd }: DraftSeat): number {
  const hasTerminated = taskEnd?.standing === 'ended' || taskEnd?.standing === 'never-ran';
  return hasTerminated ? spec.volumeTimeoutMs : spec.unreachableTimeoutMs;
}

export const hasTimedOut = (pass: Pass, seat: DraftSeat): boolean => seat.absentMs >= timeoutMsOf(pass, seat);

/**
 * Whether the supervisor responds or may still return. The scheduler stops expecting it once the seat is abandoned or
 * times out.
 */
export function isAwaited(pass: Pass, seat: DraftSeat): boolean {
  return freshStatus(pass, seat) !== null || (seat.lost === null && !hasTimedOut(pass, seat));
}

/** Mesos sends no update while a task downloads. The scheduler asks, and has its answer within this time. */
const UNREPORTED_MS_MAX = 15_000;

/**
 * Whether the seat's task is within `--launch-timeout`, and its supervisor has not responded yet. Such a task is slow,
 * not dead. Nothing may kill it for its silence, or stop waiting for it.
 */
export function isLaunching(pass: Pass, seat: DraftSeat): boolean {
  const view = viewOf(pass, seat);
  if (seat.taskEnd !== null || view?.status?.task === seat.task) return false;
  const evidence = evidenceOf(pass, seat.task);
  if (evidence !== undefined && evidence.kind !== 'alive') return false;
  const limitMs = Math.min(pass.spec.launchTimeoutMs, evidence === undefined ? UNREPORTED_MS_MAX : Infinity);
  // The failed polls limit the wait if the task was launched by a scheduler whose clock is ahead.
  return Math.max(pass.seen.wallMs - seat.launchedAtMs, view?.failingMs ?? 0) < limitMs;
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
