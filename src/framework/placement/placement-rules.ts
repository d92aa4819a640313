import { RE2JS } from 're2js';
import type { OfferRequirement } from '../../protocol/api/offer-report.ts';
import { describeConstraint, type PlacementConstraint } from '../../protocol/options/placement-constraint.ts';
import type { PlacementRules } from '../config.ts';
import { type AgentTraits, fieldValue } from './agent-traits.ts';
import { ruleRequirement } from './offer-requirements.ts';

/** Pure functions that check agents against placement constraints, using Marathon's semantics. */

const ONE_PER_HOST: PlacementConstraint = { field: 'hostname', operator: 'UNIQUE', parameter: null };

/** Whether the constraint depends on the number of members per host, zone or other field value. */
function isCounting({ operator }: PlacementConstraint): boolean {
  return ['UNIQUE', 'MAX_PER', 'CLUSTER', 'GROUP_BY'].includes(operator);
}

/**
 * Builds the placement rules. Adds `hostname:UNIQUE` unless a constraint already controls the number of members per
 * host. Without this default, a rack-only constraint could put two members on the same host.
 */
export function placementRulesOf(given: readonly PlacementConstraint[]): PlacementRules {
  const hosts = given.filter((one) => one.field === 'hostname' && isCounting(one));
  const constraints = hosts.length > 0 ? given : [...given, ONE_PER_HOST];
  return {
    constraints,
    attributes: [...new Set(constraints.map(({ field }) => field).filter((field) => !isBuiltIn(field)))],
    namesRegion: constraints.some(({ field }) => field === '@region'),
    isOnePerHost: constraints.some(
      ({ field, operator, parameter }) =>
        field === 'hostname' && (operator === 'UNIQUE' || (operator === 'MAX_PER' && parameter === '1')),
    ),
  };
}

const isBuiltIn = (field: string): boolean => field === 'hostname' || field.startsWith('@');

/** A member and the properties of its assigned agent. */
export interface PlacedMember extends AgentTraits {
  readonly slot: string;
}

/**
 * Maps each GROUP_BY field, such as `zone`, to its values in recent offers. Only offers that met all other requirements
 * count.
 */
export type SeenValues = ReadonlyMap<string, ReadonlySet<string>>;

/** Checks candidate agents against the constraints, given where the other members are placed. */
export interface ConstraintChecks {
  /** Evaluates the constraints that do not depend on other agents' offers. */
  direct(traits: AgentTraits): readonly OfferRequirement[];
  /** Evaluates GROUP_BY constraints that omit the number of groups. The groups are inferred from recent offers. */
  openGroups(seen: SeenValues): (traits: AgentTraits) => readonly OfferRequirement[];
  /** Counts the members that share the agent's host or GROUP_BY groups. Agents with lower counts are preferred. */
  crowding(traits: AgentTraits): { readonly host: number; readonly groups: number };
}

export function constraintChecks(rules: PlacementRules, members: readonly PlacedMember[]): ConstraintChecks {
  const openGroups = rules.constraints.filter(isOpenGroup);
  const direct = rules.constraints
    .filter((one) => !isOpenGroup(one))
    .map((one) => oncePerValue(one.field, checkOf(one, tallyOf(one.field, members))));
  const groups = rules.constraints
    .filter(({ operator }) => operator === 'GROUP_BY')
    .map(({ field }) => tallyOf(field, members));
  const hosts = tallyOf('hostname', members);
  return {
    direct: (traits) => direct.map((check) => check(traits)),
    openGroups: (seen) => {
      const checks = openGroups.map((one) => {
        const values = seen.get(one.field) ?? new Set();
        return oncePerValue(one.field, openGroupCheck(one, tallyOf(one.field, members), values));
      });
      return (traits) => checks.map((check) => check(traits));
    },
    crowding: (traits) => ({
      host: slotsAt(hosts, traits).length,
      groups: groups.reduce((sum, tally) => sum + slotsAt(tally, traits).length, 0),
    }),
  };
}

/** Whether the constraint is a GROUP_BY that omits the number of groups. */
export function isOpenGroup({ operator, parameter }: PlacementConstraint): boolean {
  return operator === 'GROUP_BY' && parameter === null;
}

/** Groups the already placed members by an agent field, such as `zone`. */
interface Tally {
  readonly field: string;
  readonly slots: ReadonlyMap<string, readonly string[]>;
  /** The slots whose agents have no known value for `field`. */
  readonly without: readonly string[];
}

function tallyOf(field: string, members: readonly PlacedMember[]): Tally {
  const byValue = Map.groupBy(members, (member) => fieldValue(member, field));
  const slotsWith = (value: string | null): string[] => byValue.get(value)?.map(({ slot }) => slot) ?? [];
  const values = [...byValue.keys()].filter((value) => value !== null);
  return {
    field,
    slots: new Map(values.map((value) => [value, slotsWith(value)])),
    without: slotsWith(null),
  };
}

function slotsAt(tally: Tally, traits: AgentTraits): readonly string[] {
  const value = fieldValue(traits, tally.field);
  return value === null ? [] : (tally.slots.get(value) ?? []);
}

type Check = (traits: AgentTraits) => OfferRequirement;

/** Caches the result of `check` per field value, because many agents share a value such as their rack. */
function oncePerValue(field: string, check: Check): Check {
  const cache = new Map<string | null, OfferRequirement>();
  return (traits) => {
    const value = fieldValue(traits, field);
    const known = cache.get(value) ?? check(traits);
    cache.set(value, known);
    return known;
  };
}

/** Whether a value satisfies a constraint, plus a description of an acceptable value. */
interface Verdict {
  readonly ok: boolean;
  readonly needed: string;
}

function checkOf(constraint: PlacementConstraint, tally: Tally): Check {
  const { field, operator, parameter } = constraint;
  switch (operator) {
    case 'UNIQUE':
      return counting(constraint, tally, (count) => ({
        ok: count === 0,
        needed: `a ${nameOf(field)} without a member`,
      }));
    case 'MAX_PER':
      return counting(constraint, tally, (count) => ({
        ok: count < Number(parameter),
        needed: `a ${nameOf(field)} with fewer than ${parameter} members`,
      }));
    case 'GROUP_BY':
      return counting(constraint, tally, (count) => groupVerdict(field, Number(parameter), count, tally));
    case 'CLUSTER':
      return counting(constraint, tally, (count, value) => clusterVerdict(constraint, count, value, tally));
    case 'LIKE':
    case 'UNLIKE':
      return matching(constraint, matcherOf(parameter ?? ''), `${nameOf(field)} that matches ${parameter}`);
    case 'IS':
    case 'IS_NOT':
      return matching(constraint, (value) => isSame(value, parameter ?? ''), `${nameOf(field)} ${parameter}`);
  }
}

/** Builds the check for a constraint such as `rack:UNIQUE`. Agents without the constrained field are rejected. */
function counting(
  constraint: PlacementConstraint,
  tally: Tally,
  judge: (count: number, value: string) => Verdict,
): Check {
  return (traits) => {
    const value = fieldValue(traits, constraint.field);
    const slots = slotsAt(tally, traits);
    const { ok, needed } = judge(slots.length, value ?? '');
    return ruleRequirement(describeConstraint(constraint), {
      ok: ok && value !== null,
      needed,
      offered: value === null ? `no ${nameOf(constraint.field)}` : withSlots(value, slots),
    });
  };
}

/** Builds the check for LIKE, UNLIKE, IS or IS_NOT. A missing field is treated as not matching. */
function matching(constraint: PlacementConstraint, matches: (value: string) => boolean, what: string): Check {
  const isNegated = constraint.operator === 'UNLIKE' || constraint.operator === 'IS_NOT';
  return (traits) => {
    const value = fieldValue(traits, constraint.field);
    return ruleRequirement(describeConstraint(constraint), {
      ok: (value !== null && matches(value)) !== isNegated,
      needed: `${isNegated ? 'no' : 'a'} ${what}`,
      offered: value ?? `no ${nameOf(constraint.field)}`,
    });
  };
}

function matcherOf(pattern: string): (value: string) => boolean {
  const compiled = RE2JS.compile(pattern);
  return (value) => compiled.matches(value);
}

/** Compares numerically if both values are numbers (so 10 equals 10.0), and as strings otherwise. */
function isSame(value: string, parameter: string): boolean {
  const isNumber = (text: string): boolean => /^-?\d+(\.\d+)?$/.test(text);
  return (
    value === parameter || (isNumber(value) && isNumber(parameter) && Number(value) === Number(parameter))
  );
}

/**
 * Checks a GROUP_BY constraint. Until the members span the required number of groups, the agent must be in a group
 * without members. After that, the agent may also be in the group with the fewest members.
 */
function groupVerdict(field: string, groups: number, count: number, tally: Tally): Verdict {
  const least = Math.min(...[...tally.slots.values()].map((slots) => slots.length));
  if (tally.slots.size < groups) {
    return {
      ok: count === 0,
      needed: `a ${nameOf(field)} without a member (members must span ${groups} different ${nameOf(field)} values)`,
    };
  }
  return { ok: count === 0 || count === least, needed: fewest(field, least) };
}

function openGroupCheck(constraint: PlacementConstraint, tally: Tally, seen: ReadonlySet<string>): Check {
  const values = new Set([...tally.slots.keys(), ...seen]);
  const counts = [...values].map((value) => tally.slots.get(value)?.length ?? 0);
  const least = counts.length === 0 ? 0 : Math.min(...counts);
  return counting(constraint, tally, (count) => ({
    ok: count <= least,
    needed: fewest(constraint.field, least),
  }));
}

const fewest = (field: string, least: number): string =>
  least === 0
    ? `a ${nameOf(field)} without a member (to spread members evenly)`
    : `a ${nameOf(field)} with at most ${least} members (to spread members evenly)`;

/**
 * Checks a CLUSTER constraint. Without a parameter, the agent must have the same field value as all existing members.
 * With a parameter, the agent only has to match that parameter, so members can migrate one at a time.
 */
function clusterVerdict(
  { field, parameter }: PlacementConstraint,
  count: number,
  value: string,
  tally: Tally,
): Verdict {
  if (parameter !== null) return { ok: value === parameter, needed: `${nameOf(field)} ${parameter}` };
  const others = [...tally.slots.values()].reduce((sum, slots) => sum + slots.length, tally.without.length);
  const unknown = tally.without.length === 0 ? '' : ` (unknown for ${tally.without.join(', ')})`;
  const [common] = tally.slots.keys();
  const needed =
    common === undefined ? `the same ${nameOf(field)} as the other members` : `${nameOf(field)} ${common}`;
  return { ok: count === others, needed: needed + unknown };
}

const nameOf = (field: string): string => (field === 'hostname' ? 'host' : field.replace(/^@/, ''));
const withSlots = (value: string, slots: readonly string[]): string =>
  slots.length === 0 ? value : `${value} with ${slots.join(', ')}`;
