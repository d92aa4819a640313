import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { IRequestOp } from 'etcd3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { listKeys } from '../../src/backup/backend/key-list.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { until } from '../wait.ts';
import { type ArchiveTarget, archiveEtcd, createArchiveTarget } from './archiving.ts';
import { restoreTo, withRestored } from './checks.ts';
import { type LoneEtcd, startLoneEtcd } from './lone-etcd.ts';
import { type LiveProof, proofAt } from './workload.ts';

/** The number of changes in one revision. This exceeds etcd's default limits and the size of a watch response. */
const MANY = 12_000;
const MANY_FROM = Buffer.from('many/');
const MANY_TO = Buffer.from('many0');
/** Eight times etcd's default request size limit. */
const LARGE_BYTES = 12 * 1024 * 1024;
/** TTLs of leases with extreme IDs. Lease -5 is granted before the full backup and must be restored from it. */
const LEASES = { '9223372036854775807': 7200, '1': 5400, '-5': 3600 } as const;
const EARLY = '-5';

const keyText = (key: Uint8Array): string => Buffer.from(key).toString('hex');
const many = (valueBytes: number): IRequestOp[] =>
  Array.from({ length: MANY }, (_, at) => ({
    request_put: { key: Buffer.from(`many/${at}`), value: Buffer.alloc(valueBytes, at) },
  }));

/** Operations before and after the full backup, each in its own revision. */
const BEFORE: readonly ((etcd: LoneEtcd) => Promise<unknown>)[] = [
  async ({ etcd3 }) => await etcd3.kv.put({ key: Buffer.of(0), value: Buffer.of() }),
  async ({ etcd3 }) => await etcd3.kv.put({ key: Buffer.alloc(40_000, 0xff), value: Buffer.from('long') }),
  async ({ etcd3 }) => await etcd3.kv.txn({ success: many(1) }),
  async ({ etcd3 }) => {
    await etcd3.leaseClient.leaseGrant({ ID: EARLY, TTL: LEASES[EARLY] });
    await etcd3.kv.put({ key: Buffer.from('early'), value: Buffer.of(), lease: EARLY });
    await etcd3.auth.roleAdd({ name: 'root' });
    await etcd3.auth.userAdd({ name: 'root', password: 'secret' });
    await etcd3.auth.userGrantRole({ user: 'root', role: 'root' });
  },
];
const AFTER: readonly ((etcd: LoneEtcd) => Promise<unknown>)[] = [
  async ({ etcd3 }) => await etcd3.kv.put({ key: Buffer.of(0xff), value: Buffer.alloc(LARGE_BYTES, 7) }),
  ...Object.entries(LEASES).map(([lease, TTL]) => async ({ etcd3 }: LoneEtcd) => {
    if (lease !== EARLY) await etcd3.leaseClient.leaseGrant({ ID: lease, TTL });
    await etcd3.kv.put({ key: Buffer.from(`leased/${lease}`), value: Buffer.of(), lease });
  }),
  async ({ etcd3 }) => await etcd3.kv.deleteRange({ key: MANY_FROM, range_end: MANY_TO }),
  async ({ etcd3 }) => await etcd3.kv.txn({ success: many(1000) }),
  async ({ etcd3 }) => await etcd3.kv.deleteRange({ key: Buffer.from('early') }),
];

describe('extreme sizes and values in an archive', () => {
  const binary = scenarioEtcd();
  let directory = '';
  let target: ArchiveTarget;
  const proofs: LiveProof[] = [];

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-extremes-'));
    const data = join(directory, 'data');
    await mkdir(data);
    const etcd = await startLoneEtcd(binary, data, { more: ['--max-txn-ops=20000'] });
    const stop = new AbortController();
    const act = async (work: (etcd: LoneEtcd) => Promise<unknown>): Promise<bigint> => {
      await work(etcd);
      const { revision } = await etcd.client.status(AbortSignal.timeout(10_000));
      proofs.push((await proofAt(etcd.client, BigInt(revision))) ?? expect.fail('unexpected compaction'));
      return BigInt(revision);
    };
    try {
      const { clusterId } = await etcd.client.status(AbortSignal.timeout(10_000));
      target = await createArchiveTarget(createMemoryArchiveStore({ grows: false }), clusterId);
      const archiver = archiveEtcd(target, etcd.url, { limits: { segmentMs: 30 } }, stop.signal);
      await until('the first full backup', 30_000, () => archiver.status().lastFull);
      for (const work of BEFORE) await act(work);
      await archiver.fullNow('test');
      let last = 0n;
      for (const work of AFTER) last = await act(work);
      await until('all revisions are archived', 60_000, () => archiver.status().archivedRevision >= last);
      stop.abort();
      await archiver.ended;
      expect(archiver.status().gaps).toMatchObject([{ reason: 'begin' }]);
    } finally {
      stop.abort();
      await etcd.stop();
    }
  }, 180_000);
  afterAll(async () => await rm(directory, { recursive: true, force: true }));

  test('every restored revision has the hash that etcd reported', async () => {
    expect(proofs).toHaveLength(BEFORE.length + AFTER.length);
    for (const proof of proofs) {
      const { backend, report, snapshot } = await restoreTo(target.archive, proof.revision, directory);
      expect(report).toMatchObject({ unknownLeases: [], passedOver: [], proofs: { disagreeing: [] } });
      expect((await hashKv(backend, proof)).hash, `at ${proof.revision}`).toBe(proof.hash);
      await snapshot.remove();
    }
  });

  test('etcd starts with the latest revision, and has every key and lease', async () => {
    const { backend, snapshot } = await restoreTo(target.archive, null, directory);
    const keys = (await listKeys(backend)).map(({ key }) => keyText(key));
    expect(keys).toHaveLength(MANY + 3 + Object.keys(LEASES).length);
    expect(keys).toEqual(expect.arrayContaining(['00', 'ff', keyText(Buffer.alloc(40_000, 0xff))]));
    await snapshot.close();
    const proof = proofs.at(-1) ?? expect.fail('no hash was recorded');
    await withRestored(binary, snapshot.path, join(directory, 'restored'), async ({ client, etcd3 }) => {
      expect(await proofAt(client, proof.revision)).toEqual(proof);
      for (const [ID, ttl] of Object.entries(LEASES)) {
        const restoredLease = await etcd3.leaseClient.leaseTimeToLive({ ID, keys: true });
        expect(restoredLease, `lease ${ID}`).toMatchObject({ grantedTTL: String(ttl) });
        expect(restoredLease.keys.map(String)).toEqual([`leased/${ID}`]);
        await etcd3.leaseClient.leaseRevoke({ ID });
      }
      const { count } = await etcd3.kv.range({
        key: Buffer.of(0),
        range_end: Buffer.of(0),
        count_only: true,
      });
      expect(Number(count)).toBe(MANY + 3);
      // Check that users were restored too, by enabling authentication and logging in.
      await etcd3.auth.authEnable();
      await expect(etcd3.auth.authenticate({ name: 'root', password: 'wrong' })).rejects.toThrow('password');
      expect(await etcd3.auth.authenticate({ name: 'root', password: 'secret' })).toMatchObject({
        token: expect.stringMatching(/./),
      });
    });
  });
});
