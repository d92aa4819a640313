import { describe, expect, test } from 'vitest';
import { unreachableHostsOf } from '../../../src/assessment/outage-status.ts';
import { RecoveryWorld } from './recovery-world.ts';

const ANY_LOSS = { maxLossMs: 3_600_000 };
const ELECTION_FAILED_MS = 15_000;

/** Lists members that the scheduler has not added and cannot reach. Returns their addresses. */
function addByHand(world: RecoveryWorld, count: number, isLearner = false): readonly string[] {
  const addresses = Array.from({ length: count }, (_, at) => `other-${at}.example:2380`);
  for (const [at, address] of addresses.entries()) {
    const peerUrls = [`http://${address}`];
    world.listed.push({ id: `f${at}`, name: `other-${at}`, peerUrls, clientUrls: [], isLearner });
  }
  return addresses;
}

const toConfirm = ({ last }: RecoveryWorld): readonly string[] =>
  unreachableHostsOf(last?.outlook ?? expect.unreachable());

describe('voters without a seat', () => {
  test.for([
    { size: 1, others: 2, lost: [] },
    { size: 3, others: 3, lost: [] },
    { size: 3, others: 1, lost: ['etcd-1', 'etcd-2'] },
    { size: 3, others: 2, lost: ['etcd-0', 'etcd-1', 'etcd-2'] },
  ])('may run until an operator names each: $size of ours, $others others', ({ size, others, lost }) => {
    const world = new RecoveryWorld({ ...ANY_LOSS, size, hasArchive: true });
    const hostsOff = addByHand(world, others);
    world.step();
    world.loseAgents(...lost);
    world.restartScheduler(1_000);
    world.run(120_000);
    expect([world.last?.outlook?.state, toConfirm(world)]).toEqual(['asking', hostsOff]);
    expect(world.approve({ hostsOff: hostsOff.slice(1) })).toMatchObject({
      outcome: 'refused',
      message: expect.stringContaining('other-0 on other-0.example:2380 may still be running'),
    });
    expect(world.approve({ hostsOff }).outcome).toBe('done');
    world.untilEpoch(2);
    expect(world.report?.result?.loss).toEqual({
      kind: 'possible',
      boundMs: expect.toSatisfy((boundMs) => (boundMs ?? Infinity) >= 120_000),
    });
    expect(world.report?.reason).toContain('confirmed as off by an operator: other-0 on');
  });

  test('are remembered if only a member without a quorum has listed them', () => {
    const world = new RecoveryWorld({ ...ANY_LOSS, size: 1, hasArchive: true });
    const hostsOff = addByHand(world, 2);
    world.step();
    world.loseAgents('etcd-0');
    world.restartScheduler(1_000);
    world.run(ELECTION_FAILED_MS);
    expect([world.record.recovery, toConfirm(world)]).toEqual([null, hostsOff]);
  });

  test('are named by their ID if an earlier release has stored nothing else', () => {
    const world = new RecoveryWorld({ ...ANY_LOSS, hasArchive: true });
    addByHand(world, 1);
    world.step();
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.record = { ...world.record, epoch: { ...world.record.epoch, seatless: undefined } };
    world.run(ELECTION_FAILED_MS);
    expect(toConfirm(world)).toEqual(['f0']);
    expect(world.approve({ hostsOff: ['f0'] }).outcome).toBe('done');
  });

  test('must be confirmed again after a cancelled recovery', () => {
    const world = new RecoveryWorld({ ...ANY_LOSS, size: 1 });
    const hostsOff = addByHand(world, 2);
    world.run(ELECTION_FAILED_MS);
    world.approve({ hostsOff });
    for (const verb of ['interrupt', 'continue'] as const) {
      world.tell({ kind: 'plan', plan: 'recovery', verb, step: null, force: false, by: 'an operator' });
      world.run(ELECTION_FAILED_MS);
    }
    expect([world.report?.state, world.record.recovery]).toEqual(['cancelled', null]);
    expect(toConfirm(world)).toEqual(hostsOff);
  });

  test('must be confirmed for a restore too', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    const hostsOff = addByHand(world, 1);
    world.step();
    const point = { epoch: 1, target: '50' };
    const restore = { kind: 'restore', by: 'me', point, replaces: 1, mayDropAuthentication: false } as const;
    expect(world.tell({ ...restore, hostsOff: [] }).outcome).toBe('refused');
    expect(world.tell({ ...restore, hostsOff }).outcome).toBe('done');
    world.untilEpoch(2);
  });

  test.for(['were removed again', 'are only learners'])('hold up no recovery if they %s', (kind) => {
    const world = new RecoveryWorld();
    addByHand(world, 1, kind === 'are only learners');
    if (kind === 'were removed again') {
      world.step();
      world.listed.pop();
      world.step();
    }
    world.loseAgents('etcd-1', 'etcd-2');
    world.untilEpoch(2);
    expect(world.report?.by).toBeNull();
  });
});

test('the wait for a mount begins when the host is back', () => {
  const world = new RecoveryWorld({ ...ANY_LOSS, size: 1, hasArchive: true, reseedTimeoutMs: 60_000 });
  const reconnect = world.cutOff('etcd-0');
  world.run(100_000);
  reconnect();
  world.end('etcd-0', 'ended');
  world.step();
  Object.assign(world.member('etcd-0'), { identity: null, phase: 'idle' });
  world.run(50_000);
  expect([world.last?.outlook?.members[0]?.fate, world.record.recovery]).toEqual(['ended', null]);
  world.run(15_000);
  world.until(() => world.last?.outlook?.state === 'asking');
});

test.for([
  { lost: ['etcd-1', 'etcd-2'], isCovered: true },
  { lost: ['etcd-0', 'etcd-1', 'etcd-2'], isCovered: false },
])('only a disk lets the loss bound cover users and roles: $isCovered', ({ lost, isCovered }) => {
  const world = new RecoveryWorld({ hasArchive: true });
  world.loseAgents(...lost);
  world.untilEpoch(2);
  expect(world.report?.reason.includes('does not cover users, roles, passwords')).toBe(!isCovered);
});
