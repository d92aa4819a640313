import { expect, test } from 'vitest';
import { nextStepOf } from '../../../src/assessment/outage-status.ts';
import { describeOutcome } from '../../../src/assessment/recovery-status.ts';
import { viewWith } from '../../framework/sample-recovery.ts';
import { RecoveryWorld } from './recovery-world.ts';

const HOSTS = ['host-2', 'host-3'];

/** The members fall silent, and Mesos goes on calling their tasks running. */
function worldWithout(slots: readonly string[], size = 3): RecoveryWorld {
  const world = new RecoveryWorld({ size, hasArchive: true });
  for (const slot of slots) world.member(slot).up = false;
  world.leaderlessMs = 10_000;
  world.run(3_000);
  return world;
}

const deadAgentsIn = (world: RecoveryWorld) =>
  world.last?.wants.flatMap((want) => (want.kind === 'seat' ? [want.deadAgents?.toSorted()] : []));

test('a confirmation counts once a survivor has had no leader for ten election timeouts', () => {
  const world = worldWithout(['etcd-1', 'etcd-2']);
  world.leaderlessMs = 9_000;
  world.step();
  expect(world.last?.outlook?.ifConfirmed).toMatchObject({ hosts: HOSTS, leftMs: 1_000 });
  expect(world.approve({ hostsOff: HOSTS }).outcome).toBe('refused');

  world.leaderlessMs = 10_000;
  expect(world.approve({ hostsOff: HOSTS }).outcome).toBe('done');
  world.untilEpoch(2);
  expect(world.report?.result?.loss.kind).toBe('possible');
});

test('a witness starts no recovery and changes no advice, and the preview counts on no confirmed disk', () => {
  const world = worldWithout(['etcd-1', 'etcd-2']);
  world.run(120_000);
  const outlook = world.last?.outlook ?? expect.unreachable();
  expect([world.record.recovery, outlook.mayRecover]).toEqual([null, false]);
  expect(nextStepOf(viewWith({ outlook }), outlook).command).not.toContain('--host-off');
  expect(outlook.ifConfirmed?.choices[0]).toMatchObject({
    keeps: expect.stringContaining('the disk of etcd-0'),
    loss: { kind: 'possible' },
  });
});

test.for(['answers', 'frozen', 'listens'] as const)(
  'a confirmation is refused while the address of a confirmed member %s',
  (state) => {
    const world = worldWithout(['etcd-1', 'etcd-2']);
    world.addresses.set('host-3', state);
    world.step();
    expect(world.approve({ hostsOff: HOSTS }).outcome).toBe('refused');
    expect(world.last?.outlook?.ifConfirmed).toBeUndefined();

    expect(world.approve({ hostsOff: ['host-3'] }).message).toMatch(/host-3 still accept connections/);
    expect(world.last?.outlook?.members.filter(({ isListening }) => isListening)).toMatchObject([
      { hostname: 'host-3' },
    ]);
  },
);

test('a confirmation is refused while a confirmed supervisor responds', () => {
  const world = worldWithout(['etcd-1', 'etcd-2']);
  expect(world.approve({ hostsOff: ['host-1', ...HOSTS] }).message).toMatch(/host-1 is still reported/);
});

test('without a survivor, a confirmation waits as before', () => {
  const world = worldWithout(['etcd-0', 'etcd-1', 'etcd-2']);
  world.run(120_000);
  expect(world.approve({ hostsOff: ['host-1', ...HOSTS] }).outcome).toBe('refused');
});

test('a confirmation must name every host that is out of reach', () => {
  const world = worldWithout(['etcd-1', 'etcd-2', 'etcd-3', 'etcd-4'], 5);
  expect(world.approve({ hostsOff: [...HOSTS, 'host-4'] }).outcome).toBe('refused');
  expect(world.approve({ hostsOff: [...HOSTS, 'host-4', 'host-5'] }).outcome).toBe('done');
});

test('a confirmed host gets no seat until Mesos has news of its task', () => {
  const world = worldWithout(['etcd-1', 'etcd-2']);
  const [one, other] = [world.seat('etcd-1'), world.seat('etcd-2')];
  world.offersFit = false;
  world.approve({ hostsOff: HOSTS });
  world.step();
  expect(deadAgentsIn(world)).toEqual(Array(2).fill([one.agentId, other.agentId]));

  world.run(world.spec.recovery.prepareTimeoutMs);
  world.untilEpoch(2);
  world.restartScheduler(1_000);
  world.step();
  expect(deadAgentsIn(world)).toEqual(Array(2).fill([one.agentId, other.agentId]));

  world.tasks.set(one.task, { kind: 'unreachable', state: 'TASK_UNREACHABLE', agentId: one.agentId });
  world.step();
  expect(deadAgentsIn(world)).toEqual(Array(2).fill([other.agentId]));
});

test('the wait that is shown for a silent member is the one that this scheduler still has to watch', () => {
  const world = worldWithout(['etcd-0', 'etcd-1', 'etcd-2']);
  world.run(300_000);
  // A standby has taken over, or the scheduler has had the processor for only a part of the time.
  world.silentMs = 200_000;
  world.step();
  expect(world.last?.outlook?.members[0]).toMatchObject({
    fate: 'silent',
    evidence: expect.stringContaining('for 40s more'),
  });

  world.silentMs += 40_000;
  world.step();
  expect(world.last?.outlook).toMatchObject({ mayRecover: true });
});

/** Recovers without two hosts. The kills of their tasks have not arrived yet. */
function recoveredWorld() {
  const world = worldWithout(['etcd-1', 'etcd-2']);
  const [member, seat] = [world.member('etcd-1'), world.seat('etcd-1')];
  world.killsAreLost = true;
  world.approve({ hostsOff: HOSTS });
  world.untilEpoch(2);
  world.run(5_000);
  expect(world.report?.result?.loss).toEqual({ kind: 'possible', boundMs: expect.any(Number) });
  return { world, member, seat };
}

test.for([
  ['TASK_KILLED', 'SOURCE_EXECUTOR', null],
  ['TASK_FAILED', 'SOURCE_EXECUTOR', null],
  ['TASK_GONE', 'SOURCE_AGENT', expect.any(Number)],
] as const)('the bound holds only if a confirmed task ended with its host', ([state, source, boundMs]) => {
  const { world, seat } = recoveredWorld();
  const end = { standing: 'ended', state, source, reason: '', message: '', atMs: world.nowMs } as const;
  world.tasks.set(seat.task, { kind: 'over', end, agentId: seat.agentId });
  world.offered.set(seat.id, { volume: true, complete: true });
  world.until(() => world.report?.lateDisks.length === 1);
  expect(world.report?.result?.loss).toEqual({ kind: 'possible', boundMs });
});

test('the report keeps the quorum of a supervisor that is killed before its disk is read', () => {
  const { world, member, seat } = recoveredWorld();
  member.up = true;
  world.setQuorumAge(member, 0);
  world.step();

  const end = { standing: 'ended', state: 'TASK_KILLED', source: 'SOURCE_EXECUTOR' } as const;
  const { task, agentId } = seat;
  world.tasks.set(task, {
    kind: 'over',
    end: { ...end, reason: '', message: '', atMs: world.nowMs },
    agentId,
  });
  world.offered.set(seat.id, { volume: true, complete: true });
  member.up = false;
  world.setQuorumAge(member, null);
  world.until(() => world.report?.lateDisks[0]?.kept === false);
  expect(describeOutcome(world.report ?? expect.unreachable())).toMatch(
    /^an unknown number.*Two clusters ran/,
  );
});
