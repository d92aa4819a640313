import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { restoredLeases } from '../backup/restored-leases.ts';
import { never } from '../backup/sample-log.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { until } from '../wait.ts';
import { archiveEtcd, createArchiveTarget } from './archiving.ts';
import { startLoneEtcd } from './lone-etcd.ts';
import { startSlowLink } from './slow-link.ts';

const [WRITERS, WRITES_EACH] = [30, 100];

test.for(['follows', 'is stopped'])(
  'a burst with a lease for each key is restored with all TTLs, if a distant archiver %s meanwhile',
  async (meanwhile) => {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-leased-burst-'));
    onTestFinished(async () => await rm(directory, { recursive: true, force: true }));
    await mkdir(join(directory, 'data'));
    const { etcd3, client, url, stop } = await startLoneEtcd(scenarioEtcd(), join(directory, 'data'));
    onTestFinished(stop);
    const link = await startSlowLink(url, 20);
    onTestFinished(() => link.close());
    const { clusterId } = await client.status(never);
    const target = await createArchiveTarget(createMemoryArchiveStore(), clusterId);
    const start = (generation: number) => {
      const over = new AbortController();
      const archiver = archiveEtcd(target, link.url, { generation, limits: { segmentMs: 25 } }, over.signal);
      const end = async (): Promise<void> => {
        over.abort();
        await archiver.ended;
      };
      onTestFinished(end);
      return { status: () => archiver.status(), end };
    };
    const first = start(1);
    await until('the first full backup', 30_000, () => first.status().lastFull);
    if (meanwhile === 'is stopped') await first.end();

    const granted: Record<string, bigint> = {};
    const writer = async (_: unknown, number: number): Promise<void> => {
      for (let id = number * WRITES_EACH + 1; id <= (number + 1) * WRITES_EACH; id += 1) {
        granted[id] = BigInt(3600 + id);
        await etcd3.leaseClient.leaseGrant({ ID: id, TTL: 3600 + id });
        await etcd3.kv.put({ key: Buffer.from(`/services/${id}`), lease: id });
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, writer));
    const { status } = meanwhile === 'follows' ? first : start(2);
    const head = BigInt(1 + WRITERS * WRITES_EACH);
    await until('the burst is archived', 60_000, () => status().archivedRevision === head);

    // On a busy machine, the last TTLs come in a full backup.
    const restored = await until('no TTL is guessed', 60_000, async () => {
      const leases = await restoredLeases(target.archive, head);
      return Object.values(leases).every((ttlSeconds) => ttlSeconds > 3600n) && leases;
    });
    expect(restored).toEqual(granted);
  },
);
