import { describe, expect, test } from 'vitest';
import { healthChanges, recordChanges } from '../../../src/framework/view/activities.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { Disruption } from '../../../src/protocol/record/open-changes.ts';
import { disruption, record, seat } from '../fixtures.ts';

const rests = record({ seats: [seat()] });
const during = (changes: Partial<Disruption> = {}): ClusterRecord => ({
  ...rests,
  disruption: disruption(changes),
});
const linesOf = (before: ClusterRecord, after: ClusterRecord): readonly string[] =>
  recordChanges(before, after).map(({ slot, text, reason }) => `${slot}: ${text} (${reason})`);
const paused = { by: 'alice', atMs: 1 };

describe('the activity log', () => {
  test.each([
    ['planned', {}, 'the restart of etcd-0 is planned (member restart, by alice)'],
    ['forced', { forced: true }, 'the restart of etcd-0 is planned (member restart, by alice, forced)'],
  ])('reports who requested a restart that is %s', (_what, changes, text) => {
    expect(linesOf(rests, during(changes))).toEqual([`etcd-0: ${text}`]);
  });

  test.each<[string, Partial<Disruption>, Parameters<typeof seat>[0], string]>([
    ['a restart with a new task', {}, { task: 'etcd-0__two' }, 'done'],
    ['a restart without a new task', {}, {}, 'cancelled'],
    ['a restart of a task that ended by itself', { begun: false }, { task: 'etcd-0__two' }, 'done'],
    ['a defragmentation that had not started', { kind: 'defragment', begun: false }, {}, 'cancelled'],
    ['a handover in time', { kind: 'move-leader', handoverMs: 500 }, {}, 'done'],
    ['a handover that took too long', { kind: 'move-leader', handoverMs: 15_000 }, {}, 'cancelled'],
    ['a pause', { kind: 'pause' }, { paused }, 'done'],
    ['a pause that was cancelled', { kind: 'pause' }, {}, 'cancelled'],
  ])('reports the end of %s', (_what, changes, at, end) => {
    const before = { ...during(changes), seats: [seat(at)] };
    const lines = linesOf(before, { ...before, disruption: null });
    expect(lines).toEqual([expect.stringContaining(` is ${end} (member restart)`)]);
  });

  test.each([
    ['moved', 'done'],
    ['agent-gone', 'cancelled'],
  ] as const)('reports the defragmentation of a voter that is to leave (%s) as %s', (cause, end) => {
    const leaving = seat({ lost: { cause, message: 'it has to leave' } });
    const epoch = { ...rests.epoch, voters: [leaving.id] };
    const before = { ...during({ kind: 'defragment' }), seats: [leaving], epoch };

    const lines = linesOf(before, { ...before, disruption: null });

    expect(lines).toEqual([expect.stringContaining(` is ${end} `)]);
  });

  test('reports when a member is paused and resumed', () => {
    const down = { ...rests, seats: [seat({ paused })] };
    expect(linesOf(rests, down)).toEqual(['etcd-0: etcd is being stopped (paused by alice)']);
    expect(linesOf(down, rests)).toEqual(['etcd-0: etcd is being started (the member is no longer paused)']);
  });
});

test('says that a cluster is created only if it is, and not when a takeover learns the epoch', () => {
  const { epoch } = record();
  const before = record({ epoch: { ...epoch, phase: 'adopting' } });
  const textsOf = (changes: Partial<typeof epoch>): readonly string[] =>
    recordChanges(before, record({ epoch: { ...epoch, ...changes } })).map(({ text }) => text);
  expect(textsOf({ phase: 'formed', number: 9 })).toEqual([expect.stringContaining('has formed')]);
  expect(textsOf({ phase: 'preparing', attempt: 2 })).toEqual(['creating the cluster (epoch 1, attempt 2)']);
});

test.for([
  [{ state: 'unknown', healthyVoters: 0, leader: null }, 'no member has reported a leader'],
  [{ state: 'degraded', healthyVoters: 0, leader: null }, 'no member has reported a leader'],
  [{ state: 'degraded', healthyVoters: 2, leader: '7' }, '2 of 3 voters are healthy'],
] as const)('the reason for the health %j is: %s', ([health, reason]) => {
  expect(healthChanges(null, { ...health, voters: 3 })).toMatchObject([{ reason }]);
});
