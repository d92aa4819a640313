import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { tombstoneOf } from '../../../src/backup/backend/key-value.ts';
import { readEvent } from '../../../src/backup/format/events.ts';
import { segmentKey, sequenceOf } from '../../../src/backup/format/object-keys.ts';
import { loadIndex } from '../../../src/backup/key-index/index-format.ts';
import { INDEX_VERSION, indexObjectOf, isIndexKey } from '../../../src/backup/key-index/index-objects.ts';
import { pruneIndex } from '../../../src/backup/key-index/indexer.ts';
import type { Archive } from '../../../src/backup/log/archive.ts';
import { findAncestry } from '../../../src/backup/restore/ancestry.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { type HistoryItem, historyOf } from '../../../src/undo/history/changes.ts';
import { newestIn, oneByOne } from '../../../src/undo/history/newest-items.ts';
import { selectionOf } from '../../../src/undo/history/selection.ts';
import { INDEX_RULES } from '../../../src/undo/summary/edit-marks.ts';
import { readEdits } from '../../../src/undo/summary/read-edits.ts';
import { packAll } from '../../backup/aged-archive.ts';
import { eventsOf, type ModelRecord } from '../../backup/backend/history-model.ts';
import { CountingBucket } from '../../backup/counting-bucket.ts';
import { ModelArchive, puts } from '../../backup/recovery/model-archive.ts';
import { never, sampleArchive } from '../../backup/sample-log.ts';
import { createChance } from '../../sim/prng.ts';
import { indexKeysOf, logRecords, randomCluster, smallIndexer } from './indexed-archive.ts';
import { historyIn } from './model-history.ts';

const random = () => createChance(1).stream('log');

/** The key `rare-N` is written only at revision N. */
function withRare(last: number, rare: readonly number[]): ModelRecord[] {
  return puts(2, last).map((each) => {
    const key = `rare-${each.revision}`;
    return rare.includes(Number(each.revision)) ? { ...each, key, record: encodeFields([[1, key]]) } : each;
  });
}

async function indexed(rare: readonly number[]): Promise<ModelArchive> {
  const model = await ModelArchive.create();
  await logRecords(model, withRare(600, rare), random());
  await smallIndexer().update(model.archive, never);
  return model;
}

async function namesIn(archive: Archive): Promise<string[]> {
  const objects = (await indexKeysOf(archive)).flatMap((key) => indexObjectOf(key) ?? []);
  const indexes = await Promise.all(objects.map((object) => loadIndex(archive, object, never)));
  return indexes.flatMap(({ names }) => Array.from(names, ({ name }) => String(name)));
}

async function revisionsOfRare(archive: Archive, onAncestry?: () => void): Promise<bigint[]> {
  const ancestry = await findAncestry(archive, null, never);
  onAncestry?.();

  const period = { ancestry, after: ancestry.runs[0]?.after ?? 0n, last: ancestry.head };
  const items = historyOf(period, selectionOf({ kind: 'prefix', text: 'rare' }), {
    archive,
    usesIndex: true,
    signal: never,
  });
  return (await Array.fromAsync(oneByOne(items))).flatMap((item) =>
    item.kind === 'changes' ? item.revision : [],
  );
}

test('a reader leaves the segments alone that lack its keys', async () => {
  const model = await indexed([100, 400]);
  model.damage(segmentKey(1, 20));

  expect(await revisionsOfRare(model.archive)).toEqual([100n, 400n]);
});

test('a damaged segment that has a wanted key is reported as without an index', async () => {
  const model = await indexed(Array.from({ length: 598 }, (_, at) => at + 2));
  model.damage(segmentKey(1, 20));
  const problem = await revisionsOfRare(model.archive).catch(String);

  for (const key of await indexKeysOf(model.archive)) model.store.objects.delete(key);
  expect(problem).toContain('the log cannot be read beyond revision');
  expect(problem).toBe(await revisionsOfRare(model.archive).catch(String));
});

test('in a bucket, the index ends with the packs, and a reader fetches only those with its keys', async () => {
  const bucket = new CountingBucket();
  const place = await sampleArchive(bucket.store, 'a1', 3);
  await logRecords(place, withRare(1570, [700]), random());
  await packAll(place);
  await smallIndexer().update(place.archive, never);

  expect((await indexKeysOf(place.archive)).map((key) => indexObjectOf(key)?.end.sequence)).toEqual([
    2, 1500,
  ]);

  const read: string[] = [];
  const spying: typeof bucket.store.read = (key, options) => {
    read.push(key);
    return bucket.store.read(key, options);
  };
  const archive = { ...place.archive, store: { ...bucket.store, read: spying } };
  expect(await revisionsOfRare(archive, () => read.splice(0))).toEqual([700n]);
  expect(read.filter((key) => key.endsWith('-000000000499'))).toEqual([]);
});

test('a reader that stops early leaves no request for a later segment under way', async () => {
  const bucket = new CountingBucket();
  const place = await sampleArchive(bucket.store, 'a1', 3);
  await logRecords(place, withRare(600, [100, 200, 300, 400]), random());
  await smallIndexer().update(place.archive, never);
  const ancestry = await findAncestry(place.archive, null, never);

  const underWay = new Set<string>();
  const read: typeof bucket.store.read = async function* (key, options) {
    underWay.add(key);
    try {
      // The later a segment is, the longer it takes.
      for (let turn = 0; turn < (sequenceOf(key) ?? 0); turn += 1) await nextTurn();
      yield* bucket.store.read(key, options);
    } finally {
      underWay.delete(key);
    }
  };
  const items = historyOf(
    { ancestry, after: 1n, last: 600n },
    selectionOf({ kind: 'prefix', text: 'rare' }),
    {
      archive: { ...place.archive, store: { ...bucket.store, read } },
      usesIndex: true,
      signal: never,
    },
  );

  const changes = oneByOne(items);
  expect((await changes.next()).value).toMatchObject({ revision: 100n });
  expect(underWay.size).toBeGreaterThan(0);

  await changes.return(undefined);
  expect([...underWay]).toEqual([]);
});

test('an owner’s Job is no edit, even if the revision that deletes it is read for another key', async () => {
  const owned = JSON.stringify({
    kind: 'Job',
    metadata: {
      uid: 'j',
      ownerReferences: [{ apiVersion: 'batch/v1', kind: 'CronJob', name: 'c', uid: 'c' }],
    },
  });
  const write = (revision: bigint, subRevision: number, path: string, value: string | null): ModelRecord => {
    const key = `/registry/${path}`;
    const fields = [key, revision, revision, 1n, value ?? ''].map((field, at) => [at + 1, field] as const);
    const record = value === null ? tombstoneOf(Buffer.from(key)) : encodeFields(fields);
    return { revision, subRevision, key, isDelete: value === null, record };
  };
  const writes = [
    write(3n, 0, 'configmaps/shop/flags', '{"kind":"ConfigMap","metadata":{"uid":"f"}}'),
    write(6n, 0, 'jobs/shop/first', owned),
    write(9n, 0, 'jobs/shop/first', null),
    write(9n, 1, 'jobs/shop/second', owned),
    write(12n, 0, 'configmaps/shop/flags', null),
    write(12n, 1, 'jobs/shop/second', null),
  ];
  const others = puts(2, 100).filter(({ revision }) => !writes.some((each) => each.revision === revision));

  const model = await ModelArchive.create();
  const records = [...writes, ...others].sort((one, other) => Number(one.revision - other.revision));
  await logRecords(model, records, random());
  await smallIndexer().update(model.archive, never);

  const edits = readEdits(
    { ancestry: await findAncestry(model.archive, null, never), after: 1n, last: 100n },
    {
      selection: selectionOf({ kind: 'prefix', text: '' }),
      etcdPrefixes: ['/registry'],
      history: historyIn(model, { usesIndex: true }),
      decryption: null,
      readsBackup: false,
    },
  );
  expect(await Array.fromAsync(edits)).toMatchObject([
    { change: 'created', object: { name: 'flags' } },
    { change: 'deleted', object: { name: 'flags' } },
  ]);
});

test('a second update changes nothing', async () => {
  const { archive, store } = await indexed([]);
  const before = new Map(store.objects);

  await smallIndexer().update(archive, never);
  expect(store.objects).toEqual(before);
});

test('a damaged index is made again, and one of another version goes', async () => {
  const model = await indexed([100]);
  const [oldest = ''] = await indexKeysOf(model.archive);
  model.damage(oldest);
  model.store.objects.set(oldest.replace(`/v${INDEX_VERSION}-`, '/v0-'), Buffer.of());

  const indexer = smallIndexer();
  for (const _ of await indexKeysOf(model.archive)) await indexer.update(model.archive, never);

  expect(await namesIn(model.archive)).toContain('rare-100');
  expect((await indexKeysOf(model.archive)).filter((key) => key.includes('/v0-'))).toEqual([]);
});

test('the log beyond a damaged segment is indexed too', async () => {
  const model = await ModelArchive.create();
  await logRecords(model, withRare(600, [50, 500]), random());
  model.damage(segmentKey(1, 20));
  model.store.objects.delete(segmentKey(1, 30));

  await smallIndexer().update(model.archive, never);
  expect(await namesIn(model.archive)).toEqual(expect.arrayContaining(['rare-50', 'rare-500']));
});

test('the keys of a pruned log leave the index, and the rest of it stays', async () => {
  const { archive, store } = await indexed([5, 150, 400]);
  const prune = async (last: number): Promise<void> => {
    for (const key of store.objects.keys())
      if ((sequenceOf(key) ?? last + 1) <= last) store.objects.delete(key);
    await pruneIndex(archive, never);
  };

  await prune(4);
  expect((await namesIn(archive)).filter((name) => name.startsWith('rare'))).toEqual([
    'rare-150',
    'rare-400',
  ]);
  expect(await revisionsOfRare(archive)).toEqual([150n, 400n]);

  await prune(1e9);
  expect([...store.objects.keys()].filter(isIndexKey)).toEqual([]);
});

test('the marks are those of this version of the index', () => {
  const events = eventsOf(randomCluster(random(), 2000)).flatMap((each) => [...each.events].map(readEvent));
  const sum = events.reduce((all, event) => all + INDEX_RULES.markOf(event), 0);

  // Stored indexes have the old marks. If the sum changes, the version must too.
  expect([INDEX_VERSION, sum]).toEqual([1, 1_874_735_393_298]);
});

test('the newest changes come from as short an end of the log as has them', async () => {
  const { archive } = await indexed([100, 400, 590, 595]);
  const ancestry = await findAncestry(archive, null, never);
  const selection = selectionOf({ kind: 'prefix', text: 'rare' });

  const newest = async (limit: number): Promise<unknown[]> => {
    let from = 0n;
    const items = newestIn<HistoryItem>([{ ancestry, after: 1n, last: 592n }], {
      limit,
      firstRevisions: 16n,
      counts: ({ kind }) => kind === 'changes',
      read: ([period = expect.unreachable()]) => {
        from = period.after;
        return oneByOne(historyOf(period, selection, { archive, signal: never }));
      },
    });
    return [(await Array.fromAsync(items)).map((item) => ('revision' in item ? item.revision : null)), from];
  };

  expect(await newest(1)).toEqual([[590n], 576n]);
  expect(await newest(2)).toEqual([[400n, 590n], 336n]);
  expect(await newest(9)).toEqual([[100n, 400n, 590n], 1n]);
});
