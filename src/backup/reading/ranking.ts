import { isEndPinTarget } from '../follow/follower-names.ts';
import { comparePositions, endOfEpoch, newestEpoch, type Position } from '../restore/epoch-ends.ts';
import type { RestoreTarget } from '../restore/restore-target.ts';

/* Ranks the backup locations of one archive (rule F10). It reads none of them. */

/** Something that a command is going to read. */
export interface Moment {
  readonly target: RestoreTarget;
  readonly epoch?: number | null | undefined;
}

export interface Offer {
  /** The end of each epoch, oldest first. */
  readonly ends: readonly Position[];
  /** What each moment means here, or `null` if it cannot be restored from here. */
  readonly positions: readonly (Position | null)[];
}

const NOTHING: Position = { epoch: 0, revision: 0n };

/** The best has the most of the moments, and then the most writes up to them. Equal offers keep their order. */
export function rankOffers<T extends Offer>(offers: readonly T[], moments: readonly Moment[]): readonly T[] {
  const allEnds = offers.flatMap(({ ends }) => ends);

  const positionOf = ({ positions, ends }: Offer, index: number, moment: Moment): Position | null => {
    const position = positions[index] ?? null;
    return position === null || isMisledByLag(position, ends, allEnds, moment) ? null : position;
  };
  const count = (offer: Offer): number =>
    moments.filter((moment, index) => positionOf(offer, index, moment) !== null).length;

  const compareAt = (one: Offer, other: Offer, index: number, moment: Moment): number => {
    const ours = positionOf(one, index, moment);
    const theirs = positionOf(other, index, moment);

    // The location that reaches further knows better why the moment cannot be had, or gets it sooner.
    if (ours === null && theirs === null)
      return comparePositions(other.ends.at(-1) ?? NOTHING, one.ends.at(-1) ?? NOTHING);
    if (ours === null || theirs === null) return ours === null ? 1 : -1;
    return meansLatest(moment.target) ? comparePositions(theirs, ours) : 0;
  };

  return offers.toSorted((one, other) => {
    const orders = moments.map((moment, index) => compareAt(one, other, index, moment));
    return [count(other) - count(one), ...orders].find((order) => order !== 0) ?? 0;
  });
}

/** Whether the target is "the last revision up to then", of which a location that has fallen behind gives too little. */
export function meansLatest(target: RestoreTarget): boolean {
  return target.kind === 'head' || target.kind === 'time' || isEndPinTarget(target);
}

/** Whether a location takes the target for `position` only because it lacks what another has. */
function isMisledByLag(
  position: Position,
  ends: readonly Position[],
  allEnds: readonly Position[],
  { target, epoch }: Moment,
): boolean {
  if (target.kind === 'full' || target.kind === 'pin') return false;

  const lacksEpoch = epoch == null && newestEpoch(ends) < newestEpoch(allEnds);
  if (target.kind !== 'time') return lacksEpoch;

  const isAtEnd = position.revision >= endOfEpoch(ends, position.epoch);
  const lacksRevisions = position.revision < endOfEpoch(allEnds, position.epoch);
  return isAtEnd && (lacksEpoch || lacksRevisions);
}
