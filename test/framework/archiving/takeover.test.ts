import { expect, test } from 'vitest';
import type { ArchiveAccess } from '../../../src/archiving/archive-access.ts';
import { lookAt, placesIn } from '../../../src/archiving/places.ts';
import { fencedForWriter, ownEpochsOf } from '../../../src/archiving/takeover.ts';
import { catalogueKey, epochKey, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { beginEpoch, createArchive } from '../../../src/backup/log/archive.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { FAKE_CLUSTER } from '../../backup/fake-member.ts';
import { never } from '../../backup/sample-log.ts';
import { withPlainMessages } from '../../plain-messages.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { FORMED, KNOWN } from './archiving-world.ts';

/** Our epoch 1, and another cluster's epoch 2. */
async function takenOver() {
  const store = createMemoryArchiveStore();
  const archive = await createArchive(store, { archiveId: KNOWN.id, owner: FORMED.cluster, atMs: 1 }, never);
  await beginEpoch(archive, { epoch: 1, clusterId: FAKE_CLUSTER, parent: null, atMs: 2 }, never);
  await beginEpoch(archive, { epoch: 2, clusterId: 'feed', parent: null, atMs: 3 }, never);
  return { store, archive };
}

test('no kind of write changes a place that has been taken over', async () => {
  const { store, archive } = await takenOver();
  const before = new Map(store.objects);
  const removeAll = async (keys: readonly string[]) =>
    void (await Promise.all(keys.map((key) => store.remove(key, never))));
  const ours = ownEpochsOf({ ...archive, store: { ...store, removeAll } }, 1).store;
  const results = await Promise.allSettled([
    ours.put('new', Buffer.from('a'), { ifAbsent: false, signal: never }),
    ours.remove(epochKey(1), never),
    ours.removeAll?.([epochKey(1)], never),
    ours.growing?.create('growing', Buffer.from('a'), never),
  ]);
  expect(results).toMatchObject(results.map(() => ({ reason: { code: 'other-owner' } })));
  expect(store.objects).toEqual(before);
});

test('a writer may add to its log in a place that has been taken over, and nothing else', async () => {
  const { store, archive } = await takenOver();
  const before = [...store.objects.keys()];
  const options = { ifAbsent: true, signal: never };
  let epoch = 1;
  const ours = fencedForWriter(archive, () => epoch).store;

  await ours.put(segmentKey(1, 1), Buffer.from('a'), options);
  await expect(ours.put(catalogueKey(1), Buffer.from('a'), options)).rejects.toThrow('has started epoch 2');
  await expect(ours.remove(segmentKey(1, 1), never)).rejects.toThrow('has started epoch 2');
  expect(new Set(store.objects.keys())).toEqual(new Set([...before, segmentKey(1, 1)]));

  // Had a recovery of its own cluster begun that epoch, it would go on.
  epoch = 2;
  await ours.put(catalogueKey(1), Buffer.from('a'), options);
  expect(store.objects.has(catalogueKey(1))).toBe(true);
});

test('a look opens a place once, and does not count a rival’s unreadable epoch as ours', async () => {
  const [{ store }, clock] = [await takenOver(), createVirtualClock()];
  async function* read(...call: Parameters<ArchiveStore['read']>): AsyncGenerator<Uint8Array> {
    if (call[0] === epochKey(2)) throw new ArchiveStoreError('denied', 'EACCES');
    yield* store.read(...call);
  }
  let openings = 0;
  const open = (): Promise<ArchiveStore> => {
    openings += 1;
    return Promise.resolve({ ...store, read });
  };
  const record = { ...FORMED, archive: KNOWN };
  const access = { location: KNOWN.place, givenUp: null, open } as unknown as ArchiveAccess;
  const [place] = placesIn(access, clock, () => Promise.resolve(record));
  const { seen } = await lookAt(place, { clock, record }, never);
  expect(withPlainMessages(seen)).toMatchObject({
    rival: expect.stringContaining('started epoch 2'),
    end: { newestEpoch: 1 },
  });
  expect(seen).not.toHaveProperty('end.unread');
  expect(openings).toBe(1);
});
