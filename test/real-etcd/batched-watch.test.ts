import type { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { batchReads } from '../../src/runtime/http/batch-reads.ts';
import { never } from '../backup/sample-log.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { clock, until } from '../wait.ts';
import { scenarioEtcd } from './binaries.ts';
import { createKvClient } from './kv-client.ts';
import { awaitLeader, startPlainCluster } from './plain-cluster.ts';

const VALUE = 'v'.repeat(4_000);
/** 2 MB, and four times the responses that etcd itself queues for a watch. */
const BURST_WRITES = 500;

async function countSlowWatchers(url: string): Promise<number> {
  const metrics = await (await fetch(`${url}/metrics`)).text();
  return Number(/^etcd_debugging_mvcc_slow_watcher_total (\d+)$/m.exec(metrics)?.[1]);
}

test('etcd does not count a watch as slow if a burst falls into one pause of its reads', async (context) => {
  const cluster = await startPlainCluster(scenarioEtcd(), 1);
  context.onTestFinished(() => cluster.close());
  await awaitLeader(cluster);
  const url = cluster.members[0]?.clientUrl ?? '';

  // A pause lasts until the test advances this clock.
  const pauses = createVirtualClock();
  const client = createStreamClient(
    { url, wrapSocket: (socket: Socket) => batchReads(socket, pauses) },
    clock,
  );
  const kv = createKvClient({ url }, clock);
  context.onTestFinished(() => {
    client.close();
    kv.close();
  });

  const responses = client.watchAll(0n, never, true)[Symbol.asyncIterator]();
  await responses.next();
  await pauses.advance(1_000);
  await kv.put('key', VALUE, never);
  await responses.next();

  let events = 0;
  const reading = (async (): Promise<void> => {
    while (events < BURST_WRITES) events += (await responses.next()).value?.events.length ?? Number.NaN;
  })();
  for (let sent = 0; sent < BURST_WRITES; sent += 50) {
    await Promise.all(Array.from({ length: 50 }, () => kv.put('key', VALUE, never)));
  }
  expect(events).toBe(0);
  expect(await countSlowWatchers(url)).toBe(0);

  await until('every event', 30_000, async () => {
    await pauses.advance(1_000);
    return events === BURST_WRITES;
  });
  await reading;
});
