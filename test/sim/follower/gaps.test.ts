import { expect, test } from 'vitest';
import { readCatalogue } from '../../../src/backup/catalogue/stored-catalogue.ts';
import { openArchive } from '../../../src/backup/log/archive.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { assessFollower } from '../../../src/follower/follower-status.ts';
import { never } from '../../backup/sample-log.ts';
import { compact } from './etcd-events.ts';
import { FollowerWorld } from './follower-world.ts';
import { endOutages, endProcess, FEED_MS, feedPastCompaction } from './outage-faults.ts';

/* Rule F12: the second location has what the first has, or says what it lacks. */

const SETTLE_MS = 120_000;
/** A seed whose second location is a bucket. */
const BUCKETS = 1;

async function startSite(seed: number) {
  const world = new FollowerWorld({ seed, members: 1, followers: 1, hasCopy: true });
  const writer = world.followers[0] ?? expect.unreachable();
  const copy = world.archive.copy ?? expect.unreachable();
  world.isPruned = false;

  writer.start();
  await world.run(3_000, 10);
  await world.awaitWriter();
  await world.run(25_000);

  const warnings = (): readonly string[] =>
    assessFollower(writer.follower?.view() ?? expect.unreachable(), []).warnings.map(
      ({ message }) => message,
    );
  return { world, writer, copy, warnings, missed: world.etcd.revision + 3 };
}

test.for([
  [1, 'unreachable'],
  [2, 'hanging'],
  [3, 'unmounted'],
  [4, 'unreachable'],
] as const)(
  'a second location that was fed past a compaction gets the writes of its own outage',
  async ([seed, outage]) => {
    const { world, copy, warnings, missed } = await startSite(seed);
    await feedPastCompaction(world, outage);
    expect(await world.checks.findLacking(world.archive)).toContain(missed);

    await world.run(SETTLE_MS, 5);
    await world.run(SETTLE_MS);

    expect(await world.checks.hasLogged(copy, 1, missed)).toBe(true);
    expect([await world.checks.findLacking(world.archive), warnings()]).toEqual([[], []]);
    await world.checks.assertAtEnd(world.archive, world.etcd.current);
  },
);

test('a second location that was emptied and then fed gets the history too', async () => {
  const { world, copy, missed } = await startSite(4);
  await world.run(25_000, 5);
  const earliest = missed - 5;
  world.archive.fillUp(true);
  await world.run(1_000, 1);
  copy.ail('hangs');
  await world.run(40_000);
  copy.storage.objects.clear();
  copy.ail(null);
  await world.run(FEED_MS, 6);
  expect(await world.checks.hasLogged(copy, 1, earliest)).toBe(false);

  endOutages(world);
  await world.run(2 * SETTLE_MS);

  expect(await world.checks.hasLogged(copy, 1, earliest)).toBe(true);
  const fullsIn = ({ storage }: typeof copy) =>
    [...storage.objects.keys()].filter((key) => key.endsWith('full.json'));
  expect(fullsIn(copy)).toEqual(expect.arrayContaining(fullsIn(world.archive)));
});

test('a follower that is killed while it rewinds the log goes on after its restart', async () => {
  const { world, writer, copy, warnings, missed } = await startSite(4);
  await feedPastCompaction(world, 'unreachable');
  const { remove } = copy.storage;
  copy.storage.remove = async (key, signal) => {
    await remove(key, signal);
    if (!key.includes('/log/')) return;

    copy.storage.remove = remove;
    writer.kill();
  };
  await world.runUntil('a segment is deleted', () => writer.follower === null, SETTLE_MS);
  expect(await world.checks.findEnd(copy, 1), 'the present meanwhile').toBe(world.etcd.revision);

  writer.start();
  await world.run(2 * SETTLE_MS);

  expect(await world.checks.hasLogged(copy, 1, missed)).toBe(true);
  expect([await world.checks.findLacking(world.archive), warnings()]).toEqual([[], []]);
});

test.for(['runs on', 'is restarted'])(
  'if the first location is lost in a rewind, a follower that %s names what was deleted',
  async (how) => {
    const { world, writer, copy } = await startSite(4);
    await feedPastCompaction(world, 'unreachable');
    const fed = world.etcd.revision;
    const { remove } = copy.storage;
    copy.storage.remove = async (key, signal) => {
      await remove(key, signal);
      if (key.includes('/log/')) world.network.isolate(world.archive.host);
    };
    compact(world, fed);
    await world.run(SETTLE_MS);
    await world.run(SETTLE_MS, 5);

    if (how === 'is restarted') {
      await endProcess(world, writer, 'kill');
      writer.start();
      await world.run(SETTLE_MS, 5);
    }

    expect(await world.checks.hasLogged(copy, 1, fed - 1)).toBe(false);
    const { damage } = writer.follower?.view().archive.copy?.lastSurvey ?? expect.unreachable();
    expect(damage).toContainEqual(expect.stringContaining(` to ${fed} of epoch 1 cannot be restored`));
  },
);

test('a gap that cannot be filled is named, also after a restart', async () => {
  const { world, writer, copy, warnings } = await startSite(4);
  await feedPastCompaction(world, 'unreachable');
  const { remove } = copy.storage;
  copy.storage.remove = (key, signal) =>
    key.includes('/log/')
      ? Promise.reject(new ArchiveStoreError('denied', 'it is locked'))
      : remove(key, signal);

  for (let starts = 0; starts < 2; starts += 1) {
    await world.run(SETTLE_MS, 5);
    await world.run(SETTLE_MS);

    const lacking = await world.checks.findLacking(world.archive);
    const named = expect.stringContaining(
      `revisions ${lacking[0]} to ${lacking.at(-1)} of epoch 1 cannot be restored`,
    );
    const archive = await openArchive(copy.storage, { archiveId: null, owner: null }, never);
    expect(warnings()).toEqual([named]);
    expect((await readCatalogue(archive, never)).catalogue.losses).toMatchObject([{ problem: named }]);
    expect(await world.checks.findEnd(copy, 1)).toBe(world.etcd.revision);

    writer.kill();
    writer.start();
  }
});

test('a gap is filled although the log behind it has been packed', async () => {
  const { world, copy, warnings, missed } = await startSite(BUCKETS);
  await feedPastCompaction(world, 'unreachable', true);
  expect([...copy.storage.objects.keys()]).toContainEqual(expect.stringContaining('/packs/'));

  await world.run(2 * SETTLE_MS);

  expect(await world.checks.hasLogged(copy, 1, missed)).toBe(true);
  expect([await world.checks.findLacking(world.archive), warnings()]).toEqual([[], []]);
});
