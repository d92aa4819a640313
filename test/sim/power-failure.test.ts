import { expect, test } from 'vitest';
import { createWorld } from './world.ts';

const WITHIN_MS = 15 * 60_000;

test('three hosts that lost power recover automatically once their data is found intact', async () => {
  const world = createWorld({ seed: 1, size: 3, hosts: 4, latencyMs: 1, debug: false });
  const isHealthy = () => world.schedulerRuns && world.problems().length === 0;
  try {
    world.startScheduler();
    await world.runUntil('the cluster is healthy', isHealthy, WITHIN_MS);
    world.startWriter();
    await world.run(5_000);
    const seats = world.record()?.seats.map(({ id }) => id);
    for (const host of world.hosts) {
      world.reboot(host);
      world.suspectData(host, true);
    }
    await world.run(2_000);
    for (const host of world.hosts) world.startAgent(host);
    await world.run(120_000);
    expect(world.health()?.state).not.toBe('healthy');
    expect(world.record()?.seats.map(({ lost }) => lost)).toEqual([null, null, null]);
    for (const host of world.hosts) world.suspectData(host, false);
    await world.runUntil('the cluster is healthy again', isHealthy, WITHIN_MS);
    expect(world.record()?.seats.map(({ id }) => id)).toEqual(seats);
  } finally {
    world.end();
  }
});
