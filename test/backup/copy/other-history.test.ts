import { expect, test } from 'vitest';
import { copyAndCheck } from '../../../src/backup/copy/checked-copy.ts';
import { Copier } from '../../../src/backup/copy/copier.ts';
import { openCopy } from '../../../src/backup/copy/open-copy.ts';
import { epochPrefix, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch, openArchive } from '../../../src/backup/log/archive.ts';
import { changeRetention, readRetention } from '../../../src/backup/log/stored-retention.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { fixedIds, never } from '../sample-log.ts';
import { otherRevisions } from './other-writes.ts';
import { BASE, SampleHistory } from './sample-history.ts';

/* Rule F2 for a copier: two logs are not joined because their numbers fit. */

const REFUSAL = { code: 'other-history', hint: expect.stringContaining('the only copy of that data') };

async function openCopier(from: Archive, store: MemoryArchiveStore, damage: string[] = []): Promise<Copier> {
  const to = await openCopy(from, { store, keyHint: '' }, never);
  const onDamage = (problem: string): void => void damage.push(problem);
  return new Copier({ from, to, clock, ids: fixedIds, onDamage }, never);
}

async function copy(from: Archive, store: MemoryArchiveStore, damage: string[] = []): Promise<void> {
  const copier = await openCopier(from, store, damage);
  await copier.copyAll().finally(() => copier.close());
}

/** The copy has ten revisions after the full backup, and the original is back at five. */
async function revert(): Promise<{ readonly original: SampleHistory; readonly to: MemoryArchiveStore }> {
  const lost = await SampleHistory.begin(createMemoryArchiveStore());
  await lost.write(10);
  const to = createMemoryArchiveStore();
  await copy(lost.archive, to);

  const original = await SampleHistory.begin(createMemoryArchiveStore());
  await original.write(5);
  return { original, to };
}

async function writeOthers({ log, last }: SampleHistory, count: bigint): Promise<void> {
  await log.write({ atMs: 1e6, leases: [], revisions: otherRevisions(last + 1n, last + count) });
}

test.for([2n, 5n, 9n])('a copy is left alone once the original has %s other writes', async (count) => {
  const { original, to } = await revert();
  const before = new Map(to.objects);
  await writeOthers(original, count);

  await expect(copy(original.archive, to)).rejects.toMatchObject(REFUSAL);
  expect(to.objects).toEqual(before);
});

test('a running copier compares again while the copy is ahead', async () => {
  const { original, to } = await revert();
  const before = new Map(to.objects);
  const copier = await openCopier(original.archive, to);
  await copier.copyAll();

  await writeOthers(original, 9n);
  await expect(copier.current?.copyLog({ stopsAtGap: true })).rejects.toMatchObject(REFUSAL);
  expect([to.objects, copier.current?.revision]).toEqual([before, 0n]);
});

test('a running copier goes on once the original has caught up with the same writes', async () => {
  const { original, to } = await revert();
  const copier = await openCopier(original.archive, to);
  await copier.copyAll();

  await original.write(9);
  await copier.copyAll();
  expect(copier.current?.revision).toBe(BASE + 14n);
});

test('a recovery’s epoch does not inherit the other history of the copy', async () => {
  const { original, to } = await revert();
  await writeOthers(original, 3n);
  await original.restoreTo(original.last);

  await expect(copy(original.archive, to)).rejects.toMatchObject(REFUSAL);
});

test('`backup copy` of a follower’s archive leaves a forked epoch alone, and copies the next', async () => {
  const { original, to } = await revert();
  const listEpoch = (): unknown => [...to.objects].filter(([key]) => key.startsWith(epochPrefix(1)));
  const before = listEpoch();
  await writeOthers(original, 2n);
  await original.full();

  const birth = { epoch: 2, clusterId: 'abc', parent: null, atMs: 3 };
  original.epoch = await beginEpoch(original.archive, birth, never);
  await original.takeOver();
  await original.log.writeGap({ reason: 'begin', from: '1', to: '120' });
  await original.full();

  const from = { ...original.archive, owner: 'follower-a1' };
  const target = await openCopy(from, { store: to, keyHint: '' }, never);
  const report = await copyAndCheck({ from, to: target, clock, ids: fixedIds }, never);
  expect(listEpoch()).toEqual(before);
  expect(report).toMatchObject({
    restorable: { revision: '120' },
    copyProblems: [expect.stringContaining('of epoch 1 is missing')],
  });
});

/** Returns the pinned backup's name. */
async function endAfter(count: number, history: SampleHistory): Promise<string> {
  await history.write(count);
  const { name: full } = await history.full();
  const pins = [{ name: 'end-of-epoch-1', epoch: 1, full, atMs: count }];

  await changeRetention(history.archive, () => ({ pins }), never);
  return full;
}

test('a running copier does not take the end pin of an older disk', async () => {
  const [mounted, older, to] = [
    createMemoryArchiveStore(),
    createMemoryArchiveStore(),
    createMemoryArchiveStore(),
  ];
  const original = await SampleHistory.begin(mounted);
  const last = await endAfter(10, original);
  const copier = await openCopier({ ...original.archive, owner: 'follower-a1' }, to);
  await copier.copyAll();

  await endAfter(5, await SampleHistory.begin(older));
  mounted.objects.clear();
  for (const [key, bytes] of older.objects) mounted.objects.set(key, bytes);
  await Promise.allSettled([copier.copyAll()]);

  const { pins } = await readRetention(await openArchive(to, { archiveId: null, owner: null }, never), never);
  expect(pins).toMatchObject([{ full: last, atMs: 10 }]);
});

test('a gap follows an end of the copy that the original has lost', async () => {
  const store = createMemoryArchiveStore();
  const history = await SampleHistory.begin(store);
  await history.takeOver();
  await history.write(3);
  const to = createMemoryArchiveStore();
  await copy(history.archive, to);

  const atEnd = segmentKey(1, history.log.position.sequence);
  await history.takeOver();
  await history.write(4);
  await history.full();
  store.objects.delete(atEnd);

  const damage: string[] = [];
  await copy(history.archive, to, damage);
  expect(damage).toContain(`revisions ${BASE + 4n} to ${BASE + 4n} cannot be read from the log`);

  const { epochs } = await surveyArchive(
    await openArchive(to, { archiveId: null, owner: null }, never),
    never,
  );
  expect(epochs[0]?.restorable).toMatchObject([
    { from: '100', to: '103' },
    { from: '107', to: '107' },
  ]);
});
