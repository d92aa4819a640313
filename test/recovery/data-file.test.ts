import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { readFull } from '../../src/backup/log/full.ts';
import { hasNewerAuth } from '../../src/backup/recovery/auth-state.ts';
import { type ArchivedHistory, recordArchivedHistory } from '../archive/archived-history.ts';
import {
  expectedLeases,
  expectWorks,
  leasesLoggedAsEnded,
  leasesOf,
  plain,
  restorableBinaries,
  withRestored,
} from '../archive/checks.ts';
import { type LoneEtcd, startLoneEtcd } from '../archive/lone-etcd.ts';
import { recordWatch } from '../archive/watch-recorder.ts';
import { observe, proofAt } from '../archive/workload.ts';
import { listFulls } from '../backup/listings.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { type Built, buildInMemory } from '../backup/recovery/build-in-memory.ts';
import { never } from '../backup/sample-log.ts';
import { restoreProgram } from '../real-etcd/binaries.ts';
import { SEED } from '../seed.ts';
import { createChance } from '../sim/prng.ts';

describe.for(restorableBinaries())('a data file for etcd $version.text', (binary) => {
  let directory: string;
  let history: ArchivedHistory;
  /** The backends that etcd had at the start and in the middle of the workload. */
  const backends: Buffer[] = [];
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-data-file-'));
    const random = createChance(SEED).stream('history');
    history = await recordArchivedHistory({
      binary,
      directory,
      random,
      steps: 60,
      compacts: true,
      isContinuous: true,
    });
    const { archive, epoch } = history.target;
    for (const full of await listFulls(archive, epoch, never)) {
      backends.push(await buffer(readFull(archive, full, never)));
    }
  });
  afterAll(async () => await rm(directory, { recursive: true, force: true }));

  /** Starts etcd on the file, calls `work`, and returns the data directory. */
  async function run({ bytes }: Built, work: (etcd: LoneEtcd) => Promise<void>): Promise<string> {
    const place = await mkdtemp(join(directory, 'run-'));
    const [path, data] = [join(place, 'snapshot.db'), join(place, 'data')];
    await writeFile(path, bytes);
    // `snapshot status` runs bbolt's own consistency check.
    await promisify(execFile)(restoreProgram(binary) ?? '', ['snapshot', 'status', path], {
      env: { ETCDCTL_API: '3' },
    });
    await withRestored(binary, path, data, work);
    return data;
  }

  test('from a lagging disk and the archive has the original cluster’s hash', async () => {
    const { archive, epoch } = history.target;
    const [committed = expect.fail('there is no full backup')] = backends;
    for (const whole of backends) {
      const built = await buildInMemory(
        { kind: 'disk', addArchive: true },
        { archive: archive.store, disk: epoch.document, salvaged: { 'whole-log': whole, committed } },
      );
      expect(built.forkRevision).toBeNull();
      expect(BigInt(built.provenRevision ?? 0)).toBeGreaterThanOrEqual(
        history.workload.observations.at(-1)?.revision ?? 1n,
      );
      await run(built, async ({ client }) => {
        expect((await proofAt(client, built.backend.revision))?.hash).toBe(
          (await hashKv(built.backend)).hash,
        );
      });
    }
  });

  test('with a raised revision keeps keys and leases, cancels old watches and survives a restart', async () => {
    const { observations, granted, ended } = history.workload;
    const loggedAsEnded = await leasesLoggedAsEnded(history.target, ended);
    const seen =
      observations.findLast(({ keys }) => keys.some(({ lease }) => lease !== '0')) ?? expect.fail('no lease');
    const built = await buildInMemory(
      { kind: 'archive', epoch: 1, target: String(seen.revision) },
      { archive: history.target.archive.store, raiseAbove: '0' },
    );
    const raised = { ...seen, revision: BigInt(built.headRevision) };
    const data = await run(built, async (etcd) => {
      expect(plain(await observe(etcd.etcd3))).toEqual(plain(raised));
      expect(await leasesOf(etcd, seen)).toEqual(expectedLeases(seen, granted, loggedAsEnded));
      const watch = recordWatch(etcd.url, seen.revision + 1n);
      await vi
        .waitFor(() => expect(() => watch.revisions()).toThrow('cancelled'), 10_000)
        .finally(() => watch.close());
      await expectWorks(etcd, raised);
    });
    const again = await startLoneEtcd(binary, data);
    expect((await observe(again.etcd3).finally(again.stop)).revision).toBeGreaterThan(raised.revision);
  });

  test('keeps only the leases that hold a key if writes may be lost, and otherwise all', async () => {
    const etcd = await startLoneEtcd(binary, await mkdtemp(join(directory, 'leases-')));
    let disk: Buffer;
    try {
      for (const ID of [1, 2, 3, 4, 5, 6]) await etcd.etcd3.leaseClient.leaseGrant({ ID, TTL: 600 });
      await etcd.etcd3.put('held').value('').lease(1);
      await etcd.etcd3.put('released').value('').lease(2);
      await etcd.etcd3.delete().key('released');
      await etcd.etcd3.put('handed-over').value('').lease(3);
      await etcd.etcd3.put('handed-over').value('').lease(4);
      await etcd.etcd3.put('made-lasting').value('').lease(5);
      await etcd.etcd3.put('made-lasting').value('');
      disk = await etcd.snapshot();
    } finally {
      await etcd.stop();
    }

    for (const [raise, expected] of [
      [{ raiseAbove: '0' }, ['1', '4']],
      [{}, ['1', '2', '3', '4', '5', '6']],
    ] as const) {
      const salvaged = { 'whole-log': disk, committed: disk };
      const built = await buildInMemory({ kind: 'disk', addArchive: false }, { salvaged, ...raise });
      await run(built, async ({ etcd3 }) => {
        const { leases } = await etcd3.leaseClient.leaseLeases();
        expect(leases.map(({ ID }) => ID).toSorted()).toEqual(expected);
      });
    }
  });

  test('can be raised repeatedly, and its hashes stay comparable', async () => {
    let disk = backends.at(-1) ?? expect.fail('there is no full backup');
    for (let round = 0; round < 3; round += 1) {
      const built = await buildInMemory(
        { kind: 'disk', addArchive: false },
        { salvaged: { 'whole-log': disk, committed: disk }, raiseAbove: '0' },
      );
      await run(built, async (etcd) => {
        const revision = BigInt((await etcd.etcd3.put('round').value(round)).header.revision);
        expect(revision).toBeGreaterThan(BigInt(built.headRevision));
        disk = await etcd.snapshot();
        expect(await hashKv(await openBackend(createMemoryFile(disk)), { revision })).toEqual(
          await proofAt(etcd.client, revision),
        );
      });
    }
  });

  test('reports that authentication is enabled', async () => {
    const data = await mkdtemp(join(directory, 'auth-'));
    const etcd = await startLoneEtcd(binary, data);
    let before: Buffer;
    try {
      await etcd.etcd3.role('root').create();
      await (await etcd.etcd3.user('root').create('secret')).addRole('root');
      before = await etcd.snapshot();
      await etcd.etcd3.auth.authEnable();
    } finally {
      await etcd.stop();
    }
    const disk = await readFile(join(data, 'member', 'snap', 'db'));
    const built = await buildInMemory(
      { kind: 'disk', addArchive: false },
      { salvaged: { 'whole-log': disk, committed: disk } },
    );
    expect(built.authentication).toBe(true);
    expect(hasNewerAuth(built.backend, await openBackend(createMemoryFile(before)))).toBe(true);
  });
});
