import { expect } from 'vitest';
import { RevisionWatcher } from '../../src/backup/archiver/revision-watcher.ts';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { never, sampleQueue, shown } from '../backup/sample-log.ts';
import { silentLogger } from '../silent-logger.ts';
import { clock, until } from '../wait.ts';
import { type CuttingProxy, startCuttingProxy } from './cutting-proxy.ts';

/** The number of streams that are tested in parallel. */
const LANES = 12;

/** Several proxies for one etcd. Each cuts only its own connections. */
export interface CuttingLanes {
  readonly first: CuttingProxy;
  /** Runs `work` once for each item, on the next free proxy. */
  run<T>(items: readonly T[], work: (proxy: CuttingProxy, item: T) => Promise<void>): Promise<void>;
  close(): Promise<void>;
}

export async function startCuttingLanes(url: string): Promise<CuttingLanes> {
  const port = Number(new URL(url).port);
  const first = await startCuttingProxy(port);
  const others = Array.from({ length: LANES - 1 }, async () => await startCuttingProxy(port));
  const proxies = [first, ...(await Promise.all(others))];
  return {
    first,
    run: async (items, work) => {
      const remaining = items.values();
      const lane = async (proxy: CuttingProxy): Promise<void> => {
        for (const item of remaining) await work(proxy, item);
      };
      await Promise.all(proxies.map(lane));
    },
    close: async () => void (await Promise.all(proxies.map(async (proxy) => await proxy.close()))),
  };
}

/**
 * Watches etcd through the proxy, as an archiver would. Checks that every revision arrives intact and exactly once,
 * even if the proxy cuts the connection.
 */
export async function expectFollowed(
  proxy: CuttingProxy,
  clusterId: string,
  history: readonly RevisionEvents[],
): Promise<void> {
  const queue = sampleQueue();
  const [start, last] = [history[0]?.revision ?? 0n, history.at(-1)?.revision ?? 0n];
  const watcher = new RevisionWatcher({
    clusterId,
    start,
    members: () => Promise.resolve([{ url: `http://127.0.0.1:${proxy.port}` }]),
    connect: (to) => createStreamClient({ url: to }, clock),
    queue,
    clock,
    logger: silentLogger,
    onGap: (gap) => expect(gap).toBeNull(),
  });
  const stop = new AbortController();
  const running = watcher.run(stop.signal);
  try {
    await until('all revisions have arrived', 60_000, () => watcher.status().seenRevision >= last);
  } finally {
    stop.abort();
    await running;
  }
  const entry = await queue.peek(never);
  const received = entry?.kind === 'batch' ? entry.batch.revisions : [];
  expect(shown(received.filter(({ revision }) => revision <= last))).toEqual(shown(history));
}
