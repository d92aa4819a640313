import type { TaskEnd } from '../../protocol/record/seat.ts';
import { abandonSeat, consequencesOf, type Loss, reinstateSeat } from '../losses.ts';
import { excuseAbsence, hasAnswered, isStuckVoter, timeAbsence } from '../members/absence.ts';
import { lossOfEmptyLearner } from '../members/empty-learner.ts';
import {
  countFailedLaunch,
  forgiveLaunches,
  needsDownload,
  QUICK_END_MS,
} from '../members/failing-launches.ts';
import { findLoss, isVolumeBlank } from '../members/find-loss.ts';
import { isBeingRemoved, type Membership, memberOf, membershipOf } from '../members/membership.ts';
import { amendData, compareLogs, noteData, raiseFloor } from '../members/seat-data.ts';
import { isSilentTooLong } from '../members/silence.ts';
import { hasTimedOut } from '../members/timeouts.ts';
import { type DraftSeat, evidenceOf, freshStatus, type Pass, seatsOf, viewOf } from '../pass.ts';
import { hasQuorum } from '../quorum.ts';
import { hasCurrentData } from '../recovery/fates.ts';
import { hasLeftThisEpoch } from '../recovery/old-sources.ts';
import { launchable } from '../versions/artifacts.ts';

/**
 * How many entries a member's raft log may advance before its position is saved again in the cluster record. This
 * tolerance reduces the number of writes.
 */
const FLOOR_LAG_ENTRIES = 5_000n;

/** Updates the cluster record with the latest state of tasks, agents and volumes. */
export function recordEvidence(pass: Pass): void {
  const membership = membershipOf(pass);
  for (const seat of pass.record.seats) {
    const hadTimedOut = seat.lost === null && hasTimedOut(pass, seat);
    recordTaskState(pass, membership, seat);
    recordStart(pass, seat);
    recordStatus(pass, seat);
    reinstateIfIntact(pass, membership, seat);
    const mayAbandon = mayBeAbandoned(pass, membership, seat);
    // Reset `absentMs` if the seat timed out while the cluster had no quorum. Without this reset, the last member to
    // return from an outage would be replaced as soon as quorum is restored.
    const isSpared = mayAbandon && hadTimedOut && evidenceOf(pass, seat.task)?.kind !== 'alive';
    if (isSpared) excuseAbsence(seat);
    abandonIfLost(pass, membership, mayAbandon, seat);
  }
  for (const leaving of pass.record.leaving) recordTaskState(pass, membership, leaving.seat);
  for (const { seat } of pass.record.oldDisks) {
    // Do not let `absentMs` grow. Otherwise, an old disk that never returns would cause a write to the record every
    // second.
    const { absentMs } = seat;
    recordTaskState(pass, membership, seat);
    excuseAbsence(seat, absentMs);
  }
}

function recordTaskState(pass: Pass, membership: Membership | null, seat: DraftSeat): void {
  const { mesos } = pass.seen;
  const evidence = evidenceOf(pass, seat.task);
  // Ignore task states from an earlier subscription. They are stale and have already been recorded.
  if (!mesos.subscribed || evidence === undefined || mesos.unanswered.has(seat.task)) return;
  switch (evidence.kind) {
    case 'alive':
      // The task is alive, so discard an earlier terminal status unless the executor or agent confirmed it. The master
      // can report a false terminal status if it receives a launch twice and rejects the duplicate.
      if (seat.taskEnd?.standing !== 'ended') seat.taskEnd = null;
      if (seat.taskEnd === null) {
        timeAbsence(pass, membership, seat, evidence.kind);
        if (seat.absentMs === 0) reinstateIfReturned(pass, seat);
      }
      return;
    case 'unreachable':
      timeAbsence(pass, membership, seat, evidence.kind);
      if (hasBrokenSilence(pass, seat)) reinstateIfReturned(pass, seat);
      return;
    case 'over':
      if (seat.taskEnd === null || outranks(evidence.end, seat.taskEnd)) {
        if (seat.taskEnd === null && isFailedLaunch(pass, seat, evidence.end)) countFailedLaunch(seat);
        // Restart the timeout. The agent must be back, because it reported the exit. It will soon offer a disk that the
        // cluster needs.
        if (pass.record.outage !== null && evidence.end.source !== 'SOURCE_MASTER') excuseAbsence(seat);
        seat.taskEnd = evidence.end;
        raiseFloor(pass, seat, 0n);
      }
      timeAbsence(pass, membership, seat, evidence.kind);
      if (mesos.offered.get(seat.id)?.volume === true) reinstateIfReturned(pass, seat);
      return;
  }
}

/** A member that was given up for its silence may answer long before its agent has found back to the master. */
function hasBrokenSilence(pass: Pass, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  const isEarly = seat.lost?.cause === 'unreachable' && !hasTimedOut(pass, seat);
  return isEarly && status !== null && hasAnswered(status);
}

/** An unusable copy on the volume counts as a failed launch only if the next task has nothing to download. */
function isFailedLaunch(pass: Pass, seat: DraftSeat, end: TaskEnd): boolean {
  if (hasRun(pass, seat, end)) return false;
  return !needsDownload(end) || 'objection' in launchable(pass, seat.pinned);
}

/** Whether the launch succeeded, meaning that etcd responded and the task did not exit right away. */
function hasRun(pass: Pass, seat: DraftSeat, { atMs }: TaskEnd): boolean {
  const status = viewOf(pass, seat)?.status ?? null;
  const livedMs = atMs - seat.launchedAtMs;
  const isBrief = livedMs >= 0 && livedMs < QUICK_END_MS;
  return !isBrief && status?.task === seat.task && hasAnswered(status);
}

/** Reinstates an abandoned seat whose task or volume has reappeared, unless its last launch failed. */
function reinstateIfReturned(pass: Pass, seat: DraftSeat): void {
  if (consequencesOf(seat)?.takenBackOn !== 'return' || seat.quickEnds > 0) return;
  if (seat.data?.formerHost !== undefined || pass.seen.mesos.offered.get(seat.id)?.elsewhere !== undefined)
    return;
  if (!isBeingRemoved(pass, seat)) reinstateSeat(seat);
}

/**
 * Reinstates an abandoned seat if its data turns out to be intact and its member has not been replaced. For example, an
 * older supervisor may have mistaken an unknown file for corruption.
 */
function reinstateIfIntact(pass: Pass, membership: Membership | null, seat: DraftSeat): void {
  if (consequencesOf(seat)?.takenBackOn !== 'sound-data' || pass.record.epoch.phase !== 'formed') return;
  if (!hasIntactData(pass, seat) || isBeingRemoved(pass, seat)) return;
  if (membership !== null && memberOf(membership, seat) === undefined) return;
  const hasOther = seatsOf(pass, seat.slot).some(
    (other) => other.id !== seat.id && other.lost === null && other.data?.started === true,
  );
  if (!hasOther) reinstateSeat(seat);
}

/** Whether the volume holds this member's data, and the data reaches the member's floor (invariant S4). */
function hasIntactData(pass: Pass, seat: DraftSeat): boolean {
  const { data } = seat;
  const status = freshStatus(pass, seat);
  const identity = status?.identity ?? null;
  if (status === null || identity === null || data === null || !data.started || !identity.started)
    return false;
  if (status.dataProblem !== null || status.phase === 'failed' || status.phase === 'removed') return false;
  if (status.lostFiles !== undefined) return false;
  if (identity.epoch !== data.epoch || identity.attempt !== data.attempt) return false;
  const { clusterId } = pass.record.epoch;
  if (identity.clusterId !== null && identity.clusterId !== clusterId) return false;
  if (identity.memberId !== null && data.memberId !== null && identity.memberId !== data.memberId)
    return false;
  return data.floor === null || (status.floor !== null && compareLogs(data.floor, status.floor) <= 0);
}

function outranks(next: TaskEnd, previous: TaskEnd): boolean {
  return previous.standing === 'asserted' && next.standing !== 'asserted';
}

/** A record from a backup may be older than the orders that have prepared and started a member. The volume knows. */
function recordStart(pass: Pass, seat: DraftSeat): void {
  const status = freshStatus(pass, seat);
  if (status === null || pass.record.epoch.phase !== 'formed' || !hasCurrentData(pass, status)) return;

  if (seat.data !== null) amendData(seat, { started: true });
  else if (!hasLeftThisEpoch(pass, seat)) noteData(pass, seat);
}

function recordStatus(pass: Pass, seat: DraftSeat): void {
  const status = freshStatus(pass, seat);
  const { data } = seat;
  if (status === null || data === null) return;
  const { identity } = status;
  const same = identity !== null && identity.epoch === data.epoch && identity.attempt === data.attempt;
  if (same && data.memberId === null && identity.memberId !== null && pass.record.epoch.phase === 'formed') {
    amendData(seat, { memberId: identity.memberId });
  }
  if (hasAnswered(status)) forgiveLaunches(seat);
  raiseFloor(pass, seat, FLOOR_LAG_ENTRIES);
}

/**
 * Whether a seat may be abandoned even though its disk still exists. While the cluster has no quorum, seats with data
 * are kept, because recovery may need that data. While a cluster is being adopted, all seats are kept, because the
 * contents of their volumes are still unknown.
 */
function mayBeAbandoned(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  const { phase } = pass.record.epoch;
  // A member list may be seconds older than an outage, and a disk that is not mounted yet shows at once.
  const lacksQuorum = membership === null || (isVolumeBlank(pass, seat) && !hasQuorum(membership.set));
  const isNeeded = phase === 'formed' && lacksQuorum && seat.data?.started === true;
  return phase !== 'adopting' && !isNeeded;
}

function abandonIfLost(
  pass: Pass,
  membership: Membership | null,
  mayAbandon: boolean,
  seat: DraftSeat,
): void {
  const { isProvisional = true, mayServe } = consequencesOf(seat) ?? {};
  // A member that was only to leave is awaited in an outage, until its agent is known to be gone.
  if (!isProvisional && !(mayServe && membership === null && pass.seen.mesos.agentsGone.has(seat.agentId)))
    return;
  const found =
    lossOfEmptyLearner(pass, membership, seat) ??
    findLoss(pass, seat, mayAbandon) ??
    (mayAbandon ? lossBesideQuorum(pass, membership, seat) : null);
  if (found !== null) abandonSeat(seat, found);
}

function lossBesideQuorum(pass: Pass, membership: Membership | null, seat: DraftSeat): Loss | null {
  if (!isSilentTooLong(pass, membership, seat)) return lossIfStuck(pass, membership, seat);

  const seconds = Math.round((viewOf(pass, seat)?.failingMs ?? 0) / 1000);
  return {
    cause: 'unreachable',
    message: `${seat.hostname} has been silent for ${seconds} s, and is unreachable from the master`,
  };
}

/** The cause `task-gone` makes the successor avoid the agent, and takes the seat back if the member serves again. */
function lossIfStuck(pass: Pass, membership: Membership | null, seat: DraftSeat): Loss | null {
  if (!hasTimedOut(pass, seat) || !isStuckVoter(pass, membership, seat)) return null;
  const seconds = Math.round(seat.absentMs / 1000);
  return {
    cause: 'task-gone',
    message: `etcd on ${seat.hostname} has been unable to serve for ${seconds} s`,
  };
}
