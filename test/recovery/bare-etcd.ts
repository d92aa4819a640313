import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type EtcdBackend, openBackend } from '../../src/backup/backend/backend.ts';
import { etcdArguments } from '../../src/etcd/arguments.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import type { EtcdClient, KvClient } from '../../src/etcd/port.ts';
import { createProcesses } from '../../src/runtime/machine/processes.ts';
import type { DiskPaths } from '../../src/runtime/recovery/member-disk.ts';
import {
  type SalvageOptions,
  type SalvageResult,
  salvageDisk,
} from '../../src/runtime/recovery/salvage-disk.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import type { EtcdBinary } from '../real-etcd/binaries.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, freePorts, GiveUp, until } from '../wait.ts';

/** The addresses and directories of a member, which a test may prepare or alter while etcd is not running. */
export interface BareMember extends DiskPaths {
  readonly name: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
}

export interface BareEtcd extends BareMember {
  readonly client: EtcdClient;
  readonly keys: KvClient;
  readonly lines: readonly string[];
  /** Calls etcd's JSON gateway, for requests that our own clients cannot make. */
  post(route: string, body: object, token?: string): Promise<Record<string, unknown>>;
  stop(signal: 'SIGKILL' | 'SIGTERM'): Promise<void>;
}

export interface Salvaged extends SalvageResult {
  readonly output: string;
  readonly backend: EtcdBackend;
}

/** A temporary directory in which a test runs etcd without a supervisor. */
export interface BareHost {
  readonly directory: string;
  member(name: string): Promise<BareMember>;
  /** Resolves once the member serves clients. `flags` override the defaults. */
  start(member: BareMember, cluster: readonly BareMember[], flags?: readonly string[]): Promise<BareEtcd>;
  salvage(disk: DiskPaths, options?: Partial<SalvageOptions>, run?: typeof salvageDisk): Promise<Salvaged>;
}

export const NEW_CLUSTER = '--initial-cluster-state=new';
const QUOTA_BYTES = 2 ** 28;

export const soon = (): AbortSignal => AbortSignal.timeout(30_000);
export const backendAt = async (file: string): Promise<EtcdBackend> =>
  await openBackend(createMemoryFile(await readFile(file)));

export async function withBareHost<T>(binary: EtcdBinary, use: (host: BareHost) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-bare-'));
  const started: BareEtcd[] = [];
  try {
    return await use({
      directory,
      member: async (name) => {
        const [peerUrl = '', clientUrl = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
        return { name, peerUrl, clientUrl, dataDirectory: path.join(directory, name), logDirectory: null };
      },
      start: async (member, cluster, flags = []) =>
        await startEtcd(binary, member, { cluster, flags, started }),
      salvage: async (disk, options, run = salvageDisk) => {
        const output = options?.output ?? path.join(directory, 'salvaged.db');
        const result = await run({
          disk,
          output,
          // The paths of Mesos volumes are longer than a socket path may be.
          scratchDirectory: path.join(directory, 'scratch'.repeat(30)),
          etcd: { program: binary.path, env: { PATH: process.env['PATH'] ?? '' }, quotaBytes: QUOTA_BYTES },
          processes: createProcesses(),
          clock,
          signal: soon(),
          ...options,
        });
        return { ...result, output, backend: await backendAt(output) };
      },
    });
  } finally {
    await killAll(started);
    await rm(directory, { recursive: true, force: true });
  }
}

export async function killAll(members: readonly BareEtcd[]): Promise<void> {
  await Promise.all(members.map(async (member) => await member.stop('SIGKILL')));
}

async function startEtcd(
  binary: EtcdBinary,
  member: BareMember,
  {
    cluster,
    flags,
    started,
  }: { cluster: readonly BareMember[]; flags: readonly string[]; started: BareEtcd[] },
): Promise<BareEtcd> {
  const lines: string[] = [];
  const args = etcdArguments({
    ...member,
    version: binary.version,
    listenPeerUrls: [member.peerUrl],
    listenClientUrls: [member.clientUrl],
    state: 'existing',
    token: 'bare',
    initialCluster: cluster,
    unchecked: true,
    options: {
      heartbeatIntervalMs: 20,
      electionTimeoutMs: 200,
      quotaBytes: QUOTA_BYTES,
      snapshotCount: 10_000,
    },
  });
  const running = await createProcesses().start({
    command: binary.path,
    args: [...args, ...flags],
    cwd: tmpdir(),
    env: {},
    onLine: (line) => lines.push(line),
  });
  let hasExited = false;
  void running.exit.then(() => {
    hasExited = true;
  });
  const client = createEtcdClient({ url: member.clientUrl }, clock);
  const keys = createKvClient({ url: member.clientUrl }, clock);
  const etcd: BareEtcd = {
    ...member,
    client,
    keys,
    lines,
    post: async (route, body, token) => {
      const response = await fetch(`${member.clientUrl}/v3/${route}`, {
        method: 'POST',
        headers: token === undefined ? {} : { authorization: token },
        body: JSON.stringify(body),
        signal: soon(),
      });
      if (!response.ok) throw new Error(`${route}: ${await response.text()}`);
      return (await response.json()) as Record<string, unknown>;
    },
    stop: async (signal) => {
      running.signal(signal);
      await running.exit;
      client.close();
      keys.close();
    },
  };
  started.push(etcd);
  await until(`${member.name} serves clients`, 60_000, () => {
    if (hasExited) throw new GiveUp(`${member.name} exited:\n${lines.slice(-30).join('\n')}`);
    return lines.some((line) => line.includes('serving client traffic'));
  });
  return etcd;
}
