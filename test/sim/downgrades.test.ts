import { describe, expect, test } from 'vitest';
import type { CrashPlan } from './crash-point.ts';
import { NEXT_VERSION, USUAL_VERSION } from './model-versions.ts';
import { simArtifact } from './sim-config.ts';
import { createWorld, type World } from './world.ts';

/**
 * Tests downgrades to the previous etcd minor version, including ones during which the scheduler is killed or the
 * options change again.
 */

const WITHIN_MS = 20 * 60_000;

async function untilUpdated(world: World, etcd: string, onCheck: () => void = () => {}): Promise<void> {
  await world.runUntil(
    `every member runs etcd ${etcd}`,
    () => {
      onCheck();
      return world.schedulerRuns && world.requestedEtcd === etcd && world.problems().length === 0;
    },
    WITHIN_MS,
  );
}

/** Returns a cluster that runs etcd 3.7 and whose scheduler has just been reconfigured for etcd 3.6. */
async function startDowngrade(seed: number): Promise<World> {
  const world = createWorld({ seed, size: 3, hosts: 4, latencyMs: 1, debug: false });
  world.startScheduler();
  await untilUpdated(world, USUAL_VERSION);
  world.startWriter();
  world.startWith({ artifact: simArtifact(1, NEXT_VERSION) });
  await untilUpdated(world, NEXT_VERSION, world.forceUpdate);
  world.startWith({ artifact: simArtifact(1) });
  return world;
}

test('a cluster goes down from etcd 3.7 to 3.5, one minor version at a time', async () => {
  const world = await startDowngrade(10);
  try {
    await untilUpdated(world, USUAL_VERSION, world.forceUpdate);
    world.startWith({ artifact: simArtifact(1, '3.5.29') });
    await untilUpdated(world, '3.5.29', world.forceUpdate);
    expect(world.record()?.seats.map(({ pinned }) => pinned.artifact)).toEqual(
      Array(3).fill(simArtifact(1, '3.5.29')),
    );
  } finally {
    world.end();
  }
});

const CALLS = ['order downgrade', 'call KILL'];

describe('a scheduler that is killed during a downgrade', () => {
  for (const kind of CALLS) {
    test.each(['before', 'sent', 'after'] as const)(
      `finishes it when killed at ${kind}: %s`,
      async (when) => {
        const world = await startDowngrade(11);
        try {
          const plan: CrashPlan = { kind, nth: 1, when };
          world.planCrash({ ...plan, downMs: 500 });
          await untilUpdated(world, USUAL_VERSION, world.forceUpdate);
          expect(world.crashes.some((why) => why.includes(kind))).toBe(true);
          expect(world.calls).toContain('order downgrade');
        } finally {
          world.end();
        }
      },
    );
  }
});

test.each([1, 3, 6])(
  'a downgrade that is cancelled after %i times 8 seconds ends with the newer etcd on every member',
  async (times) => {
    const world = await startDowngrade(12);
    try {
      await world.runUntil(
        'the update has started',
        () => {
          world.forceUpdate();
          return world.record()?.rollout != null;
        },
        WITHIN_MS,
      );
      await world.run(times * 8_000);
      world.startWith({ artifact: simArtifact(1, NEXT_VERSION) });
      await untilUpdated(world, NEXT_VERSION, world.forceUpdate);
    } finally {
      world.end();
    }
  },
);
