import { beforeAll, expect, test } from 'vitest';
import { ArchiveError } from '../../../src/backup/errors.ts';
import { packKey, segmentKey, sequenceOf } from '../../../src/backup/format/object-keys.ts';
import { findLogEnd } from '../../../src/backup/log/log-end.ts';
import { readLog } from '../../../src/backup/log/log-reader.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { retain } from '../../../src/backup/upkeep/retention.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { fuzzTest } from '../../fuzz.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { fullAt, type Place, packAll, secondOf } from '../aged-archive.ts';
import { failingStore } from '../failing-store.ts';
import { interleave } from '../interleave.ts';
import { contentOf, never, sampleArchive, sampleWriter, shown } from '../sample-log.ts';

/* The log has been pruned up to segment 440, so that its first pack is short. Segment N + 1 has revision N. */

const FIRST = 440;
const PACK = packKey(1, { first: FIRST, last: 499 });
let pruned: ReadonlyMap<string, Buffer>;

beforeAll(async () => {
  const store = createMemoryArchiveStore({ grows: false });
  const place = await sampleArchive(store, 'a1', 3);
  await append(place, 1, 450);
  await fullAt(place, FIRST);
  pruned = new Map([...store.objects].filter(([key]) => (sequenceOf(key) ?? FIRST) >= FIRST));
});

async function append(place: Place, generation: number, last: number) {
  const writer = await sampleWriter(place, generation);
  for (let next = Number(writer.position.lastRevision) + 1; next <= last; next += 1)
    await writer.write(secondOf(next));
  return writer;
}

/** The second writer is replaced at revision 470. Its last segment is 472. */
async function archived(last = 540) {
  const store = createMemoryArchiveStore({ grows: false });
  for (const [key, bytes] of pruned) store.objects.set(key, bytes);
  const place = await sampleArchive(store, 'a1', 3);
  const replaced = await append(place, 2, 470);
  await append(place, 3, last);
  const loose = (): number[] =>
    [...store.objects.keys()].flatMap((key) => sequenceOf(key) ?? []).filter((one) => one < 500);
  return { ...place, store, replaced, loose };
}

const through = ({ archive, epoch }: Place, store: ArchiveStore): Place => ({
  archive: { ...archive, store },
  epoch,
});
const written = (from: number, to: number): string[] =>
  shown(Array.from({ length: to - from + 1 }, (_, at) => secondOf(from + at).revisions).flat());
const logged = async (place: Place, from = FIRST): Promise<string[]> =>
  shown((await contentOf(place, BigInt(from))).revisions);
const problemsOf = async ({ archive }: Place) => (await verifyArchive(archive, { signal: never })).problems;

test('a packed log reads as before, and still fences a writer that wakes up late', async () => {
  const place = await archived();
  await packAll(place);
  expect(place.loose()).toEqual([FIRST, 451, 452, 472, 473]);
  await expect(place.replaced.write(secondOf(471))).rejects.toMatchObject({ code: 'fenced' });
  expect(await logged(place)).toEqual(written(FIRST, 540));
  expect(await problemsOf(place)).toEqual([]);
});

test('a writer that has slept within its takeover leaves a segment that nobody reads', async () => {
  const place = await archived(480);
  const [asleep, awake] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const put: ArchiveStore['put'] = async (...call) => {
    asleep.resolve();
    await awake.promise;
    return await place.store.put(...call);
  };
  const writer = await append(place, 4, 485);
  const late = sampleWriter(through(place, { ...place.store, put }), 5);
  await asleep.promise;
  for (let next = 486; next <= 540; next += 1) await writer.write(secondOf(next));
  await packAll(place);
  const before = place.loose().length;
  awake.resolve();
  await (await late).write(secondOf(541));
  expect(place.loose()).toHaveLength(before + 1);
  expect(await logged(place)).toEqual(written(FIRST, 541));
});

test('nothing is deleted for a pack that the store has changed, and the next packer mends it', async () => {
  const place = await archived();
  const put: ArchiveStore['put'] = (key, content, options) =>
    place.store.put(key, (content as Buffer).subarray(0, -1), options);
  await expect(packAll(through(place, { ...place.store, put }))).rejects.toMatchObject({ code: 'corrupt' });
  expect([place.loose().length, await logged(place)]).toEqual([60, written(FIRST, 540)]);
  await packAll(place);
  expect([place.loose().length, await logged(place)]).toEqual([5, written(FIRST, 540)]);
});

test('a damaged segment stays loose, a missing one stays missing, and the rest is packed', async () => {
  const place = await archived();
  const [damaged, missing] = [segmentKey(1, 460), segmentKey(1, 485)];
  place.store.objects.set(damaged, place.store.objects.get(damaged)?.subarray(0, -9) ?? Buffer.of());
  place.store.objects.delete(missing);
  const before = await problemsOf(place);
  await packAll(place);
  expect(place.loose()).toEqual([FIRST, 451, 452, 460, 472, 473, 484, 486]);
  expect([before.length, await problemsOf(place)]).toEqual([2, before]);
});

test('a missing pack is a hole, and the numbers of a pack are not used again if all after it is lost', async () => {
  const place = await archived();
  await packAll(place);
  const { objects } = place.store;
  const pack = objects.get(PACK) ?? expect.fail('no pack');
  objects.delete(PACK);
  expect((await surveyArchive(place.archive, never)).epochs[0]?.holes[0]?.object).toBe(
    segmentKey(1, FIRST + 1),
  );
  objects.set(PACK, pack);
  for (const key of objects.keys()) if ((sequenceOf(key) ?? 0) >= 500) objects.delete(key);
  expect((await findLogEnd(place.archive, place.epoch, never)).nextSequence).toBe(500);
});

fuzzTest(
  'a pack that is altered or cut short yields only what was written, and is named',
  20,
  { refused: 0.3 },
  async () => {
    const place = await archived();
    await packAll(place);
    const sound = place.store.objects.get(PACK) ?? expect.fail('no pack');
    const all = written(FIRST - 1, 540);
    return async (random, reach) => {
      const [bytes, at] = [Buffer.from(sound), random.integer(0, random.pick([600, sound.length - 1]))];
      bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.integer(0, 7)), at);
      place.store.objects.set(PACK, random.chance(0.5) ? bytes : sound.subarray(0, at));
      const read: string[] = [];
      try {
        for await (const item of readLog(place.archive, place.epoch, { signal: never }))
          if (item.kind === 'batch') read.push(...shown(item.batch.revisions));
        expect(read).toEqual(all);
      } catch (error) {
        if (!(error instanceof ArchiveError)) throw error;
        reach('refused');
        expect([error.message, read]).toEqual([expect.stringContaining(PACK), all.slice(0, read.length)]);
      }
      expect(await logged(place, 500)).toEqual(written(500, 540));
    };
  },
);

fuzzTest(
  'a packer that dies at any request leaves the log whole, and the next one finishes',
  4,
  { died: 0.3 },
  () => async (random, reach) => {
    const place = await archived();
    let left = random.integer(0, 500);
    await packAll(
      through(
        place,
        failingStore(place.store, () => left-- <= 0),
      ),
    ).catch((error: unknown) => {
      if (!(error instanceof ArchiveStoreError)) throw error;
      reach('died');
    });
    expect(await logged(place)).toEqual(written(FIRST, 540));
    await packAll(place);
    expect(await logged(place)).toEqual(written(FIRST, 540));
    expect(place.loose().length).toBeLessThan(30);
  },
);

fuzzTest(
  'two packers, a pruner, a takeover and a replaced writer never disturb a reader',
  3,
  { packed: 0.3 },
  () => async (random, reach) => {
    const place = await archived();
    const kept = random.integer(FIRST + 1, 510);
    await fullAt(place, kept);
    const run = interleave(place.store, random);
    const as = (actor: string): Place => {
      const store = run.storeOf(actor);
      const remove: ArchiveStore['remove'] = async (key, signal) => {
        await store.head(key, signal);
        await store.remove(key, signal);
      };
      return through(place, { ...store, remove });
    };
    let isDone = false;
    const work = Promise.all([
      packAll(as('packer')),
      packAll(as('old packer')),
      retain(as('pruner').archive, { keepFulls: 1, keepMs: 0 }, { clock, signal: never }),
      append(as('writer'), 4, 545),
    ]).finally(() => {
      isDone = true;
    });
    const read = async (): Promise<void> => {
      while (!isDone) {
        expect((await logged(as('reader'), kept)).slice(0, 541 - kept)).toEqual(written(kept, 540));
        // Once retention has deleted the takeover, nothing reads that part of the log any more.
        if (kept < 470)
          await expect(place.replaced.write(secondOf(471))).rejects.toMatchObject({ code: 'fenced' });
      }
    };
    const all = Promise.all([work, read()]);
    all.catch(() => undefined);
    while (await run.step());
    await all;
    expect(await logged(place, kept)).toEqual(written(kept, 545));
    if ([...place.store.objects.keys()].some((key) => key.includes('/packs/'))) reach('packed');
  },
);
