import { expect, test } from 'vitest';
import { createChance } from '../prng.ts';
import { createWorld, type World } from '../world.ts';

const WITHIN_MS = 15 * 60_000;
const SEEDS = [1, 2, 3];

/**
 * Moves a member off an agent that has maintenance scheduled. During the move the framework is torn down, which kills
 * all tasks, and the cluster record may be lost. The old or the new seat may also be lost permanently, provided that a
 * quorum remains.
 * @returns the complications that the seed chose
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
    const isMoving = hostsOfMove(world).length > 0;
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
    expect(world.problems()).toEqual([]);
    return [
      ...(isMoving ? ['move unfinished'] : []),
      ...(lostHost === undefined ? [] : ['host lost']),
      ...(late === undefined ? [] : ['host late']),
    ];
  } catch (cause) {
    throw new Error(`seed ${seed} with ${size} members failed`, { cause });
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

test.for([
  { what: 'recovers when its framework is removed', losesRecord: false },
  { what: 'is adopted if its record is lost', losesRecord: true },
])('a cluster $what during a move', async ({ losesRecord }) => {
  const reached: string[] = [];
  for (const size of [1, 3, 5]) {
    // Each size gets its own seeds, so that the runs interrupt the move at different moments.
    for (const seed of SEEDS) reached.push(...(await interrupt(size, 10 * size + seed, losesRecord)));
  }
  expect(new Set(reached)).toEqual(new Set(['move unfinished', 'host lost', 'host late']));
});
