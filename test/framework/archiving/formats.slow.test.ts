import { once } from 'node:events';
import { expect, test } from 'vitest';
import type { PlaceAccess } from '../../../src/archiving/archive-access.ts';
import { archiveDetails } from '../../../src/assessment/archive-status.ts';
import { openArchive } from '../../../src/backup/log/archive.ts';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import { HOUR_MS } from '../../../src/base/duration.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { BUCKET_CAPABILITIES } from '../../../src/protocol/stores/capabilities.ts';
import { CountingBucket } from '../../backup/counting-bucket.ts';
import { createArchiveIn, never } from '../../backup/sample-log.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { status } from '../fake-master.ts';
import { FORMED, type Kept, KNOWN, world } from './archiving-world.ts';

const OUTAGE = { id: 'outage' } as ClusterRecord['outage'];
const WAIT_MS = 600_000;
const formatOf = async (store: ArchiveStore) =>
  (await openArchive(store, { archiveId: null, owner: null }, never)).format;
const shown = ({ archiving }: Kept): string => JSON.stringify(archiveDetails(archiving.view(), 0));

function copyTo(store: ArchiveStore): PlaceAccess {
  return {
    open: () => Promise.resolve(store),
    location: 'copy',
    limits: {},
    retain: null,
    verification: null,
    testRestore: readBackOnly,
  };
}

test('a new place gets packs only if it is a bucket', async () => {
  const { begin, store, clock } = world();
  const copy = new CountingBucket().store;
  const kept = begin(FORMED, { copy: copyTo(copy) });
  await clock.runUntil(() => kept.archiving.view().copy?.state === 'following', WAIT_MS);
  expect([await formatOf(store), await formatOf(copy)]).toEqual([2, 3]);
});

test.for([1, 2] as const)(
  'an archive of format %i goes on growing, is upgraded, and is packed',
  async (format) => {
    const { begin, store, clock, member, archived } = world(createMemoryArchiveStore({ grows: false }));
    await createArchiveIn(format, store, KNOWN.id, FORMED.cluster);

    const kept = begin(FORMED);
    await clock.runUntil(() => kept.archiving.view().lastFull !== null, WAIT_MS);
    for (let count = 0; count < 560; count += 1) {
      member.write(1);
      await archived(kept);
    }

    await clock.runUntil(() => shown(kept).includes('packed up to segment 499'), WAIT_MS);
    expect(await formatOf(store)).toBe(3);
    expect(store.objects.size).toBeLessThan(100);
    member.write(1);
    await archived(kept);
  },
);

test('an outage interrupts the pruning, which begins anew after it', async () => {
  const { begin, clock } = world();
  let runs = 0;
  const retain: PlaceAccess['retain'] = async (_archive, _ms, signal) => {
    runs += 1;
    if (runs === 1) await once(signal, 'abort').then(() => signal.throwIfAborted());
  };
  const kept = begin(FORMED, { retain }, HOUR_MS);
  const { archiving } = kept;
  const members = new Map([
    ['a', { status: status({ wallMs: clock.wallMs() }), ageMs: 0, failingMs: 0, notServingMs: 0 }],
  ]);
  const passWith = async (outage: ClusterRecord['outage']): Promise<void> => {
    const seen = { archive: archiving.observe(), wallMs: clock.wallMs(), members };
    const record = { ...archiving.claimed(kept.record), outage };
    kept.record = record;
    archiving.afterPass({ record, seen, decision: { members: kept.members(), fullWanted: null } });
    await clock.advance(1_000);
  };
  for (let passes = 0; passes < 5; passes += 1) await passWith(null);
  expect(runs).toBe(1);
  await passWith(OUTAGE);
  expect(runs).toBe(1);
  await passWith(null);
  expect(runs).toBe(2);
});

test('packing that a recovery has interrupted does not take the new epoch for another cluster’s', async () => {
  const { begin, clock, member, archived } = world();
  const { store } = new CountingBucket();
  const put: ArchiveStore['put'] = async (key, content, options) => {
    if (!key.includes('/packs/') || kept.record.epoch.number > 1)
      return await store.put(key, content, options);
    kept.record = { ...kept.record, outage: OUTAGE };
    await once(options.signal, 'abort');
    throw options.signal.reason;
  };
  const kept: Kept = begin(FORMED, { open: () => Promise.resolve({ ...store, put }) });
  await clock.runUntil(() => kept.archiving.view().lastFull !== null, WAIT_MS);
  for (let count = 0; count < 560; count += 1) {
    member.write(1);
    await archived(kept);
  }
  await clock.runUntil(() => kept.record.outage !== null, WAIT_MS);

  const source = { kind: 'restored', parent: { epoch: 1, revision: '561' }, firstRevision: '561' } as const;
  kept.record = { ...kept.record, epoch: { ...kept.record.epoch, number: 2, clusterId: 'def', source } };
  await clock.advance(5_000);
  kept.record = { ...kept.record, outage: null };
  await clock.advance(5_000);
  expect(kept.archiving.view().storage).not.toHaveProperty('problem');
  expect(await Array.fromAsync(store.list('epochs/00000001/packs/', { signal: never }))).toHaveLength(1);
});

test('the status says when the server cannot fence', async () => {
  const { begin, clock } = world({
    ...createMemoryArchiveStore({ grows: false }),
    capabilities: { ...BUCKET_CAPABILITIES, isConditional: false },
  });
  const kept = begin(FORMED);
  await clock.runUntil(() => kept.archiving.view().storage !== undefined, WAIT_MS);
  expect(shown(kept)).toContain('the server cannot fence');
});

test('at a segment a second, the upkeep costs under a fifth of the log’s own writes, and the copy under a third', async () => {
  const { begin, clock, member } = world();
  const [first, second, copiers] = [new CountingBucket(), new CountingBucket(), { GET: 0, LIST: 0 }];
  const counted = <T>(kind: keyof typeof copiers, result: T): T => {
    copiers[kind] += 1;
    return result;
  };
  const read: ArchiveStore = {
    ...first.store,
    head: (...call) => counted('GET', first.store.head(...call)),
    read: (...call) => counted('GET', first.store.read(...call)),
    list: (...call) => counted('LIST', first.store.list(...call)),
  };
  const limits = { segmentMs: 1000 };
  const copy = { ...copyTo(second.store), limits };
  const ways = { open: () => Promise.resolve(first.store), openToRead: () => Promise.resolve(read) };
  const kept = begin(FORMED, { ...ways, limits, copy }, 5000);
  const writeFor = async (seconds: number): Promise<void> => {
    for (let count = 0; count < seconds; count += 1) {
      member.write(1);
      await clock.runUntil(
        () => kept.archiving.observe().archivedRevision === String(member.revision),
        WAIT_MS,
      );
    }
  };
  await clock.runUntil(() => clock.monotonicMs() > HOUR_MS, 2 * HOUR_MS);
  await writeFor(100);
  Object.assign(copiers, { GET: 0, LIST: 0 });
  await first.cost(() => second.cost(() => writeFor(1500)));
  // At Amazon, a listing costs as much as a write, a read 8% of that, and a deletion nothing.
  const share = ({ GET = 0, LIST = 0, PUT = 0 }): number => (PUT + LIST + 0.08 * GET) / 1500;
  const [upkeep, copied] = [
    share(first.requests) - share(copiers) - 1,
    share(copiers) + share(second.requests),
  ];
  console.log(first.requests, copiers, second.requests, { upkeep, copied });
  expect([upkeep < 1 / 5, copied < 1 / 3]).toEqual([true, true]);
  expect(first.objectCount).toBeLessThan(600);
});
