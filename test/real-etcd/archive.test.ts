import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RevisionWatcher } from '../../src/backup/archiver/revision-watcher.ts';
import { createWatchAssembly } from '../../src/backup/archiver/watch-assembly.ts';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { takeFull, verifyFull } from '../../src/backup/log/full.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import type { KvClient, StreamClient } from '../../src/etcd/port.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createArchiveTarget } from '../archive/archiving.ts';
import { listFulls } from '../backup/listings.ts';
import { contentOf, never, sampleQueue, shown } from '../backup/sample-log.ts';
import { skipWithout } from '../needs.ts';
import { SEED } from '../seed.ts';
import { silentLogger } from '../silent-logger.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { createChance } from '../sim/prng.ts';
import { clock, until } from '../wait.ts';
import { type ArchiverProcess, startArchiver } from './archiving-process.ts';
import { scenarioEtcd } from './binaries.ts';
import { expectFollowed, startCuttingLanes } from './cut-streams.ts';
import { createKvClient } from './kv-client.ts';
import { awaitLeader, type PlainCluster, startPlainCluster } from './plain-cluster.ts';

/** The number of bytes between cut positions. Each commit begins at another byte. */
const CUT_STEP = 61;
/** An archiver process loads the TypeScript sources, which is slow on a busy machine. */
const ARCHIVER_START_MS = 90_000;

const binary = scenarioEtcd();

describe(`archiving etcd ${binary.version.text}`, () => {
  let cluster: PlainCluster;
  let url: string;
  let kv: KvClient;
  let client: StreamClient;
  let clusterId: string;
  beforeAll(async () => {
    cluster = await startPlainCluster(binary, 1);
    const [status] = await awaitLeader(cluster);
    clusterId = status?.clusterId ?? '';
    url = cluster.members[0]?.clientUrl ?? '';
    kv = createKvClient({ url }, clock);
    client = createStreamClient({ url }, clock);
  });
  afterAll(async () => {
    kv.close();
    client.close();
    await cluster.close();
  });

  /** The revisions from `start` to the latest one, as etcd reports them. */
  const historyFrom = async (start: bigint): Promise<readonly RevisionEvents[]> => {
    const { revision } = await client.status(never);
    const assembly = createWatchAssembly(clusterId, start);
    const revisions: RevisionEvents[] = [];
    for await (const response of client.watchAll(start, never)) {
      const step = assembly.take(response);
      expect(step.ending).toBeNull();
      revisions.push(...step.revisions);
      if (assembly.next > BigInt(revision)) break;
    }
    return revisions;
  };

  test('a watch can be closed or aborted at any time', async () => {
    await kv.put('left', 'x', never);
    for await (const response of client.watchAll(1n, never)) {
      if (response.events.length > 0) break;
    }
    const abortWatch = new AbortController();
    const watch = client.watchAll(1n, abortWatch.signal)[Symbol.asyncIterator]();
    expect((await watch.next()).value).toMatchObject({ created: true, clusterId });
    await watch.next();
    const waiting = watch.next();
    abortWatch.abort();
    await expect(waiting).rejects.toMatchObject({ code: 'aborted' });
    expect((await client.status(never)).clusterId).toBe(clusterId);
    expect(await client.leaseTtl(12345n, never)).toBeNull();
  });

  test('a full backup is identical to the member’s data, and contains its revision', async (context) => {
    for (let at = 0; at < 50; at += 1) await kv.put(`full/${at}`, 'x'.repeat(10_000), never);
    const { revision } = await client.status(never);
    const { archive, epoch } = await createArchiveTarget(createMemoryArchiveStore(), clusterId);
    const full = await takeFull({ archive, epoch, generation: 1, client, clock, reason: 'test' }, never);
    expect(full.document).toMatchObject({ revision, revisionAtLeast: revision, clusterId });
    await verifyFull(archive, full, never);
    expect(await listFulls(archive, epoch, never)).toEqual([full]);
    const input = (archive.store as ReturnType<typeof createMemoryArchiveStore>).objects.get(
      `epochs/00000001/fulls/${full.name}/data`,
    );
    skipWithout(context, 'zstd');
    const bytes = execFileSync('zstd', ['-d'], { input, maxBuffer: 2 ** 30 });
    expect(createHash('sha256').update(bytes.subarray(0, -32)).digest()).toEqual(bytes.subarray(-32));
  });

  test('each revision arrives intact and exactly once if a stream is cut at any byte', async () => {
    const first = BigInt((await client.status(never)).revision) + 1n;
    for (let at = 0; at < 48; at += 1) await kv.put(`cut/${at % 9}`, 'v'.repeat((at * 7) % 330), never);
    const history = await historyFrom(first);
    const lanes = await startCuttingLanes(url);
    try {
      await expectFollowed(lanes.first, clusterId, history);
      const { passedBytes } = lanes.first;
      expect(passedBytes).toBeGreaterThan(8_000);
      const cuts = Array.from(
        { length: Math.floor(passedBytes / CUT_STEP) },
        (_, at) => 1 + (SEED % CUT_STEP) + at * CUT_STEP,
      );
      await lanes.run(cuts, async (proxy, cut) => {
        proxy.cutNextAfter(cut);
        await expectFollowed(proxy, clusterId, history);
      });
    } finally {
      await lanes.close();
    }
  }, 600_000);

  test('no revision is lost or repeated if an archiver is killed at any time or replaced by another', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
    const random = createChance(7).stream('kills');
    const store = await openDirectoryArchiveStore(directory);
    const at = await createArchiveTarget(store, clusterId);
    const begin = BigInt((await client.status(never)).revision);
    const stop = new AbortController();
    const writing = writeUntil(kv, stop.signal);
    const archivers: ArchiverProcess[] = [];
    let durable = 0n;
    try {
      for (let generation = 1; generation <= 14; generation += 1) {
        const archiver = startArchiver(directory, url, generation);
        archivers.push(archiver);
        await until(
          `generation ${generation} archives`,
          ARCHIVER_START_MS,
          () => archiver.archivedRevision() > durable,
        );
        await clock.sleep(random.integer(0, 120));
        // Leave some archivers running, so that the next archiver has to fence them.
        if (random.chance(0.7)) archiver.child.kill('SIGKILL');
        else
          await until(
            'more revisions are archived',
            30_000,
            () => archiver.archivedRevision() > durable + 5n,
          );
        for (const each of archivers)
          if (each.archivedRevision() > durable) durable = each.archivedRevision();
      }
    } finally {
      stop.abort();
      await writing;
    }
    const newest = BigInt((await client.status(never)).revision);
    const last = startArchiver(directory, url, 99);
    archivers.push(last);
    try {
      await until('all revisions are archived', ARCHIVER_START_MS, () => last.archivedRevision() === newest);
      const { revisions, gaps } = await contentOf(at);
      expect(gaps.map(({ reason }) => reason)).toEqual(['begin']);
      const from = BigInt(gaps[0]?.to ?? 0) + 1n;
      expect(from).toBeGreaterThan(begin);
      expect(shown(revisions)).toEqual(shown(await historyFrom(from)));
      expect(newest).toBeGreaterThanOrEqual(durable);
      for (const { child, lines } of archivers) {
        if (child.exitCode !== null) expect(lines.at(-1)).toBe('ended fenced');
      }
    } finally {
      for (const { child } of archivers) child.kill('SIGKILL');
      await Promise.all(archivers.map(async ({ closed }) => await closed));
      await rm(directory, { recursive: true });
    }
  });

  test('revisions that were compacted before they were archived become a gap, and are in the next full backup', async () => {
    const { archive, epoch } = await createArchiveTarget(createMemoryArchiveStore(), clusterId);
    const queue = sampleQueue();
    const start = BigInt((await client.status(never)).revision) + 1n;
    for (let at = 0; at < 20; at += 1) await kv.put('compacted', `${at}`, never);
    const newest = BigInt((await client.status(never)).revision);
    const compactTo = newest - 5n;
    const plain = createEtcdClient({ url }, clock);
    await plain.compact(String(compactTo), true, never);
    plain.close();
    const gaps: unknown[] = [];
    const follower = new RevisionWatcher({
      clusterId,
      start,
      members: () => Promise.resolve([{ url }]),
      connect: (to) => createStreamClient({ url: to }, clock),
      queue,
      clock,
      logger: silentLogger,
      onGap: (gap) => gaps.push(gap),
    });
    const stop = new AbortController();
    const running = follower.run(stop.signal);
    await until('the follower has caught up', 20_000, () => follower.status().seenRevision === newest);
    stop.abort();
    await running;
    expect(gaps).toEqual([{ reason: 'compacted', from: String(start), to: String(compactTo) }]);
    const full = await takeFull({ archive, epoch, generation: 1, client, clock, reason: 'gap' }, never);
    expect(BigInt(full.document.revision ?? 0)).toBeGreaterThanOrEqual(compactTo);
  });
});

async function writeUntil(kv: KvClient, signal: AbortSignal): Promise<void> {
  for (let at = 0; !signal.aborted; at += 1) {
    await kv.put(`written/${at % 37}`, 'v'.repeat(at % 200), never);
    if (at % 10 === 0) await clock.sleep(1);
  }
}
