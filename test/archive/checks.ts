import type { IKeyValue } from 'etcd3';
import { expect } from 'vitest';
import { type EtcdBackend, openBackend } from '../../src/backup/backend/backend.ts';
import { listKeys } from '../../src/backup/backend/key-list.ts';
import { ENDED_LEASE_TTL_SECONDS } from '../../src/backup/backend/logged-leases.ts';
import { checkedDatabase } from '../../src/backup/backend/snapshot-file.ts';
import type { Archive } from '../../src/backup/log/archive.ts';
import { planRestore } from '../../src/backup/restore/restore-plan.ts';
import type { RestoreReport } from '../../src/backup/restore/restore-report.ts';
import { restoreBySplice } from '../../src/backup/restore/splice-restore.ts';
import type { WorkFile } from '../../src/backup/restore/work-directory.ts';
import type { Ledger } from '../../src/drills/ledger.ts';
import { createWorkDirectory } from '../../src/runtime/machine/local-work-directory.ts';
import { lookUp } from '../backup/backend-content.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { contentOf, never } from '../backup/sample-log.ts';
import { type EtcdBinary, etcdBinaries, restoreProgram } from '../real-etcd/binaries.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { SEED } from '../seed.ts';
import { clock } from '../wait.ts';
import type { ArchiveTarget } from './archiving.ts';
import { type LoneEtcd, restoreSnapshot, startLoneEtcd } from './lone-etcd.ts';
import { scaled } from './scale.ts';
import { type Observation, observe } from './workload.ts';

/** Returns the etcd binaries that come with a snapshot restore tool. Skipped binaries are logged. */
export function restorableBinaries(): readonly EtcdBinary[] {
  return etcdBinaries().filter((binary) => {
    const restores = restoreProgram(binary) !== null;
    if (!restores) console.log(`skipping etcd ${binary.version.text}: no snapshot restore tool found`);
    return restores;
  });
}

/**
 * Pairs etcd versions with configurations, so that each version and each configuration occurs at least once. The pairs
 * change with the seed.
 */
export function randomHistories<Configuration extends object>(
  binaries: readonly EtcdBinary[],
  configurations: readonly Configuration[],
): readonly (Configuration & { readonly binary: EtcdBinary; readonly seed: number })[] {
  const perRound = Math.max(binaries.length, configurations.length);
  return Array.from({ length: scaled(perRound) }).flatMap((_, at) => {
    const binary = binaries[at % binaries.length];
    const turn = SEED + at + Math.floor(at / perRound);
    const configuration = configurations[turn % configurations.length];
    return binary && configuration ? [{ ...configuration, binary, seed: SEED + at }] : [];
  });
}

/** Restores a snapshot, starts an etcd with it, and calls `work`. */
export async function withRestored(
  binary: EtcdBinary,
  path: string,
  dataDirectory: string,
  work: (etcd: LoneEtcd) => Promise<void>,
): Promise<void> {
  await restoreSnapshot(binary, path, dataDirectory);
  const etcd = await startLoneEtcd(binary, dataDirectory);
  try {
    await work(etcd);
  } finally {
    await etcd.stop();
  }
}

/** Starts etcd on the data directory and returns the acknowledged writes that are missing. */
export async function missingFromData(
  binary: EtcdBinary,
  dataDirectory: string,
  ledger: Ledger,
): Promise<readonly string[]> {
  const etcd = await startLoneEtcd(binary, dataDirectory);
  const client = createKvClient({ url: etcd.url }, clock);
  try {
    return await ledger.missingFrom(client, never);
  } finally {
    client.close();
    await etcd.stop();
  }
}

/**
 * Restores an archive like `etcd-mesos restore`.
 * @param revision the revision to restore, or `null` for the latest revision.
 */
export async function restoreTo(
  archive: Archive,
  revision: bigint | null,
  directory: string,
): Promise<{ backend: EtcdBackend; report: RestoreReport; snapshot: WorkFile }> {
  const target = revision === null ? { kind: 'head' as const } : { kind: 'revision' as const, revision };
  const plan = await planRestore(archive, target, { nowMs: Date.now(), signal: never });
  const work = createWorkDirectory(directory);
  const { report, file } = await restoreBySplice({ archive, plan, work, signal: never });
  return { report, snapshot: file, backend: await openBackend(await checkedDatabase(file)) };
}

/** Compares the metadata of every key, and the value of every twentieth key. */
export async function expectSame(backend: EtcdBackend, seen: Observation): Promise<void> {
  const listed = await listKeys(backend, seen.revision);
  expect(
    listed.map(({ key, createRevision, modRevision, version, lease, valueBytes }) =>
      [key.toString('hex'), createRevision, modRevision, version, lease, valueBytes].join(' '),
    ),
  ).toEqual(
    seen.keys.map(({ key, create_revision, mod_revision, version, lease, value }) =>
      [key.toString('hex'), create_revision, mod_revision, version, lease, value.length].join(' '),
    ),
  );
  for (const { key, value } of seen.keys.filter((_, index) => index % 20 === 0)) {
    const found = await lookUp(backend, key, seen.revision);
    expect(Buffer.from(found?.value ?? expect.fail(`${key} is missing`))).toEqual(Buffer.from(value));
  }
}

export const plain = ({ revision, keys }: Observation) => ({
  revision,
  keys: keys.map((key: IKeyValue) => ({
    ...key,
    key: key.key.toString('hex'),
    value: key.value.toString('hex'),
  })),
});

/** The granted TTL and the attached keys of each lease, by lease ID. */
export type Leases = Readonly<Record<string, { readonly ttl: string; readonly keys: readonly string[] }>>;

/**
 * Returns the leases that ended before the archiver could read their TTL.
 * @param ended the leases that really ended. The log must not record any other lease as ended.
 */
export async function leasesLoggedAsEnded(
  target: ArchiveTarget,
  ended: ReadonlySet<bigint>,
): Promise<ReadonlySet<bigint>> {
  const { leases } = await contentOf(target);
  const logged = new Set(leases.filter(({ ttlSeconds }) => ttlSeconds === null).map(({ id }) => id));
  const live = [...logged].filter((id) => !ended.has(id));
  expect(live, 'live leases that the log records as ended').toEqual([]);
  return logged;
}

/**
 * @param loggedAsEnded see {@link leasesLoggedAsEnded}. Such a lease keeps its TTL only if the restore takes the lease
 * from a full backup.
 */
export function expectedLeases(
  seen: Observation,
  granted: ReadonlyMap<bigint, bigint>,
  loggedAsEnded: ReadonlySet<bigint> = new Set(),
): Leases {
  const ttlOf = (id: bigint): string => {
    const ttl = String(granted.get(id));
    return loggedAsEnded.has(id) ? expect.toBeOneOf([ttl, String(ENDED_LEASE_TTL_SECONDS)]) : ttl;
  };
  const byLease = Map.groupBy(seen.keys, ({ lease }) => lease);
  byLease.delete('0');
  return Object.fromEntries(
    [...byLease].map(([id, keys]) => [
      id,
      { ttl: ttlOf(BigInt(id)), keys: keys.map(({ key }) => key.toString()).toSorted() },
    ]),
  );
}

export async function leasesOf({ etcd3 }: LoneEtcd, seen: Observation): Promise<Leases> {
  const ids = Object.keys(expectedLeases(seen, new Map()));
  const leases = ids.map(async (ID) => {
    const { grantedTTL, keys } = await etcd3.leaseClient.leaseTimeToLive({ ID, keys: true });
    return [ID, { ttl: grantedTTL, keys: keys.map(String).toSorted() }] as const;
  });
  return Object.fromEntries(await Promise.all(leases));
}

/** Writes, deletes, compacts and defragments, and checks the remaining data. */
export async function expectWorks(etcd: LoneEtcd, seen: Observation): Promise<void> {
  const { etcd3 } = etcd;
  const written = await etcd3.kv.put({ key: Buffer.from('after'), value: Buffer.from('more') });
  expect(BigInt(written.header.revision)).toBe(seen.revision + 1n);
  await etcd3.kv.deleteRange({ key: Buffer.from('a/'), range_end: Buffer.from('t/2') });
  await etcd3.kv.compact({ revision: String(seen.revision + 2n), physical: true });
  await etcd3.maintenance.defragment();
  const now = await observe(etcd3);
  const remaining = seen.keys.filter(
    ({ key }) => Buffer.compare(key, Buffer.from('a/')) < 0 || Buffer.compare(key, Buffer.from('t/2')) >= 0,
  );
  expect(now.keys.length).toBeLessThanOrEqual(remaining.length + 1);
  const snapshot = createMemoryFile(await etcd.snapshot());
  await expectSame(await openBackend(await checkedDatabase(snapshot)), now);
}
