import { isEndPinTarget } from '../follow/follower-names.ts';
import { comparePositions, endOfEpoch, newestEpoch, type Position } from './epoch-ends.ts';
import type { RestoreTarget } from './restore-target.ts';

/* Chooses between the backup locations of one archive (rule F8). It reads neither of them. */

export interface Offer {
  /** The end of each epoch in this location, oldest first. */
  readonly ends: readonly Position[];
  /** What the target means in this location, or `null` if it cannot be restored from there. */
  readonly position: Position | null;
}

export interface Wish {
  readonly target: RestoreTarget;
  readonly epoch?: number | undefined;
}

/**
 * Returns the locations to try, in order. They all restore the same position. The result is empty if none will do.
 * @param offers the first location comes first
 */
export function chooseLocations<T extends Offer>(offers: readonly T[], wish: Wish): readonly T[] {
  const [first] = offers;
  if (first === undefined) return [];

  const able: { readonly offer: T; readonly position: Position }[] = [];
  for (const offer of offers) {
    const { ends, position } = offer;
    if (position !== null && !isMisledByLag(position, ends, first.ends, wish)) able.push({ offer, position });
  }

  // These mean "the last revision up to then", so a location that has fallen behind gives too little.
  const wantsLatest =
    wish.target.kind === 'head' || wish.target.kind === 'time' || isEndPinTarget(wish.target);
  if (wantsLatest) able.sort((one, other) => comparePositions(other.position, one.position));

  const [best] = able;
  if (best === undefined) return [];
  return able
    .filter(({ position }) => comparePositions(position, best.position) === 0)
    .map(({ offer }) => offer);
}

/** Whether a location takes the target for `position` only because it lacks what the first location has. */
function isMisledByLag(
  position: Position,
  ends: readonly Position[],
  firstEnds: readonly Position[],
  { target, epoch }: Wish,
): boolean {
  if (target.kind === 'full' || target.kind === 'pin') return false;

  const lacksEpoch = epoch === undefined && newestEpoch(ends) < newestEpoch(firstEnds);
  if (target.kind !== 'time') return lacksEpoch;

  const isAtEnd = position.revision >= endOfEpoch(ends, position.epoch);
  const lacksRevisions = position.revision < endOfEpoch(firstEnds, position.epoch);
  return isAtEnd && (lacksEpoch || lacksRevisions);
}
