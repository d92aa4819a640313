import { beforeEach, describe, expect, test } from 'vitest';
import { createModelWorld, type ModelWorld, own, prepare, starts, TOKEN } from './model-member.ts';

let world: ModelWorld;
beforeEach(() => {
  world = createModelWorld();
});

describe('the supervisor status', () => {
  test('the local status does not wait for the linearizable read', async () => {
    world.etcd.quorum = false;
    world.etcd.status = { ...world.etcd.status, leaderId: null, errors: ['etcdserver: no leader'] };
    const supervisor = await world.start();
    await supervisor.give(prepare);
    await supervisor.give(starts('bootstrap'));
    await world.clock.advance(200);
    for (let look = 0; look < 20; look += 1) {
      await world.clock.advance(250);
      const { probe } = supervisor.status();
      expect(probe).toMatchObject({ leaderId: null, localMembers: [own], confirmedMembers: null });
      expect(probe?.ageMs).toBeLessThanOrEqual(600);
    }
    expect(supervisor.status()).toMatchObject({ floor: null, identity: { clusterId: null } });
  });

  test('the confirmed member list is dropped when the quorum is lost, and after every change', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    expect(supervisor.status().probe?.confirmedMembers).toEqual([own]);
    world.etcd.quorum = false;
    await world.clock.runUntil(() => supervisor.status().probe?.confirmedMembers === null, 3000);
    world.etcd.quorum = true;
    await world.clock.runUntil(() => supervisor.status().probe?.confirmedMembers !== null, 3000);
    await supervisor.give({ kind: 'member-add', args: { peerUrl: 'http://10.0.0.2:2380', voters: ['f1'] } });
    await world.clock.runUntil(() => supervisor.status().probe?.confirmedMembers !== null, 3000);
    expect(supervisor.status().probe?.confirmedMembers?.map(({ id }) => id)).toEqual(['f1', 'a1']);
  });

  test('an etcd that requires authentication counts as responsive, with an unknown status', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    const { floor } = supervisor.status();
    world.etcd.asksForUser = 'always';
    await world.clock.runUntil(() => supervisor.status().needsUser !== null, 3000);
    expect(supervisor.status()).toMatchObject({ phase: 'running', problem: null, probe: null, floor });
    await world.clock.advance(60_000);
    expect(supervisor.status()).toMatchObject({ needsUser: { quorum: true }, etcd: { restarts: 0 } });
    world.etcd.quorum = false;
    await world.clock.runUntil(() => supervisor.status().needsUser?.quorum === false, 3000);
    expect(supervisor.status()).toMatchObject({ phase: 'running', probe: null });
    world.etcd.serves = false;
    await world.clock.runUntil(() => supervisor.status().needsUser === null, 5000);
    expect(supervisor.status().probe).toBeNull();
    Object.assign(world.etcd, { serves: true, quorum: true, asksForUser: 'no' });
    await world.clock.runUntil(() => supervisor.status().probe?.confirmedMembers != null, 5000);
    expect(supervisor.status()).toMatchObject({ needsUser: null, etcd: { restarts: 0 } });
  });

  test('an etcd that requires a user only for changes has both a probe and needsUser', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.asksForUser = 'for-changes';
    await world.clock.runUntil(() => supervisor.status().needsUser !== null, 3000);
    expect(supervisor.status()).toMatchObject({
      needsUser: { quorum: true },
      probe: { confirmedMembers: [own] },
    });
    // Quorum loss is still detected, using only requests that need no authentication.
    world.etcd.quorum = false;
    await world.clock.runUntil(() => supervisor.status().needsUser === null, 3000);
    expect(supervisor.status().probe).toMatchObject({ confirmedMembers: null });
  });

  test('an etcd that requires a user has no problem left after a restart', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.asksForUser = 'always';
    world.processes.running()[0]?.kill('SIGKILL');
    await world.clock.runUntil(() => supervisor.status().etcd?.restarts === 1, 3000);
    await world.clock.runUntil(() => supervisor.status().needsUser !== null, 3000);
    expect(supervisor.status()).toMatchObject({ phase: 'running', problem: null });
  });

  test('only the status is read from a learner', async () => {
    world.etcd.status = { ...world.etcd.status, isLearner: true };
    world.etcd.quorum = false;
    const supervisor = await world.start();
    await supervisor.give(prepare);
    await supervisor.give(starts('join', { clusterId: 'abc', memberId: 'f1' }));
    await world.clock.advance(1000);
    expect(supervisor.status().probe).toMatchObject({
      isLearner: true,
      localMembers: [],
      confirmedMembers: null,
    });
  });

  test.for([
    ['3.4 to 3.6', 'memberID:241 alarm:NOSPACE '],
    ['3.7, in one build', 'memberID:241  alarm:NOSPACE'],
    ['a future version', 'alarm: "NOSPACE" of 241'],
  ] as const)('an alarm is reported whatever text the status has for it: %s', async ([, error]) => {
    world.etcd.status = { ...world.etcd.status, errors: [error] };
    world.etcd.alarms = [{ memberId: 'f1', alarm: 'NOSPACE' }];
    const supervisor = await world.start();
    await supervisor.bootstrap();
    await world.clock.advance(10_000);
    expect(supervisor.status().probe?.alarms).toEqual(world.etcd.alarms);
    expect(world.etcd.alarmsAsked).toBe(1);
    world.etcd.status = { ...world.etcd.status, errors: [] };
    await world.clock.advance(1_000);
    expect(supervisor.status().probe?.alarms).toEqual([]);
  });

  test('alarms are not requested while there are none, since every member logs the request', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    await world.clock.advance(10_000);
    expect(world.etcd.alarmsAsked).toBe(0);
  });

  test('a waiting request is answered at once after a change, and not while nothing changes', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    await world.clock.advance(10_000);
    const { sequence } = supervisor.status();
    const beforeMs = world.clock.monotonicMs();
    const nothing = supervisor.waitStatus(sequence, 5000, new AbortController().signal);
    expect((await world.clock.during(nothing)).sequence).toBe(sequence);
    expect(world.clock.monotonicMs() - beforeMs).toBe(5000);

    const waiting = supervisor.waitStatus(sequence, 30_000, new AbortController().signal);
    world.processes.running()[0]?.kill('SIGKILL');
    const changed = await world.clock.during(waiting);
    expect(changed.sequence).toBeGreaterThan(sequence);
    expect(changed.phase).not.toBe('running');
    expect(world.clock.monotonicMs() - beforeMs).toBeLessThan(5100);
  });

  test('steady writes are reported about once a second', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    await world.clock.advance(10_000);
    const before = supervisor.status().sequence;
    for (let write = 0; write < 100; write += 1) {
      const index = `${1000 + write}`;
      world.etcd.status = {
        ...world.etcd.status,
        raftIndex: index,
        raftAppliedIndex: index,
        revision: index,
      };
      await world.clock.advance(100);
    }
    const told = supervisor.status().sequence - before;
    expect(told).toBeGreaterThanOrEqual(5);
    expect(told).toBeLessThanOrEqual(11);
  });

  test('an unresponsive etcd is left running and has no probe result', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.serves = false;
    await world.clock.runUntil(() => supervisor.status().probe === null, 5000);
    expect(supervisor.status().phase).toBe('running');
    expect(world.processes.running()).toHaveLength(1);
  });
});

describe('the floor', () => {
  test('is reported once it is stored, and an older copy of the volume is detected by it', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    const copy = world.disk.copy();
    world.etcd.status = { ...world.etcd.status, raftTerm: '4', raftIndex: '500' };
    await world.clock.advance(5000);
    const { floor } = supervisor.status();
    expect(floor).toEqual({ term: '4', index: '500' });
    expect(await world.disk.connect().readFloor(1)).toEqual(floor);
    supervisor.stop.abort();
    await world.clock.during(supervisor.ended);
    world.disk.restore(copy);
    const next = await world.start();
    expect(await next.give(starts('resume', { floor }))).toMatchObject({ problem: 'data-rolled-back' });
    expect(next.status()).toMatchObject({ phase: 'failed', dataProblem: 'data-rolled-back' });
    expect(await next.give(starts('resume', { floor: null }))).toMatchObject({ problem: 'data-rolled-back' });
  });

  test('does not rise on a volume that accepts no writes, which is reported', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.disk.setFull(true);
    world.etcd.status = { ...world.etcd.status, raftIndex: '500' };
    await world.clock.advance(5000);
    expect(supervisor.status()).toMatchObject({ phase: 'running', floor: { index: '10' } });
    expect(supervisor.status().problem).toContain('no space');
    world.disk.setFull(false);
    world.etcd.status = { ...world.etcd.status, raftIndex: '501' };
    await world.clock.advance(5000);
    expect(supervisor.status()).toMatchObject({ problem: null, floor: { index: '501' } });
  });

  test('an unrelated etcd on our port does not mark our data as foreign', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.status = { ...world.etcd.status, clusterId: 'fff' };
    world.sweep = { killed: [], foreign: [{ port: 2379, process: { pid: 77, command: 'etcd' } }] };
    await world.clock.advance(3000);
    expect(supervisor.status()).toMatchObject({
      phase: 'stopped',
      dataProblem: null,
      portsTaken: [2379],
      problem: 'port 2379 is held by pid 77 (etcd)',
    });
    world.sweep = { killed: [], foreign: [] };
    world.etcd.status = { ...world.etcd.status, clusterId: supervisor.status().identity?.clusterId ?? '' };
    expect(await supervisor.give(starts('resume', { token: TOKEN }))).toMatchObject({ outcome: 'done' });
    await world.clock.advance(3000);
    expect(supervisor.status()).toMatchObject({ phase: 'running', dataProblem: null, problem: null });
  });

  test('a cluster that has lost reported data is reported, an etcd of another cluster is stopped', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.status = { ...world.etcd.status, raftIndex: '7' };
    await world.clock.advance(3000);
    expect(supervisor.status()).toMatchObject({ phase: 'running', dataProblem: 'data-rolled-back' });
    world.etcd.status = { ...world.etcd.status, clusterId: 'fff' };
    await world.clock.advance(3000);
    expect(supervisor.status()).toMatchObject({ phase: 'failed', dataProblem: 'data-foreign', probe: null });
    expect(world.processes.running()).toEqual([]);
    expect(await supervisor.give(starts('resume', { token: TOKEN }))).toMatchObject({
      problem: 'data-foreign',
    });
  });
});
