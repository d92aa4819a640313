import { expect, it } from 'vitest';
import type { KeyEvent, StoredKey } from '../../src/drills/drill-client.ts';
import { createWatcher } from '../../src/drills/watcher.ts';

const put = (revision: number): KeyEvent => ({
  key: `p/${revision}`,
  revision: BigInt(revision),
  isDeletion: false,
});

/** Runs a watcher against scripted listings and streams. Each stream ends with a broken connection. */
async function watch(
  listings: (readonly [revision: number, ...keys: string[]])[],
  streams: (readonly (readonly KeyEvent[] | 'compacted')[])[],
) {
  const ended = new AbortController();
  const resumedAfter: bigint[] = [];
  const watcher = createWatcher(
    { sleep: async () => undefined },
    () => ({
      page: async () => {
        const [revision, ...keys] = listings.shift() ?? expect.unreachable('too many listings');
        return {
          revision: BigInt(revision),
          keys: keys.map((key) => ({ key: Buffer.from(key) as Uint8Array }) as StoredKey),
        };
      },
      watch: async function* (_from, _to, after) {
        resumedAfter.push(after);
        if (streams.length === 1) ended.abort();
        yield* streams.shift() ?? [];
        throw new Error('connection lost');
      },
      close: () => undefined,
    }),
    'p/',
  );
  await watcher.run(ended.signal);
  return { ...watcher.seen, resumedAfter };
}

it('resumes after its last event, and lists again only after a compaction', async () => {
  const seen = await watch([[1], [100, 'p/2']], [[[put(2), put(3)]], ['compacted'], [[put(101)]]]);
  expect(seen).toMatchObject({
    resumedAfter: [1n, 3n, 100n],
    cache: new Set(['p/2', 'p/101']),
    skipped: [{ after: 3n, upTo: 100n }],
    wentBack: null,
  });
});

it('notices a repeated event, and a listing from an earlier revision', async () => {
  expect((await watch([[1]], [[[put(2)]], [[put(2)]]])).wentBack).toEqual({ from: 2n, to: 2n });
  expect((await watch([[5], [3]], [['compacted'], []])).wentBack).toEqual({ from: 5n, to: 3n });
});
