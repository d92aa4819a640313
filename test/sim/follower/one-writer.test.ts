import { describe, expect, test } from 'vitest';
import { ARCHIVER_LIMITS } from '../../../src/backup/archiver/archiver-limits.ts';
import { beginEpoch, createArchive } from '../../../src/backup/log/archive.ts';
import { LogWriter } from '../../../src/backup/log/log-writer.ts';
import { assert } from '../../../src/base/assert.ts';
import { FollowedEtcd } from './followed-etcd.ts';
import type { FollowerProcess } from './follower-process.ts';
import { FollowerWorld } from './follower-world.ts';

const { signal } = new AbortController();

function createPair(): { world: FollowerWorld; first: FollowerProcess; second: FollowerProcess } {
  const world = new FollowerWorld({ seed: 1, members: 1, followers: 2, hasCopy: false });
  const [first, second] = world.followers;
  assert(first !== undefined && second !== undefined, 'there are two followers');
  return { world, first, second };
}

async function startAs(world: FollowerWorld, process: FollowerProcess, role: string): Promise<void> {
  process.start();
  await world.runUntil(`it is a ${role}`, () => process.follower?.view().role === role, 60_000);
}

describe('a follower refuses to start', () => {
  test.each([
    { place: 'a scheduler’s archive', owner: 'cluster-1', text: 'is a scheduler’s archive' },
    { place: 'a scheduler’s epoch', owner: 'follower-1', text: 'a scheduler has written epoch 1' },
  ])('in $place, and changes nothing', async ({ owner, text }) => {
    const { world, first } = createPair();
    const { storage } = world.archive;
    const archive = await createArchive(storage, { archiveId: 'theirs', owner, atMs: 1 }, signal);
    const epoch = await beginEpoch(archive, { epoch: 1, clusterId: 'a1', parent: null, atMs: 1 }, signal);
    const options = {
      ...ARCHIVER_LIMITS,
      archive,
      epoch,
      generation: 1,
      writer: 'scheduler',
      clock: world.clock,
    };
    const log = await LogWriter.open(options, signal);
    await log.close();
    const before = new Map(storage.objects);

    first.start();

    const error = { code: 'scheduler-archive', message: expect.stringContaining(text) };
    await expect(world.run(1_000)).rejects.toMatchObject(error);
    expect(storage.objects).toEqual(before);
  });

  test('beside a living writer of another cluster', async () => {
    const { world, first, second } = createPair();
    await startAs(world, first, 'writer');
    second.etcd = new FollowedEtcd(1);
    second.etcd.serve(second.etcd.createEmpty('b2'));

    await expect(startAs(world, second, 'standby')).rejects.toMatchObject({ code: 'follows-other-cluster' });
    expect(first.follower?.view()).toMatchObject({ role: 'writer', epoch: 1 });
  });

  test('beside a living writer in a store without conditional writes', async () => {
    const { world, first, second } = createPair();
    world.isConditional = false;
    await startAs(world, first, 'writer');

    await expect(startAs(world, second, 'standby')).rejects.toMatchObject({ code: 'second-follower' });
    expect(first.isWriter).toBe(true);
  });
});

test('a standby takes over within seconds from a writer that is stopped', async () => {
  const { world, first, second } = createPair();
  await startAs(world, first, 'writer');
  await startAs(world, second, 'standby');

  first.stop();
  await world.run(8_000);

  expect(second.isWriter).toBe(true);
});

test('a fenced writer becomes a standby, even if etcd is idle', async () => {
  const { world, first, second } = createPair();
  await startAs(world, first, 'writer');
  await world.awaitWriter();

  first.freeze();
  await startAs(world, second, 'writer');
  await startAs(world, first, 'standby');

  expect(second.isWriter).toBe(true);
});

describe('if only the writer’s member is emptied', () => {
  async function emptyWritersMember(): Promise<ReturnType<typeof createPair>> {
    const { world, first, second } = createPair();
    first.etcd = new FollowedEtcd(1);
    first.etcd.serve(world.etcd.current);
    world.etcd.write(10);
    await startAs(world, first, 'writer');
    await startAs(world, second, 'standby');

    first.etcd.serve(world.etcd.createEmpty());
    return { world, first, second };
  }

  test('a standby goes on with the epoch, and the former writer is not healthy', async () => {
    const { world, first, second } = await emptyWritersMember();

    await world.run(15_000, 5);
    expect(second.isWriter).toBe(true);
    await world.run(300_000, 20);

    expect(await world.awaitWriter()).toBe(second);
    expect(second.follower?.view()).toMatchObject({ epoch: 1, endPins: [] });
    expect(first.isHealthy).toBe(false);
    expect(first.refusal).toContain('One member may have been emptied');
    await world.checks.assertAtEnd(world.archive, world.etcd.current);

    first.etcd.serve(world.etcd.current);
    await startAs(world, first, 'standby');
  });

  test('its follower gives way again when it is the first to notice a later takeover', async () => {
    const { world, first, second } = await emptyWritersMember();
    await world.runUntil('the former writer is refused', () => first.refusal !== null, 120_000);

    second.kill();
    const hasClaimed = (): boolean =>
      first.follower?.view().archive.problem?.includes('a standby may') === true;
    await world.runUntil('the former writer claims the epoch', hasClaimed, 120_000);
    second.start();
    await world.run(120_000, 10);

    expect(await world.awaitWriter()).toBe(second);
    expect(second.follower?.view()).toMatchObject({ epoch: 1, endPins: [] });
  });

  test('a standby that was away meanwhile reports that it is not archived', async () => {
    const { world, first, second } = await emptyWritersMember();
    world.checks.replacements += 1;
    second.freeze();
    await world.run(30_000);
    second.start();

    await world.runUntil('the standby objects', () => second.refusal !== null, 120_000);
    expect(second.isHealthy).toBe(false);
    expect(first.follower?.view()).toMatchObject({ role: 'writer', epoch: 2, endPins: [{ epoch: 1 }] });
  });
});

test('a follower that waits for etcd shows the latest cause', async () => {
  const { world, first } = createPair();
  const { etcd, network } = world;
  const readProblem = async (): Promise<unknown> => {
    await world.run(3_000);
    return first.follower?.view().archive.problem;
  };

  for (const member of etcd.members) {
    network.cut(first.host, member.host);
    etcd.restart(member, null);
  }
  first.start();
  expect(await readProblem()).toContain('no route to the host');

  network.healAll();
  expect(await readProblem()).toContain('the connection broke');

  etcd.serve(etcd.current);
  expect(await readProblem()).toBeNull();
});

test('a writer notices that its archive is gone, even if etcd is idle', async () => {
  const { world, first } = createPair();
  const { objects } = world.archive.storage;
  const readArchive = async (): Promise<unknown> => {
    await world.run(25_000);
    return first.follower?.view().archive;
  };
  await startAs(world, first, 'writer');
  expect(await readArchive()).toMatchObject({ state: 'following' });

  const before = new Map(objects);
  objects.clear();
  expect(await readArchive()).toMatchObject({
    state: 'away',
    problem: expect.stringContaining('holds no archive'),
  });

  for (const [key, bytes] of before) objects.set(key, bytes);
  expect(await readArchive()).toMatchObject({ state: 'following', problem: null });
});
