import { CLUSTER_SIZES } from '../../protocol/identifiers.ts';
import { type Membership, witnessesOf } from '../members/membership.ts';
import { type DraftSeat, freshStatus, isSurplus, type Pass, seatsOf, slotsOf } from '../pass.ts';
import { setSlots } from './scaling.ts';
import { chooseSlots, EVERY_SLOT } from './slot-choice.ts';
import { areVotersKnown } from './voters.ts';

/**
 * Takes the slots of an adopted cluster from etcd's member list. Until a quorum has confirmed that list, they are
 * guessed from what was found. The size covers all members, so that none is removed that an operator has added.
 */
export function adoptSlots(pass: Pass, membership: Membership | null): void {
  const { record } = pass;
  if (areVotersKnown(pass) || record.recovery !== null) return;

  const option = record.sizeOption ?? record.size;
  const isConfirmed = membership !== null && record.epoch.phase === 'formed';
  setSlots(pass, isConfirmed ? listedSlotsOf(pass, membership) : guessSlots(pass));
  record.sizeOption = record.size === option ? null : option;
}

/** A volume whose member is not listed may have raised the guess above the option. It counts for nothing here. */
function listedSlotsOf(pass: Pass, membership: Membership): readonly string[] {
  const isListed = (slot: string): boolean => membership.members.some(({ name }) => name === slot);
  // The member of a slot with two seats is being replaced, and may be missing from the list meanwhile.
  const taken = EVERY_SLOT.filter((slot) => isListed(slot) || seatsOf(pass, slot).length > 1);
  const size = sizeFor(pass, Math.max(taken.length, leastSizeOf(pass.record)));
  return chooseSlots(pass, membership, size);
}

function guessSlots(pass: Pass): readonly string[] {
  const { record } = pass;
  const isAdopting = record.epoch.phase === 'adopting';
  const found = record.seats
    .filter((seat) => (isAdopting || seat.data?.started === true) && !wasRemoved(pass, seat))
    .map(({ slot }) => slot)
    .sort((one, other) => Number(isSurplus(pass, one)) - Number(isSurplus(pass, other)));
  // A volume may have been counted before it was read.
  const least = isAdopting ? leastSizeOf(record) : record.size;
  const size = sizeFor(pass, Math.max(new Set(found).size, least));

  const named = witnessesOf(pass).flatMap(({ probe }) => probe.localMembers.map(({ name }) => name));
  const listed = EVERY_SLOT.filter((slot) => named.includes(slot));
  return [...new Set([...found, ...listed, ...slotsOf(record), ...EVERY_SLOT])].slice(0, size);
}

function wasRemoved(pass: Pass, seat: DraftSeat): boolean {
  return seat.lost?.proof === 'removed' || freshStatus(pass, seat)?.phase === 'removed';
}

function leastSizeOf({ size, sizeOption }: Pass['record']): number {
  return Math.min(size, sizeOption ?? size);
}

/** A size that an operator has just asked for stands. */
function sizeFor({ record }: Pass, members: number): number {
  if (record.scaling !== null) return record.size;
  return CLUSTER_SIZES.find((size) => size >= members) ?? record.size;
}
