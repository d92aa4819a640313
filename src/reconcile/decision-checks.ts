import { compareUint64 } from '../protocol/identifiers.ts';
import { isClusterChange, type OrderBody } from '../protocol/orders.ts';
import { type ClusterRecord, isUninstalling, seatsOf } from '../protocol/record/cluster-record.ts';
import type { Seat } from '../protocol/record/seat.ts';
import type { Action, Decision } from './decision.ts';
import { isVolumeGone, objectionToDestroying, type Target } from './destruction.ts';
import { consequencesOf, isCorrupt } from './losses.ts';
import { hasNeverServed } from './members/empty-learner.ts';
import { isServing, memberOf } from './members/membership.ts';
import type { Observation } from './observation.ts';
import { isSurplus } from './pass.ts';
import { objectionToPromotion, objectionToRemoval, objectionToStoppingVoter } from './quorum.ts';

/*
 * Safety checks that every decision must pass before it is stored and executed. The invariants are defined in
 * docs/contributing/spec/invariants.md. The checks cover only the changes that a decision makes. An existing violation
 * in the cluster record therefore does not block repairs.
 */

/** A decision that is about to be stored. */
export interface Proposal {
  /** The cluster record before the decision. */
  readonly before: ClusterRecord;
  readonly seen: Observation;
  readonly decision: Decision;
  /** The record to store, including the new seats and tasks that were matched to offers. */
  readonly after: ClusterRecord;
}

/** Describes the first invariant that the decision violates, or returns `null` if there is no violation. */
export function violationOf(proposal: Proposal): string | null {
  for (const [invariant, problemOf] of CHECKS) {
    const problem = problemOf(proposal);
    if (problem !== null) return `${invariant}: ${problem}`;
  }
  return null;
}

type Check = (proposal: Proposal) => string | null;

function checkEachOrder(problemOf: (order: Order, proposal: Proposal) => string | null): Check {
  return (proposal) =>
    firstOf(proposal.decision.actions, (action) =>
      action.kind === 'order' ? problemOf(action, proposal) : null,
    );
}
type Order = Extract<Action, { kind: 'order' }>;

function firstOf<T>(values: readonly T[], problemOf: (value: T) => string | null): string | null {
  for (const value of values) {
    const problem = problemOf(value);
    if (problem !== null) return problem;
  }
  return null;
}

const missingReason: Check = ({ decision: { actions, wants, blocked, record } }) => {
  const withoutReason = [...actions, ...wants].find(({ reason }) => reason.trim() === '');
  if (withoutReason !== undefined) return `the ${withoutReason.kind} action has an empty reason field`;
  const unexplained = blocked.find(({ message }) => message.trim() === '');
  if (unexplained !== undefined) return `${JSON.stringify(unexplained)} has no message`;
  return record.intent?.reason.trim() === '' ? `intent ${record.intent.id} has an empty reason field` : null;
};

const unsafeChange = checkEachOrder(({ body }, { decision: { listed, record } }) => {
  if (body.kind !== 'member-add' && body.kind !== 'member-remove' && body.kind !== 'member-promote')
    return null;
  if (listed === null)
    return `a ${body.kind} order would be sent before a quorum has confirmed the member list`;
  if (body.kind === 'member-add') return null;
  const { memberId } = body.args;
  const objection =
    body.kind === 'member-remove'
      ? objectionToRemoval(listed.set, memberId)
      : objectionToPromotion(listed.set, memberId);
  if (objection !== null) return `${body.kind} ${memberId}: ${String(objection)}`;
  const { add, remove } = record.intent ?? { add: null, remove: null };
  if (add === null || remove?.memberId !== memberId) return null;
  const successor = record.seats.find(({ id }) => id === add.seat);
  return successor?.lost === null
    ? null
    : `member ${memberId} would be removed although its replacement has no seat`;
});

const secondChange: Check = ({ decision: { actions } }) => {
  const changes = actions.flatMap((action) =>
    action.kind === 'order' && isClusterChange(action.body) ? [action.body.kind] : [],
  );
  return changes.length > 1 ? `the orders ${changes.join(' and ')} would be sent at the same time` : null;
};

const unexplainedChange = checkEachOrder(({ body }, { decision: { record } }) =>
  isExplained(body, record)
    ? null
    : `the order ${body.kind} ${JSON.stringify(body.args)} is not part of any operation in the cluster record`,
);

function isExplained(body: OrderBody, { intent, disruption, epoch, space }: ClusterRecord): boolean {
  switch (body.kind) {
    case 'start-draft':
      return epoch.phase === 'formed' && epoch.token === body.args.token;
    case 'member-add':
      return intent?.committed === true && intent.add?.peerUrl === body.args.peerUrl;
    case 'member-remove': {
      if (intent === null || !intent.committed) return false;
      const { memberId } = body.args;
      // An intent that adds a learner may remove that learner again. Accept any member ID until the learner's ID is
      // recorded.
      return (
        intent.remove?.memberId === memberId ||
        (intent.add !== null && (intent.add.memberId ?? memberId) === memberId)
      );
    }
    case 'member-promote':
      return intent?.add?.memberId === body.args.memberId;
    case 'member-update':
      return disruption?.kind === 'reconfigure' && disruption.begun && intent === null;
    case 'move-leader':
      return intent !== null || disruption !== null || space?.doubt !== undefined;
    default:
      return true;
  }
}

const earlyPromotion = checkEachOrder(({ body }, { decision: { listed }, seen }) => {
  if (body.kind !== 'member-promote') return null;
  const appliedBy = (memberId: string | null): string[] =>
    [...seen.members.values()].flatMap(({ status }) =>
      status?.probe != null && status.probe.memberId === memberId ? [status.probe.raftAppliedIndex] : [],
    );
  const leader = appliedBy(listed?.leaderId ?? null);
  const isCaughtUp = appliedBy(body.args.memberId).some((own) =>
    leader.some((leaderIndex) => compareUint64(own, leaderIndex) >= 0),
  );
  return isCaughtUp
    ? null
    : `learner ${body.args.memberId} would be promoted before catching up with the leader`;
});

const startOfNonMember = checkEachOrder(({ body, seat }, { decision: { listed } }) => {
  if (body.kind !== 'start' || body.args.mode === 'bootstrap') return null;
  if (listed !== null && memberOf(listed, seat) === undefined)
    return `etcd would be started on seat ${seat.id}, which does not belong to any current etcd member`;
  if (body.args.mode === 'join') return null;
  if (consequencesOf(seat)?.mayStartAgain === false)
    return `etcd would be started on ${seat.id}, which is permanently lost`;
  return body.args.floor === null && seat.data?.floor != null
    ? `etcd would be started on seat ${seat.id} without checking whether its data was rolled back`
    : null;
});

const secondBootstrap = checkEachOrder(({ body, seat }, { decision: { record } }) => {
  if (body.kind === 'prepare') {
    const { data } = record.seats.find(({ id }) => id === seat.id) ?? seat;
    return data?.started === true
      ? `${seat.id} would get an empty data directory although etcd has already run there`
      : null;
  }
  if (body.kind !== 'start' || body.args.mode !== 'bootstrap') return null;
  const { phase, token, members } = record.epoch;
  const isFounder = members.some((member) => member.seat === seat.id) && body.args.token === token;
  const mayBootstrap = phase === 'go' || phase === 'formed';
  return isFounder && mayBootstrap
    ? null
    : `${seat.id} would bootstrap a cluster that is not in the cluster record`;
});

const forgottenStart: Check = ({ before, after }) => {
  const isOtherAttempt =
    before.epoch.number !== after.epoch.number || before.epoch.attempt !== after.epoch.attempt;
  // Skip this check while adopting a cluster, because the `started` flags are then reloaded from the volumes.
  const isAdopting = before.epoch.phase === 'adopting' || after.epoch.phase === 'adopting';
  if (isOtherAttempt || isAdopting) return null;
  // The data of an old disk is protected as old data.
  const seats = new Map(seatsOf({ ...after, oldDisks: [] }).map((seat) => [seat.id, seat]));
  return firstOf(before.seats, ({ id, data }) => {
    const isForgotten = data?.started === true && seats.has(id) && seats.get(id)?.data?.started !== true;
    return isForgotten
      ? `seat ${id} would no longer be marked as started, although etcd has run there`
      : null;
  });
};

const forgottenCluster: Check = ({ before: { epoch: old }, after: { epoch } }) => {
  if (epoch.number < old.number) return `the epoch would decrease from ${old.number} to ${epoch.number}`;
  if (old.phase !== 'formed' || epoch.number > old.number) return null;
  const isSame = epoch.phase === 'formed' && epoch.clusterId === old.clusterId;
  return isSame ? null : `cluster ${old.clusterId} would no longer be marked as formed in the cluster record`;
};

const revivedSeat: Check = ({ before, after }) =>
  firstOf(before.seats, (seat) => {
    const isFinal = consequencesOf(seat)?.takenBackOn === null;
    // An agent that offers the volume at another address is not gone.
    const isFound = (host: string): boolean => seat.lost?.cause === 'agent-gone' && host !== seat.host;
    const isTakenBack = after.seats.some(
      ({ id, lost, host }) => id === seat.id && lost === null && !isFound(host),
    );
    return isFinal && isTakenBack
      ? `seat ${seat.id} would be used again although it is permanently lost: ${seat.lost?.message}`
      : null;
  });

const earlyRelease: Check = ({ before, seen, decision: { listed }, after }) => {
  if (before.epoch.phase !== 'formed' || isUninstalling(after)) return null;
  return firstOf(before.seats, (seat) => {
    if (after.seats.some(({ id }) => id === seat.id)) return null;
    if (after.oldDisks.some((disk) => disk.seat.id === seat.id)) return null;
    const leaving = after.leaving.find(({ seat: { id } }) => id === seat.id)?.seat;
    const isNothingLeft = seen.mesos.agentsGone.has(seat.agentId) || seat.storage === 'sandbox';
    if (leaving === undefined && !isNothingLeft)
      return `seat ${seat.id} would be dropped from the cluster record before its reservation is released`;
    if (listed !== null && memberOf(listed, seat) !== undefined)
      return `${seat.id} would be released although it still has a member`;
    const isEmpty =
      leaving?.lost?.cause === 'volume-gone' || seen.members.get(seat.id)?.status?.phase === 'idle';
    const isLeftBehind = before.recovery !== null && (isNothingLeft || isEmpty);
    if (seat.data?.started !== true || isLeftBehind) return null;
    if (listed === null)
      return `seat ${seat.id} would be released before a quorum has confirmed the member list`;
    const isUnneeded = leaving?.lost?.cause === 'surplus' || isSurplus({ record: after }, seat.slot);
    const isReplaced = after.seats.some((other) => other.slot === seat.slot && isServing(listed, other));
    return isUnneeded || isReplaced || hasNeverServed(leaving ?? seat)
      ? null
      : `seat ${seat.id} would be released before the replacement for ${seat.slot} has become a voter`;
  });
};

const forbiddenDestruction: Check = (proposal) =>
  firstOf(targetsOf(proposal), ([id, target]) => {
    if (target === undefined) return `${id} would be released although nothing is known about it`;
    const { seen, decision } = proposal;
    const refusal = objectionToDestroying({ record: decision.record, seen }, decision.listed, target);
    return refusal === null ? null : `data on ${id} would be destroyed, but must be kept ${refusal.why}`;
  });

/** Lists everything that the decision destroys, by seat ID. */
function targetsOf({ seen, decision }: Proposal): readonly (readonly [string, Target | undefined])[] {
  const seats = seatsOf(decision.record);
  const released = decision.wants.flatMap((want) => (want.kind === 'release' ? [want.seat] : []));
  // A sandbox is destroyed with its task. S9 covers the tasks of the current members.
  const killed = seatsOf({ ...decision.record, seats: [] }).filter(
    ({ storage, task }) =>
      storage === 'sandbox' &&
      decision.actions.some((action) => action.kind === 'kill' && action.task === task),
  );
  const volumes = [...released, ...killed.map(({ id }) => id)].map((id): [string, Target | undefined] => {
    const seat = seats.find((one) => one.id === id);
    const stray = seen.mesos.strays.find((one) => one.seat === id);
    return [id, seat === undefined ? stray && { kind: 'stray', stray } : { kind: 'volume', seat }];
  });
  const oldData = decision.actions.flatMap((action): [string, Target][] =>
    action.kind === 'order' && action.body.kind === 'discard' && action.body.args.what === 'old-epochs'
      ? [[action.seat.id, { kind: 'old-data', seat: action.seat }]]
      : [],
  );
  return [...volumes, ...oldData];
}

/** A volume whose data is not marked as old when its epoch ends would later pass for empty. */
const unmarkedData: Check = ({ before, seen, after }) => {
  // An adoption does not rely on the record, but asks the supervisors what their volumes hold.
  if (before.epoch.number === after.epoch.number || after.epoch.source.kind === 'adopted') return null;
  return firstOf(seatsOf(after), (seat) => {
    const hadData = seatsOf(before).some(({ id, data }) => id === seat.id && data?.started === true);
    const isEmpty = isVolumeGone(seat) || seen.members.get(seat.id)?.status?.phase === 'idle';
    return hadData && !isEmpty && seat.oldData === undefined
      ? `the data of epoch ${before.epoch.number} on ${seat.id} would be forgotten`
      : null;
  });
};

const spareSeat: Check = ({ before, after }) =>
  firstOf(after.seats, ({ id, slot, data }) => {
    const hasReturned = data?.started === true && before.oldDisks.some(({ seat }) => seat.id === id);
    const isNew = !hasReturned && before.seats.every((seat) => seat.id !== id);
    const usable = after.seats.find((seat) => seat.id !== id && seat.slot === slot && seat.lost === null);
    return isNew && usable !== undefined
      ? `${slot} would get the new seat ${id} although its current seat ${usable.id} is still usable`
      : null;
  });

const riskyStop: Check = ({ seen, decision: { actions, listed, record } }) => {
  // Skip this check during an outage. Either there is no quorum to protect, or an operator has requested a restore.
  if (record.epoch.phase !== 'formed' || isUninstalling(record) || record.outage !== null) return null;
  return firstOf(actions, (action) => {
    const seat = stoppedBy(action, record);
    // Stopping a member that is already down cannot affect the quorum.
    const view = seat && seen.members.get(seat.id);
    if (seat === undefined || view?.status?.phase !== 'running') return null;
    const isDown = view.notServingMs > 0 || view.serving?.isFailing === true;
    if (isDown && record.cures?.[seat.id] !== undefined) return null;
    const { disruption } = record;
    if (disruption?.seat === seat.id && disruption.forced) return null;
    // Left alone, etcd would not be running on data that it has refused.
    if (record.space?.doubt?.refused[seat.id] !== undefined) return null;
    if (disruption?.seat !== seat.id && seat.paused === null && !isCorrupt(seat))
      return `${seat.slot} would be stopped although no pause or disruption is recorded for it`;
    const member = listed === null ? undefined : memberOf(listed, seat);
    if (listed === null) return `${seat.slot} would be stopped before a quorum has confirmed the member list`;
    const objection = member === undefined ? null : objectionToStoppingVoter(listed.set, member.id);
    return objection === null ? null : `${seat.slot} would be stopped unsafely: ${String(objection)}`;
  });
};

/** If the action would stop etcd on a seat, returns that seat. */
function stoppedBy(action: Action, { seats }: ClusterRecord): Seat | undefined {
  if (action.kind === 'kill') return seats.find(({ task }) => task === action.task);
  const isStop = ['stop', 'defragment', 'crash'].includes(action.body.kind);
  return isStop ? seats.find(({ id }) => id === action.seat.id) : undefined;
}

const CHECKS: readonly (readonly [invariant: string, problemOf: Check])[] = [
  ['reasons', missingReason],
  ['S1', unsafeChange],
  ['S2', secondChange],
  ['S2', unexplainedChange],
  ['S3', earlyPromotion],
  ['S4', startOfNonMember],
  ['S5', secondBootstrap],
  ['S5', forgottenStart],
  ['S5', forgottenCluster],
  ['seats', spareSeat],
  ['seats', revivedSeat],
  ['S8', earlyRelease],
  ['S9', riskyStop],
  ['E4', forbiddenDestruction],
  ['E4', unmarkedData],
];
