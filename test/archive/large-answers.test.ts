import { expect, test } from 'vitest';
import { RevisionWatcher } from '../../src/backup/archiver/revision-watcher.ts';
import { ANSWER_BYTES_MAX, createStreamClient } from '../../src/etcd/stream-client.ts';
import { never } from '../backup/sample-log.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { awaitLeader, startPlainCluster } from '../real-etcd/plain-cluster.ts';
import { silentLogger } from '../silent-logger.ts';
import { clock, until } from '../wait.ts';

const MIB = 1024 ** 2;

test('a watch whose response is too large goes on with fragments, and misses nothing', async ({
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
  let [received, watches] = [0, 0];
  void new RevisionWatcher({
    clusterId: status?.clusterId ?? '',
    start: 2n,
    members: () => Promise.resolve([{ url }]),
    connect: () => {
      watches += 1;
      return createStreamClient({ url }, clock);
    },
    queue: {
      room: () => Promise.resolve(),
      addRevisions: ({ revisions }) => {
        received += revisions.length;
      },
      addGap: () => undefined,
    },
    clock,
    logger: silentLogger,
    onGap: () => expect.fail('there is none'),
  }).run(over.signal);
  await until('every revision', 60_000, () => received === count);
  expect(watches).toBeGreaterThan(1);
});
