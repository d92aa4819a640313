import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { withDeadline } from '../../src/base/deadline.ts';
import type { HttpTransport } from '../../src/base/ports.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import type { EtcdClient } from '../../src/etcd/port.ts';
import { ownerOf } from '../../src/framework/mesos/labels.ts';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { readProcessTable } from '../../src/local/containers/process-table.ts';
import type { MasterHeaders } from '../../src/mesos/credentials.ts';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import { createOperatorClient } from '../../src/mesos/operator-client.ts';
import type { Resource } from '../../src/mesos/wire.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { EtcdMember } from '../../src/protocol/member-status.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { parseRecord } from '../../src/protocol/record/stored-record.ts';
import { decodeStateFile } from '../../src/runtime/state/state-header.ts';
import { endpointAt, keyFileOf } from '../member-access.ts';
import { clock } from '../wait.ts';

/*
 * These functions inspect a cluster without querying its scheduler. They read the cluster record on disk, etcd's member
 * list, the master's state and the local process table.
 */

const RESPONSE_MS_MAX = 3_000;
const NEVER = new AbortController().signal;

export function readRecord(stateDirectory: string): ClusterRecord {
  const path = join(stateDirectory, 'record');
  return parseRecord(decodeStateFile(readFileSync(path), path).bytes);
}

/** Fetches the member list from `url` after confirming the quorum with a linearizable read. */
export async function listMembers(url: string): Promise<readonly EtcdMember[]> {
  const client = createEtcdClient(endpointAt(url), clock);
  return await confirmedMembers(client).finally(client.close);
}

export async function confirmedMembers(client: EtcdClient): Promise<readonly EtcdMember[]> {
  return await withDeadline(clock, RESPONSE_MS_MAX, NEVER, async (signal) => {
    await client.confirmQuorum(signal);
    return await client.members(signal);
  });
}

/** Returns the leader ID reported by the member at `url`. */
export async function leaderId(url: string): Promise<string | null> {
  const client = createEtcdClient(endpointAt(url), clock);
  try {
    return await withDeadline(clock, RESPONSE_MS_MAX, NEVER, async (signal) => {
      return (await client.status(signal)).leaderId;
    });
  } finally {
    client.close();
  }
}

/** Returns each slot's member ID. Throws if a slot has no voter or if etcd lists unexpected members. */
export async function votersOf(record: ClusterRecord): Promise<ReadonlyMap<string, string>> {
  const voters = new Map<string, string>();
  for (const seat of record.seats) {
    const members = await listMembers(clientUrlOf(seat));
    const matching = members.filter(({ clientUrls }) => clientUrls.includes(clientUrlOf(seat)));
    const [member] = matching;
    if (matching.length !== 1 || member === undefined || member.isLearner || member.name === '') {
      throw new Error(`${seat.slot} is not a voter: ${JSON.stringify(members)}`);
    }
    if (members.length !== record.seats.length) {
      throw new Error(`${members.length} members are listed: ${JSON.stringify(members)}`);
    }
    voters.set(seat.slot, member.id);
  }
  if (voters.size !== record.size) throw new Error(`${voters.size} of ${record.size} slots have a voter`);
  return voters;
}

/** Returns the PIDs of the local processes that belong to the cluster's tasks, keyed by task ID. */
export function taskProcesses(cluster: string): ReadonlyMap<string, readonly number[]> {
  const found = new Map<string, number[]>();
  for (const pid of readProcessTable().keys()) {
    const environment = environmentOf(pid);
    if (environment.get('ETCD_MESOS_LAUNCH')?.includes(`"cluster":"${cluster}"`) !== true) continue;
    const task = environment.get('ETCD_MESOS_TASK') ?? '';
    found.set(task, [...(found.get(task) ?? []), pid]);
  }
  return found;
}

/** Returns the PID and seat ID of each local etcd process that belongs to the cluster. */
export function etcdProcesses(cluster: string): readonly { readonly pid: number; readonly seat: string }[] {
  return [...readProcessTable().keys()].flatMap((pid) => {
    const [owner, seat] = environmentOf(pid).get('MEMBER_OF_ETCD_MESOS')?.split('/') ?? [];
    return owner === cluster && seat !== undefined ? [{ pid, seat }] : [];
  });
}

/** The plain keys of a cluster's running members, in PEM. */
export function memberKeysOf(cluster: string): readonly string[] {
  return etcdProcesses(cluster).map(({ pid }) => readFileSync(keyFileOf(pid), 'utf8'));
}

function environmentOf(pid: number): ReadonlyMap<string, string> {
  try {
    const lines = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0');
    return new Map(
      lines.map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
    );
  } catch {
    return new Map();
  }
}

/** Resources that a seat reserves on an agent. */
export interface ReservedResources {
  readonly agentId: string;
  readonly cpus: number;
  readonly memMb: number;
  readonly diskMb: number;
  readonly ports: readonly number[];
  readonly volumes: readonly string[];
}

export function reservedResourcesOf(seat: Seat): ReservedResources {
  const { agentId, ports, resources, nameShare, volumeId, wal } = seat;
  const { cpus, memMb, diskMb } = resources;
  return {
    agentId,
    cpus: Math.round((cpus + (nameShare?.cpus ?? 0)) * 1000) / 1000,
    memMb: memMb + (nameShare?.memMb ?? 0),
    diskMb: diskMb + (wal?.diskMb ?? 0),
    ports: Object.values(ports).toSorted((a, b) => a - b),
    volumes: wal === null ? [volumeId] : [volumeId, wal.volumeId].toSorted(),
  };
}

/** Fetches the non-terminal tasks from the master, keyed by task ID. */
export async function tasksOfMaster(cluster: LocalCluster, transport: HttpTransport) {
  const { tasks, unreachable_tasks } = await operator(cluster, transport).getTasks(NEVER);
  return new Map(
    [...tasks, ...unreachable_tasks].map((task) => [
      task.task_id.value,
      { state: task.state, agentId: task.agent_id.value, frameworkId: task.framework_id.value },
    ]),
  );
}

/** Fetches the reserved resources of all agents from the master, keyed by seat ID. */
export async function reservationsOfMaster(
  cluster: LocalCluster,
  transport: HttpTransport,
  masterHeaders?: MasterHeaders,
): Promise<ReadonlyMap<string, ReservedResources>> {
  const { agents } = await operator(cluster, transport, masterHeaders).getAgents(NEVER);
  const found = new Map<string, ReservedResources>();
  for (const { agent_info, total_resources } of agents) {
    for (const resource of total_resources ?? []) {
      if (resource.reservations?.at(-1)?.type !== 'DYNAMIC') continue;
      const seat = ownerOf(resource)?.seat ?? 'no owner';
      found.set(seat, addResource(found.get(seat) ?? noResources(agent_info.id.value), resource));
    }
  }
  return found;
}

const noResources = (agentId: string): ReservedResources => ({
  agentId,
  cpus: 0,
  memMb: 0,
  diskMb: 0,
  ports: [],
  volumes: [],
});

function addResource(reserved: ReservedResources, resource: Resource): ReservedResources {
  const amount = Math.round((resource.scalar?.value ?? 0) * 1000) / 1000;
  switch (resource.name) {
    case 'cpus':
      return { ...reserved, cpus: reserved.cpus + amount };
    case 'mem':
      return { ...reserved, memMb: reserved.memMb + amount };
    case 'disk': {
      const volume = resource.disk?.persistence?.id;
      const volumes = volume === undefined ? reserved.volumes : [...reserved.volumes, volume].toSorted();
      return { ...reserved, diskMb: reserved.diskMb + amount, volumes };
    }
    case 'ports': {
      const ports = (resource.ranges?.range ?? []).flatMap(({ begin, end }) =>
        Array.from({ length: end - begin + 1 }, (_, at) => begin + at),
      );
      return { ...reserved, ports: [...reserved.ports, ...ports].toSorted((a, b) => a - b) };
    }
    default:
      throw new Error(`unexpected reservation of ${resource.name}`);
  }
}

function operator(cluster: LocalCluster, transport: HttpTransport, masterHeaders?: MasterHeaders) {
  return createOperatorClient({
    ...(masterHeaders === undefined ? {} : { masterHeaders }),
    transport,
    clock,
    masters: createFixedMasterSource(cluster.masterUrls.join(',')),
  });
}
