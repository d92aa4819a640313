import { peerUrlOf } from '../../protocol/launch.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';
import type { Intent } from '../../protocol/record/open-changes.ts';
import { holdsEvidence } from '../destruction.ts';
import { isServing, type Membership, memberOf, seatOfMember } from '../members/membership.ts';
import { block, type Draft, type DraftSeat, isSurplus, type Pass, seatsOf, slotsOf } from '../pass.ts';
import { isReplacementPaused } from '../paused-plans.ts';
import { isPrepared } from './formation.ts';
import { removalOfSurplusVoter, surplusVoters } from './scaling.ts';
import { seatlessMembersOf } from './voters.ts';

type Change = Pick<Draft<Intent>, 'slot' | 'reason' | 'remove' | 'add'>;

/**
 * Returns the next membership change, or `null` if none is needed. In order of priority, the scheduler finishes pending
 * changes, replaces lost members, fills empty slots and removes surplus members.
 */
export function nextIntent(pass: Pass, membership: Membership): Draft<Intent> | null {
  const change =
    promotionOfLearner(pass, membership) ??
    removalOfUnknownMember(pass, membership) ??
    removalOfSurplusVoter(pass, membership, 'dead') ??
    replacementOfLostVoter(pass, membership) ??
    replacementOfMemberWithoutSeat(pass, membership) ??
    additionToEmptySlot(pass, membership) ??
    removalOfSurplusVoter(pass, membership, 'serving');
  if (change === undefined) return null;
  const { slot, reason, remove, add } = change;
  const id = `intent-${pass.seen.freshId}`;
  return { id, slot, reason, openedAtMs: pass.seen.wallMs, committed: false, remove, add };
}

/**
 * Plans the promotion of a learner that has a usable seat but is not part of a membership change. Either a delayed
 * request added the learner, or the member list is stale and the learner is already a voter. Promotion is safe in both
 * cases, whereas removal could take away a voter.
 */
function promotionOfLearner(pass: Pass, membership: Membership): Change | undefined {
  const seat = pass.record.seats.find(
    (one) => one.lost === null && memberOf(membership, one)?.isLearner === true,
  );
  const member = seat === undefined ? undefined : memberOf(membership, seat);
  if (seat === undefined || member === undefined) return undefined;
  const { slot } = seat;
  const old = lostVoters(pass, membership).find((other) => other.seat.slot === slot);
  const leaving = old?.member ?? membersWithoutSeat(pass, membership).find(({ name }) => name === slot);
  return {
    slot,
    reason: 'an existing learner has not been promoted yet',
    remove: leaving === undefined ? null : { memberId: leaving.id, seat: old?.seat.id ?? null },
    add: { ...additionOf(seat), memberId: member.id },
  };
}

function removalOfUnknownMember(pass: Pass, membership: Membership): Change | undefined {
  const unknown = membership.members.find((member) => isUnexplained(pass, membership, member));
  if (unknown === undefined) return undefined;
  const slots = slotsOf(pass.record);
  const matchingSeat = pass.record.seats.find((seat) => unknown.peerUrls.includes(peerUrlOf(seat)));
  // Find the slot by peer URL first, because a member has no name in etcd's member list until it has started.
  const slot = matchingSeat?.slot ?? slots.find((name) => name === unknown.name) ?? slots[0] ?? 'etcd-0';
  return {
    slot,
    reason: 'the member list contains an unexpected member',
    remove: { memberId: unknown.id, seat: matchingSeat?.id ?? null },
    add: null,
  };
}

/**
 * Whether the member is unexpected. A learner is unexpected unless the scheduler is currently adding it. A voter is
 * unexpected if it has never started and has no seat.
 */
function isUnexplained(pass: Pass, membership: Membership, member: EtcdMember): boolean {
  const { id, name } = member;
  if (member.isLearner) return true;
  const hasSeat = seatOfMember(pass, membership, id) !== undefined;
  if (hasSeat || surplusVoters(pass, membership).some((one) => one.member.id === id)) return false;
  if (name === '') return true;
  if (membersWithoutSeat(pass, membership).includes(member)) {
    block(
      pass,
      'member-without-place',
      name,
      `member ${id} is in etcd’s member list but has no Mesos reservation`,
    );
  } else {
    block(pass, 'foreign-member', null, `member ${name} (${id}) is not managed by this framework`);
  }
  return false;
}

/** Replaces a voter whose seat was abandoned. Unhealthy voters are replaced first. */
function replacementOfLostVoter(pass: Pass, membership: Membership): Change | undefined {
  const dead = deadVoters(pass, membership);
  for (const { seat, member } of dead.length > 0 ? dead : lostVoters(pass, membership)) {
    const { slot } = seat;
    const reason = seat.lost?.message ?? 'lost';
    const remove = { memberId: member.id, seat: seat.id };
    if (seatsOf(pass, slot).some((other) => other.lost === null && isServing(membership, other))) {
      return { slot, reason, remove, add: null };
    }
    const successor = successorOf(pass, membership, slot);
    // An outvoted member never returns, and its successor may only find room once it has left (rule E9).
    const isInTheWay = holdsEvidence(seat) && dead.length > 0 && pass.seen.mesos.refused?.has(slot) === true;
    if (successor === undefined && !isInTheWay) {
      block(pass, 'waits-for-successor', slot, `${reason}; waiting for a replacement to be prepared`);
      continue;
    }
    if (isReplacementPaused(pass, slot)) {
      block(
        pass,
        'recovery-paused',
        slot,
        `${reason}; the member will not be replaced while the recovery plan is paused`,
      );
      continue;
    }
    return {
      slot,
      reason,
      remove,
      add: successor === undefined || dead.length > 1 ? null : additionOf(successor),
    };
  }
  return undefined;
}

export function replacementOfMemberWithoutSeat(pass: Pass, membership: Membership): Change | undefined {
  const { withoutSeatMs } = pass.record.epoch;
  if (withoutSeatMs < pass.spec.unreachableTimeoutMs || lostVoters(pass, membership).length > 0)
    return undefined;
  const members = membersWithoutSeat(pass, membership);
  for (const { id, name: slot } of members) {
    const successor = successorOf(pass, membership, slot);
    if (successor === undefined || isReplacementPaused(pass, slot)) continue;
    const add = members.length > 1 ? null : additionOf(successor);
    return {
      slot,
      reason: 'no Mesos reservation was found for the member',
      remove: { memberId: id, seat: null },
      add,
    };
  }
  return undefined;
}

function additionToEmptySlot(pass: Pass, membership: Membership): Change | undefined {
  if (lostVoters(pass, membership).length > 0) return undefined;
  const { size } = pass.record;
  if (membership.set.voters.size - surplusVoters(pass, membership).length >= size) return undefined;
  for (const slot of slotsOf(pass.record)) {
    if (seatsOf(pass, slot).some((seat) => memberOf(membership, seat) !== undefined)) continue;
    const successor = successorOf(pass, membership, slot);
    if (successor === undefined) continue;
    return { slot, reason: 'the slot has no member', remove: null, add: additionOf(successor) };
  }
  return undefined;
}

function additionOf(seat: DraftSeat): NonNullable<Change['add']> {
  return { seat: seat.id, peerUrl: peerUrlOf(seat), memberId: null };
}

/** Finds a prepared replacement seat. Its supervisor must be running before a voter is removed (invariant S1). */
function successorOf(pass: Pass, membership: Membership, slot: string): DraftSeat | undefined {
  return seatsOf(pass, slot).find(
    (seat) =>
      seat.lost === null &&
      seat.taskEnd === null &&
      isPrepared(pass, seat) &&
      memberOf(membership, seat) === undefined,
  );
}

interface LostVoter {
  readonly seat: DraftSeat;
  readonly member: EtcdMember;
}

/** Returns the voters whose seats were abandoned. Skips voters that a scale-down will remove anyway. */
function lostVoters(pass: Pass, membership: Membership): LostVoter[] {
  return pass.record.seats.flatMap((seat) => {
    if (seat.lost === null || seat.data?.started !== true || isSurplus(pass, seat.slot)) return [];
    const member = memberOf(membership, seat);
    return member === undefined || member.isLearner ? [] : [{ seat, member }];
  });
}

/** Returns the unhealthy voters on abandoned seats. etcd rejects new members until these voters are removed. */
export function deadVoters(pass: Pass, membership: Membership): LostVoter[] {
  return lostVoters(pass, membership).filter(({ member }) => !membership.set.healthy.has(member.id));
}

/** Returns the voters whose seats were never found after an adoption, or were released by a cancelled recovery. */
export function membersWithoutSeat(pass: Pass, membership: Membership): EtcdMember[] {
  return seatlessMembersOf(pass, membership).filter(
    ({ id, name }) => !isSurplus(pass, name) && !membership.set.healthy.has(id),
  );
}
