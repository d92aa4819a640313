import { describe, expect, test } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import type { FollowedEtcd } from './followed-etcd.ts';
import { FollowerProcess } from './follower-process.ts';
import { FollowerWorld } from './follower-world.ts';

/* Rule F7. */

const CLUSTER_IDS = [
  { kind: 'another cluster', clusterId: 'b2' },
  { kind: 'a twin with the same cluster ID', clusterId: 'a1' },
];

/** Only the first follower runs, and it has archived some writes. */
async function startWorld(followers = 1): Promise<{ world: FollowerWorld; writer: FollowerProcess }> {
  const world = new FollowerWorld({ seed: 1, members: 1, followers, hasCopy: false });
  world.followers[0]?.start();
  await world.run(3_000, 10);
  return { world, writer: await world.awaitWriter() };
}

async function awaitRefusal(world: FollowerWorld, process: FollowerProcess): Promise<string> {
  await world.runUntil(`${process.name} is refused`, () => process.refusal !== null, 120_000);
  return process.refusal ?? '';
}

async function awaitRole(world: FollowerWorld, process: FollowerProcess, role: string): Promise<void> {
  const hasRole = (): boolean => process.follower?.view().role === role && process.isHealthy;
  await world.runUntil(`${process.name} is a healthy ${role}`, hasRole, 120_000);
}

async function stop(world: FollowerWorld, process: FollowerProcess): Promise<void> {
  process.stop();
  await world.runUntil(`${process.name} ends`, () => process.follower === null, 30_000);
}

function createStranger(world: FollowerWorld, clusterId: string, writes = 30): FollowerProcess {
  const stranger = new FollowerProcess(world, 9);
  stranger.etcd = world.etcd.createSeparate(clusterId);
  stranger.etcd.write(writes);
  return stranger;
}

describe.each(CLUSTER_IDS)('the follower of $kind', ({ clusterId }) => {
  test('stays refused while the writer is away, until an operator lifts that', async () => {
    const { world, writer } = await startWorld();
    const stranger = createStranger(world, clusterId);
    stranger.start();
    expect(await awaitRefusal(world, stranger)).toMatch(/separate --archive.*--take-over-epoch 1/);
    expect(stranger.isHealthy).toBe(false);

    await stop(world, writer);
    const before = new Map(world.archive.storage.objects);
    stranger.kill();
    stranger.start();
    await world.run(120_000);
    expect(stranger.refusal).toContain('--take-over-epoch 1');
    expect(world.archive.storage.objects).toEqual(before);

    stranger.kill();
    stranger.takesOverEpoch = 1;
    stranger.start();
    await awaitRole(world, stranger, 'writer');
    expect(stranger.follower?.view()).toMatchObject({ epoch: 2, endPins: [{ epoch: 1 }] });
  });

  test('fences no living writer, whatever its options', async () => {
    const { world, writer } = await startWorld();
    const stranger = createStranger(world, clusterId);
    stranger.takesOverEpoch = 1;
    stranger.start();

    await world.run(120_000);
    expect(stranger.refusal).toContain('stop that follower');
    expect(writer.follower?.view()).toMatchObject({ role: 'writer', epoch: 1 });
  });

  test('takes an archive by mistake, and the rightful follower’s advice brings it back', async () => {
    const { world, writer } = await startWorld();
    const stranger = createStranger(world, clusterId);
    await stop(world, writer);
    stranger.takesOverEpoch = 1;
    stranger.start();
    await awaitRole(world, stranger, 'writer');

    writer.mayBeRefused = true;
    writer.start();
    const advice =
      /another etcd has taken over.*end with epoch 1.*stop the other follower.*--take-over-epoch 2/;
    expect(await awaitRefusal(world, writer)).toMatch(advice);

    await stop(world, stranger);
    writer.kill();
    writer.takesOverEpoch = 2;
    writer.start();
    await world.awaitWriter();
    expect(writer.follower?.view().epoch).toBe(3);

    stranger.start();
    expect(await awaitRefusal(world, stranger)).toContain('--take-over-epoch 3');
  });

  test('forgets its refusal once its etcd has the archived history', async () => {
    const { world, writer } = await startWorld();
    const stranger = createStranger(world, clusterId);
    stranger.start();
    await awaitRefusal(world, stranger);

    stranger.kill();
    stranger.etcd = world.etcd;
    stranger.start();
    await awaitRole(world, stranger, 'standby');

    await stop(world, writer);
    world.etcd.serve(world.etcd.createEmpty(clusterId));
    await awaitRole(world, stranger, 'writer');
  });

  test('begins a new epoch on a new host, also if the silent writer is stopped meanwhile', async () => {
    const { world, writer } = await startWorld();
    for (const member of world.etcd.members) world.etcd.restart(member, null);
    await world.run(10_000);

    const successor = createStranger(world, clusterId);
    successor.takesOverEpoch = clusterId === world.etcd.current.clusterId ? null : 1;
    successor.start();
    await world.run(20_000);
    await stop(world, writer);

    await awaitRole(world, successor, 'writer');
    expect(successor.follower?.view().epoch).toBe(2);
  });
});

describe('with another cluster ID, and no writer', () => {
  test('a follower without state is refused at each start, and changes nothing', async () => {
    const { world, writer } = await startWorld();
    await stop(world, writer);
    const before = new Map(world.archive.storage.objects);

    // Its first start finds no etcd, and must not make the archive its own.
    const stranger = createStranger(world, 'b2');
    const { etcd } = stranger;
    for (const member of etcd.members) etcd.restart(member, null);
    stranger.start();
    await world.run(10_000);
    stranger.kill();
    etcd.serve(etcd.current);

    for (let starts = 0; starts < 2; starts += 1) {
      stranger.start();
      expect(await awaitRefusal(world, stranger)).toMatch(/separate --archive.*--take-over-epoch 1/);
    }
    expect(world.archive.storage.objects).toEqual(before);

    writer.start();
    await world.run(5_000, 3);
    await awaitRole(world, writer, 'writer');
    expect(writer.follower?.view()).toMatchObject({ epoch: 1, endPins: [] });
  });

  test.each(['this release', 'release 0.8'])(
    'a standby with the state of %s begins an epoch unasked',
    async (release) => {
      const { world, writer } = await startWorld(2);
      const standby = world.followers[1] ?? expect.unreachable();
      standby.start();
      await awaitRole(world, standby, 'standby');

      standby.kill();
      await stop(world, writer);
      if (release === 'release 0.8') standby.state = { id: standby.state.id, archive: standby.state.archive };
      world.etcd.serve(world.etcd.createEmpty('b2'));

      standby.start();
      await awaitRole(world, standby, 'writer');
      expect(standby.follower?.view()).toMatchObject({ epoch: 2, endPins: [{ epoch: 1 }] });
    },
  );
});

test('a twin that has compacted the evidence is refused because the writer stays behind', async () => {
  const { world, writer } = await startWorld();
  const stranger = createStranger(world, 'a1', 100);
  stranger.etcd.compact(stranger.etcd.revision);
  stranger.start();
  expect(await awaitRefusal(world, stranger)).toContain('stays at a lower revision');

  await stop(world, writer);
  await world.run(120_000);
  expect(stranger.isWriter).toBe(false);
});

test('such a twin is never healthy beside the writer, and never continues its epoch', async () => {
  const { world, writer } = await startWorld();
  const stranger = createStranger(world, 'a1', 100);
  stranger.etcd.compact(stranger.etcd.revision);
  stranger.start();
  await world.run(30_000);
  expect([stranger.isHealthy, stranger.refusal]).toEqual([false, null]);

  await stop(world, writer);
  await world.run(30_000);
  expect(stranger.isWriter).toBe(false);

  await world.runUntil('the twin writes', () => stranger.isWriter, 120_000);
  expect(stranger.follower?.view()).toMatchObject({ epoch: 2, endPins: [{ name: 'end-of-epoch-1' }] });
});

test('a cloned machine does not take the writer for its own last process', async () => {
  const { world, writer } = await startWorld();
  const clone = createStranger(world, 'a1');
  clone.state = writer.state;
  clone.start();

  await awaitRefusal(world, clone);
  expect(writer.follower?.view()).toMatchObject({ role: 'writer', epoch: 1 });
});

test('a history that cannot be compared contradicts nothing', async () => {
  const { world, writer } = await startWorld(2);
  const standby = world.followers[1] ?? expect.unreachable();
  world.etcd.change('key 1', null);
  world.etcd.compact(world.etcd.revision);
  standby.start();
  await awaitRole(world, standby, 'standby');

  await world.run(120_000);
  expect(standby.isHealthy).toBe(true);
  await stop(world, writer);
  await awaitRole(world, standby, 'writer');
});

test('a standby does not hold the revisions of an ended epoch against the writer', async () => {
  const { world } = await startWorld(2);
  const standby = world.followers[1] ?? expect.unreachable();
  standby.start();
  await world.run(90_000, 30);

  world.etcd.serve(world.etcd.createEmpty());
  const hasNewEpoch = (): boolean => world.writers[0]?.follower?.view().epoch === 2;
  await world.runUntil('a new epoch', hasNewEpoch, 60_000);

  for (let seconds = 0; seconds < 60; seconds += 1) {
    await world.run(1_000, Number(seconds % 3 === 0));
    expect(standby.refusal).toBeNull();
  }
});

describe('a standby of the archived cluster', () => {
  /** As on control plane hosts, it has a member of its own. */
  async function startStandby(
    world: FollowerWorld,
  ): Promise<{ standby: FollowerProcess; own: FollowedEtcd }> {
    const standby = world.followers[1];
    assert(standby !== undefined, 'there are two followers');
    standby.etcd = world.etcd.createSeparate('a1');
    standby.etcd.serve(world.etcd.current);
    standby.start();

    await awaitRole(world, standby, 'standby');
    return { standby, own: standby.etcd };
  }

  test('shows the backups, and the host that writes them', async () => {
    const { world, writer } = await startWorld(2);
    const { standby } = await startStandby(world);

    const shown = { host: writer.host, archivedRevision: '11', lastFull: { name: expect.any(String) } };
    expect(standby.follower?.view().writer).toMatchObject(shown);
  });

  test('is not healthy once its member runs alone, and waits out the writer’s restart', async () => {
    const { world, writer } = await startWorld(2);
    const { standby, own } = await startStandby(world);

    own.serve(world.etcd.createEmpty());
    await world.run(5_000);
    expect(standby.isHealthy).toBe(false);
    expect(await awaitRefusal(world, standby)).toContain('Stop the follower whose member has the wrong data');

    await stop(world, writer);
    await world.run(25_000);
    writer.start();
    await world.run(120_000);
    expect(writer.follower?.view()).toMatchObject({ role: 'writer', epoch: 1 });
  });

  test('remembers nothing if its member is restored first, with another cluster ID', async () => {
    const { world, writer } = await startWorld(2);
    const { standby, own } = await startStandby(world);

    own.serve(world.etcd.createEmpty('b2'));
    await awaitRefusal(world, standby);
    standby.kill();
    standby.start();
    expect(await awaitRefusal(world, standby)).not.toContain('--archive');

    writer.kill();
    await awaitRole(world, standby, 'writer');
  });
});

test.each(['running', 'new'])(
  'after a restore with another cluster ID, %s standbys give no advice',
  async (kind) => {
    const { world, writer } = await startWorld(3);
    if (kind === 'running') world.startAll();
    await world.run(30_000);

    // The writer has claimed the old epoch, and takes long to end it.
    for (const member of world.etcd.members) world.etcd.restart(member, null);
    await world.run(10_000);
    world.onWritten = (key) => {
      if (key === 'life.json') writer.freeze();
    };
    world.etcd.serve(world.etcd.createEmpty('b2'));
    if (kind === 'new') for (const standby of world.followers.slice(1)) standby.takesOverEpoch = 1;
    world.startAll();

    for (let seconds = 0; seconds < 90; seconds += 1) {
      await world.run(1_000, 1);
      expect(world.followers.map(({ refusal }) => refusal)).toEqual([null, null, null]);
      if (seconds !== 15) continue;
      world.onWritten = null;
      writer.start();
    }
    expect(world.followers.map(({ isHealthy }) => isHealthy)).toEqual([true, true, true]);
  },
);
