import fc from 'fast-check';
import { describe, expect, it, test } from 'vitest';
import { type AgentTraits, fieldValue } from '../../../src/framework/placement/agent-traits.ts';
import {
  constraintChecks,
  type PlacedMember,
  placementRulesOf,
} from '../../../src/framework/placement/placement-rules.ts';
import type { PlacementConstraint } from '../../../src/protocol/options/placement-constraint.ts';
import { constraintsOf } from './matching.ts';

const agent = (hostname: string, rack: string | null = null, zone: string | null = null): AgentTraits => ({
  hostname,
  zone,
  region: zone === null ? null : 'r1',
  attributes: rack === null ? {} : { rack },
});
const member = (at: number, traits: AgentTraits): PlacedMember => ({ slot: `etcd-${at}`, ...traits });

/** Whether the constraint allows another member on the agent. */
function allows(
  text: string,
  traits: AgentTraits,
  others: readonly AgentTraits[] = [],
  seen: string[] = [],
): boolean {
  const constraints = constraintsOf(text);
  const checks = constraintChecks(
    placementRulesOf(constraints),
    others.map((one, at) => member(at, one)),
  );
  const values = new Map(constraints.map(({ field }) => [field, new Set(seen)]));
  return [...checks.direct(traits), ...checks.openGroups(values)(traits)]
    .filter(({ requirement }) =>
      constraints.some(({ field, operator }) => requirement.startsWith(`${field} ${operator}`)),
    )
    .every(({ ok }) => ok);
}

describe('the operators of Marathon', () => {
  const r1 = agent('a', 'r1', 'z1');
  const r2 = agent('b', 'r2', 'z2');
  const bare = agent('c');

  test('UNIQUE: no two members share the value', () => {
    expect(allows('rack:UNIQUE', r1)).toBe(true);
    expect(allows('rack:UNIQUE', r1, [r2])).toBe(true);
    expect(allows('rack:UNIQUE', agent('d', 'r1'), [r1])).toBe(false);
    expect(allows('hostname:UNIQUE', agent('a', 'r9'), [r1])).toBe(false);
    expect(allows('@zone:UNIQUE', agent('d', 'r9', 'z1'), [r1])).toBe(false);
  });

  test('MAX_PER: at most this number of members share the value', () => {
    expect(allows('rack:MAX_PER:2', r1, [r1])).toBe(true);
    expect(allows('rack:MAX_PER:2', r1, [r1, r1])).toBe(false);
    expect(allows('hostname:MAX_PER:2', r1, [r1, r2])).toBe(true);
  });

  test('CLUSTER: all members share the given value, or that of the first member', () => {
    expect(allows('rack:CLUSTER:r1', r2)).toBe(false);
    expect(allows('rack:CLUSTER:r1', r1, [r1])).toBe(true);
    expect(allows('rack:CLUSTER', r2)).toBe(true);
    expect(allows('rack:CLUSTER', r2, [r1])).toBe(false);
    expect(allows('rack:CLUSTER', r1, [r1])).toBe(true);
    expect(allows('rack:CLUSTER', r1, [bare])).toBe(false);
    // Members can migrate to a different rack one at a time.
    expect(allows('rack:CLUSTER:r2', r2, [r1, r1])).toBe(true);
  });

  test('GROUP_BY with a count: uses that many groups, then fills the smallest group', () => {
    expect(allows('rack:GROUP_BY:3', r1, [r1])).toBe(false);
    expect(allows('rack:GROUP_BY:3', r2, [r1])).toBe(true);
    expect(allows('rack:GROUP_BY:2', r1, [r1, r2])).toBe(true);
    expect(allows('rack:GROUP_BY:2', r1, [r1, r1, r2])).toBe(false);
    expect(allows('rack:GROUP_BY:2', r2, [r1, r1, r2])).toBe(true);
    expect(allows('rack:GROUP_BY:2', agent('d', 'r3'), [r1, r2])).toBe(true);
  });

  test('GROUP_BY without a count: spreads members evenly over all known groups', () => {
    expect(allows('rack:GROUP_BY', r1, [r1])).toBe(true);
    expect(allows('rack:GROUP_BY', r1, [r1], ['r1', 'r2'])).toBe(false);
    expect(allows('rack:GROUP_BY', r2, [r1], ['r1', 'r2'])).toBe(true);
    expect(allows('rack:GROUP_BY', r1, [r1, r2], ['r1', 'r2'])).toBe(true);
    expect(allows('rack:GROUP_BY', r1, [r1, r1, r2])).toBe(false);
  });

  test('LIKE and UNLIKE: the pattern is matched against the entire value', () => {
    expect(allows('rack:LIKE:r[12]', r1)).toBe(true);
    expect(allows('rack:LIKE:r', r1)).toBe(false);
    expect(allows('rack:LIKE:x|r1', r1)).toBe(true);
    expect(allows('rack:UNLIKE:r[12]', r1)).toBe(false);
    expect(allows('rack:UNLIKE:r', r1)).toBe(true);
    expect(allows('hostname:LIKE:[ab]', r2)).toBe(true);
    expect(allows('@zone:LIKE:z1', r2)).toBe(false);
    expect(allows('@region:LIKE:r.*', r2)).toBe(true);
  });

  test('IS and IS_NOT: values are compared as strings or as numbers', () => {
    expect(allows('rack:IS:r1', r1)).toBe(true);
    expect(allows('rack:IS:r', r1)).toBe(false);
    expect(allows('rack:IS_NOT:r1', r1)).toBe(false);
    expect(allows('rack:IS_NOT:r1', r2)).toBe(true);
    expect(allows('rack:IS:10.0', agent('d', '10'))).toBe(true);
    expect(allows('@region:IS:r1', r1)).toBe(true);
  });

  test('an agent without the field only satisfies UNLIKE and IS_NOT', () => {
    for (const text of [
      'UNIQUE',
      'MAX_PER:3',
      'CLUSTER',
      'CLUSTER:r1',
      'GROUP_BY',
      'GROUP_BY:2',
      'LIKE:.*',
      'IS:r1',
    ]) {
      expect([text, allows(`rack:${text}`, bare)]).toEqual([text, false]);
    }
    expect(allows('rack:UNLIKE:.*', bare)).toBe(true);
    expect(allows('rack:IS_NOT:r1', bare)).toBe(true);
    expect(allows('@zone:UNIQUE', bare)).toBe(false);
  });

  test('an expression that makes backtracking engines hang is matched immediately', () => {
    expect(allows('rack:LIKE:(a+)+b', agent('d', 'a'.repeat(1000)))).toBe(false);
    expect(allows('rack:LIKE:(.*)*(.*)*(.*)*x', agent('d', 'a'.repeat(1000)))).toBe(false);
  });
});

/** A minimal reference implementation that checks one constraint against one agent. */
function oracle(
  constraint: PlacementConstraint,
  traits: AgentTraits,
  others: readonly AgentTraits[],
): boolean {
  const { field, operator, parameter } = constraint;
  const value = fieldValue(traits, field);
  const theirs = others.map((one) => fieldValue(one, field));
  const count = (wanted: string | null): number => theirs.filter((one) => one === wanted).length;
  if (operator === 'UNLIKE') return value === null || !new RegExp(`^(?:${parameter})$`).test(value);
  if (operator === 'IS_NOT') return value !== parameter;
  if (value === null) return false;
  switch (operator) {
    case 'UNIQUE':
      return !theirs.includes(value);
    case 'MAX_PER':
      return count(value) + 1 <= Number(parameter);
    case 'CLUSTER':
      return parameter === null ? theirs.every((one) => one === value) : value === parameter;
    case 'GROUP_BY': {
      const groups = [...new Set(theirs)].filter((one) => one !== null);
      if (!groups.includes(value)) return true;
      return groups.length >= Number(parameter ?? 0) && groups.every((one) => count(one) >= count(value));
    }
    case 'LIKE':
      return new RegExp(`^(?:${parameter})$`).test(value);
    case 'IS':
      return value === parameter;
  }
}

const traitsArbitrary: fc.Arbitrary<AgentTraits> = fc.record({
  hostname: fc.constantFrom('h1', 'h2', 'h3', 'h4'),
  zone: fc.constantFrom('z1', 'z2', null),
  region: fc.constantFrom('r1', 'r2', null),
  attributes: fc.oneof(fc.constant({}), fc.record({ rack: fc.constantFrom('a', 'b', 'c') })),
});

const constraintArbitrary: fc.Arbitrary<PlacementConstraint> = fc
  .record({
    field: fc.constantFrom('hostname', '@zone', '@region', 'rack'),
    shape: fc.oneof(
      fc.constantFrom(['UNIQUE', null] as const, ['CLUSTER', null] as const, ['GROUP_BY', null] as const),
      fc.tuple(fc.constantFrom('MAX_PER' as const, 'GROUP_BY' as const), fc.constantFrom('1', '2', '3')),
      fc.tuple(
        fc.constantFrom('CLUSTER' as const, 'IS' as const, 'IS_NOT' as const),
        fc.constantFrom('h1', 'z1', 'r1', 'a'),
      ),
      fc.tuple(
        fc.constantFrom('LIKE' as const, 'UNLIKE' as const),
        fc.constantFrom('[hzr]1', 'a|b', '.*', 'h'),
      ),
    ),
  })
  .map(({ field, shape: [operator, parameter] }) => ({ field, operator, parameter }));

it('the checks agree with a simple model for all constraints, agents and members (property)', () => {
  fc.assert(
    fc.property(
      constraintArbitrary,
      traitsArbitrary,
      fc.array(traitsArbitrary, { maxLength: 6 }),
      (one, traits, others) => {
        const rules = { ...placementRulesOf([one]), constraints: [one] };
        const checks = constraintChecks(
          rules,
          others.map((other, at) => member(at, other)),
        );
        const judged = [...checks.direct(traits), ...checks.openGroups(new Map())(traits)];
        expect(judged.map(({ ok }) => ok)).toEqual([oracle(one, traits, others)]);
      },
    ),
    { numRuns: 1000 },
  );
});
