import { expect, it } from 'vitest';
import { digestData } from '../../src/drills/data-digest.ts';
import { NO_END, type StoredKey } from '../../src/drills/drill-client.ts';
import { DRILL_PREFIX } from '../../src/protocol/api/drill-report.ts';

const MIB = 1024 ** 2;
const stored = (key: string, more: Partial<StoredKey> = {}): StoredKey => ({
  key: Buffer.from(key, 'latin1'),
  value: Buffer.from('value'),
  createRevision: 2n,
  modRevision: 3n,
  version: 2n,
  hasLease: false,
  ...more,
});

/** Serves the keys as etcd does, and refuses large responses as the client does. */
async function digestOf(...keys: readonly StoredKey[]) {
  const sorted = keys.toSorted((one, other) => Buffer.compare(one.key, other.key));
  const page = async (from: Uint8Array, to: Uint8Array, countMax: number) => {
    const found = sorted
      .filter(({ key }) => Buffer.compare(key, from) >= 0 && (to === NO_END || Buffer.compare(key, to) < 0))
      .slice(0, countMax);
    if (found.reduce((sum, { value }) => sum + value.length, 0) > 32 * MIB) throw new Error('too large');
    return { revision: 9n, keys: found };
  };
  // This clock never fires a deadline, and skips the pauses between attempts.
  const sleep = (durationMs: number): Promise<void> =>
    new Promise((resolve) => durationMs < 1000 && resolve());
  const clock = { wallMs: () => 0, monotonicMs: () => 0, sleep };
  return await digestData({ page }, { clock, signal: new AbortController().signal, waitMsMax: 1 });
}

it('covers every key except those of drills and those with a lease', async () => {
  const own = ['\0', DRILL_PREFIX.slice(0, -1), `${DRILL_PREFIX.slice(0, -1)}0`, '\xff\xff'].map((key) =>
    stored(key),
  );
  const digest = await digestOf(...own);
  expect(digest.keys).toBe(4);
  expect(await digestOf(...own, stored(`${DRILL_PREFIX}a`), stored('b', { hasLease: true }))).toEqual(digest);
});

it('changes with a key, a value, a version or a revision', async () => {
  const changes = [
    {},
    { key: Buffer.from('b') },
    { value: Buffer.from('other') },
    { version: 1n },
    { modRevision: 4n },
    { createRevision: 1n },
  ];
  const digests = await Promise.all(changes.map((change) => digestOf(stored('a', change))));
  expect(new Set(digests.map(({ sha256 }) => sha256)).size).toBe(changes.length);
});

it('gets through large values that follow many small ones', async () => {
  const value = Buffer.alloc(MIB);
  const small = Array.from({ length: 3_000 }, (_, at) => stored(`a${at}`));
  const large = Array.from({ length: 60 }, (_, at) => stored(`b${at}`, { value }));
  expect((await digestOf(...small, ...large)).keys).toBe(3_060);
});
