import { describe, expect, test } from 'vitest';
import { RecoveryWorld } from './recovery-world.ts';

function expectUntouched(world: RecoveryWorld, state: string, message: RegExp): void {
  expect(world.last?.outlook).toMatchObject({ state, message: expect.stringMatching(message) });
  expect(world.story.filter((line) => /^(run-job|stop|kill|release)/.test(line))).toEqual([]);
  expect(world.record.recovery).toBeNull();
}

describe('evidence', () => {
  test('a majority that is only unreachable is never replaced', () => {
    const world = new RecoveryWorld();
    world.cutOff('etcd-1', 'etcd-2');
    world.addresses.set('host-2', 'closed').set('host-3', 'closed');
    world.run(600_000);
    expectUntouched(world, 'waiting', /quorum may still return/);
    expect(world.approve()).toMatchObject({
      outcome: 'refused',
      hint: expect.stringContaining('--host-off'),
    });
    expect(world.approve({ hostsOff: ['host-1'] }).message).toMatch(/still reported as running/);
    expect(world.approve({ hostsOff: ['host-2', 'host-3'] }).outcome).toBe('done');
    world.untilEpoch(2);
    expect(world.report?.members[1]?.evidence).toBe('an operator has confirmed that the host is off');
  });

  test('supervisors that the scheduler cannot reach are no evidence of a loss', () => {
    const world = new RecoveryWorld({ hasArchive: true, hasFenceCommand: true });
    for (const member of world.members.values()) member.up = false;
    world.silentMs = 600_000;
    world.run(600_000);
    expectUntouched(world, 'waiting', /quorum may still return/);
    expect(world.last?.health.state).toBe('unknown');
  });

  test('an agent that returns without its disk counts as ended once the ports are closed', () => {
    const world = new RecoveryWorld({ maxLossMs: 600_000 });
    for (const slot of ['etcd-1', 'etcd-2']) {
      world.end(slot, 'asserted', 'TASK_LOST');
      world.agentsGone.add(world.seat(slot).agentId);
      world.reborn.add(world.seat(slot).agentId);
    }
    world.run(300_000);
    expectUntouched(world, 'waiting', /quorum may still return/);
    world.addresses.set('host-2', 'closed').set('host-3', 'closed');
    world.untilEpoch(2);
  });

  test('the disks of terminated tasks are awaited for --volume-timeout', () => {
    const world = new RecoveryWorld();
    for (const slot of ['etcd-1', 'etcd-2']) world.end(slot, 'ended');
    world.offered.clear();
    world.run(world.spec.volumeTimeoutMs - 2_000);
    expectUntouched(world, 'waiting', /quorum may still return/);
    world.run(3_000);
    expectUntouched(world, 'asking', /may still exist/);
  });

  test('members whose launches keep failing are given up after --volume-timeout', () => {
    const world = new RecoveryWorld();
    world.failing = ({ id }) => id === 'seat-2' || id === 'seat-3';
    for (const slot of ['etcd-1', 'etcd-2']) world.end(slot, 'ended');
    world.run(world.spec.volumeTimeoutMs - 2_000);
    expectUntouched(world, 'waiting', /quorum may still return/);
    world.run(3_000);
    expectUntouched(world, 'asking', /may still exist/);
  });

  test('no epoch begins while an old address answers with the old cluster ID', () => {
    const world = new RecoveryWorld();
    world.addresses.set('host-3', 'answers');
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(60_000);
    expectUntouched(world, 'waiting', /still responds at the address of etcd-2/);
  });

  test('a silent survivor is killed, and its disk is read after the relaunch', () => {
    const world = new RecoveryWorld();
    const { task } = world.seat('etcd-0');
    world.member('etcd-0').up = false;
    world.silentMs = world.spec.launchTimeoutMs;
    world.loseAgents('etcd-1', 'etcd-2');
    world.untilEpoch(2);
    expect(world.story.filter((line) => /^(kill|relaunch|read-log)/.test(line))).toEqual([
      `kill ${task}`,
      'relaunch etcd-0',
      'read-log etcd-0',
    ]);
  });

  test('a frozen majority is restarted after --reseed-timeout, without a new epoch', () => {
    const world = new RecoveryWorld({ reseedTimeoutMs: 20_000 });
    for (const slot of ['etcd-1', 'etcd-2']) world.member(slot).up = false;
    world.addresses.set('host-2', 'frozen').set('host-3', 'frozen');
    world.silentMs = 60_000;
    world.run(18_000);
    expectUntouched(world, 'waiting', /quorum may still return/);
    world.until(() => world.isWhole());
    expect(world.record).toMatchObject({ epoch: { number: 1 }, outage: null, recoveries: [] });
  });

  test('the fence command runs after --reseed-timeout, and only its success counts', () => {
    const world = new RecoveryWorld({ hasFenceCommand: true, reseedTimeoutMs: 20_000, maxLossMs: 120_000 });
    world.fenceProblem = 'exit code 1';
    world.cutOff('etcd-1', 'etcd-2');
    world.run(18_000);
    expect(world.story).toEqual([]);
    world.run(60_000);
    expectUntouched(world, 'waiting', /cannot fence host-2: exit code 1/);
    world.fenceProblem = null;
    world.untilEpoch(2);
  });

  test('a later epoch in the archive stops the recovery', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.rival = { rival: 'another cluster has started epoch 2' };
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(10_000);
    expectUntouched(world, 'stuck', /has started epoch 2/);
    expect(world.approve().outcome).toBe('refused');
  });

  test('without a disk or an archive, no empty cluster is created', () => {
    const world = new RecoveryWorld();
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.run(60_000);
    expectUntouched(world, 'stuck', /no archive is configured/);
    expect(world.last?.health.state).toBe('quorum-lost');
  });
});

describe('approval', () => {
  test('--auto-reseed=false shows the choices and waits for an operator', () => {
    const world = new RecoveryWorld({ isAutomatic: false, hasArchive: true });
    expect(world.approve().message).toBe('the cluster has not lost its quorum');
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(60_000);
    expectUntouched(world, 'asking', /--auto-reseed=false/);
    expect(world.last?.outlook?.choices.map(({ source }) => source)).toEqual(['all', 'disks', 'archive']);
    expect(world.approve({ outage: 'an earlier one' }).outcome).toBe('refused');
    world.approve({ source: 'archive' });
    world.untilEpoch(2);
    expect(world.report).toMatchObject({ by: 'an operator', result: { sourceSeat: null } });
  });

  test('a survivor that lags by more than --auto-reseed-max-loss needs approval', () => {
    const world = new RecoveryWorld();
    const reconnect = world.cutOff('etcd-0');
    world.run(30_000);
    world.loseAgents('etcd-1', 'etcd-2');
    reconnect();
    world.run(10_000);
    expectUntouched(world, 'asking', /up to 33s of writes may be lost/);
  });

  test('time in which no scheduler was watching counts towards the loss', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.restartScheduler(3_600_000);
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.run(10_000);
    expectUntouched(world, 'asking', /an unknown number of writes/);
  });

  test('a second automatic recovery waits for --auto-reseed-interval', () => {
    const world = new RecoveryWorld({ intervalMs: 100_000 });
    world.loseAgents('etcd-1', 'etcd-2');
    world.untilEpoch(2);
    world.run(3_000);
    world.story.length = 0;
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(95_000);
    expectUntouched(world, 'asking', /--auto-reseed-interval/);
    world.untilEpoch(3);
  });

  test.for([
    ['asks if most of them are lost, because they may have served', 'asking'],
    ['tries again if most of them report that they never served', 'recovering'],
  ] as const)('if the scheduler never saw the new members’ quorum, it %s', ([, state]) => {
    const world = new RecoveryWorld({ maxLossMs: 3_600_000 });
    world.loseAgents('etcd-1', 'etcd-2');
    world.until(() => world.record.epoch.number === 2);
    if (state === 'asking') world.loseAgents('etcd-1', 'etcd-2');
    else {
      for (const slot of ['etcd-1', 'etcd-2'])
        Object.assign(world.member(slot), { phase: 'failed', dataProblem: 'data-missing' });
    }
    world.until(() => (world.last?.outlook?.state ?? 'waiting') !== 'waiting', 60, 1_000);
    expect([world.report?.state, world.last?.outlook?.state]).toEqual(['starting', state]);
  });

  test('an unreadable archive is skipped only on request', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.archiveEnd = { problem: 'timeout' };
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(60_000);
    expectUntouched(world, 'asking', /the archive cannot be read: timeout/);
    expect(world.approve().outcome).toBe('refused');
    world.approve({ source: 'disks' });
    world.untilEpoch(2);
  });

  test('data without authentication is never used unasked if the cluster had it enabled', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.asksForUser = 'always';
    world.step();
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.asksForUser = 'no';
    world.run(20_000);
    world.approve();
    world.run(20_000);
    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      message: expect.stringContaining('authentication'),
    });
    world.approve({ mayDropAuthentication: true });
    world.untilEpoch(2);
  });
});
