import { expect, test } from 'vitest';
import { pushOutBackups } from './follower-faults.ts';
import type { FollowerProcess } from './follower-process.ts';
import { FollowerWorld } from './follower-world.ts';

/* The first sentence of rule F8. */

interface Crashed {
  readonly world: FollowerWorld;
  readonly writer: FollowerProcess;
  /** The last revisions in the archive and in the spool. */
  readonly archived: number;
  readonly spooled: number;
}

/** Both locations are full when the writer's host crashes, together with etcd. */
async function crashWithSpool({ hasCopy = false } = {}): Promise<Crashed> {
  // These seeds give the followers a large spool.
  const world = new FollowerWorld({ seed: hasCopy ? 4 : 1, members: 1, followers: 2, hasCopy });
  const { etcd, archive } = world;
  world.followers[0]?.start();
  await world.run(3_000, 10);
  const writer = await world.awaitWriter();
  await world.run(20_000);

  const archived = etcd.revision;
  for (const place of [archive, archive.copy]) place?.fillUp(true);
  await world.run(1_000, 8);
  await world.run(25_000);
  expect(writer.follower?.view().archive).toMatchObject({
    waitingBytes: 0,
    seenRevision: String(etcd.revision),
  });

  writer.kill();
  for (const member of etcd.members) etcd.restart(member, null);
  return { world, writer, archived, spooled: etcd.revision };
}

function listSpool({ archive }: FollowerWorld, { host }: FollowerProcess): readonly string[] {
  return [...(archive.spools.get(host)?.objects.keys() ?? [])];
}

test('the status shows the spool, which is archived without etcd as soon as there is room', async () => {
  const { world, writer, archived, spooled } = await crashWithSpool();
  const { archive, checks } = world;

  writer.start();
  await world.run(15_000);
  const shown = writer.follower?.view().archive;
  expect(shown).toMatchObject({ state: 'away', seenRevision: String(spooled) });
  expect(shown?.spooledBytes).toBeGreaterThan(0);
  expect(shown?.lagMs).toBeGreaterThan(35_000);
  expect(await checks.findEnd(archive, 1)).toBe(archived);

  archive.fillUp(false);
  await world.run(12_000);
  expect(await checks.findEnd(archive, 1)).toBe(spooled);
  expect(writer.follower?.view().archive).toMatchObject({ state: 'no-member', spooledBytes: 0 });
  expect(listSpool(world, writer)).toEqual([]);
});

test('the second location gets the spool while the first is still full', async () => {
  const { world, writer, spooled } = await crashWithSpool({ hasCopy: true });
  const { archive, checks, etcd } = world;
  const copy = archive.copy ?? expect.unreachable();

  copy.fillUp(false);
  writer.start();
  await world.run(60_000);
  expect(await checks.findEnd(copy, 1)).toBe(spooled);
  expect(listSpool(world, writer)).not.toEqual([]);

  archive.fillUp(false);
  etcd.serve(etcd.current);
  await world.run(30_000, 3);
  await world.run(30_000);
  await checks.assertAtEnd(archive, etcd.current);
});

test('a living writer is not fenced for a spool', async () => {
  const { world, writer, archived } = await crashWithSpool();
  const { archive, etcd, network } = world;
  const other = world.followers[1] ?? expect.unreachable();

  // The other's etcd has lost the spooled writes, so its log never reaches them.
  other.etcd = etcd.createSeparate('a1');
  const { term, index } = etcd.current;
  other.etcd.serve(Object.assign(etcd.createRestored(archived), { term, index }));
  archive.fillUp(false);
  network.healAll();
  other.start();
  await world.runUntil('the other writes', () => other.isWriter, 60_000);

  writer.start();
  for (let seconds = 0; seconds < 120; seconds += 1) {
    await world.run(1_000);
    expect(other.isWriter).toBe(true);
  }
  expect(writer.follower?.view().archive.spooledBytes).toBeGreaterThan(0);
});

test('a spool of another history is set aside, also if the log has passed it long ago', async () => {
  const { world, writer, archived } = await crashWithSpool();
  const { archive, etcd, checks } = world;
  const { term, index } = etcd.current;

  archive.fillUp(false);
  etcd.serve(Object.assign(etcd.createRestored(archived), { term, index }));
  etcd.write(100);
  world.followers[1]?.start();
  await world.awaitWriter();

  writer.start();
  await world.run(30_000);
  expect(listSpool(world, writer)).toEqual([expect.stringMatching(/^other-history-/)]);
  await checks.assertAtEnd(archive, etcd.current);
});

test.for(['kept', 'pruned'])(
  'a standby adds its spool to the pin of an ended epoch, whose log is %s',
  async (log) => {
    const { world, writer, spooled } = await crashWithSpool();
    const { archive, etcd, checks } = world;
    checks.expectPin(etcd.current, spooled);
    checks.replacements += 1;

    archive.fillUp(false);
    etcd.serve(etcd.createEmpty());
    world.followers[1]?.start();
    const other = await world.awaitWriter();
    if (log === 'pruned') await pushOutBackups(world);

    writer.start();
    await world.run(30_000);
    expect(world.writers).toEqual([other]);
    expect(writer.isHealthy).toBe(true);
    await checks.assertAtEnd(archive, etcd.current);
  },
);
