import { expect, test } from 'vitest';
import { openBackend } from '../../../src/backup/backend/backend.ts';
import { checkStructure } from '../../../src/backup/backend/check-structure.ts';
import { hashKv } from '../../../src/backup/backend/hash-kv.ts';
import { BoltWriter } from '../../../src/backup/bolt/writer.ts';
import { WorkingCopy } from '../../../src/backup/recovery/working-copy.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { backendFile, eventsOf, type ModelRecord } from '../backend/history-model.ts';
import { createMemoryFile } from '../memory-file.ts';
import { never } from '../sample-log.ts';
import { puts } from './model-archive.ts';

const JOB = { onProgress: (): void => undefined, signal: never };

test('measuring finds the largest record, its revision and its key', async () => {
  const large = puts(7, 7, 'x'.repeat(10_000));
  const file = await backendFile({ records: [...puts(2, 6), ...large, ...puts(8, 9, 'x'.repeat(9_000))] });
  const copy = await WorkingCopy.openUnchecked(file, JOB);
  expect(await copy.measure()).toMatchObject({
    largestBytes: large[0]?.record.length,
    largestRevision: 7n,
    largestKey: 'key-2',
  });
});

/** Without a lease, the key is deleted. */
function change(revision: bigint, key: string, lease?: bigint): ModelRecord {
  const record = encodeFields(
    lease === undefined
      ? [[1, key]]
      : [
          [1, key],
          [3, revision],
          [5, 'value'],
          [6, lease],
        ],
  );
  return { revision, subRevision: 0, key, isDelete: lease === undefined, record };
}

test.for([true, false])(
  'only leases with a key stay, whether or not the check looks for them: %s',
  async (dropsLeases) => {
    const lease = [1n, 2n, 3n, 4n, 5n, 6n].map(
      (id) =>
        [
          Buffer.from(id.toString(16).padStart(16, '0'), 'hex'),
          encodeFields([
            [1, id],
            [2, 60n],
          ]),
        ] as const,
    );
    const stored = [
      change(2n, 'kept', 1n),
      change(3n, 'deleted', 2n),
      change(4n, 'deleted'),
      change(5n, 'freed', 3n),
      change(6n, 'moved', 4n),
    ];
    const logged = [change(7n, 'freed', 0n), change(8n, 'moved', 5n)];
    const file = await backendFile({ records: stored, buckets: { lease } });

    const copy = await WorkingCopy.open(file, { ...JOB, dropsLeases });
    await copy.append(ReadableStream.from([{ revisions: eventsOf(logged), leases: [] }]));
    await copy.dropKeylessLeases();

    expect((await Array.fromAsync(copy.backend.leases())).map(({ id }) => id)).toEqual([1n, 5n]);
  },
);

test('sealing erases free pages, and nothing else', async () => {
  const stale = Buffer.alloc(3 * 1024 * 1024, 'stale');
  const original = await backendFile({ records: puts(2, 500), buckets: { members: [['old', stale]] } });
  const writer = await BoltWriter.edit(original);
  writer.begin(Buffer.from('members'));
  await writer.finish();
  const file = createMemoryFile(original.bytes);
  const before = await hashKv(await openBackend(file));

  const copy = await WorkingCopy.open(file, JOB);
  await copy.detach(null);
  await copy.seal();

  const backend = await openBackend(file);
  await checkStructure(backend);
  expect(await hashKv(backend)).toEqual(before);
  expect(file.bytes.toString('latin1').split('stale').length * 'stale'.length).toBeLessThan(32 * 1024);
});
