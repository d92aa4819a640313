import { describe, expect, test } from 'vitest';
import { Copier } from '../../../src/backup/copy/copier.ts';
import { openCopy } from '../../../src/backup/copy/open-copy.ts';
import { ArchiveError } from '../../../src/backup/errors.ts';
import { fullDataKey, segmentKey, TLS_KEY } from '../../../src/backup/format/object-keys.ts';
import { type Archive, openArchive } from '../../../src/backup/log/archive.ts';
import { dropFull } from '../../../src/backup/log/full.ts';
import { findLogEnd } from '../../../src/backup/log/log-end.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { retain } from '../../../src/backup/upkeep/retention.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { FINAL_FULL_REASON } from '../../../src/protocol/released-sentences.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { failingStore } from '../failing-store.ts';
import { listEpochs, listFulls } from '../listings.ts';
import {
  contentOf,
  fixedIds,
  never,
  sampleArchive,
  sampleRevisions,
  sampleWriter,
  shown,
  TESTED_FORMAT,
} from '../sample-log.ts';
import { BASE, KEYS, meaningOf, SampleHistory } from './sample-history.ts';

const ANY = { archiveId: null, owner: null };

async function copierOf(from: Archive, store: ArchiveStore, damage: string[] = []): Promise<Copier> {
  const to = await openCopy(from, { store, keyHint: '' }, never);
  const onDamage = (problem: string): void => void damage.push(problem);
  return new Copier({ from, to, clock, ids: fixedIds, onDamage }, never);
}

/** Returns the damage that it has found. */
async function copy(from: Archive, store: ArchiveStore): Promise<readonly string[]> {
  const damage: string[] = [];
  const copier = await copierOf(from, store, damage);
  await copier.copyAll();
  await copier.close();
  return damage;
}

const meaningIn = async (store: ArchiveStore) => await meaningOf(await openArchive(store, ANY, never));
const problemsIn = async (store: ArchiveStore) =>
  (await verifyArchive(await openArchive(store, ANY, never), { signal: never })).problems;
const rangesIn = async (store: ArchiveStore) =>
  (await surveyArchive(await openArchive(store, ANY, never), never)).epochs
    .at(-1)
    ?.restorable.map(({ from, to }) => [BigInt(from) - BASE, BigInt(to) - BASE].map(Number));

async function lived(format: 1 | 2, grows = true) {
  const store = createMemoryArchiveStore({ grows });
  const history = await SampleHistory.begin(store, format);
  for (const step of history.life()) await step();
  return { store, history, from: history.archive };
}

describe.for([
  { format: 1, grows: true },
  { format: 2, grows: false },
] as const)('from format $format to a store that grows: $grows', ({ format, grows }) => {
  test('one run, a run after each step and a running copier all give the same archive', async () => {
    const history = await SampleHistory.begin(createMemoryArchiveStore({ grows: !grows }), format);
    const from = history.archive;
    const [once, often, running] = [1, 2, 3].map(() => createMemoryArchiveStore({ grows }));
    if (once === undefined || often === undefined || running === undefined) throw new Error('no stores');
    const copier = await copierOf(from, running);
    for (const step of history.life()) {
      await step();
      expect(await copy(from, often)).toEqual([]);
      await copier.current?.copyLog({ stopsAtGap: true });
      await copier.copyAll();
    }
    expect(copier.current?.revision).toBe(history.last);
    await copy(from, once);
    for (const store of [once, often, running]) {
      expect(await meaningIn(store)).toEqual(await meaningOf(from));
      expect(await problemsIn(store)).toEqual([]);
      expect(store.objects.get(TLS_KEY)).toEqual(KEYS);
    }
    const before = new Map(once.objects);
    await copy(from, once);
    expect(once.objects).toEqual(before);
  });

  test('a copier that dies at any write leaves an archive, which the next completes', async () => {
    const { from } = await lived(format);
    const expected = await meaningOf(from);
    for (let writes = 1, isDone = false; !isDone; writes += 1) {
      const store = createMemoryArchiveStore({ grows });
      let left = writes;
      const dying = failingStore(store, () => {
        left -= 1;
        return left < 0;
      });
      const { read, list, head } = store;
      isDone = await copy(from, { ...dying, read, list, head }).then(
        () => left >= 0,
        (error: unknown) => (error instanceof ArchiveStoreError ? false : Promise.reject(error)),
      );
      if ([...store.objects.keys()].some((key) => key.endsWith('full.json'))) {
        const archive = await openArchive(store, ANY, never);
        await planRestore(archive, { kind: 'head' }, { nowMs: 0, signal: never });
        for (const { problem } of await problemsIn(store)) expect(problem).toContain('an incomplete frame');
      }
      await copy(from, store);
      expect(await meaningIn(store), `after ${writes} writes`).toEqual(expected);
    }
  });

  test('two copiers at once leave one archive, however their requests interleave', async () => {
    const { from } = await lived(format);
    const expected = await meaningOf(from);
    for (let headStart = 0; headStart < 240; headStart += 12) {
      const store = createMemoryArchiveStore({ grows });
      const [started, requests] = [Promise.withResolvers<void>(), { count: 0 }];
      const counted = failingStore(store, () => {
        requests.count += 1;
        if (requests.count > headStart) started.resolve();
        return false;
      });
      const first = copy(from, counted).finally(started.resolve);
      const results = await Promise.allSettled([first, started.promise.then(() => copy(from, store))]);
      for (const result of results)
        if (result.status === 'rejected') expect(result.reason).toMatchObject({ code: 'fenced' });
      await copy(from, store);
      expect(await meaningIn(store), `with a head start of ${headStart}`).toEqual(expected);
    }
  });

  test('no damaged or deleted object changes the copy, or stops what is newer', async () => {
    const { store, from, history } = await lived(format);
    const copied = createMemoryArchiveStore({ grows });
    await copy(from, copied);
    // Without the segment in which the copy ends, the two logs cannot be compared. See other-history.test.ts.
    const atEnd = segmentKey(history.epoch.document.epoch, history.log.position.sequence);
    const keys = [...store.objects.keys()].filter((key) => key !== atEnd);
    await history.takeOver();
    await history.write(2);
    const expected = await meaningOf(from);
    for (const key of keys) {
      const intact = store.objects.get(key) ?? Buffer.alloc(0);
      for (const isDeleted of [true, false]) {
        if (isDeleted) store.objects.delete(key);
        else store.objects.set(key, Buffer.from(intact).fill('?', intact.length - 9, intact.length - 5));
        const to = createMemoryArchiveStore({ grows });
        for (const [name, bytes] of copied.objects) to.objects.set(name, bytes);
        await copy(await openArchive(store, ANY, never), to);
        expect(await meaningIn(to), key).toEqual(expected);
        expect(to.objects.get(TLS_KEY)).toEqual(KEYS);
      }
      store.objects.set(key, intact);
    }
  });

  test.for(['damaged', 'deleted'])('a segment that is %s before it is copied becomes a gap', async (fate) => {
    const [store, to] = [createMemoryArchiveStore(), createMemoryArchiveStore({ grows })];
    const history = await SampleHistory.begin(store, format);
    await history.write(2);
    await history.takeOver();
    await history.write(2);
    const key = segmentKey(1, history.log.position.sequence);
    await history.takeOver();
    await history.write(2);
    if (fate === 'deleted') store.objects.delete(key);
    else store.objects.get(key)?.fill('?', 30, 40);
    const damage: string[] = [];
    const copier = await copierOf(history.archive, to, damage);
    await copier.copyAll();
    expect(damage.at(-1)).toBe(`revisions ${BASE + 3n} to ${BASE + 4n} cannot be read from the log`);
    expect(copier.current).toMatchObject({ revision: BASE + 2n, lacksFull: true });
    await history.full();
    await history.write(1);
    await copier.copyAll();
    expect(copier.current).toMatchObject({ revision: BASE + 7n, lacksFull: false });
    expect(await rangesIn(to)).toEqual([
      [0, 2],
      [6, 7],
    ]);
    expect(await problemsIn(to)).toEqual([]);
  });
});

describe('full backups', () => {
  test('a damaged one is reported and left out', async () => {
    const [store, to] = [createMemoryArchiveStore(), createMemoryArchiveStore()];
    const history = await SampleHistory.begin(store);
    await history.write(2);
    const key = fullDataKey(1, (await history.full()).name);
    store.objects.get(key)?.fill('?', 100, 104);
    expect(await copy(history.archive, to)).toEqual([expect.stringContaining(key)]);
    expect(to.objects.has(key)).toBe(false);
    expect(await rangesIn(to)).toEqual([[0, 2]]);
  });

  test('one that the copy’s storage alters does not count, and is copied again', async () => {
    const { archive } = await SampleHistory.begin(createMemoryArchiveStore());
    const to = createMemoryArchiveStore();
    const put: ArchiveStore['put'] = async (key, content, options) => {
      const stored = await to.put(key, content, options);
      if (key.endsWith('/data')) to.objects.get(key)?.fill('?', 100, 104);
      return stored;
    };
    await expect(copy(archive, { ...to, put })).rejects.toThrow('has not kept a full backup intact');
    await copy(archive, to);
    expect(await meaningIn(to)).toEqual(await meaningOf(archive));
  });

  test('the newest is copied again if the copy loses it', async () => {
    const [history, to] = [await SampleHistory.begin(createMemoryArchiveStore()), createMemoryArchiveStore()];
    await history.write(1);
    const key = fullDataKey(1, (await history.full()).name);
    const copier = await copierOf(history.archive, to);
    await copier.copyAll();
    to.objects.delete(key);
    await expect(copier.copyAll()).rejects.toThrow(key);
    await copy(history.archive, to);
    expect(await problemsIn(to)).toEqual([]);
  });

  test('the one before a restore is copied only once the restore has happened', async () => {
    const [history, to] = [await SampleHistory.begin(createMemoryArchiveStore()), createMemoryArchiveStore()];
    await history.write(2);
    const cancelled = await history.full(`${FINAL_FULL_REASON}r1`);
    await copy(history.archive, to);
    await dropFull(history.archive, cancelled, never);
    await history.write(2);
    await history.full(`${FINAL_FULL_REASON}r2`);
    await history.restoreTo(BASE + 1n);
    await copy(history.archive, to);
    expect(await meaningIn(to)).toEqual(await meaningOf(history.archive));
  });
});

describe('each side is pruned by itself', () => {
  const prune = async (archive: Archive) =>
    await retain(archive, { keepFulls: 1, keepMs: 0 }, { clock, signal: never });

  test('what the copy has pruned does not come back', async () => {
    const [{ from }, to] = [await lived(2, false), createMemoryArchiveStore()];
    await copy(from, to);
    expect(await prune(await openArchive(to, ANY, never))).toBeGreaterThan(0);
    const before = new Map(to.objects);
    await copy(from, to);
    expect(to.objects).toEqual(before);
  });

  test('what the original has pruned stays in the copy, and a new copy begins where the original does', async () => {
    const [{ from, history }, old, fresh] = [
      await lived(2, false),
      createMemoryArchiveStore(),
      createMemoryArchiveStore(),
    ];
    await history.write(30);
    await history.full();
    const expected = await meaningOf(from);
    await copy(from, old);
    await prune(from);
    expect([await copy(from, old), await copy(from, fresh)]).toEqual([[], []]);
    expect(await meaningIn(old)).toEqual(expected);
    expect(await rangesIn(fresh)).toEqual(await rangesIn(from.store));
    expect(await problemsIn(fresh)).toEqual([]);
  });

  test('a gap that follows a loss in the original takes nothing from the copy', async () => {
    const [store, to] = [createMemoryArchiveStore({ grows: false }), createMemoryArchiveStore()];
    const history = await SampleHistory.begin(store);
    await history.write(5);
    const copier = await copierOf(history.archive, to);
    await copier.copyAll();
    for (const back of [0, 1, 2]) store.objects.delete(segmentKey(1, history.log.position.sequence - back));
    await history.takeOver();
    await history.log.writeGap({ reason: 'compacted', from: String(BASE + 3n), to: String(BASE + 8n) });
    await history.full();
    await copier.copyAll();
    expect(await rangesIn(to)).toEqual([
      [0, 5],
      [8, 8],
    ]);
  });

  test('a full backup that follows a gap during a round is not claimed until the next round copies it', async () => {
    const history = await SampleHistory.begin(createMemoryArchiveStore());
    const to = createMemoryArchiveStore();
    const put: ArchiveStore['put'] = async (key, ...rest) => {
      if (key.endsWith('/data') && history.last === BASE) {
        await history.log.writeGap({ reason: 'compacted', from: String(BASE + 1n), to: String(BASE + 8n) });
        await history.full();
      }
      return await to.put(key, ...rest);
    };
    const copier = await copierOf(history.archive, { ...to, put });
    await copier.copyAll();
    expect([copier.current?.revision, copier.current?.lacksFull]).toEqual([BASE, true]);
    await copier.copyAll();
    expect([copier.current?.revision, copier.current?.lacksFull]).toEqual([BASE + 8n, false]);
  });
});

describe('a copier leaves alone', () => {
  const expectRefusal = async (
    from: Archive,
    to: ReturnType<typeof createMemoryArchiveStore>,
    why: string,
  ) => {
    const before = new Map(to.objects);
    await expect(copy(from, to)).rejects.toThrow(why);
    expect(to.objects).toEqual(before);
  };

  test('another archive, the original itself, and the original of a copy', async () => {
    const [{ store, from }, other, to] = [
      await lived(2),
      createMemoryArchiveStore(),
      createMemoryArchiveStore(),
    ];
    await sampleArchive(other, 'a2');
    await expectRefusal(from, other, 'has backups that archive a1 lacks: those of archive a2');
    await expectRefusal(from, store, 'is the same archive');
    await copy(from, to);
    await expectRefusal(await openArchive(to, ANY, never), to, 'is the same archive');
    await expectRefusal(await openArchive(to, ANY, never), store, 'a scheduler or follower archives to it');
  });

  test('a copy that a scheduler has continued, whose original may then become its copy', async () => {
    const [{ store, from, history }, to] = [await lived(1), createMemoryArchiveStore()];
    const running = await copierOf(from, to);
    await running.copyAll();
    const archive = await openArchive(to, ANY, never);
    const epoch = (await listEpochs(archive, never)).at(-1) ?? history.epoch;
    const moved = await sampleWriter({ archive, epoch }, 9);
    const revisions = sampleRevisions(history.last + 1n, history.last + 4n);
    await moved.write({ atMs: 1e12, leases: [], revisions });
    await expect(running.copyAll()).rejects.toThrow(ArchiveError);
    await expectRefusal(from, to, 'a scheduler or follower archives to it');
    await copy(archive, store);
    expect(shown((await contentOf(history)).revisions.slice(-4))).toEqual(shown(revisions));
    expect(await problemsIn(store)).toEqual([]);
  });

  test('a copy that has a later epoch', async () => {
    const [{ from }, to] = [await lived(2), createMemoryArchiveStore()];
    await copy(from, to);
    await expectRefusal(
      (await SampleHistory.begin(createMemoryArchiveStore())).archive,
      to,
      'has reached epoch 2',
    );
  });

  test('another disk that is mounted in place of its own', async () => {
    const history = await SampleHistory.begin(createMemoryArchiveStore());
    const [real, mounted] = [
      createMemoryArchiveStore({ grows: false }),
      createMemoryArchiveStore({ grows: false }),
    ];
    await copy(history.archive, real);
    const copier = await copierOf(history.archive, mounted);
    await copier.copyAll();
    for (const [key, bytes] of real.objects) mounted.objects.set(key, bytes);
    await history.write(1);
    await expect(copier.current?.copyLog({ stopsAtGap: true })).rejects.toThrow('has changed the log');
  });
});

// Only the suite `format-1` can write such an archive, and elsewhere this is no skipped test.
if (TESTED_FORMAT === 1)
  test('a copy of an old archive has the compact format, and is much smaller', async () => {
    const [store, to] = [
      createMemoryArchiveStore({ grows: false }),
      createMemoryArchiveStore({ grows: false }),
    ];
    const history = await SampleHistory.begin(store, 1);
    await history.write(200);
    await copy(history.archive, to);
    const bytesIn = ({ objects }: typeof to, part: string): number =>
      [...objects].reduce((sum, [key, { length }]) => sum + (key.includes(part) ? length : 0), 0);
    expect(bytesIn(to, '/log/')).toBeLessThan(bytesIn(store, '/log/') / 10);
    expect(bytesIn(to, '/data')).toBeLessThan(bytesIn(store, '/data') / 3);
    const archive = await openArchive(to, ANY, never);
    const [epoch = history.epoch] = await listEpochs(archive, never);
    expect((await findLogEnd(archive, epoch, never)).header?.version).toBe(3);
    expect((await listFulls(archive, epoch, never)).map(({ document }) => document.version)).toEqual([3]);
  });
