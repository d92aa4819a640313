import { describe, expect, test } from 'vitest';
import { jsonOf, readBody } from '../../src/base/body.ts';

describe('a body', () => {
  test('is read completely, even if characters are split between chunks', async () => {
    const bytes = new TextEncoder().encode('größe 🦉');
    const split = Array.from(bytes, (byte) => Uint8Array.of(byte));
    expect(await readBody(streamOf(split), bytes.length)).toEqual({ text: 'größe 🦉', isComplete: true });
    expect(await readBody(streamOf([]), 0)).toEqual({ text: '', isComplete: true });
  });

  test('is truncated at the limit, and the rest is not read', async () => {
    let chunks = 0;
    async function* endless() {
      for (;;) {
        chunks += 1;
        yield new TextEncoder().encode('abcd');
      }
    }
    expect(await readBody(endless(), 10)).toEqual({ text: 'abcdabcdab', isComplete: false });
    expect(chunks).toBe(3);
  });

  test('rejects with the stream error if reading fails', async () => {
    async function* broken() {
      yield new Uint8Array(1);
      throw new Error('reset');
    }
    await expect(readBody(broken(), 10)).rejects.toThrow('reset');
  });
});

test('jsonOf returns undefined if the text is not JSON', () => {
  expect(jsonOf('{"a":[1]}')).toEqual({ a: [1] });
  expect(jsonOf('null')).toBeNull();
  for (const text of ['', '{', 'undefined']) expect(jsonOf(text)).toBeUndefined();
});

async function* streamOf(chunks: readonly Uint8Array[]) {
  yield* chunks;
}
