import { CLUSTER_SIZES } from '../../protocol/identifiers.ts';
import { consequencesOf } from '../losses.ts';
import { isBeingRemoved, type Membership, mayServeSoon, memberOf } from '../members/membership.ts';
import {
  type DraftSeat,
  freshStatus,
  isSurplus,
  type Pass,
  seatsOf,
  slotIndexOf,
  slotsOf,
  viewOf,
} from '../pass.ts';
import { seatlessMembersOf } from './voters.ts';

/* Chooses the slots of a cluster of a given size: by health, then by placement, and only then by number (rule H14). */

export const EVERY_SLOT: readonly string[] = slotsOf({ size: Math.max(...CLUSTER_SIZES) });

/** What a slot has, from the most valuable to the least. */
const CONDITIONS = [
  'serving',
  /** A healthy voter that cannot be looked after, because its seat is lost or was never found. */
  'unmanaged',
  'down',
  /** It still ranks above a slot without a voter, so that it only leaves if the cluster has a voter to spare (S1). */
  'dead',
  /** The slot is one of the cluster's, but has no voter. */
  'wanted',
  'vacant',
] as const;
type Condition = (typeof CONDITIONS)[number];

interface Candidate {
  readonly slot: string;
  readonly condition: Condition;
  /** The seat of its voter. */
  readonly seat: DraftSeat | undefined;
}

/** Returns the best `size` slots. A scale-up thus keeps all members, and fills the gaps between their numbers first. */
export function chooseSlots(pass: Pass, membership: Membership, size: number): readonly string[] {
  const candidates = EVERY_SLOT.map((slot) => candidateOf(pass, membership, slot));
  const [best] = subsetsOf(candidates, size)
    .map((kept) => ({ slots: kept.map(({ slot }) => slot), costs: costsOf(pass, kept) }))
    .sort((one, other) => compareCosts(one.costs, other.costs));
  return best?.slots ?? [];
}

/** Returns the names as the record stores them: in order, and not at all if they have no gap. */
export function storedSlotsOf(slots: readonly string[]): string[] | undefined {
  const hasGap = slots.some((slot) => slotIndexOf(slot) >= slots.length);
  return hasGap ? slots.toSorted((one, other) => slotIndexOf(one) - slotIndexOf(other)) : undefined;
}

/** A slot has two voters while its member moves. The better one counts. */
function candidateOf(pass: Pass, membership: Membership, slot: string): Candidate {
  const { healthy } = membership.set;
  const seated = seatsOf(pass, slot).flatMap((seat): Candidate[] => {
    const member = memberOf(membership, seat);
    const isLeaving = isBeingRemoved(pass, seat) && pass.record.intent?.add === null;
    if (member === undefined || member.isLearner || isLeaving) return [];
    return [{ slot, condition: conditionOf(pass, membership, seat, member.id), seat }];
  });
  const seatless = seatlessMembersOf(pass, membership)
    .filter(({ name }) => name === slot)
    .map(
      ({ id }): Candidate => ({ slot, condition: healthy.has(id) ? 'unmanaged' : 'dead', seat: undefined }),
    );

  const [best] = [...seated, ...seatless].sort((one, other) => rankOf(one) - rankOf(other));
  return best ?? { slot, condition: isSurplus(pass, slot) ? 'vacant' : 'wanted', seat: undefined };
}

function conditionOf(pass: Pass, membership: Membership, seat: DraftSeat, memberId: string): Condition {
  const isHealthy = membership.set.healthy.has(memberId);
  if (consequencesOf(seat)?.mayServe === false) return isHealthy ? 'unmanaged' : 'dead';

  return isHealthy || isOnItsWayBack(pass, membership, seat, memberId) ? 'serving' : 'down';
}

/** A restart, an election or a scheduler that has only just started must not decide which member leaves. */
function isOnItsWayBack(pass: Pass, membership: Membership, seat: DraftSeat, memberId: string): boolean {
  if (pass.record.disruption?.seat === seat.id) return seat.absentMs < INTERRUPTION_MS_MAX;

  // When a quorum returns, its members pass their first reads one after the other.
  const serving = freshStatus(pass, seat) === null ? undefined : viewOf(pass, seat)?.serving;
  return (serving?.isFailing === true && !serving.isBlamed) || mayServeSoon(pass, membership, memberId);
}

/** For how long a member that the scheduler itself has stopped may be absent before it counts as down. */
const INTERRUPTION_MS_MAX = 30_000;

function rankOf({ condition }: Candidate): number {
  return CONDITIONS.indexOf(condition);
}

/** The first cost is the most important. Of two choices with equal costs, the one with the lower numbers is taken. */
function costsOf(pass: Pass, kept: readonly Candidate[]): readonly number[] {
  const placed = kept.flatMap(({ seat, condition }) => (condition === 'dead' ? [] : (seat ?? [])));
  const { broken, uneven } = pass.spec.judgePlacement?.(placed) ?? { broken: 0, uneven: 0 };
  const needsNoSeat = ({ slot, seat }: Candidate): boolean =>
    (seat === undefined ? seatsOf(pass, slot) : [seat]).some(
      ({ lost }) => lost === null || lost.cause === 'surplus',
    );

  return [
    kept.reduce((sum, candidate) => sum + rankOf(candidate), 0),
    broken,
    uneven,
    countEqualPairs(placed.map(({ hostname }) => hostname)),
    countEqualPairs(placed.flatMap(({ zone }) => zone ?? [])),
    kept.filter((candidate) => !needsNoSeat(candidate)).length,
  ];
}

function countEqualPairs(values: readonly string[]): number {
  return values.flatMap((value, at) => values.slice(0, at).filter((other) => other === value)).length;
}

function compareCosts(one: readonly number[], other: readonly number[]): number {
  return one.map((cost, at) => cost - (other[at] ?? 0)).find((difference) => difference !== 0) ?? 0;
}

/** Those with the earlier items come first. */
function subsetsOf<Item>(items: readonly Item[], size: number): (readonly Item[])[] {
  if (size === 0) return [[]];
  return items.flatMap((item, at) => subsetsOf(items.slice(at + 1), size - 1).map((rest) => [item, ...rest]));
}
