import { beforeEach, describe, expect, test } from 'vitest';
import { EtcdError } from '../../src/etcd/port.ts';
import { createModelWorld, type ModelWorld, peerUrl, prepare } from './model-member.ts';

let world: ModelWorld;
beforeEach(() => {
  world = createModelWorld();
});

describe('orders', () => {
  test('the accepted generation survives a supervisor restart', async () => {
    await (await world.start()).give({ kind: 'fence', args: {} }, { generation: 7 });
    const next = await world.start();
    expect(next.status().fence).toEqual({ epoch: 1, generation: 7 });
    expect(await next.give(prepare, { generation: 6 })).toMatchObject({ problem: 'stale-generation' });
    expect(await next.give(prepare, { generation: 7 })).toMatchObject({ outcome: 'done' });
  });

  test('a fence that cannot be stored does not count', async () => {
    const supervisor = await world.start();
    world.disk.setFull(true);
    expect(await supervisor.give({ kind: 'fence', args: {} })).toMatchObject({
      outcome: 'failed',
      problem: 'volume-error',
    });
    expect(supervisor.status().fence).toEqual({ epoch: 0, generation: 0 });
  });

  test('a duplicate of a running or finished order is not executed', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    const add = { kind: 'member-add', args: { peerUrl: 'http://10.0.0.2:2380', voters: ['f1'] } } as const;
    const envelope = { id: 'add', counter: 100 };
    const [first, second] = await Promise.all([
      supervisor.give(add, envelope),
      supervisor.give(add, envelope),
    ]);
    const third = await supervisor.give(add, envelope);
    expect(first).toMatchObject({ outcome: 'done', memberId: 'a1' });
    expect([second, third]).toEqual([first, first]);
    expect(world.etcd.calls).toEqual(['add http://10.0.0.2:2380']);
    expect(await supervisor.give(add, { id: 'other', counter: 99 })).toMatchObject({ problem: 'replayed' });
  });

  test('a peer URL is updated only for a voter, and only if it differs', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    const voters = ['f1'];
    const update = async (memberId: string, to: string) =>
      await supervisor.give({ kind: 'member-update', args: { memberId, peerUrl: to, voters } });
    await supervisor.give({ kind: 'member-add', args: { peerUrl: 'http://10.0.0.2:2380', voters } });
    const secure = 'https://10.0.0.2:2380';
    expect(await supervisor.give({ kind: 'member-add', args: { peerUrl: secure, voters } })).toMatchObject({
      memberId: 'a1',
    });
    expect(await update('a1', secure)).toMatchObject({ outcome: 'failed', problem: 'membership-changed' });
    expect(await update('f1', peerUrl)).toMatchObject({ outcome: 'done' });
    expect(await update('f1', 'https://10.0.0.1:2380')).toMatchObject({ outcome: 'done' });
    expect(world.etcd.calls).toEqual(['add http://10.0.0.2:2380', 'update f1 https://10.0.0.1:2380']);
  });

  test('repeating a membership change or leadership transfer succeeds', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    const give = async (kind: 'member-remove' | 'member-promote', memberId: string) =>
      await supervisor.give({ kind, args: { memberId, voters: ['f9'] } });
    expect(await supervisor.give({ kind: 'member-add', args: { peerUrl, voters: ['f9'] } })).toMatchObject({
      memberId: 'f1',
    });
    expect(await give('member-remove', 'dead')).toMatchObject({ outcome: 'done' });
    expect(await give('member-promote', 'f1')).toMatchObject({ outcome: 'done' });
    world.etcd.status = { ...world.etcd.status, leaderId: 'f2' };
    expect(await supervisor.give({ kind: 'move-leader', args: { memberId: 'f3' } })).toMatchObject({
      outcome: 'done',
    });
    world.etcd.refusal = new EtcdError('downgrade-enabled', 'etcdserver: in progress');
    expect(await supervisor.give({ kind: 'downgrade', args: { to: '3.5' } })).toMatchObject({
      outcome: 'done',
    });
    world.etcd.refusal = new EtcdError('no-downgrade', 'etcdserver: none');
    expect(await supervisor.give({ kind: 'downgrade', args: { to: null } })).toMatchObject({
      outcome: 'done',
    });
    expect(world.etcd.calls).toEqual([]);
    expect(await give('member-promote', 'dead')).toMatchObject({ outcome: 'failed', problem: 'etcd-error' });
  });

  test.for([
    { outcome: 'succeeds', refusal: null, expected: '7' },
    { outcome: 'comes after an election', refusal: 'not-leader', expected: undefined },
    { outcome: 'times out', refusal: 'timeout', expected: undefined },
  ] as const)(
    'if a leadership transfer $outcome, the term that was handed over is $expected once etcd has stepped down',
    async ({ refusal, expected }) => {
      const supervisor = await world.start();
      await supervisor.bootstrap();
      world.etcd.status = { ...world.etcd.status, raftTerm: '7' };
      if (refusal !== null) world.etcd.refusal = new EtcdError(refusal, 'etcdserver: no');
      await supervisor.give({ kind: 'move-leader', args: { memberId: 'f2' } });
      expect(supervisor.status().handedOverTerm).toBeUndefined();

      world.etcd.status = { ...world.etcd.status, leaderId: 'f2' };
      await world.clock.advance(1_000);
      expect(supervisor.status().handedOverTerm).toBe(expected);

      world.etcd.status = { ...world.etcd.status, clusterId: 'c2' };
      await world.clock.advance(1_000);
      expect(supervisor.status().handedOverTerm).toBeUndefined();
    },
  );

  test.for([
    ['unhealthy-cluster', 'unhealthy-cluster'],
    ['too-many-learners', 'too-many-learners'],
    ['learner-not-ready', 'learner-not-ready'],
    ['timeout', 'timeout'],
    ['no-leader', 'etcd-error'],
  ] as const)(
    'when etcd refuses with %s the problem is %s, and the order may be repeated',
    async ([code, problem]) => {
      const supervisor = await world.start();
      await supervisor.bootstrap();
      world.etcd.refusal = new EtcdError(code, 'etcdserver: no');
      const add = { kind: 'member-add', args: { peerUrl: 'http://10.0.0.2:2380', voters: ['f1'] } } as const;
      expect(await supervisor.give(add)).toMatchObject({ outcome: 'failed', problem });
      expect(await supervisor.give(add)).toMatchObject({ outcome: 'done' });
    },
  );

  test('a change is rejected if the voters have changed since the order was issued', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    const add = {
      kind: 'member-add',
      args: { peerUrl: 'http://10.0.0.2:2380', voters: ['f1', 'f2'] },
    } as const;
    expect(await supervisor.give(add)).toMatchObject({
      outcome: 'failed',
      problem: 'membership-changed',
      message: 'the voters are f1, but the scheduler expected f1, f2',
    });
    expect(
      await supervisor.give({ kind: 'member-remove', args: { memberId: 'f1', voters: [] } }),
    ).toMatchObject({
      problem: 'membership-changed',
    });
    expect(world.etcd.calls).toEqual([]);
  });

  test('without a quorum a change fails in time', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.quorum = false;
    const beforeMs = world.clock.monotonicMs();
    expect(
      await supervisor.give({ kind: 'member-remove', args: { memberId: 'f2', voters: ['f1'] } }),
    ).toMatchObject({
      outcome: 'failed',
      problem: 'timeout',
    });
    expect(world.clock.monotonicMs() - beforeMs).toBeLessThanOrEqual(8000);
  });

  test('orders beyond the queue limit are rejected, and no order is lost', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.quorum = false;
    const many = Array.from(
      { length: 20 },
      async () => await supervisor.give({ kind: 'member-remove', args: { memberId: 'f2', voters: ['f1'] } }),
    );
    const receipts = await Promise.all(many);
    expect(receipts.filter(({ message }) => message.includes('already queued'))).toHaveLength(4);
    expect(receipts.every(({ outcome, problem }) => outcome === 'failed' && problem === 'timeout')).toBe(
      true,
    );
  });
});
