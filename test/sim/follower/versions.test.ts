import { expect, test } from 'vitest';
import { findWriter } from '../../../src/archiving/living-writer.ts';
import { type Archive, openArchive } from '../../../src/backup/log/archive.ts';
import { MINUTE_MS } from '../../../src/base/duration.ts';
import { never } from '../../backup/sample-log.ts';
import type { MemoryArchiveStore } from '../memory-archive-store.ts';
import { FollowerWorld } from './follower-world.ts';
import { endProcess } from './outage-faults.ts';

/* Followers in a bucket that keeps versions. */

const USUAL_KEYS = ['life.json', 'raft.json', 'watch.json'];

const isPointer = ({ objects }: MemoryArchiveStore, key: string): boolean =>
  objects.get(key)?.includes('etcd-mesos pointer') === true;

/** To release 0.10, a pointer is a damaged document. */
async function asLastRelease(store: MemoryArchiveStore): Promise<Archive> {
  const archive = await openArchive(store, { archiveId: null, owner: null }, never);
  const read: typeof store.read = async function* (key, options) {
    yield* isPointer(store, key) ? [Buffer.from('{}')] : store.read(key, options);
  };
  return { ...archive, store: { ...store, read } };
}

async function writeSteadily(world: FollowerWorld, minutes: number): Promise<void> {
  for (let ms = 0; ms < minutes * MINUTE_MS; ms += 5_000) await world.run(5_000, 1);
}

test('a steady writer overwrites no usual key, and standbys of both releases see it, also once etcd is idle', async () => {
  const world = new FollowerWorld({ seed: 1, members: 1, followers: 2, hasCopy: false });
  world.keepsVersions = true;
  const { clock, archive } = world;
  const [first = expect.unreachable(), standby = expect.unreachable()] = world.followers;
  first.start();
  await world.run(3_000, 3);
  await world.awaitWriter();
  standby.start();
  await writeSteadily(world, 4);

  // A watch may begin at any moment.
  const watches: Promise<Archive | null>[] = [];
  const stop = new AbortController();
  const watch = {
    archives: [await asLastRelease(archive.storage)],
    epoch: 1,
    clock,
    onWatch: () => undefined,
  };
  const keepWatching = async (): Promise<void> => {
    for (; !stop.signal.aborted; await clock.sleep(4_000, stop.signal))
      watches.push(findWriter({ ...watch, alwaysSigns: true }, never));
  };
  void keepWatching();
  await writeSteadily(world, 2);

  const written: string[] = [];
  world.onWritten = (key) => void written.push(key);
  await writeSteadily(world, 1);
  expect(written.filter((key) => key === 'life.json' || key === 'raft.json')).toEqual([]);
  expect(written.filter((key) => key.startsWith('life.json-')).length).toBeGreaterThan(1);

  await world.run(MINUTE_MS);
  stop.abort();
  await world.run(MINUTE_MS);
  expect((await Promise.all(watches)).filter((found) => found === null)).toHaveLength(0);
  expect(world.writers).toEqual([first]);
  expect(isPointer(archive.storage, 'watch.json')).toBe(true);

  // The last release may come next.
  await endProcess(world, standby, 'stop');
  await endProcess(world, first, 'stop');
  expect(USUAL_KEYS.filter((key) => isPointer(archive.storage, key))).toEqual([]);
});
