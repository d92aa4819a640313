import { describe, expect, test } from 'vitest';
import { RecoveryWorld } from './recovery-world.ts';

function restoring(): RecoveryWorld {
  const world = new RecoveryWorld({ hasArchive: true });
  const point = { epoch: 1, target: '60' };
  world.tell({ kind: 'restore', point, replaces: 1, by: 'me', hostsOff: [], mayDropAuthentication: false });
  return world;
}

describe('a step that keeps failing', () => {
  test.for(['read-log', 'build'])('cancels a restore, and the members serve again: %s', (job) => {
    const world = restoring();
    for (const slot of ['etcd-0', 'etcd-1', 'etcd-2']) world.faults.set(`${job} ${slot}`, 'failed');
    world.run(50_000);
    expect(world.report).toBeUndefined();
    world.run(20_000);
    expect(world.report).toMatchObject({ state: 'cancelled', reason: expect.stringContaining('broken') });
    expect([world.record.epoch.number, world.isWhole()]).toEqual([1, true]);
  });

  test.for(['read-log', 'build'])('makes a recovery from a lost quorum ask: %s', (job) => {
    const world = new RecoveryWorld();
    world.faults.set(`${job} etcd-0`, 'failed');
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(70_000);
    expect([world.report, world.last?.outlook?.state]).toEqual([undefined, 'asking']);
  });

  test('goes to another builder if the archive is the source, which is not blamed', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.faults.set('build etcd-0', 'failed');
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.run(30_000);
    expect(world.record.recovery).toMatchObject({ step: 'build', attempt: 1, rejected: [] });
    world.run(120_000);
    expect([world.record.epoch.number, world.isWhole()]).toEqual([2, true]);
  });
});

test('a restore stops no member if its backup cannot be read', () => {
  const world = restoring();
  world.restoreProblems = { pointProblem: 'a damaged backup' };
  world.run(3_000);
  expect(world.report).toMatchObject({ state: 'cancelled', reason: 'a damaged backup' });
  expect(world.story).toEqual([]);
});
