import { CLUSTER_SIZES } from '../../protocol/identifiers.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Intent } from '../../protocol/record/open-changes.ts';
import { consequencesOf, giveUp, takeBack } from '../losses.ts';
import { objectionByAuthentication } from '../members/etcd-authentication.ts';
import { type Membership, memberOf } from '../members/membership.ts';
import { isNameTaskOver } from '../members/name-tasks.ts';
import type { Spec } from '../observation.ts';
import {
  block,
  type Draft,
  type DraftSeat,
  isSurplus,
  type Pass,
  retire,
  seatById,
  seatsOf,
  slotIndexOf,
  slotsOf,
} from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { isEveryVoterHealthy, type Objection, objectionToRemoval, quorumOf } from '../quorum.ts';

/*
 * The number of members. To grow, `repair` gives a member to each slot that has none. To shrink, the slots beyond the
 * size are given up one after the other, the highest first (the plan `decommission`). Asking for the former size again
 * cancels what has not begun.
 */

/**
 * A member that serves keeps its vote until its DNS name is withdrawn, so that clients go to other members first. This
 * has a limit, by wall time, because nothing depends on it.
 */
export function waitsForName(pass: Pass, membership: Membership, intent: Draft<Intent>): boolean {
  const { memberId, seat: seatId } = intent.remove ?? { memberId: '', seat: null };
  const seat = seatId === null ? undefined : seatById(pass, seatId);
  if (seat?.lost?.cause !== 'surplus' || !membership.set.healthy.has(memberId)) return false;
  const waitedMs = pass.seen.wallMs - intent.openedAtMs;
  return !isNameTaskOver(pass, seat) && waitedMs >= 0 && waitedMs < NAME_MS_MAX;
}
const NAME_MS_MAX = 10_000;

/** Why a size is not accepted, for people; `null`: it is. */
export function sizeProblem(size: number): Objection {
  if (CLUSTER_SIZES.some((one) => one === size)) return null;
  const sizes = 'a cluster has 1, 3, 5 or 7 members';
  if (!Number.isInteger(size) || size < 1 || size > 7) return `${size} members are asked for; ${sizes}`;
  return `${size} members are asked for; ${sizes}: ${size} survive no more failures than ${size - 1}`;
}

export function objectionToSize(pass: Pass, membership: Membership | null, size: number): Objection {
  const { epoch } = pass.record;
  const problem = sizeProblem(size);
  if (problem !== null) return problem;
  if (epoch.phase !== 'formed') return 'it has not formed yet';
  const objection = objectionByAuthentication(pass);
  if (objection !== null) return objection;
  if (membership === null) {
    return 'no member completes a linearizable read, so that whether they are a quorum is not known';
  }
  return size < pass.record.size ? objectionToShrink(pass, membership, size) : null;
}

/** S1 for the members that would be left in the end. */
function objectionToShrink(pass: Pass, { set, ...rest }: Membership, size: number): Objection {
  const staying = slotsOf(size).filter((slot) =>
    seatsOf(pass, slot).some((seat) => {
      const member = memberOf(rest, seat);
      return member !== undefined && set.voters.has(member.id) && set.healthy.has(member.id);
    }),
  );
  const quorum = quorumOf(size);
  if (staying.length >= quorum) return null;
  const [first, last] = [slotsOf(size)[0], slotsOf(size).at(-1)];
  const whose = first === last ? `the member of ${first}` : `the members of ${first} to ${last}`;
  return `${whose} would stay, of which ${staying.length} are healthy; a quorum of ${size} is ${quorum}`;
}

export function scalingFrom(record: ClusterRecord, by: string, atMs: number): ClusterRecord['scaling'] {
  return { from: Math.max(record.size, record.scaling?.from ?? 1), by, atMs, waitedMs: 0, standInMs: 0 };
}

/** Applies the option, and what the size means for seats that hold no voter. */
export function applySize(pass: Pass, membership: Membership | null): void {
  applySizeOption(pass, membership);
  if (membership === null) return;
  reviewRemoval(pass, membership);
  giveUpJoiners(pass, membership);
  closeScaling(pass, membership);
}

/** What `--cluster-size` says. If it is omitted, what it said last: its absence asks for no change. */
export function optionOf({ size, sizeOption }: ClusterRecord, spec: Spec): number {
  return spec.size ?? sizeOption ?? size;
}

/** Only a change of the option asks for another size. An option that stays the same does not undo a command. */
function applySizeOption(pass: Pass, membership: Membership | null): void {
  const { record, spec, seen } = pass;
  const option = optionOf(record, spec);
  if (option === (record.sizeOption ?? record.size)) return;
  // While a cluster is adopted, the size only says how many members there may be.
  const isFree = option === record.size || record.epoch.phase === 'adopting';
  const objection = isFree ? null : objectionToSize(pass, membership, option);
  if (objection !== null) {
    const message = `--cluster-size is ${option}, the cluster keeps ${record.size} members: ${objection}`;
    block(pass, 'size-waits', null, message);
    return;
  }
  if (option !== record.size) record.scaling = scalingFrom(record, 'the option --cluster-size', seen.wallMs);
  record.size = option;
  record.sizeOption = null;
}

interface SurplusVoter {
  readonly member: EtcdMember;
  readonly slot: string;
  /** `null`: a member of an adopted cluster whose seat was not found. */
  readonly seat: DraftSeat | null;
}

/** Voters beyond the size: first those that do not serve, because that loses least; then the highest slot. */
export function surplusVoters(pass: Pass, membership: Membership): SurplusVoter[] {
  const { voters, healthy } = membership.set;
  const placed = pass.record.seats.flatMap((seat) => {
    const member = memberOf(membership, seat);
    return member !== undefined && voters.has(member.id) ? [{ member, slot: seat.slot, seat }] : [];
  });
  const adopted = pass.record.epoch.source.kind === 'adopted' ? membership.members : [];
  const withoutSeat = adopted
    .filter(
      ({ id, name }) => voters.has(id) && SLOT.test(name) && placed.every((one) => one.member.id !== id),
    )
    .map((member) => ({ member, slot: member.name, seat: null }));
  const serves = ({ member }: SurplusVoter): number => (healthy.has(member.id) ? 1 : 0);
  return [...placed, ...withoutSeat]
    .filter(({ slot }) => isSurplus(pass, slot))
    .sort((one, other) => serves(one) - serves(other) || slotIndexOf(other.slot) - slotIndexOf(one.slot));
}
const SLOT = /^etcd-\d$/;

type Removal = Pick<Draft<Intent>, 'slot' | 'reason' | 'remove' | 'add'>;

/** The next removal of a voter beyond the size. Its seat is given up with it. */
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
    block(pass, 'decommission-waits', slot, `${reasonOf(pass, slot)}, and stays for now: ${objection}`);
    return undefined;
  }
  const reason = reasonOf(pass, slot);
  if (seat?.lost === null) giveUp(seat, { cause: 'surplus', message: reason });
  return { slot, reason, remove: { memberId: member.id, seat: seat?.id ?? null }, add: null };
}

function reasonOf(pass: Pass, slot: string): string {
  return `${slot} is beyond the size, ${pass.record.size}`;
}

/**
 * S1 is not enough: a voter that serves stays while another is away that is likely to return. It does not stay for a
 * lost voter that finds no other seat, because the seat that it frees may be the one that the lost voter needs.
 */
function objectionToDecommission(pass: Pass, membership: Membership, of: SurplusVoter): Objection {
  const { record } = pass;
  const { set } = membership;
  const { member } = of;
  if (isPaused(record, 'decommission')) return 'the plan decommission is paused';
  const objection = objectionToRemoval(set, member.id);
  if (objection !== null || !set.healthy.has(member.id)) return objection;
  if (record.disruption !== null)
    return `the ${record.disruption.kind} of ${record.disruption.slot} is not over`;
  const away = awayOf(pass, membership);
  const [awaited] = away.filter((one) => !one.hasNoSeat);
  if (awaited !== undefined) return `${awaited.what} does not serve`;
  const standInMs = record.scaling?.standInMs ?? 0;
  if (set.voters.size - away.length > record.size || standInMs >= STAND_IN_MS_MAX) return null;
  return 'it stands in for a member that is still to come';
}

/** A serving voter beyond the size stays this long for a lost one that finds no other seat. */
const STAND_IN_MS_MAX = 60_000;

/** Voters that do not serve. `hasNoSeat`: its seat is lost, and it has no other yet. */
function awayOf(
  pass: Pass,
  membership: Membership,
): { readonly what: string; readonly hasNoSeat: boolean }[] {
  const { voters, healthy } = membership.set;
  return [...voters].flatMap((id) => {
    if (healthy.has(id)) return [];
    const seat = pass.record.seats.find((one) => memberOf(membership, one)?.id === id);
    if (seat === undefined) return [{ what: `member ${id}`, hasNoSeat: false }];
    const hasNoSeat = seatsOf(pass, seat.slot).every(({ lost }) => lost !== null);
    return [{ what: `${seat.slot} on ${seat.hostname}`, hasNoSeat }];
  });
}

/** The intent that removes a voter beyond the size, while that voter is listed. */
function openRemoval(pass: Pass, membership: Membership): SurplusVoter | undefined {
  const { intent } = pass.record;
  if (intent === null || intent.add !== null || intent.remove === null) return undefined;
  const { memberId, seat: seatId } = intent.remove;
  const member = membership.members.find(({ id }) => id === memberId);
  const seat = seatId === null ? null : (seatById(pass, seatId) ?? null);
  if (member === undefined || member.isLearner) return undefined;
  const isMine = seat?.lost?.cause === 'surplus' || isSurplus(pass, intent.slot);
  return isMine ? { member, seat, slot: intent.slot } : undefined;
}

/**
 * Cancels a removal that was not ordered yet and is not wanted or not safe any more, and one that was ordered and has
 * no effect.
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
  const isStandIn = slotsOf(pass.record.size).some((slot) =>
    seatsOf(pass, slot).every(({ lost }) => lost !== null),
  );
  scaling.standInMs = isStandIn ? scaling.standInMs + pass.seen.elapsedMs : 0;
  const isStuck = open !== undefined && objectionToRemoval(membership.set, open.member.id) !== null;
  const waits = isOrdered && (isStuck || isAddedInVain(pass, membership, intent));
  scaling.waitedMs = waits ? scaling.waitedMs + pass.seen.elapsedMs : 0;
  if (open !== undefined && isStuck && scaling.waitedMs >= ORDER_MS_MAX) dropRemoval(pass, open);
}

/** Longer than an order takes: one that has no effect by then was not carried out. */
const ORDER_MS_MAX = 15_000;

/** An addition was ordered, its slot is not wanted any more, and the member is not listed: it may still appear. */
function isAddedInVain(pass: Pass, { members }: Membership, { add }: Draft<Intent>): boolean {
  const seat = add === null ? undefined : seatById(pass, add.seat);
  if (add === null || seat?.lost?.cause !== 'surplus') return false;
  return members.every(({ id, peerUrls }) => id !== add.memberId && !peerUrls.includes(add.peerUrl));
}

/** An addition that was ordered before its slot was given up may still be carried out. */
export function mayStillBeAdded(pass: Pass, membership: Membership, intent: Draft<Intent>): boolean {
  const { scaling } = pass.record;
  if (scaling === null || !intent.committed || !isAddedInVain(pass, membership, intent)) return false;
  return scaling.waitedMs < ORDER_MS_MAX;
}

function dropRemoval(pass: Pass, { seat }: SurplusVoter): void {
  pass.record.intent = null;
  if (seat?.lost?.cause === 'surplus') takeBack(seat);
}

/**
 * Gives up learners and seats without a member beyond the size. Takes back the seats of voters that are wanted again.
 */
function giveUpJoiners(pass: Pass, membership: Membership): void {
  for (const seat of pass.record.seats) {
    const member = memberOf(membership, seat);
    const votes = member !== undefined && !member.isLearner;
    if (isSurplus(pass, seat.slot)) {
      if (!votes && seat.lost === null) {
        giveUp(seat, { cause: 'surplus', message: reasonOf(pass, seat.slot) });
      }
    } else if (votes && seat.lost?.cause === 'surplus' && pass.record.intent?.remove?.seat !== seat.id) {
      takeBack(seat);
    }
  }
}

/** Closes the change of the size when every wanted slot, and no other, has a voter. */
function closeScaling(pass: Pass, membership: Membership): void {
  const { record } = pass;
  if (record.scaling === null) return;
  const votes = (seat: DraftSeat): boolean => memberOf(membership, seat)?.isLearner === false;
  const isFull = slotsOf(record.size).every((slot) => seatsOf(pass, slot).some(votes));
  const isOver = surplusVoters(pass, membership).length > 0;
  if (isFull && !isOver && record.seats.every(({ slot }) => !isSurplus(pass, slot))) record.scaling = null;
}

/**
 * Retires seats beyond the size whose member is off the list. `mayDestroyVolume` says when their data may be destroyed.
 */
export function retireSurplus(pass: Pass, membership: Membership): void {
  const { intent } = pass.record;
  for (const seat of [...pass.record.seats]) {
    if (!isSurplus(pass, seat.slot) && seat.lost?.cause !== 'surplus') continue;
    const needed = intent?.add?.seat === seat.id || intent?.remove?.seat === seat.id;
    if (needed || seat.lost === null || memberOf(membership, seat) !== undefined) continue;
    if (consequencesOf(seat)?.keepsVolume === false) {
      giveUp(seat, { cause: 'surplus', message: reasonOf(pass, seat.slot) });
    }
    retire(pass, seat, seat.lost.message);
  }
}

/**
 * S8: the data of a member beyond the size may be destroyed when its removal is committed and all others are healthy.
 */
export function mayDestroyVolume(membership: Membership | null, seat: DraftSeat): boolean {
  if (seat.lost?.cause !== 'surplus' || seat.data?.started !== true) return true;
  if (membership === null || memberOf(membership, seat) !== undefined) return false;
  return isEveryVoterHealthy(membership.set);
}
