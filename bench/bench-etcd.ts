import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type LoneEtcd, restoreSnapshot, startLoneEtcd } from '../test/archive/lone-etcd.ts';
import { acceptedEtcds, type EtcdBinary, restoreProgram } from '../test/real-etcd/binaries.ts';
import { MissingRequirement } from './harness.ts';

/** A single-member etcd cluster for a benchmark. */
export type BenchEtcd = Pick<LoneEtcd, 'url' | 'client' | 'etcd3' | 'stop'>;

/** The default options of a cluster's members, with a quota that is large enough for the benchmarks. */
export const TUNING = {
  heartbeatIntervalMs: 100,
  electionTimeoutMs: 1000,
  quotaBytes: 8 * 2 ** 30,
  snapshotCount: 100_000,
} as const;

/** Returns etcd 3.6, with which docs/speed.md was measured, or else the newest version. */
export function benchBinary(): EtcdBinary {
  const binary = acceptedEtcds().find(({ version }) => version.minor === 6) ?? acceptedEtcds().at(-1);
  if (binary === undefined)
    throw new MissingRequirement('no etcd found in PATH, ETCD_BINARIES or .cache/etcd');
  return binary;
}

export const etcdctlProgram = (): string => join(dirname(benchBinary().path), 'etcdctl');

/** Returns the path of the etcdutl or etcdctl binary that matches the benchmarked etcd. */
export function snapshotRestoreProgram(): string {
  const binary = benchBinary();
  const restore = restoreProgram(binary);
  if (restore === null) throw new MissingRequirement(`no snapshot restore tool found next to ${binary.path}`);
  return restore;
}

/**
 * Starts etcd with a new data directory.
 * @param snapshot a file for `snapshot restore`, or `null` to start without data.
 * @param more additional arguments.
 */
export async function startBenchEtcd(
  directory: string,
  snapshot: string | null,
  more: readonly string[] = [],
): Promise<BenchEtcd> {
  const binary = benchBinary();
  const dataDirectory = join(directory, 'etcd');
  if (snapshot === null) await mkdir(dataDirectory);
  else await restoreSnapshot(binary, snapshot, dataDirectory);
  return await startLoneEtcd(binary, dataDirectory, { tuning: TUNING, more });
}
