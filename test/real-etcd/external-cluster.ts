import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cleanup } from '../cleanups.ts';
import { type OldCluster, type OldPki, pkiIn, startOldCluster } from '../recovery/old-etcd.ts';
import type { EtcdBinary } from './binaries.ts';

/** One member that somebody else runs. It ends with the test, and so does its directory. */
export interface ExternalCluster extends OldCluster {
  readonly url: string;
  readonly directory: string;
  readonly dataDirectory: string;
  readonly pki: OldPki | null;
  /** Runs etcdctl once for each line. */
  run(...lines: readonly string[]): Promise<void>;
  /** The keys below /app/ and their values, separated by spaces. */
  content(): Promise<string>;
  /** In hexadecimal, as etcdctl tells it. */
  clusterId(): Promise<string>;
}

export async function startExternalCluster(
  context: Cleanup,
  binary: EtcdBinary,
  { hasTls = false, flags = [] }: { readonly hasTls?: boolean; readonly flags?: readonly string[] } = {},
): Promise<ExternalCluster> {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-external-'));
  context.onTestFinished(() => rmSync(directory, { recursive: true }));

  const pki = hasTls ? pkiIn(directory) : null;
  const options = { directory, size: 1, flags };
  const cluster = await startOldCluster(context, binary, pki === null ? options : { ...options, pki });
  return {
    ...cluster,
    url: cluster.urls.join(),
    directory,
    dataDirectory: join(directory, 'old-0'),
    pki,
    run: async (...lines) => {
      for (const line of lines) await cluster.etcdctl(line);
    },
    content: async () => (await cluster.etcdctl('get --prefix /app/')).trim().replaceAll('\n', ' '),
    clusterId: async () => {
      const [, decimal = ''] = /"cluster_id":(\d+)/.exec(await cluster.etcdctl('member list -w json')) ?? [];
      return BigInt(decimal).toString(16);
    },
  };
}

/** Revisions 2 and 3. */
export const BEFORE = ['put /app/edited old', 'put /app/gone old'];
/** Revisions 4 to 6. */
export const ACCIDENT = ['put /app/edited new', 'del /app/gone', 'put /app/new new'];
export const ONLY_MISSING_BACK = '/app/edited new /app/gone old /app/new new';
