import { expect, onTestFinished, test } from 'vitest';
import { formCluster } from './settling.ts';
import { createWorld } from './world.ts';

test.for([2_900, 4_000, 30_000, 600_000])(
  'a scheduler that was paused for %d ms never calls a healthy cluster anything else',
  async (pauseMs) => {
    const world = createWorld({ seed: 1, size: 3, hosts: 5, latencyMs: 1, debug: false });
    onTestFinished(world.end);
    await formCluster(world, 6_000);
    world.stopWriter();
    const before = world.record();
    const resume = world.pauseScheduler();
    await world.run(pauseMs);
    resume();
    for (const endMs = world.clock.monotonicMs() + 5_000; world.clock.monotonicMs() < endMs; ) {
      await world.clock.step();
      expect([world.health()?.state, world.record()?.outage]).toEqual(['healthy', null]);
    }
    expect(world.record()?.seats).toEqual(before?.seats);
  },
);
