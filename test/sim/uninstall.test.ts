import { describe, expect, onTestFinished, test } from 'vitest';
import { describeCrash } from './crash-point.ts';
import { createChance } from './prng.ts';
import { createWorld, type World } from './world.ts';

const WITHIN_MS = 10 * 60_000;
const DISTURBANCES = ['nothing', 'gone', 'away', 'back'] as const;
type Disturbance = (typeof DISTURBANCES)[number];

/** Runs a cluster and uninstalls it at a random time. Nothing may be left. Returns the cases that the run reached. */
async function uninstallAtRandom(
  seed: number,
  by: 'environment' | 'operator',
  disturbance: Disturbance,
  waitsForCluster: boolean,
): Promise<readonly string[]> {
  const random = createChance(seed).stream('farewell');
  const size = random.pick([1, 3, 3, 5]);
  const hosts = size + random.integer(1, 2);
  const world = createWorld({ seed, size, hosts, latencyMs: random.pick([0.3, 1, 5]), debug: false });
  const plan: string[] = [`seed ${seed}: ${size} members on ${hosts} hosts`];
  const say = (text: string) => plan.push(text);
  try {
    world.startScheduler();
    if (waitsForCluster) {
      await world.runUntil('the cluster is healthy', () => world.problems().length === 0, WITHIN_MS);
      world.startWriter();
      await world.run(random.between(0, 10_000));
      world.stopWriter();
    } else {
      while (world.seatHosts().length === 0) await world.run(1);
      await world.run(random.between(0, 1_000));
      say('the cluster has not formed yet');
    }
    const isFormed = world.record()?.epoch.phase === 'formed';
    if (isFormed) expect(world.leftovers().length).toBeGreaterThan(size);
    const lost = await disturb(world, disturbance, say);
    if (random.chance(0.7)) planCrash(world, random, say);
    say(`uninstalling by ${by}`);
    // Retry the request, because it is lost if the scheduler is killed before storing it.
    const requestUninstall = () => {
      if (world.record() !== null && world.record()?.uninstall === null) world.uninstall(by);
    };
    requestUninstall();
    await world.run(random.between(1_000, 20_000));
    if (lost?.returns === true) world.startAgent(lost.host);
    await world.runUntil(
      'uninstalled',
      () => {
        requestUninstall();
        return world.uninstalled;
      },
      WITHIN_MS,
    );
    await world.run(15_000);
    world.killScheduler('with its host', 1_000, 'all');
    await world.run(15_000);
    const left = world
      .leftovers()
      .filter((text) => lost === null || lost.returns || !text.startsWith(lost.host));
    expect(left, plan.join('\n')).toEqual([]);
    const hasCrashed = world.crashes.length > 0;
    return [
      isFormed ? 'formed' : 'forming',
      ...(hasCrashed ? ['crash'] : []),
      lost === null ? 'nothing' : disturbance,
    ];
  } finally {
    world.end();
  }
}

/** Takes one host down before the uninstall. `returns` is true if its agent comes back during the uninstall. */
async function disturb(
  world: World,
  what: Disturbance,
  say: (text: string) => void,
): Promise<{ readonly host: string; readonly returns: boolean } | null> {
  const [host] = world.seatHosts();
  if (what === 'nothing' || host === undefined) return null;
  say(`${host}: ${what}`);
  if (what === 'gone') {
    await world.markGone(world.loseHost(host));
    return { host, returns: false };
  }
  world.reboot(host);
  return { host, returns: what === 'back' };
}

function planCrash(
  world: World,
  random: {
    integer(min: number, max: number): number;
    pick<T>(items: readonly T[]): T;
    between(a: number, b: number): number;
  },
  say: (text: string) => void,
): void {
  const kinds = ['save', 'call ACCEPT', 'call KILL', 'any', 'clear', 'call TEARDOWN'];
  const plan = {
    kind: random.pick(kinds),
    nth: random.integer(1, 3),
    when: random.pick(['before', 'sent', 'after'] as const),
    downMs: random.between(10, 5_000),
  };
  say(describeCrash(plan));
  world.planCrash(plan);
}

/** A run in which an operator cancels an uninstall at a random moment. Returns whether the service was kept. */
async function cancelUninstall(seed: number): Promise<'kept' | 'uninstalled'> {
  const random = createChance(seed).stream('regret');
  const world = createWorld({ seed, size: 3, hosts: 4, latencyMs: random.pick([0.3, 1, 5]), debug: false });
  const seats = () => world.record()?.seats.map(({ id }) => id);
  const isRequested = () => world.record()?.uninstall !== null;
  // Ignore the cancellation notice, which the scheduler reports as long as its options request an uninstall.
  const problems = () => world.problems().filter((text) => !text.startsWith('blocked: uninstall-cancelled'));
  try {
    world.startScheduler();
    world.startWriter();
    await world.runUntil('the cluster is healthy', () => problems().length === 0, WITHIN_MS);
    await world.run(random.between(0, 10_000));
    const before = seats();
    const by = random.pick(['environment', 'operator'] as const);
    if (random.chance(0.7)) planCrash(world, random, () => {});
    const requestUninstall = () => {
      if (!isRequested()) world.uninstall(by);
      return isRequested();
    };
    await world.runUntil('the uninstall is requested', requestUninstall, WITHIN_MS);
    // The first volume may be destroyed within a second, so half of the runs cancel much sooner.
    await world.run(random.between(0, seed % 2 === 1 ? 20 : 4_000));
    const cancel = () => {
      world.send({ kind: 'cancel-uninstall', by: 'alice' });
      return world.uninstalled || !isRequested();
    };
    await world.runUntil('the uninstall is cancelled or done', cancel, WITHIN_MS);
    if (world.uninstalled) return 'uninstalled';
    await world.runUntil('the cluster is healthy again', () => problems().length === 0, WITHIN_MS);
    world.killScheduler('to restart it with the same options', 100, 'all');
    await world.run(60_000);
    expect(problems()).toEqual([]);
    expect(seats()).toEqual(before);
    return 'kept';
  } finally {
    world.end();
  }
}

describe('an uninstall', () => {
  test('leaves nothing behind', async () => {
    const reached: string[] = [];
    let seed = 0;
    for (const by of ['environment', 'operator'] as const) {
      for (const disturbance of DISTURBANCES) {
        for (const waitsForCluster of [true, false]) {
          seed += 1;
          reached.push(...(await uninstallAtRandom(seed, by, disturbance, waitsForCluster)));
        }
      }
    }
    expect(new Set(reached)).toEqual(new Set(['formed', 'forming', 'crash', ...DISTURBANCES]));
  });

  test.for([
    { isElected: false, when: 'before' },
    { isElected: false, when: 'after' },
    { isElected: true, when: 'before' },
    { isElected: true, when: 'after' },
  ] as const)(
    'outlasts a crash $when the record is deleted, and a restart (standby: $isElected)',
    async ({ isElected, when }) => {
      const world = createWorld({ seed: 1, size: 1, hosts: 1, latencyMs: 1, isElected, debug: false });
      onTestFinished(world.end);
      world.startScheduler();
      await world.runUntil('the cluster is healthy', () => world.problems().length === 0, WITHIN_MS);

      world.planCrash({ kind: 'clear', nth: 1, when, downMs: 1_000 });
      world.uninstall('operator');
      await world.runUntil('uninstalled', () => world.uninstalled, 60_000);
      expect(world.crashes).toContainEqual(expect.stringContaining('clear'));

      world.killScheduler('with its host', 1_000, 'all');
      await world.run(20_000);
      expect(world.view()?.uninstall).toMatchObject({ done: true });
      expect(world.leftovers()).toEqual([]);
    },
  );

  test('brings every member back with its data if it is cancelled in time', async () => {
    const outcomes: string[] = [];
    for (const seed of [1, 2, 3, 4, 5, 6]) outcomes.push(await cancelUninstall(seed));
    expect(new Set(outcomes)).toEqual(new Set(['kept', 'uninstalled']));
  });
});
