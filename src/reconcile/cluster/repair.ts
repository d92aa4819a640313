import { excerpt } from '../../base/printable-text.ts';
import { includesAddress, peerUrlOf } from '../../protocol/launch.ts';
import { abandonSeat, NOT_LISTED } from '../losses.ts';
import { hasNeverServed } from '../members/empty-learner.ts';
import { isRolledBackToEmpty } from '../members/find-loss.ts';
import { isServing, type Membership, memberOf } from '../members/membership.ts';
import { noteData } from '../members/seat-data.ts';
import { block, type DraftSeat, freshStatus, order, type Pass, seatsOf } from '../pass.ts';
import { retire } from '../seats.ts';
import { closeIntent, continueIntent } from './current-intent.ts';
import { isPrepared, orderPrepare } from './formation.ts';
import { membersWithoutSeat, nextIntent } from './next-intent.ts';
import { retireSurplus } from './scaling.ts';

/**
 * Brings the member list and the seats of a running cluster into the desired state. Members are added or removed one at
 * a time (invariant S2). `record.intent` stores only the goal of a change. Progress is derived from the member list.
 */
export function repair(pass: Pass, membership: Membership): void {
  prepareSuccessors(pass, membership);
  resolveDuplicateSeats(pass, membership);
  abandonUnlisted(pass, membership);
  stopUnlisted(pass, membership);
  countTimeWithoutSeat(pass, membership);
  reportPeerUrls(pass, membership);
  closeIntent(pass, membership);
  pass.record.intent ??= nextIntent(pass, membership);
  if (pass.record.intent !== null) continueIntent(pass, membership, pass.record.intent);
  releaseUnusedSeats(pass, membership);
  retireReplaced(pass, membership);
  retireSurplus(pass, membership);
}

/** Prepares an empty data directory on each new seat while the existing members keep serving. */
function prepareSuccessors(pass: Pass, membership: Membership): void {
  for (const seat of pass.record.seats) {
    const status = freshStatus(pass, seat);
    if (status === null || seat.lost !== null || seat.taskEnd !== null || seat.data?.started === true)
      continue;
    const member = memberOf(membership, seat);
    const isBlank = status.phase === 'idle' && status.identity === null;
    if (member === undefined && !isPrepared(pass, seat)) {
      orderPrepare(pass, seat, 'a new member');
    } else if (
      member !== undefined &&
      (isBlank || (!member.isLearner && isRolledBackToEmpty(pass, seat, status)))
    ) {
      // etcd lists this member, so its volume must have lost its data. Note in the cluster record that the seat had
      // data, because a rebuilt record may lack this fact.
      noteData(pass, seat, { memberId: member.id });
      abandonSeat(seat, {
        cause: 'data',
        message: 'the member belongs to the etcd cluster, but its volume is empty',
      });
    }
  }
}

/**
 * If a slot has two usable seats that both contain a member, abandons one seat. Duplicates arise if the cluster record
 * is lost during a move, or if an agent returns after its member was replaced.
 */
function resolveDuplicateSeats(pass: Pass, membership: Membership): void {
  if (pass.record.intent !== null) return;
  for (const { slot } of pass.record.seats) {
    const [one, other, ...more] = seatsOf(pass, slot).filter(
      (seat) =>
        seat.lost === null && (seat.data?.started === true || memberOf(membership, seat) !== undefined),
    );
    if (one === undefined || other === undefined || more.length > 0) continue;
    const kept = preferredOf(membership, one, other);
    if (kept === undefined) continue;
    const message = `the slot already has a member on ${kept.hostname}`;
    abandonSeat(kept.id === one.id ? other : one, { cause: 'doubled', message });
  }
}

/**
 * Picks which of a slot's two seats to keep. Only a seat with a member can be picked. Prefers a learner to a voter,
 * because the learner is replacing the voter. Otherwise, prefers a healthy member.
 */
function preferredOf(membership: Membership, one: DraftSeat, other: DraftSeat): DraftSeat | undefined {
  const [oneMember, otherMember] = [memberOf(membership, one), memberOf(membership, other)];
  if (oneMember === undefined || otherMember === undefined) {
    return oneMember === undefined ? (otherMember === undefined ? undefined : other) : one;
  }
  if (oneMember.isLearner !== otherMember.isLearner) return oneMember.isLearner ? one : other;
  const { healthy } = membership.set;
  return healthy.has(otherMember.id) && (!healthy.has(oneMember.id) || otherMember.id === membership.leaderId)
    ? other
    : one;
}

/**
 * Abandons the seat of any stopped member that is missing from the member list. A removed member must never restart
 * (invariant S4). After adopting a cluster, the scheduler has no other way to know which members were removed.
 */
function abandonUnlisted(pass: Pass, membership: Membership): void {
  if (pass.record.intent !== null) return;
  for (const seat of pass.record.seats) {
    if (seat.lost !== null || seat.data?.started !== true || memberOf(membership, seat) !== undefined)
      continue;
    if (freshStatus(pass, seat)?.phase !== 'stopped') continue;
    abandonSeat(seat, NOT_LISTED);
  }
}

/** An etcd that crashes at every start never learns of its removal, so its supervisor would keep starting it. */
function stopUnlisted(pass: Pass, membership: Membership): void {
  for (const seat of pass.record.seats) {
    if (seat.lost === null || freshStatus(pass, seat)?.phase !== 'backing-off') continue;
    if (memberOf(membership, seat) === undefined)
      order(pass, seat, { kind: 'stop', args: { graceMs: 0 } }, 'the member has been removed');
  }
}

/** Such a voter serves over the connections that it opens itself, until it needs a snapshot. */
function reportPeerUrls(pass: Pass, membership: Membership): void {
  for (const seat of pass.record.seats) {
    const member = memberOf(membership, seat);
    if (member?.isLearner !== false || seat.lost !== null || seat.data?.formerHost !== undefined) continue;
    if (includesAddress(member.peerUrls, peerUrlOf(seat))) continue;

    const listed = excerpt(member.peerUrls.join(', '));
    const message = `etcd lists member ${member.id} at ${listed}, but it listens at ${peerUrlOf(seat)}`;
    block(pass, 'peer-url-differs', seat.slot, message);
  }
}

function countTimeWithoutSeat(pass: Pass, membership: Membership): void {
  const { epoch } = pass.record;
  const isWaiting = membersWithoutSeat(pass, membership).length > 0;
  epoch.withoutSeatMs = isWaiting ? epoch.withoutSeatMs + pass.seen.elapsedMs : 0;
}

/**
 * Releases an abandoned seat once its member is removed and the replacement is a healthy voter (invariant S8). A learner
 * that never served needs no replacement, and its room may be the only one for the next try.
 */
function retireReplaced(pass: Pass, membership: Membership): void {
  for (const seat of [...pass.record.seats]) {
    if (seat.lost === null || seat.data?.started !== true) continue;
    if (isPartOfIntent(pass, seat) || memberOf(membership, seat) !== undefined) continue;
    const isReplaced = seatsOf(pass, seat.slot).some((one) => isServing(membership, one));
    if (!(isReplaced || hasNeverServed(seat)) || isAdoptedUnread(pass, seat)) continue;
    retire(pass, seat, isReplaced ? `replaced: ${seat.lost.message}` : seat.lost.message);
  }
}

/** An adoption takes a seat's data on trust. Unless a supervisor describes it, the seat becomes an unread old disk. */
function isAdoptedUnread(pass: Pass, seat: DraftSeat): boolean {
  const isAssumed = pass.record.epoch.source.kind === 'adopted' && seat.data?.memberId === null;
  return isAssumed && freshStatus(pass, seat) === null;
}

/**
 * Releases abandoned or unneeded seats on which etcd never started. This function runs even without a quorum, so that
 * failed launches cannot fill the cluster record with unused seats.
 */
export function releaseUnusedSeats(pass: Pass, membership: Membership | null): void {
  const isMember = (seat: DraftSeat): boolean =>
    membership !== null && memberOf(membership, seat) !== undefined;
  for (const seat of [...pass.record.seats]) {
    // During an outage, old data may be needed. An abandoned seat is only launched again as an old disk.
    const isHeld = isPartOfIntent(pass, seat) && (pass.record.outage === null || seat.oldData === undefined);
    if (seat.data?.started === true || isHeld || isMember(seat)) continue;
    const isSpare = seatsOf(pass, seat.slot).some((other) => other.lost === null && isMember(other));
    if (seat.lost !== null || isSpare) {
      retire(pass, seat, seat.lost?.message ?? 'the slot no longer needs a replacement');
    }
  }
}

/** The member to be replaced is also known by its ID, because its seat may have been found after the change began. */
function isPartOfIntent({ record: { intent } }: Pass, { id, data }: DraftSeat): boolean {
  if (intent?.add == null) return false;
  const { add, remove } = intent;
  return add.seat === id || (remove !== null && (remove.seat === id || remove.memberId === data?.memberId));
}
