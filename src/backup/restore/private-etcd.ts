import path from 'node:path';
import { assert } from '../../base/assert.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Processes, RunningProcess } from '../../base/ports.ts';
import { etcdArguments } from '../../etcd/arguments.ts';
import { createEtcdClient } from '../../etcd/client.ts';
import type { EtcdClient } from '../../etcd/port.ts';
import { EtcdBinaryError, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { makeDataDirectory, type RestoreProgram } from './data-directory.ts';
import type { WorkDirectory, WorkFile } from './work-directory.ts';

/** The machine on which a restore runs the etcd binaries. */
export interface EtcdHost {
  readonly clock: Clock;
  readonly processes: Processes;
}

export interface EtcdPrograms {
  readonly etcd: { readonly path: string; readonly version: string };
  readonly restore: RestoreProgram;
}

/** A temporary single-member etcd that listens only at Unix sockets in a private directory. */
export interface PrivateEtcd {
  readonly url: string;
  readonly client: EtcdClient;
}

/** etcd reads its whole database before it serves. This allows for 8 GiB on a slow disk. */
const START_MS_MAX = 30 * 60_000;
const POLL_MS = 50;
const STATUS_MS_MAX = 2_000;
/** The grace period between SIGTERM and SIGKILL. */
const STOP_MS_MAX = 10_000;
const LINES_KEPT = 5;
/** The database quota of the temporary etcd. It is large enough for a backup of any size. */
const QUOTA_BYTES = 2 ** 43;
const MEMBER = { name: 'private', peerUrl: 'http://127.0.0.1:2380' } as const;
const TOKEN = 'private';
/** etcd creates its sockets in its working directory. Their names must look like a host and a port. */
const SOCKETS = { client: 'client:0', peer: 'peer:0' } as const;
const SOCKET_PATH_BYTES_MAX = 103;

/**
 * Starts a temporary etcd from a snapshot and passes it to the `use` callback. The snapshot is deleted once the data
 * directory exists. The data directory is deleted after the callback finishes. Rejects with code `not-run` if etcd is
 * not ready in time.
 */
export async function withPrivateEtcd<T>(
  { etcd, restore }: EtcdPrograms,
  snapshot: WorkFile,
  options: {
    readonly host: EtcdHost;
    readonly work: WorkDirectory;
    readonly signal: AbortSignal;
    readonly moreArguments?: readonly string[];
    /** Lets etcdutl raise the snapshot's revision by this amount, and mark it as compacted. */
    readonly raiseBy?: bigint | undefined;
  },
  use: (etcd: PrivateEtcd) => Promise<T>,
): Promise<T> {
  const { host, work, signal, raiseBy, moreArguments = [] } = options;
  return await work.withDirectory(async (parent) => {
    const directory = path.join(parent, 'data');
    const initialCluster = `${MEMBER.name}=${MEMBER.peerUrl}`;
    const target = { directory, name: MEMBER.name, initialCluster, token: TOKEN, peerUrls: MEMBER.peerUrl };
    try {
      await snapshot.close();
      await makeDataDirectory(
        restore,
        snapshot.path,
        { ...target, raiseBy },
        { processes: host.processes, signal },
      );
    } finally {
      await snapshot.remove();
    }
    return await withRunningEtcd(etcd, host, { directory, moreArguments, signal }, use);
  });
}

async function withRunningEtcd<T>(
  program: EtcdPrograms['etcd'],
  { clock, processes }: EtcdHost,
  start: {
    readonly directory: string;
    readonly moreArguments: readonly string[];
    readonly signal: AbortSignal;
  },
  use: (etcd: PrivateEtcd) => Promise<T>,
): Promise<T> {
  const { directory, moreArguments, signal } = start;
  const lastLines: string[] = [];
  const running = await processes.start({
    command: program.path,
    args: [...argumentsFor(program.version, directory), ...moreArguments],
    cwd: directory,
    env: {},
    onLine: (line) => {
      lastLines.push(line);
      if (lastLines.length > LINES_KEPT) lastLines.shift();
    },
  });
  const socket = path.resolve(directory, SOCKETS.client);
  const fits = Buffer.byteLength(socket) <= SOCKET_PATH_BYTES_MAX;
  const url = `unix:${fits ? socket : `/proc/${running.pid}/cwd/${SOCKETS.client}`}`;
  const client = createEtcdClient({ url }, clock);
  try {
    try {
      await waitUntilReady(client, running, clock, signal);
    } catch (cause) {
      signal.throwIfAborted();
      throw new EtcdBinaryError(
        'not-run',
        `${program.path} failed to start on the restored data: ${describeError(cause)}\n${lastLines.join('\n')}`,
        { cause },
      );
    }
    return await use({ url, client });
  } finally {
    client.close();
    await stop(running, clock);
  }
}

function argumentsFor(versionText: string, dataDirectory: string): readonly string[] {
  const version = readEtcdVersion(versionText);
  assert(version !== null, `${versionText} must be a valid etcd version`);
  const clientUrl = `unix://${SOCKETS.client}`;
  return etcdArguments({
    version,
    name: MEMBER.name,
    dataDirectory,
    logDirectory: null,
    listenPeerUrls: [`unix://${SOCKETS.peer}`],
    listenClientUrls: [clientUrl],
    peerUrl: MEMBER.peerUrl,
    clientUrl,
    state: 'existing',
    token: TOKEN,
    initialCluster: [MEMBER],
    unchecked: true,
    options: {
      heartbeatIntervalMs: 100,
      electionTimeoutMs: 1000,
      quotaBytes: QUOTA_BYTES,
      snapshotCount: 100_000,
    },
  });
}

async function waitUntilReady(
  client: EtcdClient,
  running: RunningProcess,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  let hasExited = false;
  void running.exit.then(() => {
    hasExited = true;
  });
  const endMs = clock.monotonicMs() + START_MS_MAX;
  for (;;) {
    signal.throwIfAborted();
    try {
      const { leaderId } = await withDeadline(clock, STATUS_MS_MAX, signal, (limited) =>
        client.status(limited),
      );
      if (leaderId !== null) return;
    } catch (error) {
      if (clock.monotonicMs() > endMs) throw error;
    }
    if (hasExited) throw new Error('etcd exited');
    if (clock.monotonicMs() > endMs) throw new Error(`etcd has no leader after ${START_MS_MAX / 1000} s`);
    await clock.sleep(POLL_MS, signal);
  }
}

async function stop(running: RunningProcess, clock: Clock): Promise<void> {
  const ended = new AbortController();
  const exit = running.exit.then(() => ended.abort());
  running.signal('SIGTERM');
  await Promise.race([exit, clock.sleep(STOP_MS_MAX, ended.signal)]);
  running.signal('SIGKILL');
  await exit;
}
