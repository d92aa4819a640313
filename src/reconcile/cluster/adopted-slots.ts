import { CLUSTER_SIZES } from '../../protocol/identifiers.ts';
import { type Membership, witnessesOf } from '../members/membership.ts';
import { isSurplus, type Pass, seatsOf, slotsOf } from '../pass.ts';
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
  setSlots(pass, isConfirmed ? listedSlotsOf(pass, membership, option) : guessSlots(pass));
  record.sizeOption = record.size === option ? null : option;
}

/** A volume whose member is not listed may have raised the guess above the option. It counts for nothing here. */
function listedSlotsOf(pass: Pass, membership: Membership, option: number): readonly string[] {
  const isListed = (slot: string): boolean => membership.members.some(({ name }) => name === slot);
  // The member of a slot with two seats is being replaced, and may be missing from the list meanwhile.
  const taken = EVERY_SLOT.filter((slot) => isListed(slot) || seatsOf(pass, slot).length > 1);
  const size = sizeFor(pass, Math.max(taken.length, Math.min(option, pass.record.size)));
  return chooseSlots(pass, membership, size);
}

function guessSlots(pass: Pass): readonly string[] {
  const { record } = pass;
  const found = record.seats
    .filter(({ data }) => record.epoch.phase === 'adopting' || data?.started === true)
    .map(({ slot }) => slot)
    .sort((one, other) => Number(isSurplus(pass, one)) - Number(isSurplus(pass, other)));
  const size = sizeFor(pass, Math.max(new Set(found).size, record.size));

  const named = witnessesOf(pass).flatMap(({ probe }) => probe.localMembers.map(({ name }) => name));
  const listed = EVERY_SLOT.filter((slot) => named.includes(slot));
  return [...new Set([...found, ...listed, ...slotsOf(record), ...EVERY_SLOT])].slice(0, size);
}

/** A size that an operator has just asked for stands. */
function sizeFor({ record }: Pass, members: number): number {
  if (record.scaling !== null) return record.size;
  return CLUSTER_SIZES.find((size) => size >= members) ?? record.size;
}
