import { expect, test } from 'vitest';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import type { RestoreTarget } from '../../../src/backup/restore/restore-target.ts';
import { historyOf, periodOf } from '../../../src/undo/history/changes.ts';
import { keysToCompare } from '../../../src/undo/history/history.ts';
import { keysAt } from '../../../src/undo/history/keys-at.ts';
import { selectionOf } from '../../../src/undo/history/selection.ts';
import { createMemoryWorkDirectory } from '../../backup/memory-work-directory.ts';
import { ModelArchive, puts, snapshotOf } from '../../backup/recovery/model-archive.ts';
import { never } from '../../backup/sample-log.ts';
import { historyIn } from './model-history.ts';

const ALL = selectionOf({ kind: 'prefix', text: '' });
const HEAD = { kind: 'head' } as const;
const revision = (number: number): RestoreTarget => ({ kind: 'revision', revision: BigInt(number) });
const time = (atMs: number): RestoreTarget => ({ kind: 'time', atMs });

async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

async function story(
  { archive }: ModelArchive,
  from: RestoreTarget | null,
  to: RestoreTarget,
  epoch: number | null = null,
) {
  const reading = { archive, signal: never };
  const period = await periodOf({ ...reading, from, to, epoch, nowMs: 1e6 });
  const items = await listOf(historyOf(period, ALL, reading));
  return items
    .map((item) => {
      if (item.kind === 'changes') return String(item.revision);
      if (item.kind === 'gap') return `${item.isBeforeLog ? 'before' : 'gap'}(${item.from}-${item.to})`;
      return `epoch${item.epoch}(${item.revision}${item.leavesWrites ? ', discards' : ''})`;
    })
    .join(' ');
}

async function withGap(): Promise<ModelArchive> {
  const model = await ModelArchive.create();
  await model.log([...puts(5, 7), ...puts(20, 22)]);
  return model;
}

test.for([
  { from: null, to: HEAD, expected: '5 6 7 gap(8-19) 20 21 22' },
  { from: revision(6), to: revision(20), expected: '6 7 gap(8-19) 20' },
  { from: revision(2), to: revision(5), expected: 'gap(2-4) 5' },
  { from: revision(10), to: revision(12), expected: 'gap(10-12)' },
  { from: revision(21), to: revision(99), expected: '21 22' },
  { from: revision(23), to: HEAD, expected: '' },
  { from: time(6), to: time(6), expected: '6' },
  { from: time(10), to: time(12), expected: 'gap(8-19)' },
  { from: time(21), to: HEAD, expected: '21 22' },
])('the log says when a gap hides something: $expected', async ({ from, to, expected }) => {
  expect(await story(await withGap(), from, to)).toBe(expected);
});

test.for([
  [revision(1_772_357_400), 'the archive ends at revision 22'],
  [time(1e6 + 1), '--from is in the future'],
] as const)(
  'a period that begins after the archive is not called free of changes',
  async ([from, message]) => {
    await expect(story(await withGap(), from, HEAD)).rejects.toThrow(message);
  },
);

test('a period that ends before it begins is refused', async () => {
  await expect(story(await withGap(), revision(21), revision(6))).rejects.toThrow(
    '--from is later than --to',
  );
});

test('the log follows a restore, and takes a raised revision for no gap', async () => {
  const first = await ModelArchive.create();
  await first.log(puts(2, 6));
  const second = await first.child(4);
  await second.raisedLog(puts(1000, 1001));
  expect(await story(second, null, HEAD)).toBe('2 3 4 epoch2(4, discards) 1000 1001');
  expect(await story(second, revision(1001), HEAD)).toBe('1001');
  expect(await story(second, null, HEAD, 1)).toBe('2 3 4 5 6');
});

test('writes that only a salvaged disk had are a gap', async () => {
  const first = await ModelArchive.create();
  await first.log(puts(2, 4));
  const second = await first.child(9);
  await second.raisedLog(puts(1000, 1000));
  expect(await story(second, null, HEAD)).toBe('2 3 4 gap(5-9) epoch2(9) 1000');
});

test('a missing segment is a gap', async () => {
  const model = await ModelArchive.create();
  await model.full(await snapshotOf(puts(2, 3)));
  const first = await model.log(puts(4, 5));
  const lost = await model.log(puts(6, 7));
  await model.log(puts(8, 9));
  await model.full(await snapshotOf(puts(2, 9)));
  model.store.objects.delete(lost);
  expect(await story(model, null, HEAD)).toBe('4 5 gap(6-7) 8 9');
  expect(await story(model, revision(5), time(6))).toBe('5 gap(6-7)');
  expect(await story(model, time(7), HEAD)).toBe('gap(6-7) 8 9');
  const history = historyIn(model);
  const [before, after] = [await history.plan('4', undefined), await history.plan('head', undefined)];
  const compared = await keysToCompare(history, before, after, ALL);
  expect(compared.map(({ count }) => count)).toEqual([3, 5]);
  model.store.objects.delete(first);
  expect(await story(model, null, HEAD)).toBe('gap(4-7) 8 9');
});

async function valuesAt({ archive }: ModelArchive, target: RestoreTarget) {
  const plan = await planRestore(archive, target, { nowMs: 1e6, signal: never });
  const keys = await keysAt(ALL, { archive, plan, work: createMemoryWorkDirectory(), signal: never });
  return {
    skipped: keys.skipped.length,
    revisions: (await listOf(keys)).map(({ modRevision }) => modRevision),
  };
}

test('keys are read from an older full backup if the newest is damaged, and never from a damaged log', async () => {
  const model = await ModelArchive.create();
  await model.full(await snapshotOf(puts(2, 5)));
  await model.log(puts(6, 12));
  model.damage(await model.full(await snapshotOf(puts(2, 10))));
  const segment = await model.log(puts(13, 40));
  await model.log(puts(41, 42));
  expect(await valuesAt(model, revision(12))).toEqual({ skipped: 1, revisions: [10n, 11n, 12n, 8n, 9n] });
  model.damage(segment);
  await expect(valuesAt(model, revision(42))).rejects.toMatchObject({ code: 'unreachable' });
});

test('what is older than the first backup is no gap, but a lost first segment is', async () => {
  const model = await ModelArchive.create();
  await model.full(await snapshotOf(puts(2, 5)));
  const first = await model.log(puts(6, 7));
  await model.log(puts(8, 9));
  expect(await story(model, revision(2), HEAD)).toBe('before(2-5) 6 7 8 9');

  model.store.objects.delete(first);
  expect(await story(model, revision(2), HEAD)).toBe('gap(2-7) 8 9');
});
