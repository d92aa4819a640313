import { expect, test } from 'vitest';
import { backfill } from '../../../src/backup/copy/backfill.ts';
import { Copier } from '../../../src/backup/copy/copier.ts';
import { beginCopiedEpoch, type CopierOptions } from '../../../src/backup/copy/epoch-copier.ts';
import { openCopy } from '../../../src/backup/copy/open-copy.ts';
import { canRefill, findCut, rewind } from '../../../src/backup/copy/rewind.ts';
import { segmentKey } from '../../../src/backup/format/object-keys.ts';
import type { Archive, Epoch } from '../../../src/backup/log/archive.ts';
import { LogWriter } from '../../../src/backup/log/log-writer.ts';
import { findAncestry } from '../../../src/backup/restore/ancestry.ts';
import { storeRule } from '../../../src/backup/upkeep/stored-rule.ts';
import { DAY_MS, HOUR_MS } from '../../../src/base/duration.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { packAll } from '../aged-archive.ts';
import { fixedIds, never, sampleRevisions } from '../sample-log.ts';
import { otherRevisions } from './other-writes.ts';
import { BASE, meaningOf, SampleHistory } from './sample-history.ts';

/* Rule F12. The copy has five revisions, lacks the next ten, and has been fed some more. */

const LACK = { epoch: 1, from: BASE + 6n, to: BASE + 14n };

async function copyAll(options: CopierOptions): Promise<void> {
  const copier = new Copier(options, never);
  await copier.copyAll().finally(() => copier.close());
}

async function openPair() {
  const first = createMemoryArchiveStore({ grows: false });
  const second = createMemoryArchiveStore({ grows: false });
  const original = await SampleHistory.begin(first, 3);
  const to = await openCopy(original.archive, { store: second, keyHint: '' }, never);

  const options: CopierOptions = {
    from: original.archive,
    to,
    clock,
    ids: fixedIds,
    onDamage: () => undefined,
  };
  return { first, second, original, to, options };
}

async function openFeed(archive: Archive, epoch: Epoch, generation: number): Promise<LogWriter> {
  const limits = { segmentBytesMax: 1e6, segmentAgeMsMax: 1e6 };

  return await LogWriter.open(
    { archive, epoch, generation, writer: `copy-feed-${generation}`, clock, ...limits },
    never,
  );
}

async function feedPastGap(count: bigint, revisionsOf = sampleRevisions) {
  const pair = await openPair();
  const { original, to, options } = pair;
  await original.write(5);
  await copyAll(options);
  await original.write(10);
  await original.full();

  const epoch = await beginCopiedEpoch(to, original.epoch, never);
  const feed = await openFeed(to, epoch, 9);
  await feed.writeGap({ reason: 'compacted', from: String(BASE + 6n), to: String(original.last) });
  for (const one of revisionsOf(original.last + 1n, original.last + count))
    await feed.write({ atMs: 1e6, leases: [], revisions: [one] });

  return { ...pair, epoch, feed };
}

test.for([
  { log: 'loose', count: 4 },
  { log: 'packed', count: 560 },
])('a $log log is copied again from its gap on', async ({ log, count }) => {
  const { original, second, to, epoch, options } = await feedPastGap(BigInt(count));
  await original.write(count);
  await packAll({ archive: to, epoch });
  expect([...second.objects.keys()].some((key) => key.includes('/packs/'))).toBe(log === 'packed');

  expect(await backfill(options, 0, never)).toEqual([LACK]);
  const cut = (await findCut(options, [LACK], never)) ?? expect.unreachable();
  expect(await canRefill(options, cut, never)).toBe(true);
  await rewind(options, cut, never);
  await copyAll(options);

  expect(await backfill(options, 0, never)).toEqual([]);
  expect(await meaningOf(to)).toEqual(await meaningOf(original.archive));
});

test('no revision is deleted that the original lacks', async () => {
  const { original, options } = await feedPastGap(4n);
  await original.write(2);
  await original.log.writeGap({ reason: 'compacted', from: String(BASE + 18n), to: String(BASE + 18n) });
  await original.write(2);

  expect(await backfill(options, 0, never)).toEqual([LACK]);
  expect(await findCut(options, [LACK], never)).toBeNull();
});

test('no revision is deleted that the original only lists', async () => {
  const { original, first, options } = await feedPastGap(4n);
  await original.write(2);
  const key = segmentKey(1, original.log.position.sequence);
  await original.write(4);
  first.objects.set(key, Buffer.from('damaged'));

  const cut = (await findCut(options, [LACK], never)) ?? expect.unreachable();
  expect(await canRefill(options, cut, never)).toBe(false);
});

test('no revision is deleted that is another write in the original', async () => {
  const { original, options } = await feedPastGap(4n, otherRevisions);
  await original.write(4);

  const cut = (await findCut(options, [LACK], never)) ?? expect.unreachable();
  expect(await canRefill(options, cut, never)).toBe(false);
});

test('nothing is deleted once another writer has added to the log', async () => {
  const { original, second, feed, options } = await feedPastGap(4n);
  await original.write(4);
  const cut = (await findCut(options, [LACK], never)) ?? expect.unreachable();
  await feed.write({ atMs: 1e6, leases: [], revisions: sampleRevisions(BASE + 20n, BASE + 20n) });
  const before = new Map(second.objects);

  await expect(rewind(options, cut, never)).rejects.toMatchObject({ code: 'fenced' });
  expect(second.objects).toEqual(before);
});

test.for(['before its first deletion', 'in a deletion'])(
  'a rewind that has slept %s leaves the log of the next writer alone',
  async (when) => {
    const { original, second, to, options } = await feedPastGap(9n);
    await original.write(9);
    const cut = (await findCut(options, [LACK], never)) ?? expect.unreachable();

    // The next writer's log is shorter by count, and ends with a revision that only the copy has.
    const takeOver = async (): Promise<void> => {
      await rewind(options, (await findCut(options, [LACK], never)) ?? expect.unreachable(), never);
      await copyAll(options);
      const feed = await openFeed(to, cut.copy.epoch, 20);
      await feed.write({ atMs: 1e6, leases: [], revisions: sampleRevisions(BASE + 25n, BASE + 25n) });
    };
    const { remove } = second;
    if (when !== 'in a deletion') await takeOver();
    else
      second.remove = async (key, signal) => {
        await remove(key, signal);
        if (!key.includes('/log/')) return;

        second.remove = remove;
        await takeOver();
      };

    await expect(rewind(options, cut, never)).rejects.toMatchObject({ code: 'fenced' });
    expect((await findAncestry(to, 1, never)).runs).toEqual([{ after: BASE, last: BASE + 25n }]);
  },
);

test('no revision is deleted that the original is about to prune', async () => {
  const { original, options } = await feedPastGap(4n);
  await original.write(4);
  await original.full();
  const cut = (await findCut(options, [LACK], never)) ?? expect.unreachable();
  const nowMs = Number(original.last) * 1000;
  const canRefillWith = async (keepMs: number): Promise<boolean> => {
    await storeRule(original.archive, { keepMs, keepFulls: 1 }, never);
    return await canRefill({ ...options, clock: { ...clock, wallMs: () => nowMs } }, cut, never);
  };

  expect(await canRefillWith(HOUR_MS)).toBe(false);
  expect(await canRefillWith(2 * DAY_MS)).toBe(true);
});

test.for([
  { period: 'within', sinceMs: 0, hasEpoch: true },
  { period: 'before', sinceMs: 1e9, hasEpoch: false },
])('an epoch that a feed has passed over, $period the copy’s period', async ({ sinceMs, hasEpoch }) => {
  const { original, second, to, options } = await openPair();
  await original.write(5);
  await original.restoreTo(BASE + 3n);
  await original.write(2);
  await original.full();
  await beginCopiedEpoch(to, original.epoch, never);
  await copyAll(options);

  expect(await backfill(options, sinceMs, never)).toEqual([]);
  expect(second.objects.has(segmentKey(1, 1))).toBe(hasEpoch);
});
