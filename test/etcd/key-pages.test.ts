import fc from 'fast-check';
import { expect, test } from 'vitest';
import { keyPages } from '../../src/etcd/key-pages.ts';
import type { EtcdClient } from '../../src/etcd/port.ts';

/** Returns the keys that the pages hold, and how many keys etcd would have counted for them. */
async function page(
  sorted: readonly Buffer[],
  bytes: number,
): Promise<{ found: Uint8Array[]; counted: number }> {
  let counted = 0;
  const keySizes: EtcdClient['keySizes'] = (from, countMax, _signal, to) => {
    const range = sorted.filter((key) => key.compare(from) >= 0 && (to === undefined || key.compare(to) < 0));
    counted += range.length;
    return Promise.resolve({
      keys: range.slice(0, countMax).map((key) => ({ key, bytes })),
      more: range.length > countMax,
    });
  };
  const pages = await Array.fromAsync(keyPages({ keySizes }, new AbortController().signal));
  expect(pages.findIndex(({ more }) => !more)).toBe(pages.length - 1);
  return { found: pages.flatMap(({ keys }) => keys.map(({ key }) => key)), counted };
}

test('the pages hold every key once', async () => {
  const key = fc.string({ unit: fc.constantFrom('00', '01', 'fe', 'ff'), minLength: 1, maxLength: 6 });
  const property = fc.asyncProperty(
    fc.uniqueArray(key, { minLength: 130, maxLength: 300 }),
    fc.constantFrom(1e5, 2e6),
    async (keys, bytes) => {
      const sorted = keys.toSorted().map((hex) => Buffer.from(hex, 'hex'));
      expect((await page(sorted, bytes)).found).toEqual(sorted);
    },
  );
  await fc.assert(property, { numRuns: 20 });
});

test('etcd does not count all remaining keys for each page', async () => {
  const sorted = Array.from({ length: 4000 }, (_, at) => Buffer.from(`/pods/${1000 + at}`));
  // With open ranges, each key would be counted a hundred times.
  expect((await page(sorted, 50_000)).counted / sorted.length).toBeLessThan(15);
});
