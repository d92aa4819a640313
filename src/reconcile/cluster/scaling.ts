import { optionName, sentences } from '../../base/message.ts';
import { CLUSTER_SIZES } from '../../protocol/identifiers.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Intent } from '../../protocol/record/open-changes.ts';
import { abandonSeat, consequencesOf, reinstateSeat } from '../losses.ts';
import { authenticationObstacle } from '../members/etcd-authentication.ts';
import { type Membership, memberOf, seatOfMember } from '../members/membership.ts';
import { isNameTaskOver } from '../members/name-tasks.ts';
import type { Spec } from '../observation.ts';
import {
  block,
  type Draft,
  type DraftSeat,
  isSurplus,
  nameOf,
  type Pass,
  seatById,
  seatsOf,
  slotIndexOf,
  slotsInUseOf,
  slotsOf,
} from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { type Objection, objectionToRemoval } from '../quorum.ts';
import { retire } from '../seats.ts';
import { chooseSlots, EVERY_SLOT, storedSlotsOf } from './slot-choice.ts';
import { seatlessMembersOf } from './voters.ts';

/*
 * Changes the cluster size. To scale up, `repair` adds a member to each empty slot. To scale down, the `decommission`
 * plan removes the surplus slots one at a time, the dead first. If an operator requests the previous size again, any
 * steps that have not started are cancelled.
 */

/**
 * Whether a healthy member's removal must wait until its DNS name is withdrawn. The wait gives clients time to switch
 * to other members. It is timed with the wall clock, which is safe because the exact duration does not matter.
 */
export function waitsForName(pass: Pass, membership: Membership, intent: Draft<Intent>): boolean {
  const { memberId, seat: seatId } = intent.remove ?? { memberId: '', seat: null };
  const seat = seatId === null ? undefined : seatById(pass, seatId);
  if (seat?.lost?.cause !== 'surplus' || !membership.set.healthy.has(memberId)) return false;
  const waitedMs = pass.seen.wallMs - intent.openedAtMs;
  return !isNameTaskOver(pass, seat) && waitedMs >= 0 && waitedMs < NAME_MS_MAX;
}
const NAME_MS_MAX = 10_000;

/** Returns an error message if the cluster size is invalid, or `null` if it is valid. */
export function sizeProblem(size: number): Objection {
  if (CLUSTER_SIZES.some((one) => one === size)) return null;
  const sizes = 'a cluster must have 1, 3, 5 or 7 members';
  if (!Number.isInteger(size) || size < 1 || size > 7) return `invalid cluster size ${size}; ${sizes}`;
  return `invalid cluster size ${size}; ${sizes} (${size} members tolerate no more failures than ${size - 1} would)`;
}

export function objectionToSize(pass: Pass, membership: Membership | null, size: number): Objection {
  const { epoch } = pass.record;
  const problem = sizeProblem(size);
  if (problem !== null) return problem;
  if (epoch.phase !== 'formed') return 'the cluster has not formed yet';
  const objection = authenticationObstacle(pass);
  if (objection !== null) return objection;
  return membership === null
    ? 'the quorum cannot be confirmed because no member can complete a linearizable read'
    : null;
}

/** Begins a resize. Without a member list, which only an adoption may lack, `adoptSlots` corrects the names. */
export function resize(pass: Pass, membership: Membership | null, size: number, by: string): void {
  const former = slotsInUseOf(pass.record);
  const slots = storedSlotsOf(former);
  pass.record.scaling = {
    from: former.length,
    ...(slots && { slots }),
    by,
    atMs: pass.seen.wallMs,
    waitedMs: 0,
  };
  setSlots(pass, membership === null ? slotsOf({ size }) : chooseSlots(pass, membership, size));
}

export function setSlots({ record }: Pass, slots: readonly string[]): void {
  const stored = storedSlotsOf(slots);
  record.size = slots.length;
  if (stored === undefined) delete record.slots;
  else record.slots = stored;
}

/** Applies `--cluster-size`. Surplus seats that have no voter are abandoned immediately. */
export function applySize(pass: Pass, membership: Membership | null): void {
  applySizeOption(pass, membership);
  if (membership === null) return;
  // A member that dies during a scale-down leaves in place of a healthy one.
  if (surplusVoters(pass, membership).length > 0)
    setSlots(pass, chooseSlots(pass, membership, pass.record.size));
  reviewRemoval(pass, membership);
  giveUpJoiners(pass, membership);
  closeScaling(pass, membership);
}

/** Returns the value of `--cluster-size`. If the option is not set, returns the value in the cluster record. */
export function optionOf({ size, sizeOption }: ClusterRecord, spec: Spec): number {
  return spec.size ?? sizeOption ?? size;
}

/** Applies `--cluster-size` only if its value has changed. A scheduler restart must not undo a `scale` command. */
function applySizeOption(pass: Pass, membership: Membership | null): void {
  const { record, spec } = pass;
  const option = optionOf(record, spec);
  if (option === (record.sizeOption ?? record.size)) return;
  // Skip the safety check during adoption. In that phase, the cluster size only specifies how many members to look for.
  const isFree = option === record.size || record.epoch.phase === 'adopting';
  const objection = isFree ? null : objectionToSize(pass, membership, option);
  if (objection !== null) {
    const message = sentences`${optionName('--cluster-size')} is ${option}, but the cluster stays at ${record.size} members: ${objection}`;
    block(pass, 'size-waits', null, message);
    return;
  }
  if (option !== record.size) resize(pass, membership, option, 'the option --cluster-size');
  record.sizeOption = null;
}

interface SurplusVoter {
  readonly member: EtcdMember;
  readonly slot: string;
  /** The member's seat, or `null` if the scheduler adopted the cluster without finding this seat. */
  readonly seat: DraftSeat | null;
}

/** Returns the voters to remove in a scale-down. Unhealthy voters come first, then the highest slot numbers. */
export function surplusVoters(pass: Pass, membership: Membership): SurplusVoter[] {
  const { voters, healthy } = membership.set;
  const placed = pass.record.seats.flatMap((seat) => {
    const member = memberOf(membership, seat);
    return member !== undefined && voters.has(member.id) ? [{ member, slot: seat.slot, seat }] : [];
  });
  const withoutSeat = seatlessMembersOf(pass, membership)
    .filter(({ name }) => EVERY_SLOT.includes(name))
    .map((member) => ({ member, slot: member.name, seat: null }));
  const serves = ({ member }: SurplusVoter): number => (healthy.has(member.id) ? 1 : 0);
  return [...placed, ...withoutSeat]
    .filter(({ slot }) => isSurplus(pass, slot))
    .sort((one, other) => serves(one) - serves(other) || slotIndexOf(other.slot) - slotIndexOf(one.slot));
}

type Removal = Pick<Draft<Intent>, 'slot' | 'reason' | 'remove' | 'add'>;

/** Chooses the next voter to remove in a scale-down, and abandons that voter's seat. */
export function removalOfSurplusVoter(
  pass: Pass,
  membership: Membership,
  which: 'dead' | 'serving',
): Removal | undefined {
  const { healthy } = membership.set;
  const next = surplusVoters(pass, membership).find(
    ({ member }) => healthy.has(member.id) === (which === 'serving'),
  );
  if (next === undefined) return undefined;
  const { slot, member, seat } = next;
  const objection = objectionToDecommission(pass, membership, next);
  if (objection !== null) {
    block(
      pass,
      'decommission-waits',
      slot,
      sentences`${reasonOf(pass, slot)}, but cannot be removed yet: ${objection}`,
    );
    return undefined;
  }
  const reason = reasonOf(pass, slot);
  if (seat?.lost === null) abandonSeat(seat, { cause: 'surplus', message: reason });
  return { slot, reason, remove: { memberId: member.id, seat: seat?.id ?? null }, add: null };
}

function reasonOf(pass: Pass, slot: string): string {
  return `${slot} is not needed in a cluster of size ${pass.record.size}`;
}

/** Returns why a scale-down cannot remove this voter yet. No healthy voter is removed while another one is down. */
function objectionToDecommission(pass: Pass, membership: Membership, voter: SurplusVoter): Objection {
  const { record } = pass;
  const { set } = membership;
  const { member } = voter;
  if (isPaused(record, 'decommission')) return 'the decommission plan is paused';
  const objection = objectionToRemoval(set, member.id);
  if (objection !== null || !set.healthy.has(member.id)) return objection;
  if (record.disruption !== null)
    return `the ${record.disruption.kind} of ${record.disruption.slot} is still in progress`;
  const awaited = [...set.voters].find((id) => !set.healthy.has(id));
  if (awaited === undefined) return null;
  const seat = seatOfMember(pass, membership, awaited);
  return `${seat === undefined ? `member ${awaited}` : nameOf(seat)} is not healthy`;
}

/** Returns the voter that a scale-down is currently removing, if that voter is still in the member list. */
function openRemoval(pass: Pass, membership: Membership): SurplusVoter | undefined {
  const { intent } = pass.record;
  if (intent === null || intent.add !== null || intent.remove === null) return undefined;
  const { memberId, seat: seatId } = intent.remove;
  const member = membership.members.find(({ id }) => id === memberId);
  const seat = seatId === null ? null : (seatById(pass, seatId) ?? null);
  if (member === undefined || member.isLearner) return undefined;
  const isScaleDown = seat?.lost?.cause === 'surplus' || isSurplus(pass, intent.slot);
  return isScaleDown ? { member, seat, slot: intent.slot } : undefined;
}

/**
 * Cancels a member removal that has become unnecessary or unsafe. If the removal has already been ordered, waits for
 * that order to time out.
 */
function reviewRemoval(pass: Pass, membership: Membership): void {
  const { intent, scaling } = pass.record;
  const open = openRemoval(pass, membership);
  const isOrdered = intent?.committed === true;
  if (open !== undefined && !isOrdered) {
    const isWanted = !isSurplus(pass, open.slot);
    if (isWanted || objectionToDecommission(pass, membership, open) !== null) dropRemoval(pass, open);
  }
  if (scaling === null) return;
  const isStuck = open !== undefined && objectionToRemoval(membership.set, open.member.id) !== null;
  const waits = isOrdered && (isStuck || isUnwantedAdditionPending(pass, membership, intent));
  scaling.waitedMs = waits ? scaling.waitedMs + pass.seen.elapsedMs : 0;
  if (open !== undefined && isStuck && scaling.waitedMs >= ORDER_MS_MAX) dropRemoval(pass, open);
}

/** How long to wait for an order to take effect before assuming that it has failed. */
const ORDER_MS_MAX = 15_000;

/** Whether the member being added has become surplus and is not yet in etcd's member list. */
function isUnwantedAdditionPending(pass: Pass, { members }: Membership, { add }: Draft<Intent>): boolean {
  const seat = add === null ? undefined : seatById(pass, add.seat);
  if (add === null || seat?.lost?.cause !== 'surplus') return false;
  return members.every(({ id, peerUrls }) => id !== add.memberId && !peerUrls.includes(add.peerUrl));
}

/** Whether a `member-add` order that was sent before the scale-down could still take effect. */
export function mayStillBeAdded(pass: Pass, membership: Membership, intent: Draft<Intent>): boolean {
  const { scaling } = pass.record;
  if (scaling === null || !intent.committed || !isUnwantedAdditionPending(pass, membership, intent))
    return false;
  return scaling.waitedMs < ORDER_MS_MAX;
}

function dropRemoval(pass: Pass, { seat }: SurplusVoter): void {
  pass.record.intent = null;
  if (seat?.lost?.cause === 'surplus') reinstateSeat(seat);
}

/** Abandons surplus seats that have no voter. If a scale-down was cancelled, reinstates the voters' seats. */
function giveUpJoiners(pass: Pass, membership: Membership): void {
  for (const seat of pass.record.seats) {
    const member = memberOf(membership, seat);
    const votes = member !== undefined && !member.isLearner;
    if (isSurplus(pass, seat.slot)) {
      if (!votes && seat.lost === null) {
        abandonSeat(seat, { cause: 'surplus', message: reasonOf(pass, seat.slot) });
      }
    } else if (votes && seat.lost?.cause === 'surplus' && pass.record.intent?.remove?.seat !== seat.id) {
      reinstateSeat(seat);
    }
  }
}

/** Marks scaling as complete once every desired slot has a voter and no surplus slots remain. */
function closeScaling(pass: Pass, membership: Membership): void {
  const { record } = pass;
  if (record.scaling === null) return;
  const votes = (seat: DraftSeat): boolean => memberOf(membership, seat)?.isLearner === false;
  const isFull = slotsOf(record).every((slot) => seatsOf(pass, slot).some(votes));
  const hasSurplus = surplusVoters(pass, membership).length > 0;
  if (isFull && !hasSurplus && record.seats.every(({ slot }) => !isSurplus(pass, slot)))
    record.scaling = null;
}

/** During a scale-down, queues the seats of removed members for release. */
export function retireSurplus(pass: Pass, membership: Membership): void {
  const { intent } = pass.record;
  for (const seat of [...pass.record.seats]) {
    if (!isSurplus(pass, seat.slot) && seat.lost?.cause !== 'surplus') continue;
    const needed = intent?.add?.seat === seat.id || intent?.remove?.seat === seat.id;
    if (needed || seat.lost === null || memberOf(membership, seat) !== undefined) continue;
    if (consequencesOf(seat)?.keepsVolume === false) {
      abandonSeat(seat, { cause: 'surplus', message: reasonOf(pass, seat.slot) });
    }
    retire(pass, seat, seat.lost.message);
  }
}
