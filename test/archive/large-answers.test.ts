import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { RevisionWatcher } from '../../src/backup/archiver/revision-watcher.ts';
import { USUAL_EVENTS_MAX } from '../../src/etcd/event-list.ts';
import { ANSWER_BYTES_MAX, createStreamClient } from '../../src/etcd/stream-client.ts';
import { never } from '../backup/sample-log.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { awaitLeader, startPlainCluster } from '../real-etcd/plain-cluster.ts';
import { silentLogger } from '../silent-logger.ts';
import { clock, until } from '../wait.ts';

const MIB = 1024 ** 2;

test('a watch misses nothing of a response that is too large, or of a huge deletion after it', async ({
  onTestFinished,
}) => {
  const cluster = await startPlainCluster(scenarioEtcd(), 1);
  const url = cluster.members[0]?.clientUrl ?? '';
  const [kv, over] = [createKvClient({ url }, clock), new AbortController()];
  onTestFinished(async () => {
    over.abort();
    kv.close();
    await cluster.close();
  });
  const [status] = await awaitLeader(cluster);
  const count = ANSWER_BYTES_MAX / MIB + 2;
  for (let at = 0; at < count; at += 1) await kv.put('large', 'x'.repeat(MIB), never);
  let [received, watches, lastEvents] = [0, 0, 0];
  void new RevisionWatcher({
    clusterId: status?.clusterId ?? '',
    start: 2n,
    members: () => Promise.resolve([{ url }]),
    connect: () => {
      watches += 1;
      return createStreamClient({ url }, clock);
    },
    queue: {
      hasRoom: true,
      room: () => Promise.resolve(),
      ampleRoom: () => Promise.resolve(),
      addRevisions: ({ revisions }) => {
        received += revisions.length;
        lastEvents = [...(revisions.at(-1)?.events ?? [])].length;
      },
      addGap: () => undefined,
    },
    clock,
    logger: silentLogger,
    onGap: () => expect.fail('there is none'),
  }).run(over.signal);
  await until('every revision', 60_000, () => received === count);
  expect(watches).toBeGreaterThan(1);

  const client = new Etcd3({ hosts: url });
  onTestFinished(() => client.close());
  const keys = 3 * USUAL_EVENTS_MAX;
  for (let from = 0; from < keys; from += 100) {
    const keyOf = (at: number): Buffer => Buffer.from(`small/${from + at}`.padEnd(100));
    await client.kv.txn({
      success: Array.from({ length: 100 }, (_, at) => ({ request_put: { key: keyOf(at) } })),
    });
  }
  await client.delete().prefix('small/');
  await until('the deletion', 60_000, () => received === count + keys / 100 + 1);
  expect(lastEvents).toBe(keys);
});
