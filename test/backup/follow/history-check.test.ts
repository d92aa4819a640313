import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { checkedClient } from '../../../src/backup/follow/checked-client.ts';
import { FollowedCluster } from '../../../src/backup/follow/followed-cluster.ts';
import { checkHistory } from '../../../src/backup/follow/history-check.ts';
import { EVENTS_MAX, type HistoryEnd } from '../../../src/backup/follow/history-end.ts';
import { assert } from '../../../src/base/assert.ts';
import type { HistoryClient } from '../../../src/etcd/history-client.ts';
import { EtcdError, type EtcdStatus, type StreamClient, type WatchResponse } from '../../../src/etcd/port.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createFollowedClient } from '../../sim/follower/followed-client.ts';
import { FollowedEtcd } from '../../sim/follower/followed-etcd.ts';
import { eventsOf } from '../../sim/model-backend.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { watchAnswer } from '../watch-answer.ts';

/** A key, and its value or `null` for a deletion. */
type Write = readonly [string, string | null];

const { signal } = new AbortController();
const A: Write = ['a', '1'];
const B: Write = ['b', '2'];
const C: Write = ['c', '3'];
const OTHER_B: Write = ['b', 'other'];
const DELETE_A: Write = ['a', null];

/** The first write makes revision 2. */
function createEtcd(writes: readonly Write[]): FollowedEtcd {
  const etcd = new FollowedEtcd(1);
  for (const [key, value] of writes) etcd.change(key, value);
  return etcd;
}

function connect(etcd: FollowedEtcd, index = 0): StreamClient & HistoryClient {
  const member = etcd.members[index];
  assert(member !== undefined, 'the cluster has a member');

  const clock = { sleep: () => Promise.resolve() };
  return createFollowedClient({ etcd, member, clock, latencyMs: () => 0, isReachable: () => true });
}

function createEnd(archived: readonly Write[]): HistoryEnd {
  const { clusterId, store, writes } = createEtcd(archived).current;
  const events = writes.flatMap((write) => [...eventsOf(write).events]);
  return { clusterId, revision: BigInt(store.revision), events, position: null };
}

describe('the last archived writes', () => {
  test.each<[string, string, Write[], Write[]]>([
    ['no writes at all', 'same', [], []],
    ['the same writes', 'same', [A, B], [A, B]],
    ['a later write to the same key', 'same', [A, B], [A, B, OTHER_B]],
    ['the same deletion', 'same', [A, DELETE_A], [A, DELETE_A, A]],
    ['fewer writes', 'other', [A, B], [A]],
    ['another value', 'other', [A, B], [A, OTHER_B]],
    ['another key', 'other', [A, B], [A, C]],
    ['another order', 'other', [A, B], [B, A]],
    ['only the last write repeated', 'other', [B, C], [OTHER_B, C]],
    ['a key that was not deleted', 'other', [A, DELETE_A], [A, B]],
  ])('with %s, the verdict is %s', async (_, kind, archived, present) => {
    const client = connect(createEtcd(present));

    expect(await checkHistory(client, createEnd(archived), signal)).toMatchObject({ kind });
  });

  test.each<[string, string, Write[], Write[], number]>([
    ['up to the last put', 'same', [A, B], [A, B, C], 3],
    ['up to the last deletion', 'unchecked', [A, DELETE_A], [A, DELETE_A, C], 3],
    ['beyond the archive', 'unchecked', [A, B], [A, B, C], 4],
    ['of a key that was written again', 'unchecked', [A, B], [A, B, OTHER_B], 4],
    ['that has kept another value', 'other', [A, B], [A, OTHER_B, C], 4],
  ])('after a compaction %s, the verdict is %s', async (_, kind, archived, present, compacted) => {
    const etcd = createEtcd(present);
    etcd.compact(compacted);

    expect(await checkHistory(connect(etcd), createEnd(archived), signal)).toMatchObject({ kind });
  });

  test('a key that never existed does not confirm its deletion', async () => {
    const end = createEnd([A, DELETE_A]);
    const client = connect(createEtcd([B, C]));

    const verdict = await checkHistory(client, { ...end, events: end.events.slice(-1) }, signal);
    expect(verdict).toMatchObject({
      kind: 'other',
      reason: 'revision 3 has other writes than were archived',
    });
  });

  test('earlier writes do not confirm the last revision', async () => {
    const verdict = await checkHistory(
      connect(createEtcd([A, B])),
      { ...createEnd([A]), revision: 3n },
      signal,
    );

    expect(verdict).toMatchObject({
      kind: 'unchecked',
      reason: 'the archive has no writes of revision 3 that can be compared',
    });
  });

  test('a read that fails gives no verdict', async () => {
    const client = connect(createEtcd([A]));
    const error = new EtcdError('unavailable', 'no leader');
    const get: HistoryClient['get'] = (key, revision) =>
      revision === 0n ? client.get(key, revision, signal) : Promise.reject(error);

    await expect(checkHistory({ ...client, get }, createEnd([A]), signal)).rejects.toBe(error);
  });
});

describe('a transaction that changes one key twice', () => {
  /** The model has one write in each revision, so these are moved into revision 3 by hand. */
  function createTransaction(writes: readonly Write[]): { etcd: FollowedEtcd; end: HistoryEnd } {
    const etcd = createEtcd([A, B]);
    const all = etcd.current.writes;
    all.splice(1, 1, ...writes.map(([key, value]) => ({ revision: 3, key, value })));

    const events = all.flatMap((write) => [...eventsOf(write).events]);
    return { etcd, end: { ...createEnd([A, B]), events } };
  }

  test.each<[string, Write[]]>([
    ['deletes a key, and puts it again', [DELETE_A, ['a', 'new']]],
    ['puts a key, and deletes it', [['a', 'new'], DELETE_A]],
    ['creates a key, and deletes it', [B, ['b', null]]],
  ])('is recognised if it %s', async (_, writes) => {
    const { etcd, end } = createTransaction(writes);
    expect(await checkHistory(connect(etcd), end, signal)).toMatchObject({ kind: 'same' });
  });

  test('contradicts nothing if the puts of its deleted keys are not among the compared events', async () => {
    const keys = Array.from({ length: EVENTS_MAX }, (_, at) => `key ${at}`);
    const puts = keys.map((key): Write => [key, 'new']);
    const { etcd, end } = createTransaction([...puts, ...keys.map((key): Write => [key, null])]);

    const cutOff = { ...end, events: end.events.slice(-EVENTS_MAX) };
    expect(await checkHistory(connect(etcd), cutOff, signal)).toMatchObject({ kind: 'unchecked' });
  });

  test('still shows another history by the key’s last event', async () => {
    const { end } = createTransaction([DELETE_A, ['a', 'new']]);
    const { etcd } = createTransaction([DELETE_A, ['a', 'other']]);

    expect(await checkHistory(connect(etcd), end, signal)).toMatchObject({ kind: 'other' });
  });

  test('is not compared before its last fragment has arrived', async () => {
    const { etcd, end } = createTransaction([DELETE_A, ['a', 'new']]);
    const client = connect(etcd);
    const header = { clusterId: end.clusterId, memberId: '1', revision: 3n };
    const fragments = [
      watchAnswer(header, end.events.slice(0, 2), { isFragment: true }),
      watchAnswer(header, end.events.slice(2)),
    ];
    const watchAll = (): AsyncIterable<WatchResponse> => Readable.from(fragments);
    const ports = { connect: () => client, clock: createVirtualClock(), log: silentLogger };
    const cluster = new FollowedCluster({ endpoints: ['member'], ...ports });
    cluster.expect(createEnd([]));

    const seen: unknown[] = [];
    for await (const _ of checkedClient({ ...client, watchAll }, 'member', cluster).watchAll(2n, signal)) {
      seen.push([cluster.end?.revision, (await cluster.verify('member', signal)).kind]);
    }
    expect(seen).toEqual([
      [2n, 'same'],
      [3n, 'same'],
    ]);
  });
});

describe('the stored Raft position', () => {
  const END: HistoryEnd = { ...createEnd([A]), position: { term: '5', index: '100', revision: '50' } };
  const UNCHANGED = { raftTerm: '5', raftIndex: '100', raftAppliedIndex: '100', revision: '50' };

  /** The last answer is repeated. */
  function answerWith(...answers: Partial<EtcdStatus>[]): HistoryClient {
    const client = connect(createEtcd([A]));
    const status = async (): Promise<EtcdStatus> => {
      const answer = answers.length > 1 ? answers.shift() : answers[0];
      return { ...(await client.status(signal)), ...UNCHANGED, ...answer };
    };
    return { ...client, status };
  }

  test.each<[string, Partial<EtcdStatus>]>([
    ['the cluster ID is b2, but was a1', { clusterId: 'b2' }],
    ['the revision is 49, but had reached 50', { revision: '49' }],
    ['the Raft index is 99, but had reached 100', { raftIndex: '99' }],
    ['the Raft term is 4, but had reached 5', { raftTerm: '4' }],
    ['the revision has grown by 20000, but the Raft index only by 0', { revision: '20050' }],
  ])('shows another history if %s', async (reason, status) => {
    expect(await checkHistory(answerWith(status), END, signal)).toMatchObject({ kind: 'other', reason });
  });

  test.each<[string, Partial<EtcdStatus>[]]>([
    ['an election', [{ raftTerm: '6', raftIndex: '101' }]],
    ['a million writes', [{ revision: '1000050', raftIndex: '1000100' }]],
    ['writes while etcd fills in its status', [{ revision: '90' }]],
    ['the old term of a member that got a snapshot', [{ raftTerm: '4', raftAppliedIndex: '60' }]],
    ['a restart between the read and the status', [{ revision: '40' }, {}]],
  ])('allows for %s', async (_, answers) => {
    expect(await checkHistory(answerWith(...answers), END, signal)).toMatchObject({ kind: 'same' });
  });
});

test('a member that was replaced between two probes does not make the others look behind', async () => {
  const etcd = new FollowedEtcd(2);
  etcd.change(...A);
  const [replaced] = etcd.members;
  assert(replaced !== undefined, 'the cluster has members');

  const cluster = new FollowedCluster({
    endpoints: ['0', '1'],
    connect: (url) => connect(etcd, Number(url)),
    clock: createVirtualClock(),
    log: silentLogger,
  });
  await cluster.compare(createEnd([A]), signal);

  const stray = etcd.createEmpty();
  etcd.write(100, stray);
  etcd.restart(replaced, stray);
  await cluster.probe(signal);
  await expect(cluster.verify('0', signal)).rejects.toThrow('another history');

  await cluster.probe(signal);
  expect(cluster.view().map(({ state }) => state)).toEqual(['diverged', 'serving']);
});

test.each<[string, Write[], boolean, string]>([
  ['has the last restored write', [A, B, C], true, 'same'],
  ['has changed that key', [A, B, OTHER_B], true, 'unchecked'],
  ['is not known to be raised', [A, B, C], false, 'unchecked'],
])('a last revision without archived writes that %s', async (_, present, isRaised, kind) => {
  const end: HistoryEnd = { ...createEnd([A, B]), revision: 4n, ...(isRaised && { raisedTo: 4n }) };

  expect(await checkHistory(connect(createEtcd(present)), end, signal)).toMatchObject({ kind });
});
