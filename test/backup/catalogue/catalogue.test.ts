import { describe, expect, test } from 'vitest';
import {
  type Catalogue,
  EMPTY_CATALOGUE,
  withFulls,
  withLog,
} from '../../../src/backup/catalogue/catalogue.ts';
import { enterListed, forgetLosses } from '../../../src/backup/catalogue/listing.ts';
import { changeCatalogue, readCatalogue } from '../../../src/backup/catalogue/stored-catalogue.ts';
import { readTestRecord } from '../../../src/backup/catalogue/test-results.ts';
import { encodeDocument } from '../../../src/backup/format/documents.ts';
import { CATALOGUE_PREFIX, fullName, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch } from '../../../src/backup/log/archive.ts';
import { dropFull, takeFull } from '../../../src/backup/log/full.ts';
import { restoreAsRecovery } from '../../../src/backup/restore/recovery-restore.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { allFulls } from '../../../src/backup/restore/single-backup.ts';
import { sealedStore } from '../../../src/backup/store/sealed-store.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { planRemovals, removalsOf, removePlanned } from '../../../src/backup/upkeep/retention.ts';
import { storeRule } from '../../../src/backup/upkeep/stored-rule.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { DAY_MS } from '../../../src/base/duration.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createFakeMember } from '../fake-member.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { sampleKey } from '../sample-key.ts';
import { fixedClock, never } from '../sample-log.ts';
import { yearArchive } from '../upkeep/year-archive.ts';

const NOW_MS = Date.parse('2027-01-15T04:00:00Z');
const built = createMemoryArchiveStore();
const { archive: original, backups } = await yearArchive(built, NOW_MS, { days: 30 });
const nameOn = (day: number): string => backups[day]?.name ?? expect.unreachable();

/** A month with a full backup and a segment for each day. */
async function month() {
  const store = createMemoryArchiveStore();
  for (const [key, bytes] of built.objects) store.objects.set(key, bytes);
  const archive = { ...original, store };

  const log = { epoch: 1, firstSegment: 1, lastRevision: String(backups.at(-1)?.revision) };
  await changeCatalogue(archive, (catalogue) => withLog(catalogue, log), never);

  const keysWith = (part: string): string[] => [...store.objects.keys()].filter((key) => key.includes(part));
  const lose = (part: string): void => {
    for (const key of keysWith(part)) store.objects.delete(key);
  };
  return { archive, store, keysWith, lose };
}

async function prune(archive: Archive, days: number): Promise<number> {
  const plan = await planRemovals(archive, { keepFulls: 1, keepMs: days * DAY_MS }, NOW_MS, never);
  return await removePlanned(archive, plan, { signal: never });
}

const problemsIn = async (archive: Archive): Promise<string[]> =>
  (await surveyArchive(archive, never)).damaged.map(({ problem }) => problem);
const catalogueOf = async (archive: Archive): Promise<Catalogue> =>
  (await readCatalogue(archive, never)).catalogue;

describe('a loss', () => {
  test('of the oldest backup does not look like a pruning, until the retention has passed it', async () => {
    const { archive, lose } = await month();
    lose(nameOn(0));
    const missing = [expect.stringMatching(`full backup ${nameOn(0)} of .* is missing`)];

    await prune(archive, 40);
    expect(await problemsIn(archive)).toEqual(missing);
    expect((await verifyArchive(archive, { signal: never })).problems.map(({ problem }) => problem)).toEqual(
      missing,
    );

    await prune(archive, 20);
    expect(await problemsIn(archive)).toEqual([]);
  });

  test('of a whole earlier epoch is named, until the retention has passed it', async () => {
    const { archive, lose } = await month();
    const epoch = await beginEpoch(
      archive,
      { epoch: 2, clusterId: 'abc', parent: null, atMs: NOW_MS - DAY_MS },
      never,
    );
    const client = createFakeMember().connect('http://m0');
    const clock = { ...fixedClock, wallMs: () => NOW_MS };
    await takeFull({ archive, epoch, generation: 1, client, clock, reason: 'a test' }, never);
    lose('epochs/00000001/');

    await prune(archive, 40);
    expect(await problemsIn(archive)).toContainEqual(expect.stringContaining(nameOn(9)));

    await prune(archive, 0.5);
    expect(await problemsIn(archive)).toEqual([]);
  });

  test.for([
    ['beginning', () => segmentKey(1, 1), 'lacks its segments 1 to 1'],
    ['end', (segments: string[]) => segments.at(-1) ?? '', 'no longer reached revision'],
    ['whole', () => '/log/', 'no longer reached revision'],
  ] as const)('of the log’s %s is named, until it is forgotten', async ([, partOf, problem]) => {
    const { archive, keysWith, lose } = await month();
    lose(partOf(keysWith('/log/').sort()));
    expect(await problemsIn(archive)).toEqual([expect.stringContaining(problem)]);

    await forgetLosses(archive, never);
    expect(await problemsIn(archive)).toEqual([]);
  });

  test('is not what a pruning has deleted so far, even if a listing comes in between', async () => {
    const { archive, store } = await month();
    const seen: string[] = [];
    let isListed = false;
    const remove: ArchiveStore['remove'] = async (key, signal) => {
      await store.remove(key, signal);
      if (!key.startsWith(CATALOGUE_PREFIX)) seen.push(...(await problemsIn(archive)));
    };
    expect(await prune({ ...archive, store: { ...store, remove } }, 25)).toBeGreaterThan(8);
    expect(seen).toEqual([]);

    const removeAfterListing: ArchiveStore['remove'] = async (key, signal) => {
      if (!isListed && key.includes('/fulls/')) await enterListed(archive, signal);
      isListed ||= key.includes('/fulls/');
      await store.remove(key, signal);
    };
    await prune({ ...archive, store: { ...store, remove: removeAfterListing } }, 20);
    expect([isListed, await problemsIn(archive)]).toEqual([true, []]);
  });

  test('is not what release 0.9 has pruned by the stored period, which strikes nothing out', async () => {
    const { archive, store, lose } = await month();
    await storeRule(archive, { keepFulls: 1, keepMs: 20 * DAY_MS }, never);
    const plan = await planRemovals(archive, {}, backups.at(-1)?.atMs ?? 0, never);
    const keys = (await Array.fromAsync(removalsOf(archive, plan, never))).flat();

    for (const key of keys) store.objects.delete(key);
    expect([plan.fulls.length, plan.logs.length, await problemsIn(archive)]).toEqual([9, 1, []]);

    lose(nameOn(9));
    expect(await problemsIn(archive)).toContainEqual(expect.stringContaining(nameOn(9)));
  });

  test('is not a backup that was withdrawn, or pruned to make room on a full disk', async () => {
    const { archive, store } = await month();
    await dropFull(archive, (await allFulls(archive, never)).at(-1) ?? expect.unreachable(), never);

    const sizeMax = store.objects.size - 5;
    const put: ArchiveStore['put'] = async (...call) => {
      if (store.objects.size > sizeMax) throw new ArchiveStoreError('full', 'no room');
      return await store.put(...call);
    };
    expect(await prune({ ...archive, store: { ...store, put } }, 20)).toBeGreaterThan(5);
    expect(await problemsIn(archive)).toEqual([]);
  });
});

test('a restore reads no catalogue, so a missing, damaged or outdated one changes nothing', async () => {
  const { archive, store, keysWith, lose } = await month();
  const outdated = keysWith(CATALOGUE_PREFIX).map(
    (key) => [key, store.objects.get(key) ?? Buffer.alloc(0)] as const,
  );
  await prune(archive, 20);

  const asked: string[] = [];
  const noted = (key: string): string => {
    asked.push(key);
    return key;
  };
  const watched: ArchiveStore = {
    ...store,
    list: (prefix, options) => store.list(noted(prefix), options),
    read: (key, options) => store.read(noted(key), options),
  };
  const restoreAll = async (): Promise<unknown[]> => {
    const results = [];
    for (const { revision } of backups.slice(-20).filter((_, day) => day % 6 === 1)) {
      const from = { ...archive, store: watched };
      const plan = await planRestore(from, { kind: 'revision', revision }, { nowMs: NOW_MS, signal: never });
      const work = createMemoryWorkDirectory();
      results.push((await restoreAsRecovery({ archive: from, plan, work, signal: never })).report);
    }
    return results;
  };
  const expected = await restoreAll();

  for (const key of keysWith(CATALOGUE_PREFIX)) store.objects.set(key, Buffer.from('{'));
  expect(await restoreAll()).toEqual(expected);
  lose(CATALOGUE_PREFIX);
  expect(await restoreAll()).toEqual(expected);
  for (const [key, bytes] of outdated) store.objects.set(key, bytes);
  expect(await restoreAll()).toEqual(expected);
  expect(asked.filter((key) => key.startsWith(CATALOGUE_PREFIX))).toEqual([]);
});

describe('a catalogue', () => {
  test('is made from a listing if it is missing or damaged, and its damage is named', async () => {
    const { archive, store, keysWith, lose } = await month();
    const { fulls } = await catalogueOf(archive);
    expect(fulls.map(({ name }) => name)).toEqual(backups.map(({ name }) => name));

    for (const key of keysWith(CATALOGUE_PREFIX))
      store.objects.set(key, Buffer.from(String(store.objects.get(key)).replace('"epoch": 1', '"epoch": 2')));
    expect(await problemsIn(archive)).toEqual([expect.stringContaining('checksum')]);
    await enterListed(archive, never);
    expect([(await catalogueOf(archive)).fulls, await problemsIn(archive)]).toEqual([fulls, []]);

    lose(CATALOGUE_PREFIX);
    await enterListed(archive, never);
    expect((await catalogueOf(archive)).fulls).toEqual(fulls);
  });

  test('that cannot be read is not replaced', async () => {
    const { archive, store, keysWith } = await month();
    const before = keysWith(CATALOGUE_PREFIX);
    const read: ArchiveStore['read'] = (key, options) => {
      if (key.startsWith(CATALOGUE_PREFIX)) throw new ArchiveStoreError('denied', `${key}: EACCES`);
      return store.read(key, options);
    };
    const closed = { ...archive, store: { ...store, read } };

    await expect(enterListed(closed, never)).rejects.toThrow('EACCES');
    expect(await problemsIn(closed)).toEqual([expect.stringContaining('EACCES')]);
    expect(keysWith(CATALOGUE_PREFIX)).toEqual(before);
  });

  test('takes in what release 0.9 has recorded, and drops what that release has pruned', async () => {
    const { archive, store, lose, keysWith } = await month();
    await storeRule(archive, { keepFulls: 1, keepMs: 40 * DAY_MS }, never);
    const { revision, atMs } = backups[9] ?? expect.unreachable();
    const record = { epoch: 1, tests: [], countedFromMs: 5, obstacle: 'no room' };
    const queue = [{ name: nameOn(12), problem: 'a byte has changed' }];
    const documents = {
      'thinned.json': { backups: [{ epoch: 1, name: nameOn(9), revision: String(revision), atMs }] },
      'tests.json': { record },
      'old-tests.json': { queue },
    };
    for (const [key, content] of Object.entries(documents))
      store.objects.set(key, encodeDocument({ format: key, version: 1, ...content }));
    for (const day of [0, 1, 9]) lose(nameOn(day));

    for (const step of ['before', 'after']) {
      expect(await problemsIn(archive), step).toEqual([expect.stringContaining(nameOn(9))]);
      expect([await readTestRecord(archive, never), (await catalogueOf(archive)).oldTests]).toEqual([
        record,
        queue,
      ]);
      await enterListed(archive, never);
    }
    expect([...keysWith('tests.json'), ...keysWith('thinned.json')]).toEqual([]);
  });

  test('loses no change of writers that race, or of one that has slept', async () => {
    const { archive, store, keysWith } = await month();
    const add = (name: string, within = archive): Promise<void> =>
      changeCatalogue(
        within,
        (catalogue) => ({
          ...catalogue,
          oldTests: [...catalogue.oldTests.filter((turn) => turn.name !== name), { name, problem: null }],
        }),
        never,
      );

    let others: Promise<unknown> | undefined;
    const put: ArchiveStore['put'] = async (...call) => {
      others ??= Promise.all(['a', 'b', 'c', 'd'].map((name) => add(name)));
      await others;
      return await store.put(...call);
    };
    await add('sleeper', { ...archive, store: { ...store, put } });

    const names = (await catalogueOf(archive)).oldTests.map(({ name }) => name);
    expect(names.sort()).toEqual(['a', 'b', 'c', 'd', 'sleeper']);
    expect(keysWith(CATALOGUE_PREFIX)).toHaveLength(2);
  });

  test('is sealed in an encrypted archive', async () => {
    const store = createMemoryArchiveStore();
    const sealed = await yearArchive(sealedStore(store, sampleKey), NOW_MS, { days: 1 });
    const [{ name } = expect.unreachable()] = (await catalogueOf(sealed.archive)).fulls;

    expect([...store.objects.values()].filter((bytes) => bytes.includes(name))).toEqual([]);
  });

  test('stays readable with a backup every five minutes for a year', async () => {
    const { archive } = await month();
    const fulls = Array.from({ length: 365 * 288 }, (_, at) => {
      const atMs = NOW_MS + at * 300_000;
      return {
        epoch: 1,
        name: fullName(atMs, 1),
        revision: String(1e12 + at),
        atMs,
        storedBytes: 8 * 1024 ** 3,
      };
    });
    await changeCatalogue(archive, () => withFulls(EMPTY_CATALOGUE, fulls), never);

    const stored = (await catalogueOf(archive)).fulls;
    expect([stored.length, stored[0], stored.at(-1)]).toEqual([10_000, fulls[0], fulls.at(-1)]);
  });
});
