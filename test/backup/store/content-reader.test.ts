import { expect, test } from 'vitest';
import { ContentReader } from '../../../src/backup/store/content-reader.ts';

async function* partsOf(...texts: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text);
}

test('reads the requested number of bytes, regardless of chunk boundaries', async () => {
  const reader = new ContentReader(partsOf('ab', '', 'cde', 'f'));
  const taken: string[] = [];
  for (const wanted of [1, 3, 0, 5, 1]) taken.push(Buffer.from(await reader.read(wanted)).toString());
  expect(taken).toEqual(['a', 'bcd', '', 'ef', '']);
});

test('fills a buffer from its beginning, and leaves the rest unchanged at the end', async () => {
  const reader = new ContentReader(partsOf('ab', '', 'cde', 'f'));
  const buffer = Buffer.from('....');
  expect(await reader.readInto(buffer)).toBe(4);
  expect(buffer.toString()).toBe('abcd');
  expect(await reader.readInto(buffer)).toBe(2);
  expect(buffer.toString()).toBe('efcd');
  expect(await reader.readInto(buffer)).toBe(0);
});
