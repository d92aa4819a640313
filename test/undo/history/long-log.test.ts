import { expect, test } from 'vitest';
import { readLog } from '../../../src/backup/log/log-reader.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { historyOf } from '../../../src/undo/history/changes.ts';
import { changeOf, pairsOf } from '../../../src/undo/history/entry.ts';
import { keysToCompare } from '../../../src/undo/history/history.ts';
import { type Scope, selectionOf } from '../../../src/undo/history/selection.ts';
import type { ModelRecord } from '../../backup/backend/history-model.ts';
import { ModelArchive, puts, snapshotOf } from '../../backup/recovery/model-archive.ts';
import { never, sampleWriter } from '../../backup/sample-log.ts';
import { historyIn } from './model-history.ts';

const ALL: Scope = { kind: 'prefix', text: '' };
const FULL_REVISION = 1000;
const LAST_REVISION = 16_000;
const SEGMENT_REVISIONS = 3000;
const FLAGS = '/registry/configmaps/shop/flags';

/** Each key is written for a while, and then never again. Some end deleted. */
function recordAt(revision: number): ModelRecord {
  const key = revision % 100 === 1 ? FLAGS : `key-${Math.floor(revision / 500) + (revision % 4)}`;
  const isDelete = key !== FLAGS && revision % 7 === 0;
  const value = encodeFields([
    [3, BigInt(revision)],
    [5, String(revision)],
  ]);
  const record = Buffer.concat([encodeFields([[1, key]]), ...(isDelete ? [] : [value])]);
  return { revision: BigInt(revision), subRevision: 0, key, isDelete, record };
}

function recordsAfter(after: number, last: number): ModelRecord[] {
  return Array.from({ length: last - after }, (_, index) => recordAt(after + index + 1));
}

async function archiveLongLog(): Promise<{ model: ModelArchive; full: string; segments: string[] }> {
  const model = await ModelArchive.create();
  const full = await model.full(await snapshotOf(recordsAfter(1, FULL_REVISION)));
  const segments: string[] = [];
  for (let after = FULL_REVISION; after < LAST_REVISION; after += SEGMENT_REVISIONS)
    segments.push(await model.log(recordsAfter(after, after + SEGMENT_REVISIONS), undefined, 250));
  return { model, full, segments };
}

function expectedAt(last: number): Record<string, string> {
  const values = new Map<string, string>();
  for (const { key, isDelete, revision } of recordsAfter(1, last)) {
    if (isDelete) values.delete(key);
    else values.set(key, String(revision));
  }
  return Object.fromEntries(values);
}

async function valuesAt(
  model: ModelArchive,
  revision: number,
  scope: Scope,
): Promise<Record<string, string>> {
  const history = historyIn(model);
  const keys = await history.keysAt(await history.plan(String(revision), undefined), selectionOf(scope));
  return Object.fromEntries(await Array.fromAsync(keys, ({ key, value }) => [String(key), String(value)]));
}

test('a log that is read from its end gives each key its latest value', async () => {
  const { model } = await archiveLongLog();

  for (const revision of [FULL_REVISION, 5096, 5097, 13_333, LAST_REVISION])
    expect(await valuesAt(model, revision, ALL)).toEqual(expectedAt(revision));

  const expected = expectedAt(LAST_REVISION);
  for (const key of ['key-0', 'key-3', 'key-6', 'key-13', 'key-20', 'key-33', 'none']) {
    const found = await valuesAt(model, LAST_REVISION, { kind: 'key', text: key });
    expect(found[key]).toBe(expected[key]);
  }
});

test('a comparison finds the keys that differ, also those that were deleted', async () => {
  const history = historyIn((await archiveLongLog()).model);
  const [from, to] = [await history.plan('2345', undefined), await history.plan('15432', undefined)];
  const pairs = await Array.fromAsync(pairsOf(...(await keysToCompare(history, from, to, selectionOf(ALL)))));
  const found = pairs
    .filter((pair) => changeOf(pair) !== null)
    .map(({ key, before, after }) => [String(key), before?.value.toString(), after?.value.toString()]);

  const [before, after] = [expectedAt(2345), expectedAt(15_432)];
  const differing = Object.keys({ ...before, ...after }).filter((key) => before[key] !== after[key]);
  expect(found).toEqual(differing.sort().map((key) => [key, before[key], after[key]]));
});

test.for<Scope>([
  { kind: 'key', text: FLAGS },
  { kind: 'object', names: [{ kind: 'cm', namespace: 'shop', name: 'flags' }], etcdPrefix: '/registry' },
])('one $kind needs nothing that is much older than its newest write', async (scope) => {
  const { model, full, segments } = await archiveLongLog();
  for (const key of [full, ...segments.slice(1, 3)]) model.damage(key);

  expect(await valuesAt(model, LAST_REVISION, scope)).toEqual({ [FLAGS]: '15901' });
});

test('a log with two damaged segments is said to end before the first', async () => {
  const { model, segments } = await archiveLongLog();
  for (const index of [0, 3]) model.damage(segments[index] ?? '');

  await expect(valuesAt(model, LAST_REVISION, ALL)).rejects.toThrow(
    /cannot be read beyond revision [123]\d{3}:/,
  );
});

test('of the revisions without a selected key, only those that show the time are read', async () => {
  const model = await ModelArchive.create();
  await model.full(await snapshotOf(puts(2, 2)));
  const writer = await sampleWriter(model, 2, { segmentBytesMax: 1e9 });
  await writer.writeGap({ reason: 'begin', from: '1', to: '2' });
  const revisions = puts(3, 19).map(({ revision, record }) => ({
    revision,
    events: [encodeFields([[2, record]])],
    earliestMs: revision === 12n ? 1 : undefined,
  }));
  await writer.write({ atMs: 5, leases: [], revisions });
  await writer.close();

  const history = historyIn(model);
  const { ancestry } = await history.plan('head', undefined);
  const items = historyOf(
    { ancestry, after: 2n, last: 18n },
    selectionOf({ kind: 'key', text: 'key-0' }),
    history,
  );
  const read = await Array.fromAsync(items, (item) =>
    item.kind === 'changes' ? `${item.revision}:${[...item.events].length}` : item.kind,
  );
  expect(read).toEqual(['3:0', '5:1', '10:1', '12:0', '13:0', '15:1', '18:0']);
});

test('what was read from a block stays valid after the reader has left it', async () => {
  const model = await ModelArchive.create();
  const records = puts(2, 11, Array.from({ length: 40_000 }, (_, index) => index * 7919).join());
  await model.log(records);
  const expected = records.map(({ record }) => encodeFields([[2, record]]).toString('hex'));

  for (const way of ['table', 'batch', 'batch, later'] as const) {
    const reads: (() => Iterable<Uint8Array>)[] = [];
    for await (const item of readLog(model.archive, model.epoch, { signal: never })) {
      if (item.kind !== 'batch') continue;
      for (const index of item.times.keys()) {
        const read = () =>
          (way === 'table' ? item.table.at(index) : item.batch.revisions[index])?.events ?? [];
        const events = way === 'batch, later' ? null : read();
        reads.push(() => events ?? read());
      }
    }

    const found = reads.flatMap((read) => [...read()].map((event) => Buffer.from(event).toString('hex')));
    expect(found.join() === expected.join(), way).toBe(true);
  }
});
