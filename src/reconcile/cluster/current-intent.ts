import { formatAge } from '../../base/duration.ts';
import { command, sentences } from '../../base/message.ts';
import { peerUrlOf } from '../../protocol/launch.ts';
import type { EtcdMember, MemberStatus } from '../../protocol/member-status.ts';
import type { Intent } from '../../protocol/record/open-changes.ts';
import { explainEmptyLearner, peerPortOf } from '../members/empty-learner.ts';
import { stepDown } from '../members/handover.ts';
import { isLagging, LEARNER_LAG_MS, lacksWrites } from '../members/lagging-learner.ts';
import { hasCaughtUp, isServing, type Membership, mayServeSoon } from '../members/membership.ts';
import { scanningSeatOf } from '../members/scans.ts';
import { amendData } from '../members/seat-data.ts';
import { HOW_TO_DECIDE, makeSourceLead, objectionToChanging } from '../members/suspects.ts';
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
import { deadVoters, replacementOfMemberWithoutSeat } from './next-intent.ts';
import { mayStillBeAdded, waitsForName } from './scaling.ts';

/*
 * Executes the current membership change. The intent stores the goal. The next step follows from etcd's member list.
 */

/** The members to remove and to add. A field is `undefined` if that member is not in etcd's member list. */
interface Parties {
  readonly removing: EtcdMember | undefined;
  readonly adding: EtcdMember | undefined;
  readonly addSeat: DraftSeat | undefined;
}

function partiesOf(pass: Pass, { members }: Membership, { remove, add }: Draft<Intent>): Parties {
  return {
    removing: members.find(({ id }) => id === remove?.memberId),
    // Also match by peer URL, in case the member was added but its ID has not been recorded yet (invariant S2).
    adding:
      add === null
        ? undefined
        : members.find(({ id, peerUrls }) => id === add.memberId || peerUrls.includes(add.peerUrl)),
    addSeat: add === null ? undefined : seatById(pass, add.seat),
  };
}

/** Clears the intent if it is complete or can no longer make progress. */
export function closeIntent(pass: Pass, membership: Membership): void {
  const { intent } = pass.record;
  if (intent !== null && isDone(pass, membership, intent)) pass.record.intent = null;
}

function isDone(pass: Pass, membership: Membership, intent: Draft<Intent>): boolean {
  const { removing, adding, addSeat } = partiesOf(pass, membership, intent);
  const old = intent.remove?.seat == null ? undefined : seatById(pass, intent.remove.seat);
  const isOldBack = !intent.committed && old?.lost === null;
  // A voter that somebody else has added is removed only as long as it has not started.
  const isForeign =
    intent.remove?.seat === null &&
    removing?.isLearner === false &&
    !['', intent.slot].includes(removing.name);
  // While another voter is dead, etcd rejects new members, and the quorum may need this one. That voter must go first.
  const isBlocked = deadVoters(pass, membership).some(({ member }) => member.id !== removing?.id);
  if (intent.add === null) {
    if (removing === undefined || isForeign || (isOldBack && isServing(membership, old))) return true;
    const { set } = membership;
    const isNeeded = set.healthy.has(removing.id) && objectionToRemoval(set, removing.id) !== null;
    return isBlocked && isNeeded && !intent.committed;
  }
  if (addSeat === undefined || addSeat.lost !== null) {
    // Keep the intent until `continueIntent` has removed the lost learner from the member list.
    if (mayStillBeAdded(pass, membership, intent)) return false;
    return adding === undefined || !adding.isLearner;
  }
  if (adding !== undefined) return !adding.isLearner && removing === undefined;
  if (removing === undefined || membership.set.healthy.has(removing.id)) {
    // etcd takes one learner at a time, and an order of an earlier scheduler may have added one late.
    if (isBlocked || membership.members.some(({ isLearner }) => isLearner))
      return pass.seen.isAdding !== true;
    if (removing === undefined) return replacementOfMemberWithoutSeat(pass, membership) !== undefined;
  }
  return isOldBack;
}

export function continueIntent(pass: Pass, membership: Membership, intent: Draft<Intent>): void {
  const { removing, adding, addSeat } = partiesOf(pass, membership, intent);
  wakeWithin(pass, BUSY_WAKE_MS);
  if (intent.add !== null && (addSeat === undefined || addSeat.lost !== null)) {
    if (adding?.isLearner === true)
      remove(pass, membership, intent, adding, 'the learner’s seat was abandoned');
    return;
  }
  const objection = objectionToChanging(pass, membership, removing?.id);
  if (objection !== null) {
    if (pass.blocked.every(({ code }) => code !== 'corrupt'))
      block(pass, 'corrupt', null, sentences`${objection}. ${HOW_TO_DECIDE}`);
    return;
  }
  if (intent.add !== null && adding?.isLearner !== false && !makeSourceLead(pass, membership)) return;
  if (adding === undefined || addSeat === undefined) {
    // Keep a healthy voter until its replacement is ready, regardless of why the voter's seat was abandoned.
    const isHealthy = membership.set.healthy.has(intent.remove?.memberId ?? '');
    if (removing !== undefined && (intent.add === null || !isHealthy)) {
      // Check the replacement again, because it may have failed since the intent was created (invariant S1).
      if (addSeat !== undefined && !isPrepared(pass, addSeat)) waitForSuccessor(pass, intent);
      else remove(pass, membership, intent, removing, intent.reason);
    } else if (addSeat !== undefined) add(pass, membership, intent, addSeat);
    return;
  }
  if (intent.add !== null) intent.add.memberId = adding.id;
  amendData(addSeat, { memberId: adding.id });
  if (adding.isLearner) bringUpLearner(pass, membership, intent, { adding, addSeat, removing });
  else if (removing !== undefined && freshStatus(pass, addSeat) !== null) {
    remove(pass, membership, intent, removing, intent.reason);
  }
}

/** Starts a newly added learner, waits for it to catch up with the leader, and promotes it. */
function bringUpLearner(
  pass: Pass,
  membership: Membership,
  intent: Draft<Intent>,
  parties: { adding: EtcdMember; addSeat: DraftSeat; removing: EtcdMember | undefined },
): void {
  const { adding, addSeat, removing } = parties;
  const emptiness = explainEmptyLearner(pass, membership, addSeat);
  if (emptiness !== null) block(pass, 'learner-empty', intent.slot, emptiness);
  else if (isLagging(pass, membership, addSeat)) {
    const message = lacksWrites(pass, membership, addSeat)
      ? sentences`the learner has the leader’s whole log, but not all of its writes. Run \`${command('member replace', intent.slot)}\` first`
      : `the learner (${peerPortOf(addSeat)}) has not caught up with the leader after ${formatAge(LEARNER_LAG_MS)}`;
    block(pass, 'learner-lags', intent.slot, message);
  }
  const status = freshStatus(pass, addSeat);
  if (status !== null && (status.phase === 'prepared' || hasOutdatedList(status))) {
    startLearner(pass, membership, addSeat, adding);
    return;
  }
  // The learner is not responding and may be dead. Keep the old voter, which may still recover (invariant S1).
  if (status === null) return;
  const isDead = removing !== undefined && !membership.set.healthy.has(removing.id);
  const isCaughtUp = hasCaughtUp(membership, addSeat);
  if (!isCaughtUp && !isDead) return;
  // Remove the old voter before promoting the learner, so that the voter count never exceeds the cluster size.
  if (removing !== undefined && objectionToRemoval(membership.set, removing.id) === null) {
    remove(pass, membership, intent, removing, intent.reason);
    return;
  }
  if (!isCaughtUp) return;
  // The old voter cannot be removed without losing quorum, so promote the learner first.
  const { voters, healthy } = membership.set;
  const unhealthy = [...voters].filter((id) => id !== removing?.id && !healthy.has(id));
  const isWorthWaiting = unhealthy.some((id) => mayServeSoon(pass, membership, id));
  if (!isDead && removing !== undefined && isWorthWaiting) return;
  const objection = objectionToPromotion(membership.set, adding.id);
  if (objection !== null) {
    block(pass, 'unsafe', intent.slot, sentences`cannot promote the learner: ${objection}`);
    return;
  }
  // A follower forwards a promotion without the certificate's user, and the leader then rejects it.
  if (pass.record.authentication && membership.contact.probe.memberId !== membership.leaderId) return;
  const args = { memberId: adding.id, voters: votersOf(membership) };
  const reason = `${intent.slot} has caught up with the leader`;
  order(pass, membership.contact.seat, { kind: 'member-promote', args }, reason);
}

/** Whether etcd failed to join because the scheduler sent it an outdated member list. */
function hasOutdatedList({ phase, etcd, floor }: MemberStatus): boolean {
  const line = etcd?.lastExit?.line ?? '';
  return phase === 'backing-off' && floor === null && line.includes('error validating peerURLs');
}

function startLearner(pass: Pass, membership: Membership, seat: DraftSeat, learner: EtcdMember): void {
  const { token, clusterId } = pass.record.epoch;
  if (seat.data === null) return;
  amendData(seat, { started: true });
  // Use placeholder names for the other members, because the member being replaced may have the learner's name. This is
  // safe because etcd matches members by peer URL.
  const others = membership.members
    .filter(({ id }) => id !== learner.id)
    .flatMap(({ id, peerUrls }) => peerUrls.map((peerUrl) => ({ name: `member-${id}`, peerUrl })));
  const initialCluster = [...others, { name: seat.slot, peerUrl: peerUrlOf(seat) }];
  const args = { mode: 'join', token, initialCluster, clusterId, memberId: learner.id, floor: null } as const;
  order(pass, seat, { kind: 'start', args }, `${seat.slot} is joining as a learner`);
}

/** How long to try transferring leadership away from a member. After this time, the member is removed anyway. */
const LEADER_REMOVAL_WAIT_MS = 600_000;

function remove(
  pass: Pass,
  membership: Membership,
  intent: Draft<Intent>,
  member: EtcdMember,
  reason: string,
): void {
  const objection = objectionToRemoval(membership.set, member.id);
  if (objection !== null) {
    block(pass, 'unsafe', intent.slot, sentences`cannot remove member ${member.id}: ${objection}`);
    return;
  }
  // A member that scans counts as healthy, but cannot take this one's clients or its leadership.
  if (membership.set.healthy.has(member.id) && scanningSeatOf(pass) !== undefined) return;
  if (waitsForName(pass, membership, intent)) return;
  const isWithinTimeout = pass.seen.wallMs - intent.openedAtMs <= LEADER_REMOVAL_WAIT_MS;
  if (
    isWithinTimeout &&
    stepDown(pass, membership, member.id, `the leader is about to be removed: ${reason}`) !== null
  )
    return;
  const contact =
    membership.contact.probe.memberId === member.id ? otherContact(membership, member) : membership.contact;
  if (contact === undefined) return;
  intent.committed = true;
  const args = { memberId: member.id, voters: votersOf(membership) };
  order(pass, contact.seat, { kind: 'member-remove', args }, reason);
}

function otherContact(membership: Membership, member: EtcdMember): Membership['contact'] | undefined {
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
  order(pass, membership.contact.seat, { kind: 'member-add', args }, `${intent.slot}: ${intent.reason}`);
}

function waitForSuccessor(pass: Pass, intent: Draft<Intent>): void {
  block(pass, 'waits-for-successor', intent.slot, 'waiting for the new volume to be prepared');
}

/**
 * The voter IDs to send with an order. The supervisor rejects the order if etcd lists different voters (invariant S1).
 */
function votersOf(membership: Membership): string[] {
  return [...membership.set.voters].sort();
}
