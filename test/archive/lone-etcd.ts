import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Etcd3 } from 'etcd3';
import { type EtcdTuning, etcdArguments } from '../../src/etcd/arguments.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import type { EtcdClient } from '../../src/etcd/port.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { createProcesses } from '../../src/runtime/machine/processes.ts';
import { type EtcdBinary, restoreProgram } from '../real-etcd/binaries.ts';
import { freePorts, until } from '../wait.ts';

/** A single-member etcd cluster, with both our own client and the independent `etcd3` client. */
export interface LoneEtcd {
  readonly url: string;
  readonly etcd3: Etcd3;
  readonly client: EtcdClient;
  /** A snapshot as sent by etcd, with its trailing hash. */
  snapshot(): Promise<Buffer>;
  /** Stops etcd and keeps its data. */
  stop(): Promise<void>;
}

const CALL_MS = 10_000;
/** The timeout is long because etcd starts slowly with a large database. */
const START_MS_MAX = 60_000;
/** Fast elections and a small quota, enough for a test's data. */
const TUNING: EtcdTuning = {
  heartbeatIntervalMs: 50,
  electionTimeoutMs: 500,
  quotaBytes: 2 ** 30,
  snapshotCount: 500,
};

/**
 * @param dataDirectory must exist.
 * @param options.more additional arguments.
 */
export async function startLoneEtcd(
  binary: EtcdBinary,
  dataDirectory: string,
  { tuning = TUNING, more = [] }: { readonly tuning?: EtcdTuning; readonly more?: readonly string[] } = {},
): Promise<LoneEtcd> {
  const [peerPort = 0, clientPort = 0] = await freePorts(2);
  const [peerUrl, url] = [`http://127.0.0.1:${peerPort}`, `http://127.0.0.1:${clientPort}`];
  const lines: string[] = [];
  const running = await createProcesses().start({
    command: binary.path,
    args: [
      ...etcdArguments({
        version: binary.version,
        name: 'm0',
        dataDirectory,
        logDirectory: null,
        listenPeerUrls: [peerUrl],
        listenClientUrls: [url],
        peerUrl,
        clientUrl: url,
        state: 'new',
        token: 'lone',
        initialCluster: [{ name: 'm0', peerUrl }],
        options: tuning,
      }),
      // A replay writes all deletions of an expired lease in one transaction.
      '--max-txn-ops=10000',
      '--max-request-bytes=33554432',
      ...more,
    ],
    cwd: dataDirectory,
    env: {},
    onLine: (line) => lines.push(line),
  });
  const client = createEtcdClient({ url }, createSystemClock());
  const etcd3 = new Etcd3({ hosts: url, defaultCallOptions: () => ({ deadline: Date.now() + CALL_MS }) });
  const stop = async () => {
    client.close();
    etcd3.close();
    running.signal('SIGTERM');
    await running.exit;
  };
  try {
    await until(
      'etcd is healthy',
      START_MS_MAX,
      async () => (await client.status(AbortSignal.timeout(1000))).leaderId,
    );
  } catch (error) {
    await stop();
    throw new Error(lines.slice(-20).join('\n'), { cause: error });
  }
  return {
    url,
    client,
    etcd3,
    stop,
    snapshot: () => takeSnapshot(etcd3),
  };
}

/** Creates a data directory for {@link startLoneEtcd} with `snapshot restore`, which verifies the hash. */
export async function restoreSnapshot(
  binary: EtcdBinary,
  file: string,
  dataDirectory: string,
): Promise<void> {
  const program = restoreProgram(binary);
  if (program === null) throw new Error(`no snapshot restore tool found next to ${binary.path}`);
  const peerUrl = 'http://127.0.0.1:2380';
  const memberArgs = [
    '--name=m0',
    `--initial-cluster=m0=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  await promisify(execFile)(
    program,
    ['snapshot', 'restore', file, `--data-dir=${dataDirectory}`, ...memberArgs],
    {
      env: { ETCDCTL_API: '3' },
      cwd: join(dataDirectory, '..'),
    },
  );
}

export async function takeSnapshot(etcd3: Etcd3): Promise<Buffer> {
  const stream = await etcd3.maintenance.snapshot();
  const pieces: Buffer[] = [];
  await new Promise<void>((resolve, reject) => {
    stream.on('data', ({ blob }: { blob: Buffer }) => pieces.push(blob));
    stream.on('end', () => resolve());
    stream.on('error', reject);
  });
  return Buffer.concat(pieces);
}
