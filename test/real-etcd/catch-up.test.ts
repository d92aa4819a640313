import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { planRestore } from '../../src/backup/restore/restore-plan.ts';
import type { ArchiveStore } from '../../src/backup/store/store-port.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { createSnapshotFile } from '../../src/runtime/archive/snapshot-file.ts';
import type { FlatOptions } from '../archive/archiving.ts';
import { archiveEtcd, createArchiveTarget } from '../archive/archiving.ts';
import { startLoneEtcd } from '../archive/lone-etcd.ts';
import { recordWatch } from '../archive/watch-recorder.ts';
import { listFulls } from '../backup/listings.ts';
import { contentOf, never, shown } from '../backup/sample-log.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { clock, until } from '../wait.ts';
import { type EtcdBinary, etcdBinaries, scenarioEtcd } from './binaries.ts';

/* An archiver returns after many writes. An uninterrupted watch says what its log must have. */

const WAIT_MS = 120_000;
const ROUNDS = 40;
const LEASE_SECONDS = 3_600;

test.for(etcdBinaries())(
  'etcd $version.text: the log equals a watch, for one snapshot',
  async (binary, context) => {
    const { place, write, revision, archive, expectLog, asked } = await beginAbsence(context, binary);
    const lease = await write();
    const newest = await revision();

    const returnedAtMs = clock.wallMs();
    const { archiver, catchUp } = archive({
      fullSchedule: { nextMs: (ms) => (ms < returnedAtMs ? ms : Number.POSITIVE_INFINITY) },
    });
    await until(
      'the backup',
      WAIT_MS,
      () => archiver.status().lastFull?.document.revision === String(newest),
    );
    expect(asked.snapshots).toBe(1);

    await write();
    await catchUp();
    await expectLog(2n, []);
    expect(asked.watchedFrom.filter((start) => start < newest)).toEqual([]);
    expect((await contentOf(place)).leases).toContainEqual({ id: lease, ttlSeconds: BigInt(LEASE_SECONDS) });
  },
);

test('what etcd has compacted is one gap, which the same snapshot closes', async (context) => {
  const { place, etcd, write, revision, archive, expectLog, asked } = await beginAbsence(context);
  await write();
  const compacted = await revision();
  await write();
  await etcd.etcd3.kv.compact({ revision: String(compacted), physical: true });

  await archive().catchUp();

  await expectLog(compacted + 1n, [{ reason: 'compacted', from: '2', to: String(compacted) }]);
  expect(asked.snapshots).toBe(1);
  expect(await listFulls(place.archive, place.epoch, never)).toHaveLength(2);
});

test('the revisions from a snapshot carry the period of the absence', async (context) => {
  const { place, write, archive, asked } = await beginAbsence(context);
  const leftAtMs = clock.wallMs();
  await write();

  const later = { ...clock, wallMs: () => clock.wallMs() + 60_000 };
  await archive({ clock: later }).catchUp();

  expect(asked.snapshots).toBe(1);
  const restoring = planRestore(
    place.archive,
    { kind: 'time', atMs: leftAtMs + 30_000 },
    { nowMs: later.wallMs(), signal: never },
  );
  await expect(restoring).rejects.toThrow(/any revision from 1 to 241:/);
});

test('the missed revisions do not wait for the backup', async (context) => {
  const { place, write, revision, archive, expectLog } = await beginAbsence(context);
  await write();

  const { store } = place.archive;
  const put: ArchiveStore['put'] = (key, content, options) =>
    key.endsWith('/data') ? new Promise(() => undefined) : store.put(key, content, options);
  const { archiver } = archive({ archive: { ...place.archive, store: { ...store, put } } });

  const newest = await revision();
  await until('the log', WAIT_MS, () => archiver.status().archivedRevision === newest);
  expect(archiver.status().fullWanted).toContain('were missed');
  await expectLog(2n, []);
});

test.for(['has no room', 'changes a byte'] as const)(
  'if the local disk %s, they are replayed',
  async (fault, context) => {
    const { directory, write, archive, expectLog, asked } = await beginAbsence(context);
    await write();

    const createFile: FlatOptions['createSnapshotFile'] = async (sizeBytes) => {
      const options = { stateDir: directory, archiveSpoolBytes: 0 };
      const file = await createSnapshotFile(options, fault === 'has no room' ? 2 ** 60 : sizeBytes);
      return {
        ...file,
        writeAt: (bytes, offset) => file.writeAt(bytes.with(9_000, ~(bytes[9_000] ?? 0)), offset),
      };
    };
    await archive({ createSnapshotFile: createFile }).catchUp();

    await expectLog(2n, []);
    expect(asked.watchedFrom[0]).toBe(2n);
  },
);

/** Archives a new etcd, and stops. */
async function beginAbsence(context: TestContext, binary: EtcdBinary = scenarioEtcd()) {
  const directory = temporaryDirectory(context);
  mkdirSync(join(directory, 'data'));
  const etcd = await startLoneEtcd(binary, join(directory, 'data'));
  const watch = recordWatch(etcd.url, 2n);
  context.onTestFinished(() => etcd.stop());
  context.onTestFinished(() => watch.close());

  const place = await createArchiveTarget(
    createMemoryArchiveStore(),
    (await etcd.client.status(never)).clusterId,
  );
  const revision = async (): Promise<bigint> => BigInt((await etcd.client.status(never)).revision);
  const asked = { snapshots: 0, watchedFrom: [] as bigint[] };

  const connect: FlatOptions['connect'] = (url) => {
    const client = createStreamClient({ url }, clock);
    return {
      ...client,
      snapshot: (signal) => {
        asked.snapshots += 1;
        return client.snapshot(signal);
      },
      watchAll: (start, ...more) => {
        asked.watchedFrom.push(start);
        return client.watchAll(start, ...more);
      },
    };
  };

  let generation = 0;
  const archive = (more: Partial<FlatOptions> = {}) => {
    const stop = new AbortController();
    context.onTestFinished(() => stop.abort());
    generation += 1;

    const options: Partial<FlatOptions> = {
      generation,
      connect,
      members: async () => [{ url: etcd.url, revision: await revision() }],
      createSnapshotFile: (sizeBytes) =>
        createSnapshotFile({ stateDir: directory, archiveSpoolBytes: 0 }, sizeBytes),
      limits: { segmentMs: 0, backlogMin: 100 },
      ...more,
    };
    const archiver = archiveEtcd(place, etcd.url, options, stop.signal);

    const catchUp = async (): Promise<void> => {
      const newest = await revision();
      await until('the archive has caught up', WAIT_MS, () => {
        const { archivedRevision, lastFull, fullWanted } = archiver.status();
        return archivedRevision === newest && lastFull !== null && fullWanted === null;
      });
      stop.abort();
      await archiver.ended;
    };
    return { archiver, catchUp };
  };

  /** Makes every kind of revision, and returns the ID of a lease that stays. */
  const write = async (): Promise<bigint> => {
    const { kv, leaseClient } = etcd.etcd3;
    const put = (key: string, lease = '0') => ({
      key: Buffer.from(key),
      value: Buffer.from(key.repeat(9)),
      lease,
    });
    const { ID: staying } = await leaseClient.leaseGrant({ TTL: LEASE_SECONDS });

    for (let round = 0; round < ROUNDS; round += 1) {
      const { ID } = await leaseClient.leaseGrant({ TTL: LEASE_SECONDS });
      await Promise.all([kv.put(put('a', ID)), kv.put(put('b', ID)), kv.put(put('leased', staying))]);
      await leaseClient.leaseRevoke({ ID });
      await kv.put({ key: Buffer.from([0xff, round]), value: Buffer.alloc(0) });

      const range = { key: Buffer.from('z'), range_end: Buffer.of(0) };
      await kv.txn({ success: [{ request_delete_range: range }, { request_put: put('z') }] });
    }

    await watch.reach(await revision());
    return BigInt(staying);
  };

  const expectLog = async (from: bigint, gaps: readonly object[]): Promise<void> => {
    const log = await contentOf(place);
    expect(log.gaps).toEqual([{ reason: 'begin', from: '1', to: '1' }, ...gaps]);
    expect(shown(log.revisions)).toEqual(shown(watch.revisions().filter((one) => one.revision >= from)));
  };

  await archive().catchUp();
  Object.assign(asked, { snapshots: 0, watchedFrom: [] });
  return { directory, etcd, place, asked, revision, archive, write, expectLog };
}
