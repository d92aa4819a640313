import { expect, test } from 'vitest';
import {
  coversUser,
  hazardsOf,
  hazardsOfAlarm,
  hazardsOfUsers,
  type OldFacts,
  objectionToHazards,
} from '../../../src/reconcile/recovery/move-hazards.ts';

const MIB = 1024 ** 2;
const SOUND: OldFacts = { v2: 'off', isDirect: true, sizeBytes: 90 * MIB, largestBytes: 1.5 * MIB };
const LIMITS = { quotaBytes: 100 * MIB };

test.for<[Partial<OldFacts>, string]>([
  [{}, ''],
  [{ v2: 'none' }, ''],
  [{ v2: 'some' }, 'v2-keys'],
  [{ v2: 'unreadable' }, 'v2-keys'],
  [{ largestBytes: 1.5 * MIB + 1 }, 'large-values'],
  [{ sizeBytes: 91 * MIB }, 'little-room'],
  [{ isDirect: false }, 'indirect-addresses'],
])('%o has the hazards "%s"', ([facts, names]) => {
  expect(
    hazardsOf({ ...SOUND, ...facts }, LIMITS)
      .map(({ name }) => name)
      .join(),
  ).toBe(names);
});

test('accepting one hazard accepts no other (rule H3)', () => {
  const hazards = hazardsOf({ ...SOUND, v2: 'some', isDirect: false }, LIMITS);
  expect(objectionToHazards(hazards, ['v2-keys'])).toMatch(/^no address.*--accept indirect-addresses$/);
  expect(objectionToHazards(hazards, ['v2-keys', 'indirect-addresses'])).toBeNull();
});

test('a large value is identified by its revision', () => {
  const [hazard] = hazardsOf({ ...SOUND, largestBytes: 2 * MIB, largestRevision: '42' }, LIMITS);
  expect(hazard?.message).toContain('written at revision 42');
});

test('the hazards cover the users that they were made for, however many, and no other', () => {
  const users = [null, ...'abcdefghijk'];
  expect(users.filter((user) => !coversUser(hazardsOfUsers(users), user))).toEqual([]);
  expect(coversUser(hazardsOfUsers(['a']), 'b')).toBe(false);
});

test.for([
  [['3.4.45'], true, 1],
  [['3.5.36', '3.5.35'], true, 1],
  [['3.5.35'], false, 0],
  [['3.5.36', '3.6.0'], true, 0],
] as const)('the alarm on etcd %j, with users: %s, has %i hazards', ([versions, hasUsers, count]) => {
  expect(hazardsOfAlarm(versions, hasUsers)).toHaveLength(count);
});
