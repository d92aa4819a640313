import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Processes, RunningProcess } from '../../src/base/ports.ts';
import { etcdArguments } from '../../src/etcd/arguments.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import type { AlarmName, EtcdClient } from '../../src/etcd/port.ts';
import { parseEtcdVersion } from '../../src/protocol/etcd-versions.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { createProcesses } from '../../src/runtime/machine/processes.ts';
import { createModelEtcd, silentObserver } from '../sim/model-etcd.ts';
import { createChance } from '../sim/prng.ts';
import { freePorts, until } from '../wait.ts';
import type { EtcdBinary } from './binaries.ts';
import { createKvClient } from './kv-client.ts';

/** An etcd process that a test runs without a supervisor. */
export interface PlainEtcd {
  readonly name: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
  readonly client: EtcdClient;
  readonly keys: PlainKeys;
  readonly process: RunningProcess;
  /** Monotonic time. */
  readonly startedAtMs: number;
  readonly lines: readonly string[];
}
/** Lets a test write keys like a client, and raise alarms like a member that has detected corruption. */
export interface PlainKeys {
  put(key: string, value: string, signal: AbortSignal): Promise<unknown>;
  raiseAlarm(memberId: string, alarm: AlarmName, signal: AbortSignal): Promise<void>;
}
export interface PlainCluster {
  readonly members: readonly PlainEtcd[];
  /** Starts a new member. The member must already be in etcd's member list. */
  join(name: string, ports: { peer: number; client: number }): Promise<PlainEtcd>;
  /** Restarts a terminated member with its existing data. */
  restart(member: PlainEtcd): Promise<PlainEtcd>;
  /** Stops all members and deletes their data. */
  close(): Promise<void>;
}

/** Starts and connects to etcd processes, which are either real or simulated in real time. */
interface EtcdProvider {
  readonly binary: EtcdBinary;
  readonly processes: Processes;
  readonly connect: (url: string) => EtcdClient;
  readonly keys: (url: string) => PlainKeys & { close(): void };
}

const QUOTA_BYTES = 2 ** 28;

const LOOPBACK = '127.0.0.1';
const clock = createSystemClock();

export async function startPlainCluster(
  binary: EtcdBinary,
  size: number,
  quotaBytes = QUOTA_BYTES,
): Promise<PlainCluster> {
  const connect = (url: string) => createEtcdClient({ url }, clock);
  const keys = (url: string) => ({ ...createKvClient({ url }, clock), raiseAlarm: alarmRaiser(url) });
  return await startCluster({ binary, processes: createProcesses(), connect, keys }, size, quotaBytes);
}

/** Raises alarms through etcd's JSON gateway, because our own clients have no such call. */
function alarmRaiser(url: string): PlainKeys['raiseAlarm'] {
  return async (memberId, alarm, signal) => {
    const body = { action: 'ACTIVATE', memberID: BigInt(`0x${memberId}`).toString(), alarm };
    const response = await fetch(`${url}/v3/maintenance/alarm`, {
      method: 'POST',
      body: JSON.stringify(body),
      signal,
    });
    if (!response.ok) throw new Error(`raising an alarm: ${response.status} ${await response.text()}`);
  };
}

/** Starts the simulation's model of etcd on one host without faults, in real time. */
export async function startModelCluster(size: number, quotaBytes = QUOTA_BYTES): Promise<PlainCluster> {
  const etcd = createModelEtcd({
    clock,
    random: createChance(1).stream('etcd'),
    reachable: () => true,
    latencyMs: () => 0.1,
    observer: silentObserver,
  });
  const world: EtcdProvider = {
    binary: { path: 'etcd', version: parseEtcdVersion('etcd Version: 3.5.29') },
    processes: etcd.processes(LOOPBACK),
    connect: (url) => etcd.connect(LOOPBACK, url),
    keys: (url) => etcd.connect(LOOPBACK, url),
  };
  return await startCluster(world, size, quotaBytes);
}

async function startCluster(
  { binary, processes, connect, keys: keysAt }: EtcdProvider,
  size: number,
  quotaBytes: number,
): Promise<PlainCluster> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-plain-'));
  const ports = await freePorts(size * 2);
  const members: PlainEtcd[] = [];
  const opened: { close(): void }[] = [];
  const urlOf = (port: number | undefined) => `http://${LOOPBACK}:${port}`;

  const start = async (
    name: string,
    ports: { peer: number; client: number },
    initialCluster: readonly { name: string; peerUrl: string }[],
    state: 'new' | 'existing',
  ): Promise<PlainEtcd> => {
    const lines: string[] = [];
    const [peerUrl, clientUrl] = [urlOf(ports.peer), urlOf(ports.client)];
    const startedAtMs = clock.monotonicMs();
    const process = await processes.start({
      command: binary.path,
      args: etcdArguments({
        version: binary.version,
        name,
        dataDirectory: join(directory, name),
        logDirectory: null,
        listenPeerUrls: [peerUrl],
        listenClientUrls: [clientUrl],
        peerUrl,
        clientUrl,
        state,
        token: 'plain',
        initialCluster,
        options: {
          heartbeatIntervalMs: 50,
          electionTimeoutMs: 500,
          quotaBytes,
          snapshotCount: 10_000,
        },
      }),
      cwd: directory,
      env: {},
      onLine: (line) => lines.push(line),
    });
    const client = connect(clientUrl);
    const keys = keysAt(clientUrl);
    const member = { name, peerUrl, clientUrl, client, keys, process, startedAtMs, lines };
    opened.push(keys);
    members.push(member);
    return member;
  };

  const initial = Array.from({ length: size }, (_, index) => ({
    name: `m${index}`,
    peerUrl: urlOf(ports[index * 2]),
  }));
  for (const [index, { name }] of initial.entries()) {
    await start(name, { peer: ports[index * 2] ?? 0, client: ports[index * 2 + 1] ?? 0 }, initial, 'new');
  }
  return {
    members,
    join: async (name, at) => {
      const listed = (await members[0]?.client.members(AbortSignal.timeout(2000))) ?? [];
      const all = listed.flatMap(({ id, name: known, peerUrls }) =>
        peerUrls.map((peerUrl) => ({ name: known === '' ? name : `${known}-${id}`, peerUrl })),
      );
      return await start(name, at, all, 'existing');
    },
    restart: async ({ name, peerUrl, clientUrl }) => {
      const at = { peer: Number(new URL(peerUrl).port), client: Number(new URL(clientUrl).port) };
      return await start(name, at, [{ name, peerUrl }], 'existing');
    },
    async close() {
      for (const keys of opened) keys.close();
      for (const { client, process } of members) {
        client.close();
        process.signal('SIGKILL');
      }
      await Promise.all(members.map(({ process }) => process.exit));
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Waits until every member reports a leader. Returns the status of each member, in order. */
export async function awaitLeader(cluster: PlainCluster) {
  return await Promise.all(
    cluster.members.map(
      async ({ name, client }) =>
        await until(`${name} reports a leader`, 20_000, async () => {
          const status = await client.status(AbortSignal.timeout(1000));
          return status.leaderId === null ? null : status;
        }),
    ),
  );
}
