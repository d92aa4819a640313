import { expect, test } from 'vitest';
import { withDefaultUser, withUser } from '../../../src/framework/adoption/cluster-user.ts';
import { unfitAgentsOf, userWarningsOf } from '../../../src/framework/view/user-warnings.ts';
import { ownIdOf } from '../../../src/protocol/member-user.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { parseRecord, serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import { record, seat } from '../fixtures.ts';

const data = { epoch: 1, attempt: 1, started: true, memberId: null, floor: null };
const OF_NOBODY = record({ firstUser: 'nobody', seats: [seat({ data })] });
const MOVED = record({ firstUser: 'nobody', user: 'own', seats: [seat({ user: 'own', data })] });

const schemaOf = (stored: ClusterRecord): unknown =>
  JSON.parse(Buffer.from(serializeRecord(stored)).toString()).schemaVersion;

test.for([
  ['a new cluster', withDefaultUser(record({ firstUser: 'scheduler' })), undefined, 'own', 12],
  ['a new cluster with a named user', withDefaultUser(record({ firstUser: 'etcd' })), 'etcd', undefined, 10],
  ['a cluster without the option', withDefaultUser(OF_NOBODY), undefined, undefined, 10],
  ['a cluster with the same option', OF_NOBODY, 'nobody', undefined, 10],
  ['a cluster with another option', OF_NOBODY, 'own', 'own', 12],
  ['a change that is taken back in time', { ...OF_NOBODY, user: 'own' }, 'nobody', undefined, 10],
  ['a change whose option is removed in time', { ...OF_NOBODY, user: 'onw' }, undefined, undefined, 10],
  ['a change from own whose option is removed in time', { ...MOVED, user: 'onw' }, undefined, 'own', 12],
  ['a change that is taken back later', MOVED, 'nobody', undefined, 12],
  ['a moved cluster without the option', MOVED, undefined, 'own', 12],
  ['an adopted cluster', { ...MOVED, user: undefined }, undefined, 'own', 12],
  ['a cluster whose user cannot be read', record({ seats: [seat()] }), 'own', undefined, 10],
] as const)('%s', ([, before, option, user, schema]) => {
  const after = withUser(before, option);

  expect([after.user, schemaOf(after)]).toEqual([user, schema]);
  expect(withUser(after, option)).toBe(after);
});

test('a record with users is read as it was stored', () => {
  expect(parseRecord(serializeRecord(MOVED))).toEqual(MOVED);
});

test('the ID that owns a cluster’s volumes never changes', () => {
  expect(ownIdOf('cluster-1')).toBe(2_067_976_524);
});

test.for([
  [
    'nobody',
    'nobody',
    'members run as nobody, so every task of that user can take their keys and data; set --user=own',
  ],
  [
    'nobody',
    'own',
    'members run as nobody, so every task of that user can take their keys and data, until the update has replaced them',
  ],
  ['root', undefined, 'members run as root; set --user=own'],
  ['root', 'root', undefined],
  ['etcd', undefined, undefined],
] as const)('members of %s with the option %s', ([firstUser, option, warning]) => {
  const cluster = withUser(record({ firstUser, seats: [seat()] }), option);

  expect(userWarningsOf(cluster, option).map(({ message }) => String(message))[0]).toBe(warning);
});

test.for([
  ['Command exited with status 16', 1],
  ["Failed to create executor directory '/a': Failed to chown directory to 'etcd': No such user 'etcd'", 1],
  ['Command exited with status 4', 0],
] as const)('an agent is named after "%s" %i times, until a member has started there', ([message, count]) => {
  const end = { standing: 'ended', state: 'TASK_FAILED', source: '', reason: '', atMs: 1 } as const;
  const failed = seat({ taskEnd: { ...end, message }, data: null, launchedAtMs: 1 });

  expect(unfitAgentsOf([failed], { seats: [failed] })).toHaveLength(count);
  expect(unfitAgentsOf([failed], { seats: [seat({ data, launchedAtMs: 2 })] })).toEqual([]);
});
