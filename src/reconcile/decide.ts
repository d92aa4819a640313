import { isClusterChange } from '../protocol/orders.ts';
import { type ClusterRecord, isUninstalling } from '../protocol/record/cluster-record.ts';
import { adopt } from './cluster/adopting.ts';
import { continueDisruption } from './cluster/disruption.ts';
import { form } from './cluster/formation.ts';
import { moveFromMaintenance } from './cluster/maintenance.ts';
import { repair, returnUnusedSeats } from './cluster/repair.ts';
import { keepMembersRunning } from './cluster/running-members.ts';
import { applySize } from './cluster/scaling.ts';
import { continueUninstall, explainRequest } from './cluster/uninstall.ts';
import type { Action, Decision, Want } from './decision.ts';
import { objectionByAuthentication } from './members/etcd-authentication.ts';
import { recordEvidence } from './members/evidence.ts';
import { healthOf, type Membership, memberStatesOf, membershipOf } from './members/membership.ts';
import { updateNameTasks } from './members/name-tasks.ts';
import { correctOlderCopy } from './members/older-record.ts';
import { removeUnknown, unknownMembers } from './members/unknown-tasks.ts';
import type { Observation, Spec } from './observation.ts';
import {
  block,
  type DraftSeat,
  freshStatus,
  isAwaited,
  order,
  type Pass,
  seatById,
  seatsOf,
  startPass,
} from './pass.ts';
import { quorumOf } from './quorum.ts';
import { compactExpired } from './space/compaction.ts';
import { maintainSpace } from './space/space.ts';
import { rollOut } from './updates/rollout.ts';

/**
 * Decides what to do next, and why, from what is asked for, recorded and observed. Pure: the same three values give the
 * same decision, so it may be repeated after a crash at any point.
 */
export function decide(spec: Spec, record: ClusterRecord, seen: Observation): Decision {
  const pass = startPass(spec, record, seen);
  correctOlderCopy(pass);
  recordEvidence(pass);
  if (isUninstalling(pass.record)) return decideUninstall(pass);
  const forming = pass.record.epoch.phase !== 'formed';
  // An old copy of the record may say that the cluster is still to be formed while it runs: then nothing begins.
  const overtaken = forming && unknownMembers(pass).length > 0;
  if (forming && !overtaken) formOrAdopt(pass);
  const membership = membershipOf(pass);
  const objection = objectionByAuthentication(pass);
  // Changes that etcd would refuse are neither begun nor continued.
  const changeable = objection === null ? membership : null;
  if (objection !== null) block(pass, 'needs-user', null, `${objection}; until then no member is changed`);
  if (!overtaken) applySize(pass, changeable);
  if (!forming) {
    moveFromMaintenance(pass, changeable);
    maintainSpace(pass, changeable);
    if (changeable !== null) compactExpired(pass, changeable);
    if (changeable !== null) repair(pass, changeable);
    else {
      returnUnusedSeats(pass, null);
      if (objection === null) block(pass, 'no-quorum', null, NO_QUORUM);
    }
  }
  continueDisruption(pass, membership);
  if (!forming) rollOut(pass, membership);
  if (!overtaken) keepMembersRunning(pass, membership);
  updateNameTasks(pass, membership);
  removeUnknown(pass, membership);
  explainRequest(pass, membership);
  return decisionOf(pass, { actions: permittedActions(pass), membership, givenUp: false });
}

function decideUninstall(pass: Pass): Decision {
  const membership = membershipOf(pass);
  const givenUp = continueUninstall(pass);
  updateNameTasks(pass, membership);
  return decisionOf(pass, { actions: pass.actions, membership, givenUp });
}

function decisionOf(
  pass: Pass,
  rest: Pick<Decision, 'actions' | 'givenUp'> & { readonly membership: Membership | null },
): Decision {
  const { actions, givenUp, membership } = rest;
  const members = memberStatesOf(pass, membership);
  return {
    record: pass.record,
    wants: pass.seen.mesos.subscribed ? pass.wants.filter((want) => isReconciled(pass, want)) : [],
    actions,
    blocked: pass.blocked,
    health: healthOf(pass, membership, members),
    members,
    listed: membership,
    fullWanted: pass.fullWanted,
    givenUp,
    wakeMs: pass.wakeMs,
  };
}

function formOrAdopt(pass: Pass): void {
  if (pass.record.epoch.phase === 'adopting') adopt(pass);
  else form(pass);
}

/**
 * A missing task counts only when the master was asked about it, and only that task has to be answered: a new master
 * says nothing about agents that have not registered with it yet, for ten minutes.
 */
function isReconciled(pass: Pass, want: Want): boolean {
  const { unanswered, agentsGone } = pass.seen.mesos;
  switch (want.kind) {
    case 'place':
      return seatsOf(pass, want.slot).every(
        (seat) => !unanswered.has(seat.task) || agentsGone.has(seat.agentId),
      );
    case 'relaunch':
      return !unanswered.has(seatById(pass, want.seat)?.task ?? '');
    case 'name': {
      const seat = seatById(pass, want.seat);
      return !unanswered.has(seat?.task ?? '') && !unanswered.has(seat?.nameTask?.task ?? '');
    }
    case 'release': {
      const leaving = pass.record.leaving.find(({ seat }) => seat.id === want.seat)?.seat;
      if (leaving === undefined) return unanswered.size === 0;
      return !unanswered.has(leaving.task) && !unanswered.has(leaving.nameTask?.task ?? '');
    }
  }
}

const NO_QUORUM = 'no member completes a linearizable read: the membership is left as it is';

/**
 * A new leader gives orders only when a majority of the supervisors that hold data has its generation. The others get
 * it as soon as they answer: until then they would still obey an older leader.
 */
function permittedActions(pass: Pass): Action[] {
  const { generation } = pass.record;
  // A supervisor that was given up, or has been away for long, may never answer again.
  const holders = pass.record.seats.filter((seat) => seat.data?.started === true && isAwaited(pass, seat));
  const unfenced = holders.filter((seat) => (freshStatus(pass, seat)?.fence.generation ?? 0) < generation);
  if (holders.length === 0 || holders.length - unfenced.length >= quorumOf(holders.length)) {
    for (const seat of unfenced) {
      const isSpokenTo = pass.actions.some((action) => action.kind === 'order' && action.seat.id === seat.id);
      if (!isSpokenTo) fence(pass, seat);
    }
    return withOneClusterChange(pass.actions);
  }
  pass.actions.splice(0, pass.actions.length, ...pass.actions.filter((action) => action.kind !== 'order'));
  for (const seat of unfenced) fence(pass, seat);
  block(pass, 'taking-over', null, 'waits for a majority of the supervisors to take the new generation');
  return pass.actions;
}

function fence(pass: Pass, seat: DraftSeat): void {
  if (freshStatus(pass, seat) === null) return;
  order(pass, seat, { kind: 'fence', args: {} }, `generation ${pass.record.generation} leads now`);
}

/** S2 is checked once more on the finished decision: it has at most one order that changes the cluster. */
function withOneClusterChange(actions: readonly Action[]): Action[] {
  let taken = false;
  return actions.filter((action) => {
    if (action.kind !== 'order' || !isClusterChange(action.body)) return true;
    const first = !taken;
    taken = true;
    return first;
  });
}
