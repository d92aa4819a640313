import { peerUrlOf } from '../../protocol/launch.ts';
import type { EtcdMember, MemberStatus } from '../../protocol/member-status.ts';
import type { Intent } from '../../protocol/record/open-changes.ts';
import { handOver, heirOf } from '../members/handover.ts';
import { isLevelWithLeader, type Membership, mayServeSoon } from '../members/membership.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  freshStatus,
  order,
  type Pass,
  seatById,
  wakeWithin,
} from '../pass.ts';
import { objectionToPromotion, objectionToRemoval } from '../quorum.ts';
import { isPrepared } from './formation.ts';
import { deadVoters } from './next-intent.ts';
import { mayStillBeAdded, waitsForName } from './scaling.ts';

/* The open change of the member list. Its next step follows from the list; the intent only says what is wanted. */

/** Whom the open intent removes and adds, as far as they are listed. */
interface Parties {
  readonly removing: EtcdMember | undefined;
  readonly adding: EtcdMember | undefined;
  readonly addSeat: DraftSeat | undefined;
}

function partiesOf(pass: Pass, { members }: Membership, { remove, add }: Draft<Intent>): Parties {
  return {
    removing: members.find(({ id }) => id === remove?.memberId),
    // S2: a member that was added before is recognised by its peer URL.
    adding:
      add === null
        ? undefined
        : members.find(({ id, peerUrls }) => id === add.memberId || peerUrls.includes(add.peerUrl)),
    addSeat: add === null ? undefined : seatById(pass, add.seat),
  };
}

/** Closes the intent if it is done, or can do nothing. */
export function closeIntent(pass: Pass, membership: Membership): void {
  const { intent } = pass.record;
  if (intent !== null && isDone(pass, membership, intent)) pass.record.intent = null;
}

function isDone(pass: Pass, membership: Membership, intent: Draft<Intent>): boolean {
  const { removing, adding, addSeat } = partiesOf(pass, membership, intent);
  if (intent.add === null) return removing === undefined;
  if (addSeat === undefined || addSeat.lost !== null) {
    // The intent of a lost learner ends when the learner is off the list: `continueIntent` removes it.
    if (mayStillBeAdded(pass, membership, intent)) return false;
    return adding === undefined || !adding.isLearner;
  }
  if (adding !== undefined) return !adding.isLearner && removing === undefined;
  // etcd refuses to add a member while another dead voter is listed: that one has to go first.
  const isBlocked = deadVoters(pass, membership).some(({ member }) => member.id !== removing?.id);
  if (removing === undefined || membership.set.healthy.has(removing.id)) {
    if (isBlocked) return true;
    if (removing === undefined) return false;
  }
  const old = intent.remove?.seat == null ? undefined : seatById(pass, intent.remove.seat);
  return !intent.committed && old !== undefined && old.lost === null;
}

/** Takes the next step. */
export function continueIntent(pass: Pass, membership: Membership, intent: Draft<Intent>): void {
  const { removing, adding, addSeat } = partiesOf(pass, membership, intent);
  wakeWithin(pass, BUSY_WAKE_MS);
  if (intent.add !== null && (addSeat === undefined || addSeat.lost !== null)) {
    if (adding?.isLearner === true) remove(pass, membership, intent, adding, 'the learner is lost');
    return;
  }
  if (adding === undefined || addSeat === undefined) {
    // A voter that serves votes until its successor is ready, whatever its seat was given up for.
    const isServing = membership.set.healthy.has(intent.remove?.memberId ?? '');
    if (removing !== undefined && (intent.add === null || !isServing)) {
      // S1: the successor may have gone since the intent was opened.
      if (addSeat !== undefined && !isPrepared(pass, addSeat)) waitForSuccessor(pass, intent);
      else remove(pass, membership, intent, removing, intent.reason);
    } else if (addSeat !== undefined) add(pass, membership, intent, addSeat);
    return;
  }
  if (intent.add !== null) intent.add.memberId = adding.id;
  if (addSeat.data !== null) addSeat.data.memberId = adding.id;
  if (adding.isLearner) bringUpLearner(pass, membership, intent, { adding, addSeat, removing });
  else if (removing !== undefined && freshStatus(pass, addSeat) !== null) {
    remove(pass, membership, intent, removing, intent.reason);
  }
}

/** Starts a learner that is listed, waits until it is level with the leader, and promotes it. */
function bringUpLearner(
  pass: Pass,
  membership: Membership,
  intent: Draft<Intent>,
  parties: { adding: EtcdMember; addSeat: DraftSeat; removing: EtcdMember | undefined },
): void {
  const { adding, addSeat, removing } = parties;
  const status = freshStatus(pass, addSeat);
  if (status !== null && (status.phase === 'prepared' || hasOutdatedList(status))) {
    startLearner(pass, membership, addSeat, adding);
    return;
  }
  // S1: its task may have ended, and the voter that it replaces may return before it.
  if (status === null) return;
  const isDead = removing !== undefined && !membership.set.healthy.has(removing.id);
  const isLevel = isLevelWithLeader(membership, addSeat);
  if (!isLevel && !isDead) return;
  // The old voter goes first, so that there are never more voters than wanted.
  if (removing !== undefined && objectionToRemoval(membership.set, removing.id) === null) {
    remove(pass, membership, intent, removing, intent.reason);
    return;
  }
  if (!isLevel) return;
  // An only voter cannot go first, nor one that is needed while another is dead: then both vote for a moment.
  const { voters, healthy } = membership.set;
  const silent = [...voters].filter((id) => id !== removing?.id && !healthy.has(id));
  const isWorthWaiting = silent.some((id) => mayServeSoon(pass, membership, id));
  if (!isDead && removing !== undefined && isWorthWaiting) return;
  const objection = objectionToPromotion(membership.set, adding.id);
  if (objection !== null) {
    block(pass, 'unsafe', intent.slot, `not promoted: ${objection}`);
    return;
  }
  const args = { memberId: adding.id, voters: votersOf(membership) };
  const reason = `${intent.slot} has caught up with the leader`;
  order(pass, membership.speaker.seat, { kind: 'member-promote', args }, reason);
}

/** The list changed between the order to join and the start: etcd refuses the one that it was given. */
function hasOutdatedList({ phase, etcd, floor }: MemberStatus): boolean {
  const line = etcd?.lastExit?.line ?? '';
  return phase === 'backing-off' && floor === null && line.includes('error validating peerURLs');
}

function startLearner(pass: Pass, membership: Membership, seat: DraftSeat, learner: EtcdMember): void {
  const { token, clusterId } = pass.record.epoch;
  if (seat.data === null) return;
  seat.data.started = true;
  // etcd compares the URLs alone. An old member of the slot may still have the slot's name.
  const others = membership.members
    .filter(({ id }) => id !== learner.id)
    .flatMap(({ id, peerUrls }) => peerUrls.map((peerUrl) => ({ name: `member-${id}`, peerUrl })));
  const initialCluster = [...others, { name: seat.slot, peerUrl: peerUrlOf(seat) }];
  const args = { mode: 'join', token, initialCluster, clusterId, memberId: learner.id, floor: null } as const;
  order(pass, seat, { kind: 'start', args }, `${seat.slot} joins as a learner`);
}

/** A leader that could not hand over for this long is removed while it leads. */
const HANDOVER_MS_MAX = 600_000;

function remove(
  pass: Pass,
  membership: Membership,
  intent: Draft<Intent>,
  member: EtcdMember,
  reason: string,
): void {
  const objection = objectionToRemoval(membership.set, member.id);
  if (objection !== null) {
    block(pass, 'unsafe', intent.slot, `member ${member.id} is not removed: ${objection}`);
    return;
  }
  if (waitsForName(pass, membership, intent)) return;
  const isPatient = pass.seen.wallMs - intent.openedAtMs <= HANDOVER_MS_MAX;
  const heir = isPatient ? heirOf(pass, membership, member.id) : undefined;
  if (heir !== undefined) {
    handOver(pass, membership, heir, `the leader is about to be removed: ${reason}`);
    return;
  }
  const speaker =
    membership.speaker.probe.memberId === member.id ? otherSpeaker(membership, member) : membership.speaker;
  if (speaker === undefined) return;
  intent.committed = true;
  const args = { memberId: member.id, voters: votersOf(membership) };
  order(pass, speaker.seat, { kind: 'member-remove', args }, reason);
}

function otherSpeaker(membership: Membership, member: EtcdMember): Membership['speaker'] | undefined {
  return membership.witnesses.find(
    ({ probe }) => probe.memberId !== member.id && probe.confirmedMembers !== null,
  );
}

function add(pass: Pass, membership: Membership, intent: Draft<Intent>, seat: DraftSeat): void {
  if (!isPrepared(pass, seat)) {
    waitForSuccessor(pass, intent);
    return;
  }
  intent.committed = true;
  const args = { peerUrl: peerUrlOf(seat), voters: votersOf(membership) };
  order(pass, membership.speaker.seat, { kind: 'member-add', args }, `${intent.slot}: ${intent.reason}`);
}

function waitForSuccessor(pass: Pass, intent: Draft<Intent>): void {
  block(pass, 'waits-for-successor', intent.slot, 'waits for the new seat to be prepared');
}

/** S1 was judged by these voters: the supervisor makes the change only if they are still the voters. */
function votersOf(membership: Membership): string[] {
  return [...membership.set.voters].sort();
}
