import { describe, expect, onTestFinished, test } from 'vitest';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import { alarmsOf } from './model-store.ts';
import { createChance } from './prng.ts';
import { sceneOf, separate } from './recovery/disaster.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy } from './settling.ts';
import type { SimArchive } from './sim-archive.ts';
import { createWorld, type World, type WorldOptions } from './world.ts';

/* A client writes throughout. `LastWritesCheck` fails a run in which an uninstall destroys what the backups lack. */

const CANCEL: OperatorCommand = { kind: 'cancel-uninstall', by: 'alice' };
const DISCARD: OperatorCommand = {
  kind: 'uninstall',
  by: 'operator',
  destroyData: false,
  discardUnarchived: true,
};
/** Beyond every wait that an uninstall gives up. */
const LONG_MS = 90_000;

async function archivedWorld(options: Partial<WorldOptions> = {}): Promise<[World, SimArchive]> {
  const usual = { seed: 1, size: 3, hosts: 4, latencyMs: 1, isArchived: true, debug: false };
  const world = createWorld({ ...usual, ...options });
  onTestFinished(world.end);

  await formCluster(world, 5_000);
  return [world, world.archive ?? expect.unreachable()];
}

async function uninstallWhileFull(options: Partial<WorldOptions> = {}): Promise<[World, SimArchive]> {
  const [world, archive] = await archivedWorld(options);
  archive.fillUp(true);
  await world.run(5_000);

  world.uninstall('operator');
  await world.run(LONG_MS);
  return [world, archive];
}

const waitOf = (world: World): string | undefined =>
  world.blocked().find(({ code }) => code === 'uninstall-unarchived')?.message;

const stateOf = (world: World): string | undefined => world.record()?.uninstall?.lastWrites?.state;

const revisionOf = (world: World): number =>
  Math.max(...[...world.etcd.running].map(({ data }) => data.store.revision));

async function awaitEnd(world: World): Promise<void> {
  await world.runUntil('the cluster is uninstalled', () => world.uninstalled, HEALTHY_WITHIN_MS);
}

async function expectWrites(world: World): Promise<void> {
  const before = revisionOf(world);
  await world.runUntil('the cluster takes writes', () => revisionOf(world) > before + 3, 60_000);
}

/** Lets the client outpace the archiver, so that some writes are always on their way. */
function writeFast(world: World): void {
  const { signal } = new AbortController();
  const write = async (): Promise<void> => {
    for (let count = 0; !world.ended && !world.uninstalled; count += 1) {
      const client = world.client();
      await client?.put(`fast-${count % 10}`, String(count), signal).catch(() => undefined);
      client?.close();
      await world.clock.sleep(20, signal);
    }
  };
  void write();
}

describe('an uninstall with a sound archive', () => {
  test.for([
    { seed: 1, size: 1, hasCopy: false },
    { seed: 2, size: 3, hasCopy: true },
    { seed: 3, size: 5, hasCopy: false },
  ])('ends within a minute and keeps every write of a client that never pauses: %o', async (options) => {
    const [world] = await archivedWorld({ ...options, hosts: 5 });
    writeFast(world);
    await world.run(1_000);

    world.uninstall('operator');
    await world.runUntil('the cluster is uninstalled', () => world.uninstalled, 60_000);
    expect(world.leftovers()).toEqual([]);
  });

  test.for([1, 2, 3, 4, 5, 6])('keeps every write if the scheduler crashes at save %i', async (nth) => {
    const [world] = await archivedWorld({ seed: nth, isElected: nth % 2 === 0 });
    world.uninstall('operator');
    world.planCrash({ kind: 'save', nth, when: 'after', downMs: 3_000 });

    await awaitEnd(world);
    expect(world.crashes).toHaveLength(1);
  });

  test('does not wait for a minority that is down', async () => {
    const [world] = await archivedWorld();
    await world.markGone(world.loseHost(world.seatHosts()[0] ?? expect.unreachable()));

    world.uninstall('environment');
    await awaitEnd(world);
    expect(world.record()).toBeNull();
  });
});

describe('an uninstall while the archive is full', () => {
  test('stops nothing, also after a restart, names both ways out, and ends once there is room', async () => {
    const [world, archive] = await uninstallWhileFull();
    world.killScheduler('for a restart', 1_000, 'all');
    await world.run(LONG_MS);

    expect(waitOf(world)).toMatch(/uninstall --cancel.*uninstall --discard-unarchived/);
    expect(world.view()?.plans[0]).toMatchObject({ name: 'deploy', status: 'IN_PROGRESS' });
    await expectWrites(world);

    archive.fillUp(false);
    await awaitEnd(world);
  });

  test('still replaces a lost member', async () => {
    const [world] = await uninstallWhileFull();
    const [lost = ''] = world.seatHosts();
    await world.markGone(world.loseHost(lost));

    const isReplaced = (): boolean =>
      !world.seatHosts().includes(lost) && world.view()?.health.state === 'healthy';
    await world.runUntil('the member is replaced', isReplaced, HEALTHY_WITHIN_MS);
    expect(stateOf(world)).toBe('open');
  });

  test('ends at once if the operator gives the writes up', async () => {
    const [world] = await uninstallWhileFull();

    world.send(DISCARD);
    await world.runUntil('the cluster is uninstalled', () => world.uninstalled, 30_000);
    expect(world.leftovers()).toEqual([]);
  });

  test('is caught by the checker if it does not wait', async () => {
    const [world] = await uninstallWhileFull();

    // The checker knows only of the commands that go through the world's operator.
    void world.scheduler()?.submit(DISCARD);
    await expect(awaitEnd(world)).rejects.toThrow('D5 violated');
  });

  test('needs only the second location', async () => {
    const [world] = await uninstallWhileFull({ hasCopy: true });

    expect(world.uninstalled).toBe(true);
  });
});

describe('an uninstall whose archive fails after the writes have ended', () => {
  async function stuckIn(state: 'fenced' | 'stopped'): Promise<[World, SimArchive]> {
    const [world, archive] = await archivedWorld();
    void world
      .recordWhere(({ uninstall }) => uninstall?.lastWrites?.state === state)
      .then(() => archive.ail('hangs'));

    world.uninstall('operator');
    await world.run(LONG_MS);
    expect([stateOf(world), world.etcds().length]).toEqual(['fenced', 3]);
    return [world, archive];
  }

  test.for(['fenced', 'stopped'] as const)('keeps the members until it is back: %s', async (state) => {
    const [world, archive] = await stuckIn(state);

    archive.ail(null);
    await awaitEnd(world);
  });

  test.for(['fenced', 'stopped'] as const)(
    'can be cancelled, even by a scheduler that then dies: %s',
    async (state) => {
      const [world, archive] = await stuckIn(state);
      world.planCrash({ kind: 'order disarm', nth: 1, when: 'before', downMs: 1_000 });

      world.send(CANCEL);
      await expectWrites(world);
      expect(world.crashes).toHaveLength(1);

      archive.ail(null);
      await world.runUntil('the cluster is healthy', () => isHealthy(world), HEALTHY_WITHIN_MS);
      expect([...world.etcd.running].flatMap(({ data }) => alarmsOf(data.store))).toEqual([]);
    },
  );
});

test.for(['missing', 'damaged'] as const)(
  'an uninstall first replaces full backups that are %s',
  async (harm) => {
    const [world, archive] = await archivedWorld();
    const { objects } = archive.storage;
    const fulls = (): string[] => [...objects.keys()].filter((key) => key.endsWith('/data'));
    const before = fulls();
    for (const key of before) {
      if (harm === 'missing') objects.delete(key);
      else objects.set(key, Buffer.alloc(objects.get(key)?.length ?? 0));
    }

    world.uninstall('operator');
    await awaitEnd(world);
    expect(fulls().filter((key) => !before.includes(key))).toHaveLength(1);
  },
);

test('an uninstall stops nothing while a majority is out of sight, and keeps what that has written', async () => {
  const [world] = await archivedWorld({ hosts: 3 });
  const scene = sceneOf({ world, random: createChance(1).stream('scenario'), say: () => undefined });
  separate(scene, scene.majority, [world.masterHost, ...world.schedulerHosts]);
  await world.run(5_000);

  world.uninstall('operator');
  await world.run(LONG_MS);
  expect(world.etcds()).toHaveLength(3);
  expect(waitOf(world)).toMatch(/no quorum.*--discard-unarchived/);

  world.network.healAll();
  await awaitEnd(world);
});
