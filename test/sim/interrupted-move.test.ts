import { describe, expect, test } from 'vitest';
import { createChance } from './prng.ts';
import { createWorld, type World } from './world.ts';

const WITHIN_MS = 15 * 60_000;
const SIZES = [1, 3, 5];
/**
 * The seeds above 200 are regression tests for these bugs: removing a voter while its successor is down, failing to
 * store an intent, and ending up with one voter too many.
 */
const SEEDS = [1, 2, 3, 5, 10, 11, 202, 209, 228, 232];

/**
 * Moves a member off an agent that has maintenance scheduled. During the move the framework is torn down, which kills
 * all tasks, and the cluster record may be lost. The old or the new seat may also be lost permanently, provided that a
 * quorum remains.
 */
async function interrupt(size: number, seed: number, losesRecord: boolean): Promise<readonly string[]> {
  const random = createChance(seed).stream('interrupted move');
  const world = createWorld({
    seed,
    size,
    hosts: size + 2,
    latencyMs: random.pick([0.3, 1, 5]),
    debug: false,
  });
  const isHealthy = () => world.schedulerRuns && world.problems().length === 0;
  try {
    world.startScheduler();
    await world.runUntil('the cluster is healthy', isHealthy, WITHIN_MS);
    world.startWriter();
    await world.run(random.between(1_000, 10_000));
    await world.announceMaintenance([{ host: random.pick(world.seatHosts()), inMs: 60_000 }]);
    await world.runUntil('a slot has two seats', () => hostsOfMove(world).length > 0, WITHIN_MS);
    await world.run(random.between(0, 12_000));
    const losable = hostsOfMove(world).filter((host) => size > 1 && world.canLose(host));
    const lostHost = losable.length > 0 && random.chance(0.5) ? random.pick(losable) : undefined;
    if (losesRecord) world.killScheduler('together with its record', 10_000);
    await world.tearDown();
    if (losesRecord) {
      // Let in-flight orders complete before the record is deleted.
      await world.run(5_000);
      await world.wipeRecord();
    }
    if (random.chance(0.5)) await world.announceMaintenance([]);
    if (lostHost !== undefined) {
      const agentId = world.loseHost(lostHost);
      await world.run(random.between(0, 20_000));
      await world.markGone(agentId);
    }
    const [late] = world.hosts.filter((host) => !world.isGone(host) && random.chance(0.2));
    if (late !== undefined) {
      world.reboot(late);
      await world.run(random.between(1_000, 40_000));
      world.startAgent(late);
    }
    await world.runUntil('the cluster is healthy again', isHealthy, WITHIN_MS);
    await world.run(15_000);
    return world.problems();
  } finally {
    world.end();
  }
}

/** The hosts of a slot that has two seats. */
function hostsOfMove(world: World): readonly string[] {
  const { seats = [] } = world.record() ?? {};
  return seats
    .filter((seat) => seats.some(({ id, slot }) => slot === seat.slot && id !== seat.id))
    .map(({ host }) => host);
}

describe.each(SIZES)('a cluster of %i', (size) => {
  test.each(SEEDS)('recovers when its framework is removed during a move, seed %i', async (seed) => {
    expect(await interrupt(size, seed, false)).toEqual([]);
  });

  test.each(SEEDS)('a cluster is adopted if its record is lost during a move, seed %i', async (seed) => {
    expect(await interrupt(size, seed, true)).toEqual([]);
  });
});
