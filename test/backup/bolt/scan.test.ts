import { expect, test } from 'vitest';
import { FreePages } from '../../../src/backup/bolt/free-pages.ts';
import { readAhead } from '../../../src/backup/bolt/read-ahead.ts';
import { type BoltBucket, openBolt } from '../../../src/backup/bolt/reader.ts';
import { createChance } from '../../sim/prng.ts';
import { createMemoryFile, type MemoryFile } from '../memory-file.ts';
import { scatteringWriter } from './scattered-pages.ts';

const PAGE_BYTES = 1024;
const NAME = Buffer.from('key');

/** Returns the file, and all its keys and values in one buffer. */
async function scattered(sizes: readonly number[], placePages: number): Promise<[MemoryFile, Buffer]> {
  const file = createMemoryFile();
  const writer = await scatteringWriter(file, PAGE_BYTES, Math.floor(sizes.length / 3), placePages);
  const pairs = sizes.map(
    (size, at) => [Buffer.from(String(at).padStart(6)), Buffer.alloc(size, at)] as const,
  );
  writer.begin(NAME);
  for (const [key, value] of pairs) writer.append(key, value);
  await writer.finish();
  return [file, Buffer.concat(pairs.flat())];
}

async function scanned(file: MemoryFile): Promise<Buffer> {
  const { root, sizeBytes } = await openBolt(file);
  const bucket = (await root.bucket(NAME)) as BoltBucket;
  const copies: Buffer[] = [];
  for await (const leaf of bucket.scan({ freePages: new FreePages(sizeBytes / PAGE_BYTES) })) {
    for (let index = 0; index < leaf.count; index += 1)
      copies.push(Buffer.concat([leaf.key(index), leaf.value(index)]));
  }
  return Buffer.concat(copies);
}

test('a scan of scattered pages reads at most twice the file', async () => {
  const [file, content] = await scattered(new Array<number>(36_000).fill(300), 1);
  expect((await scanned(file)).equals(content)).toBe(true);
  expect(file.bytesRead).toBeLessThan(2.1 * file.sizeBytes);
});

test('a scan finds every record if the pages differ greatly in length', async () => {
  const random = createChance(1).stream('sizes');
  const sizes = Array.from({ length: 150 }, () => random.pick([0, 300, 300, 300, 3000, 20_000, 140_000]));
  const [file, content] = await scattered(sizes, 300);
  expect((await scanned(file)).equals(content)).toBe(true);
});

test.for([0, 1, 2 ** 20, 3 * 2 ** 20 + 5])(
  'reading ahead leaves each chunk alone: %d bytes',
  async (size) => {
    const content = Buffer.alloc(size, 'a pattern whose length is odd');
    const copies: Buffer[] = [];
    for await (const chunk of readAhead(createMemoryFile(content))) copies.push(Buffer.from(chunk));
    expect(Buffer.concat(copies).equals(content)).toBe(true);
  },
);
