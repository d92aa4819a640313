import { expect, onTestFinished, test } from 'vitest';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy } from './settling.ts';
import { createWorld } from './world.ts';

test('the only member stays healthy while its history is compacted', async () => {
  const spec = { autoCompactionRetentionMs: 10_000 };
  const world = createWorld({ seed: 1, size: 1, hosts: 1, latencyMs: 1, spec, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 0);
  while (world.clock.monotonicMs() < 90_000) {
    await world.run(1);
    expect(world.health()?.state).toBe('healthy');
  }
  expect(world.calls).toContain('order compact');
});

test('a voter whose disk is rolled back to before its first start is replaced, even without the record', async () => {
  const world = createWorld({ seed: 1, size: 3, hosts: 5, latencyMs: 1, debug: false });
  onTestFinished(world.end);
  await formCluster(world, 6_000);
  await world.markGone(world.loseHost(world.seatHosts()[0] ?? ''));
  while (world.record()?.intent?.add == null) await world.run(1);
  const added = world.record()?.intent?.add?.seat;
  const host = world.record()?.seats.find(({ id }) => id === added)?.host ?? 'none';
  const restoreDisk = world.copyDisk(host);
  await world.runUntil('the successor votes', () => isHealthy(world), HEALTHY_WITHIN_MS);
  world.reboot(host);
  restoreDisk();
  await world.wipeRecord();
  world.startAgent(host);
  await world.runUntil('the cluster is healthy again', () => isHealthy(world), HEALTHY_WITHIN_MS);
  expect(world.record()?.seats.map(({ id }) => id)).not.toContain(added);
});
