import { describeConstraint } from '../../protocol/options/placement-constraint.ts';
import type { PlacementRules } from '../config.ts';
import { traitsOf } from './agent-offers.ts';
import { fieldValue } from './agent-traits.ts';
import type { EvaluatedOffer } from './choose-agent.ts';
import { isOpenGroup, type SeenValues } from './placement-rules.ts';

/** Tracks the groups (such as racks) seen in recent offers, for GROUP_BY constraints that omit the group count. */

/** When each group last appeared in a suitable offer. The keys are the constraint field (`rack`), then its value. */
export type ValueSightings = ReadonlyMap<string, ReadonlyMap<string, number>>;

/**
 * How long to remember a group, such as a rack, after it last appeared in an offer. During placement, Mesos offers free
 * resources every few seconds. A group is therefore forgotten only if all its agents are full or gone.
 */
export const SEEN_MS = 120_000;

export function seenValuesOf(sightings: ValueSightings, nowMs: number): SeenValues {
  return new Map([...sightings].map(([field, values]) => [field, new Set(recent(values, nowMs).keys())]));
}

/**
 * Records the group (such as the rack) of each offer that could host a member. This includes offers that meet every
 * requirement except the GROUP_BY constraint.
 */
export function withSightings(
  before: ValueSightings,
  judged: readonly EvaluatedOffer[],
  rules: PlacementRules,
  nowMs: number,
): ValueSightings {
  const openGroups = rules.constraints.filter(isOpenGroup);
  if (openGroups.length === 0 || judged.length === 0) return before;
  const ignored = new Set(openGroups.map(describeConstraint));
  const next = new Map([...before].map(([field, values]) => [field, new Map(values)] as const));
  for (const { offer, requirements } of judged) {
    if (!requirements.every(({ ok, requirement }) => ok || ignored.has(requirement))) continue;
    for (const { field } of openGroups) {
      const value = fieldValue(traitsOf(offer), field);
      if (value === null) continue;
      const values = next.get(field) ?? new Map<string, number>();
      next.set(field, values.set(value, nowMs));
    }
  }
  return new Map([...next].map(([field, values]) => [field, recent(values, nowMs)]));
}

function recent(values: ReadonlyMap<string, number>, nowMs: number): ReadonlyMap<string, number> {
  return new Map([...values].filter(([, atMs]) => nowMs - atMs <= SEEN_MS));
}
