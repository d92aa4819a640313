import { expect, test } from 'vitest';
import { BUCKETS, openBackend } from '../../../src/backup/backend/backend.ts';
import { checkStructure } from '../../../src/backup/backend/check-structure.ts';
import { tombstoneOf } from '../../../src/backup/backend/key-value.ts';
import { firstKeyOf } from '../../../src/backup/backend/revision-key.ts';
import { openBolt } from '../../../src/backup/bolt/reader.ts';
import { BoltWriter } from '../../../src/backup/bolt/writer.ts';
import { createChance } from '../../sim/prng.ts';
import { RECORDED_VERSIONS, recordedSnapshot } from '../fixtures.ts';
import { createMemoryFile, type MemoryFile } from '../memory-file.ts';
import { pairsOf, readDatabase, writeDatabase } from './database.ts';

type Pairs = readonly (readonly [Buffer, Buffer])[];
const PAGE_BYTES = 1024;

const records = (from: number, count: number, bytes = 500): Pairs =>
  Array.from({ length: count }, (_, at) => [
    firstKeyOf(BigInt(from + at)),
    tombstoneOf(Buffer.alloc(bytes, at)),
  ]);
const databaseOf = async (key: Pairs, lease: Pairs = []): Promise<MemoryFile> =>
  await writeDatabase(new Map(Object.entries({ key, lease, meta: [] })), PAGE_BYTES);
const check = async (file: MemoryFile) => await checkStructure(await openBackend(file));

async function append(writer: BoltWriter, pairs: Pairs): Promise<void> {
  await writer.extend(BUCKETS.key);
  for (const [key, value] of pairs) {
    writer.append(key, value);
    await writer.drain();
  }
  await writer.finish();
}

test('repeated appends keep the tree valid while it grows from an empty leaf to four levels', async () => {
  const random = createChance(1).stream('edits');
  const file = await databaseOf([]);
  let all: Pairs = [];
  while (all.length < 1800) {
    const count = all.length < 60 ? random.integer(0, 2) : random.integer(0, 120);
    const added = records(all.length, count, random.pick([5, 500, 500, 3000]));
    await append(await BoltWriter.edit(file, await check(file)), added);
    all = [...all, ...added];
  }
  await check(file);
  const { keys } = await openBackend(file);
  expect((await keys.rightEdge()).branches).toHaveLength(3);
  expect(Buffer.concat((await pairsOf(keys)).flat()).equals(Buffer.concat(all.flat()))).toBe(true);
});

test('an append reads and writes only a few pages', async () => {
  const file = await databaseOf(records(0, 3000));
  const { sizeBytes } = file;
  await append(await BoltWriter.edit(file), records(3000, 1));
  expect(file.sizeBytes - sizeBytes).toBeLessThan(8 * PAGE_BYTES);
  expect(file.bytesRead).toBeLessThan(sizeBytes / 10);
});

test('the file does not grow while it has free pages', async () => {
  const file = await databaseOf(records(0, 10), records(0, 200));
  const writer = await BoltWriter.edit(file);
  writer.begin(BUCKETS.lease);
  await writer.finish();
  const { sizeBytes } = file;
  const freePages = await check(file);
  await append(await BoltWriter.edit(file, freePages), records(10, 30, 3000));
  await append(await BoltWriter.edit(file, freePages), records(40, 50));
  expect(file.sizeBytes).toBe(sizeBytes);
  await check(file);
});

test.for(RECORDED_VERSIONS)(
  'an edit of a file from etcd %s is deterministic and keeps other buckets',
  async (version) => {
    const edited = async (): Promise<MemoryFile> => {
      const file = createMemoryFile(recordedSnapshot(version));
      const writer = await BoltWriter.edit(file, await check(file));
      writer.begin(BUCKETS.members);
      await writer.finish();
      return file;
    };
    const textOf = async (file: MemoryFile): Promise<Record<string, string>> =>
      Object.fromEntries(
        [...(await readDatabase(await openBolt(file)))].map(([name, pairs]) => [
          name,
          Buffer.concat(pairs.flat()).toString('hex'),
        ]),
      );
    const file = await edited();
    expect(file.bytes.equals((await edited()).bytes)).toBe(true);
    expect(file.sizeBytes).toBe((await openBolt(file)).sizeBytes);
    expect(await textOf(file)).toEqual({
      ...(await textOf(createMemoryFile(recordedSnapshot(version)))),
      members: '',
    });
  },
);

test('the structure check finds a wrong branch key, and a page that two buckets share', async () => {
  const misdirected = await databaseOf(records(0, 10));
  misdirected.bytes[misdirected.bytes.lastIndexOf(firstKeyOf(5n)) + 16] = 1;
  await expect(check(misdirected)).rejects.toThrow('a branch page has the wrong key');

  const shared = await databaseOf(records(0, 1));
  const rootOf = (name: string): number => shared.bytes.lastIndexOf(name) + name.length;
  shared.bytes.copy(shared.bytes, rootOf('lease'), rootOf('key'), rootOf('key') + 8);
  await expect(check(shared)).rejects.toThrow('is used twice');
});

test.for([
  ['key', 'a zeroed end', '0a016b00000000'],
  ['key', 'a value that is too long', '0a016b2a0976'],
  ['key', 'an incomplete integer', '0a016b1080'],
  ['lease', 'an integer that is too long', `08${'ff'.repeat(10)}01`],
  ['authUsers', 'a field of the wrong type', '0801'],
] as const)('the structure check finds a record in the %s bucket with %s', async ([bucket, , hex]) => {
  const damaged: Pairs = [[firstKeyOf(2n), Buffer.from(hex, 'hex')]];
  const file = await writeDatabase(
    new Map<string, Pairs>([
      ['key', []],
      ['meta', []],
      [bucket, damaged],
    ]),
  );
  await expect(check(file)).rejects.toThrow(`a record in the "${bucket}" bucket is damaged`);
});
