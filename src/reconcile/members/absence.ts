import type { MemberStatus } from '../../protocol/member-status.ts';
import type { TaskEvidence } from '../observation.ts';
import { type DraftSeat, freshStatus, type Pass, viewOf } from '../pass.ts';
import { isEmptyLearner } from './empty-learner.ts';
import { isDisabled } from './failing-launches.ts';
import { isRolledBackToEmpty } from './find-loss.ts';
import { type Membership, memberOf } from './membership.ts';
import { relaunchWaitMs } from './timeouts.ts';

/*
 * Keeps `seat.absentMs`, the one timer behind every replacement that rests on a timeout. It grows only on fresh evidence
 * that the member is of no use, ends on evidence that it is of use, and otherwise stands still (rule E8).
 */

export function timeAbsence(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  task: TaskEvidence['kind'],
): void {
  const isAbsent =
    task === 'unreachable' ||
    (task === 'over' ? isVolumeAway(pass, membership, seat) : isEtcdAway(pass, membership, seat));
  if (isAbsent !== null) seat.absentMs = isAbsent ? seat.absentMs + pass.seen.elapsedMs : 0;
}

/** Other rules can only shorten an absence, so none of them can bring a replacement about. */
export function excuseAbsence(seat: DraftSeat, exceptMs = 0): void {
  seat.absentMs = Math.min(seat.absentMs, exceptMs);
}

/** `null` during the relaunch backoff, in which the scheduler asks for no offers. */
function isVolumeAway(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean | null {
  if (pass.seen.mesos.offered.get(seat.id)?.complete === true) return false;
  return relaunchWaitMs(pass, seat, membership !== null) === 0 || null;
}

/** Whether etcd cannot run or is stuck although its task runs, or `null` if nothing shows either. */
function isEtcdAway(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean | null {
  const view = viewOf(pass, seat);
  const status = view?.status;
  if (status?.task !== seat.task || seat.data?.started !== true) return false;
  if (isEmptyLearner(pass, membership, seat)) return true;
  if (isDisabled(status) || isRolledBackToEmpty(pass, seat, status))
    return freshStatus(pass, seat) !== null || null;
  // During an election, and until a new scheduler has seen the others pass, a stuck member is not to blame.
  if (view?.serving?.isStuck === true && pass.record.outage === null)
    return isStuckVoter(pass, membership, seat) || null;
  // A crash-looping etcd is `running` for a moment after each start.
  return status.phase === 'running' && !hasAnswered(status) ? null : false;
}

/** Whether the voter neither serves nor catches up while a quorum works without it, as with a hung disk. */
export function isStuckVoter(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  const serving = viewOf(pass, seat)?.serving;
  if (membership === null || freshStatus(pass, seat) === null) return false;
  return serving?.isBlamed === true && serving.isStuck && memberOf(membership, seat)?.isLearner === false;
}

/** An authentication error is an answer too. */
export function hasAnswered({ phase, probe, needsUser }: MemberStatus): boolean {
  return phase === 'running' && (probe !== null || needsUser !== null);
}
