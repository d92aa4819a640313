import { peerUrlOf } from '../../protocol/launch.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';
import type { Intent } from '../../protocol/record/open-changes.ts';
import { isServing, type Membership, memberOf } from '../members/membership.ts';
import { block, type Draft, type DraftSeat, isSurplus, type Pass, seatsOf, slotsOf } from '../pass.ts';
import { isReplacementPaused } from '../paused-plans.ts';
import { isPrepared } from './formation.ts';
import { removalOfSurplusVoter, surplusVoters } from './scaling.ts';

/* Which change of the member list comes next. */

/** What a change does, and why. */
type Change = Pick<Draft<Intent>, 'slot' | 'reason' | 'remove' | 'add'>;

/**
 * First what has begun, then what is lost, then what is missing, then what is surplus; `null`: nothing is to be
 * changed.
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
 * A learner without an intent whose seat is sound: it was added late, or the member list is from before its promotion,
 * as another member still reports it. Removing it would be wrong in the second case, and continuing is right in both.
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
    reason: 'a learner on its way',
    remove: leaving === undefined ? null : { memberId: leaving.id, seat: old?.seat.id ?? null },
    add: { ...additionOf(seat), memberId: member.id },
  };
}

function removalOfUnknownMember(pass: Pass, membership: Membership): Change | undefined {
  const unknown = membership.members.find((member) => isUnexplained(pass, membership, member));
  if (unknown === undefined) return undefined;
  const slots = slotsOf(pass.record.size);
  const mine = pass.record.seats.find((seat) => unknown.peerUrls.includes(peerUrlOf(seat)));
  // One that never started has no name.
  const slot = mine?.slot ?? slots.find((name) => name === unknown.name) ?? slots[0] ?? 'etcd-0';
  return {
    slot,
    reason: 'a member that nothing explains',
    remove: { memberId: unknown.id, seat: mine?.id ?? null },
    add: null,
  };
}

/** A learner without an intent, or a member that never started and has no seat of ours. */
function isUnexplained(pass: Pass, membership: Membership, member: EtcdMember): boolean {
  const { id, name } = member;
  if (member.isLearner) return true;
  const hasSeat = pass.record.seats.some((seat) => memberOf(membership, seat)?.id === id);
  if (hasSeat || surplusVoters(pass, membership).some((one) => one.member.id === id)) return false;
  if (name === '') return true;
  if (membersWithoutSeat(pass, membership).includes(member)) {
    block(pass, 'member-without-place', name, `member ${id} is listed and has no seat`);
  } else {
    block(pass, 'foreign-member', null, `member ${name} (${id}) is in the cluster, but none of ours`);
  }
  return false;
}

/** Voters that do not serve go before others whose seat is lost. */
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
    if (successor === undefined) {
      block(pass, 'waits-for-successor', slot, `${reason}: waits for a seat for its successor`);
      continue;
    }
    if (isReplacementPaused(pass, slot)) {
      block(pass, 'recovery-paused', slot, `${reason}: not replaced while the plan recovery is paused`);
      continue;
    }
    return { slot, reason, remove, add: dead.length > 1 ? null : additionOf(successor) };
  }
  return undefined;
}

function replacementOfMemberWithoutSeat(pass: Pass, membership: Membership): Change | undefined {
  const { withoutSeatMs } = pass.record.epoch;
  if (withoutSeatMs < pass.spec.unreachableTimeoutMs || lostVoters(pass, membership).length > 0)
    return undefined;
  const members = membersWithoutSeat(pass, membership);
  for (const { id, name: slot } of members) {
    const successor = successorOf(pass, membership, slot);
    if (successor === undefined || isReplacementPaused(pass, slot)) continue;
    const add = members.length > 1 ? null : additionOf(successor);
    return { slot, reason: 'its seat was not found', remove: { memberId: id, seat: null }, add };
  }
  return undefined;
}

function additionToEmptySlot(pass: Pass, membership: Membership): Change | undefined {
  if (lostVoters(pass, membership).length > 0) return undefined;
  const { size } = pass.record;
  if (membership.set.voters.size - surplusVoters(pass, membership).length >= size) return undefined;
  for (const slot of slotsOf(size)) {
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

/** S1: a voter is removed only when the reservation, the volume and the idle supervisor of its successor are there. */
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

/** Members that still vote though their seats are given up, of slots that are to have a member. */
function lostVoters(pass: Pass, membership: Membership): LostVoter[] {
  return pass.record.seats.flatMap((seat) => {
    if (seat.lost === null || seat.data?.started !== true || isSurplus(pass, seat.slot)) return [];
    const member = memberOf(membership, seat);
    return member === undefined || member.isLearner ? [] : [{ seat, member }];
  });
}

/** Those of them that do not serve any more: while one is listed, etcd refuses to add a member. */
export function deadVoters(pass: Pass, membership: Membership): LostVoter[] {
  return lostVoters(pass, membership).filter(({ member }) => !membership.set.healthy.has(member.id));
}

/** Members that an adopted cluster lists and whose seats were gone before the record was made. */
export function membersWithoutSeat(pass: Pass, membership: Membership): EtcdMember[] {
  if (pass.record.epoch.source.kind !== 'adopted') return [];
  const slots = slotsOf(pass.record.size);
  return membership.members.filter(
    (member) =>
      !member.isLearner &&
      slots.includes(member.name) &&
      !membership.set.healthy.has(member.id) &&
      !pass.record.seats.some((seat) => memberOf(membership, seat)?.id === member.id),
  );
}
