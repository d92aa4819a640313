import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { packKey, segmentKey, WATCH_KEY } from '../../src/backup/format/object-keys.ts';
import { keepingLog } from '../../src/backup/store/kept-log.ts';
import { type ArchiveStore, readRange } from '../../src/backup/store/store-port.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { never } from './sample-log.ts';

const DATA = randomBytes(30_000);
const SEGMENT = segmentKey(1, 1);

/** Counts the bytes that are fetched, which come in parts of 1,000. */
function countingStore(bytesMax?: number) {
  const plain = createMemoryArchiveStore();
  const fetched = { bytes: 0 };

  const read: ArchiveStore['read'] = async function* (key, options) {
    const whole = await buffer(plain.read(key, options));
    for (let at = 0; at < whole.length; at += 1000) {
      const part = whole.subarray(at, at + 1000);
      fetched.bytes += part.length;
      yield part;
    }
  };

  const store = keepingLog({ ...plain, read }, bytesMax);
  return {
    store,
    fetched,
    put: (key: string, bytes: Buffer) => plain.put(key, bytes, { ifAbsent: false, signal: never }),
    get: (key: string) => buffer(store.read(key, { signal: never })),
  };
}

test('each byte of a growing segment is fetched once, however it is read', async () => {
  const { store, fetched, put, get } = countingStore();
  await put(SEGMENT, DATA.subarray(0, 10_000));

  for await (const _ of store.read(SEGMENT, { signal: never })) break;
  expect(await get(SEGMENT)).toEqual(DATA.subarray(0, 10_000));

  await put(SEGMENT, DATA);
  expect([await get(SEGMENT), await get(SEGMENT)]).toEqual([DATA, DATA]);
  expect(fetched.bytes).toBe(DATA.length);
});

test('readers that run at once get the same bytes, and so does the next', async () => {
  const { put, get } = countingStore();
  await put(SEGMENT, DATA);

  expect(await Promise.all([get(SEGMENT), get(SEGMENT)])).toEqual([DATA, DATA]);
  expect(await get(SEGMENT)).toEqual(DATA);
});

test('a range of a pack is kept, and a document is not', async () => {
  const { store, fetched, put, get } = countingStore();
  const pack = packKey(1, { first: 1, last: 9 });
  await put(pack, DATA);

  for (const offset of [5, 5, 6])
    expect(await readRange(store, pack, { offset, length: 10 }, never)).toEqual(
      DATA.subarray(offset, offset + 10),
    );
  expect(fetched.bytes).toBe(20);

  for (const text of ['old', 'new']) {
    await put(WATCH_KEY, Buffer.from(text));
    expect(String(await get(WATCH_KEY))).toBe(text);
  }
});

test('what does not fit is fetched again', async () => {
  const { fetched, put, get } = countingStore(40_000);
  const next = segmentKey(1, 2);
  for (const key of [SEGMENT, next]) await put(key, DATA);

  for (const key of [SEGMENT, next, next, SEGMENT]) expect(await get(key)).toEqual(DATA);
  expect(fetched.bytes).toBe(3 * DATA.length);
});
