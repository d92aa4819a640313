import { expect } from 'vitest';
import { BoltError } from '../../../src/backup/bolt/bolt-error.ts';
import { openBolt } from '../../../src/backup/bolt/reader.ts';
import { fuzzTest } from '../../fuzz.ts';
import type { RandomStream } from '../../sim/prng.ts';
import { RECORDED_VERSIONS, recordedSnapshot } from '../fixtures.ts';
import { createMemoryFile } from '../memory-file.ts';
import { altered } from './alteration.ts';
import { pairsOf, writeDatabase } from './database.ts';

fuzzTest(
  'is either read or rejected with a clear error after any corruption',
  1000,
  { read: 0.001, corrupt: 0.001, truncated: 0.001, 'not-a-database': 0.001 },
  async () => {
    const bases = [...RECORDED_VERSIONS.map(recordedSnapshot), await branched()];
    return async (random, reach) => {
      const bytes = altered(random.pick(bases), random);
      const outcome = await readAll(bytes, random).catch((error: unknown) => {
        if (error instanceof BoltError && error.message !== '') return error.code;
        throw error;
      });
      reach(outcome);
    };
  },
);

/** Builds a three-level tree that includes overflow pages. */
async function branched(): Promise<Buffer> {
  const pairs = Array.from({ length: 400 }, (_, index): [Buffer, Buffer] => [
    Buffer.from(`key ${String(index).padStart(10, '0')}`),
    Buffer.alloc(index % 97 === 0 ? 3000 : index % 40, index),
  ]);
  return (
    await writeDatabase(
      new Map([
        ['key', pairs],
        ['lease', pairs.slice(0, 3)],
      ]),
      1024,
    )
  ).bytes;
}

/** Calls every reader method and counts the reads, because a corrupt file must not cause excessive re-reading. */
async function readAll(bytes: Buffer, random: RandomStream): Promise<'read'> {
  const file = createMemoryFile(bytes);
  const database = await openBolt(file);
  let records = 0;
  for await (const leaf of database.root.leaves()) {
    for (let index = 0; index < leaf.count; index += 1) {
      if (!leaf.isBucket(index)) continue;
      const bucket = (await database.root.bucket(leaf.key(index))) ?? expect.fail('a bucket is gone');
      const from = Buffer.from([random.integer(0, 255)]);
      let scanned = 0;
      for await (const { count } of bucket.scan()) scanned += count;
      const all = await pairsOf(bucket);
      expect(all).toHaveLength(scanned);
      const pairs = [...all, ...(await pairsOf(bucket, from))];
      records += pairs.length;
      const [key] = pairs.at(-1) ?? [];
      if (key !== undefined) await bucket.get(key);
      await bucket.last();
    }
  }
  expect(records).toBeLessThan(bytes.length);
  expect(file.bytesRead).toBeLessThan(1000 + 40 * bytes.length);
  return 'read';
}
