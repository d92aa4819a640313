import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { KvClient } from '../../src/etcd/port.ts';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import {
  etcdProcesses,
  readRecord,
  reservationsOfMaster,
  reservedResourcesOf,
  tasksOfMaster,
  votersOf,
} from '../e2e/etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from '../e2e/scheduler-process.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { endpointAt } from '../member-access.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';
import { mesosDnsRecords } from './mesos-dns.ts';

/** Three frameworks share three agents. Each has its own role, reservations, ports, members and DNS names. */

const FRAMEWORKS = ['etcd', 'events', '/prod/k8s-a/etcd'] as const;
const DOMAINS = ['etcd.mesos', 'events.mesos', 'prodk8s-aetcd.mesos'] as const;
const SIZE = 3;
const HEALTHY_MS_MAX = 300_000;
const RESPONSE_MS_MAX = 5_000;

let directory = '';
let cluster: LocalCluster;
let cleanups: (() => Promise<unknown>)[] = [];
const transport = createHttpTransport();

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-three-'));
  cluster = await startMesos({
    directory: join(directory, 'mesos'),
    agents: smallAgents(agentNames(SIZE, '.example')),
  });
  cleanups = [() => transport.close(), () => cluster.close()];
});
afterEach(async ({ task }) => {
  for (const cleanup of cleanups.toReversed()) await cleanup();
  if (task.result?.state === 'fail') console.log(`the files of the failed test are in ${directory}`);
  else rmSync(directory, { recursive: true, force: true });
});

const directoryOf = (at: number): string => join(directory, `scheduler-${at}`);
const recordOf = (at: number): ClusterRecord => readRecord(stateOf(directoryOf(at)));

function start(name: string, at: number): SchedulerProcess {
  const scheduler = startScheduler({
    masterUrl: cluster.masterUrl,
    directory: directoryOf(at),
    args: [
      ...['--framework-name', name, '--cluster-size', String(SIZE), '--artifact', 'checkout'],
      ...['--cpus', '0.1', '--mem', '256', '--disk', '1024'],
    ],
  });
  cleanups.push(() => scheduler.stop());
  return scheduler;
}

async function awaitHealthyCluster(scheduler: SchedulerProcess): Promise<PublishedView> {
  return await until('every member has a DNS name and offers are suppressed', HEALTHY_MS_MAX, async () => {
    const view = await scheduler.view();
    const membersWithName = view.members.filter(({ nameTask }) => nameTask?.mesosState === 'TASK_RUNNING');
    return (
      view.health.state === 'healthy' && membersWithName.length === SIZE && view.mesos.suppressed && view
    );
  });
}

/** The parts of a cluster's record that must not change while other frameworks are removed or added. */
const unchangedParts = (record: ClusterRecord): unknown => ({
  cluster: record.cluster,
  epoch: record.epoch,
  seats: record.seats.map(({ id, task, nameTask, agentId, ports }) => ({
    id,
    task,
    nameTask,
    agentId,
    ports,
  })),
});

it('three frameworks share three agents, and one is torn down and restored without affecting the others', {
  timeout: 900_000,
}, async () => {
  const schedulers = FRAMEWORKS.map(start);
  await Promise.all(schedulers.map(awaitHealthyCluster));
  const records = FRAMEWORKS.map((_, at) => recordOf(at));

  for (const record of records) {
    expect(new Set(record.seats.map(({ agentId }) => agentId)).size).toBe(SIZE);
    expect((await votersOf(record)).size).toBe(SIZE);
  }
  const ports = records.flatMap(({ seats }) => seats.flatMap((seat) => Object.values(seat.ports)));
  expect(new Set(ports).size).toBe(ports.length);
  await expectReservations(records);
  expect(await rolesOfReservations()).toEqual(['etcd-role', 'events-role', 'prod__k8s-a__etcd-role']);
  for (const [at, record] of records.entries()) await put(record, FRAMEWORKS[at] ?? '');
  for (const [at, record] of records.entries()) expect(await keysOf(record)).toEqual([FRAMEWORKS[at]]);
  for (const [at, record] of records.entries())
    expect(await clientPortsInDns(at)).toEqual(clientPortsOf(record));

  const [removed, ...others] = records as [ClusterRecord, ...ClusterRecord[]];
  await schedulers[0]?.stop();
  const response = await fetch(`${cluster.masterUrl}/api/v1`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ type: 'TEARDOWN', teardown: { framework_id: { value: removed.framework.id } } }),
  });
  expect(response.ok).toBe(true);
  await until(
    'the processes of the removed framework have exited',
    HEALTHY_MS_MAX,
    () => etcdProcesses(removed.cluster).length === 0,
  );
  await Promise.all(schedulers.slice(1).map(awaitHealthyCluster));

  expect([recordOf(1), recordOf(2)].map(unchangedParts)).toEqual(others.map(unchangedParts));
  const tasks = others.flatMap(({ seats }) => seats.flatMap((seat) => [seat.task, seat.nameTask?.task]));
  expect([...(await tasksOfMaster(cluster, transport)).keys()].toSorted()).toEqual(tasks.toSorted());
  // Mesos keeps the reservations and volumes of the removed framework.
  await expectReservations(records);
  expect(await clientPortsInDns(0)).toEqual([]);
  for (const [at, record] of others.entries()) {
    expect(await keysOf(record)).toEqual([FRAMEWORKS[at + 1]]);
    await put(record, 'after');
    expect(await clientPortsInDns(at + 1)).toEqual(clientPortsOf(record));
  }

  await awaitHealthyCluster(start(FRAMEWORKS[0], 0));
  expect(recordOf(0).epoch.clusterId).toBe(removed.epoch.clusterId);
  expect(await keysOf(recordOf(0))).toEqual([FRAMEWORKS[0]]);
  expect(await clientPortsInDns(0)).toEqual(clientPortsOf(removed));
  expect([recordOf(1), recordOf(2)].map(unchangedParts)).toEqual(others.map(unchangedParts));
});

async function expectReservations(records: readonly ClusterRecord[]): Promise<void> {
  const seats = records.flatMap((record) => record.seats);
  expect(Object.fromEntries(await reservationsOfMaster(cluster, transport))).toEqual(
    Object.fromEntries(seats.map((seat) => [seat.id, reservedResourcesOf(seat)])),
  );
}

async function rolesOfReservations(): Promise<readonly string[]> {
  const response = await fetch(`${cluster.masterUrl}/slaves`);
  const { slaves } = (await response.json()) as { slaves: { reserved_resources: Record<string, unknown> }[] };
  return [...new Set(slaves.flatMap((slave) => Object.keys(slave.reserved_resources)))].toSorted();
}

async function clientPortsInDns(at: number): Promise<readonly number[]> {
  const state: unknown = await (await fetch(`${cluster.masterUrl}/state`)).json();
  const services = mesosDnsRecords(state).srv.get(`_etcd-client-ssl._tcp.${DOMAINS[at]}`) ?? [];
  return services.map(({ port }) => port).toSorted((a, b) => a - b);
}

const clientPortsOf = (record: ClusterRecord): readonly number[] =>
  record.seats.map(({ ports }) => ports.client).toSorted((a, b) => a - b);

async function put(record: ClusterRecord, key: string): Promise<void> {
  await withClient(record, 0, (client) => client.put(key, 'here', AbortSignal.timeout(RESPONSE_MS_MAX)));
}

/** Lists the keys through a different member from the one that {@link put} writes to. */
async function keysOf(record: ClusterRecord): Promise<readonly string[]> {
  const found = await withClient(record, 1, (client) =>
    client.range('!', '~', 10, AbortSignal.timeout(RESPONSE_MS_MAX)),
  );
  return found.map(({ key }) => key);
}

async function withClient<T>(
  record: ClusterRecord,
  seat: number,
  request: (client: KvClient) => Promise<T>,
): Promise<T> {
  const chosen = record.seats[seat];
  if (chosen === undefined) throw new Error(`there is no seat ${seat}`);
  const client = createKvClient(endpointAt(clientUrlOf(chosen)), clock);
  try {
    return await request(client);
  } finally {
    client.close();
  }
}
