import { expect, test } from 'vitest';
import { agentOf, EMPTY_VIEW } from '../../../src/framework/mesos/mesos-view.ts';
import { type Refusals, refusedSlots, withRefusals } from '../../../src/framework/placement/refusals.ts';
import { offer, record } from '../fixtures.ts';
import { match, membersWanted } from './matching.ts';

const SMALL = offer({ mem: 100 });
const OTHER = offer({ agent: 'S2', hostname: 'other' });
const NONE: Refusals = new Map();

function refusedAt(nowMs: number, refusals: Refusals, known = [SMALL]): readonly string[] {
  const agents = new Map(known.map(agentOf).map((agent) => [agent.id, agent]));
  return [...refusedSlots(refusals, { ...EMPTY_VIEW, agents }, record(), nowMs)];
}

test('a slot is refused once every known agent is, and unknown ones have had time to offer', () => {
  const refusals = withRefusals(NONE, match(membersWanted(1), [SMALL]), 0);
  expect(refusedAt(1_900, refusals)).toEqual([]);
  expect(refusedAt(2_000, withRefusals(refusals, match(membersWanted(1), []), 1_000))).toEqual(['etcd-0']);
  expect(refusedAt(60_000, refusals, [SMALL, OTHER])).toEqual([]);
  expect(refusedAt(60_000, withRefusals(refusals, match([], []), 1_000))).toEqual([]);
});

test('the time starts again when the scheduler accepts an offer', () => {
  const before = withRefusals(NONE, match(membersWanted(2), [SMALL]), 0);
  const refusals = withRefusals(before, match(membersWanted(2), [OTHER]), 5_000);
  expect([refusedAt(6_000, refusals), refusedAt(7_000, refusals)]).toEqual([[], ['etcd-1']]);
});
