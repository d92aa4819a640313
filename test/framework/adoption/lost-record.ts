import { adoptedInstead, firstStart } from '../../../src/framework/adoption/first-start.ts';
import type { OldNode } from '../../../src/framework/adoption/old-cluster.ts';
import type { SchedulerConfig } from '../../../src/framework/config.ts';
import { ownershipOf, reservationLabels, taskLabels } from '../../../src/framework/mesos/labels.ts';
import { frameworkLabels } from '../../../src/framework/mesos/registration.ts';
import { rangesOf } from '../../../src/framework/placement/resources.ts';
import { createFixedMasterSource } from '../../../src/mesos/master-source.ts';
import type { Resource, TaskState } from '../../../src/mesos/wire.ts';
import { peerUrlOf, supervisorUrlOf } from '../../../src/protocol/launch.ts';
import type { EtcdMember, MemberStatus, Probe } from '../../../src/protocol/member-status.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createFakeMaster, createFakeMembers, status } from '../fake-master.ts';
import { CONFIG, ROLE, seat } from '../fixtures.ts';

export const seats: readonly Seat[] = [0, 1, 2].map((at) =>
  seat({
    id: `etcd-${at}-seat`,
    slot: `etcd-${at}`,
    agentId: `S${at + 1}`,
    hostname: `agent-${at + 1}`,
    host: `10.0.0.${at + 1}`,
    agentAddress: `10.0.0.${at + 1}:5051`,
    volumeId: `etcd-${at}-seat`,
    task: `etcd-${at}__one`,
  }),
);

export function reservationOf(one: Seat, cluster: string): readonly Resource[] {
  const labels = reservationLabels(ownershipOf(one, { framework: 'etcd', cluster, epoch: 1 }), one);
  const reservations = [{ type: 'DYNAMIC', role: ROLE, labels } as const];
  const scalar = (name: string, value: number, more = {}): Resource => ({
    name,
    type: 'SCALAR',
    scalar: { value },
    reservations,
    ...more,
  });
  const { cpus, memMb, diskMb } = one.resources;
  const volume = { persistence: { id: one.volumeId }, volume: { mode: 'RW', container_path: 'etcd-volume' } };
  return [
    scalar('cpus', cpus + (one.nameShare?.cpus ?? 0)),
    scalar('mem', memMb + (one.nameShare?.memMb ?? 0)),
    scalar('disk', diskMb, { disk: volume }),
    ...(one.wal === null
      ? []
      : [
          scalar('disk', one.wal.diskMb, {
            disk: {
              persistence: { id: one.wal.volumeId },
              volume: { mode: 'RW', container_path: 'etcd-wal' },
            },
          }),
        ]),
    {
      name: 'ports',
      type: 'RANGES',
      ranges: { range: rangesOf(Object.values(one.ports)) },
      reservations,
    },
  ];
}

export function agents(on: readonly Seat[], cluster = 'cluster-1') {
  return on.map((one) => ({
    agent_info: { id: { value: one.agentId }, hostname: one.hostname, port: 5051 },
    active: true,
    version: '1.11.0',
    pid: `slave(1)@${one.agentAddress}`,
    total_resources: reservationOf(one, cluster),
  }));
}

export const task = (one: Seat, state: TaskState = 'TASK_RUNNING', frameworkId = 'framework-1') => ({
  name: 'etcd-server',
  task_id: { value: one.task },
  framework_id: { value: frameworkId },
  agent_id: { value: one.agentId },
  state,
  labels: taskLabels(ownershipOf(one, { framework: 'etcd', cluster: 'cluster-1', epoch: 1 }), one),
  statuses: [{ task_id: { value: one.task }, state, source: 'SOURCE_EXECUTOR' }],
});

export const framework = (changes: object = {}) => ({
  framework_info: {
    user: 'root',
    name: 'etcd',
    id: { value: 'framework-1' },
    roles: [ROLE],
    labels: frameworkLabels('cluster-1'),
  },
  active: false,
  connected: false,
  ...changes,
});

const listed: readonly EtcdMember[] = seats.map((one, at) => ({
  id: `a${at}`,
  name: one.slot,
  peerUrls: [peerUrlOf(one)],
  clientUrls: [],
  isLearner: false,
}));

export function probe(changes: Partial<Probe> = {}): Probe {
  return {
    ageMs: 0,
    version: '3.6.1',
    clusterVersion: '3.6.0',
    clusterId: 'c1',
    memberId: 'a0',
    leaderId: 'a0',
    isLearner: false,
    raftTerm: '2',
    raftIndex: '9',
    raftAppliedIndex: '9',
    revision: '5',
    dbSizeBytes: 1,
    dbSizeInUseBytes: 1,
    errors: [],
    storageVersion: null,
    downgradeTo: null,
    alarms: [],
    confirmedMembers: [...listed],
    localMembers: [...listed],
    ...changes,
  };
}

export const identity = {
  epoch: 1,
  attempt: 2,
  token: 'token-2',
  started: true,
  clusterId: 'c1',
  memberId: null,
};

export function serving(one: Seat, changes: Partial<MemberStatus> = {}): MemberStatus {
  return status({
    slot: one.slot,
    seat: one.id,
    task: one.task,
    phase: 'running',
    fence: { epoch: 1, generation: 7 },
    identity,
    floor: { term: '2', index: '9' },
    probe: probe(),
    ...changes,
  });
}

export function world(oldNodes: readonly OldNode[] = []) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const master = createFakeMaster();
  const members = createFakeMembers(clock.sleep);
  let ids = 0;
  const ports = {
    transport: master.transport,
    masters: createFixedMasterSource('http://master:5050'),
    clock,
    ids: {
      uuid: () => {
        ids += 1;
        return `id-${ids}`;
      },
    },
    members,
    orderKey: createOrderKey().key,
    findOldNodes: () => Promise.resolve(oldNodes),
  };
  const found = (facts: { agents?: object; tasks?: object; frameworks?: object }) => {
    master.answer('GET_FRAMEWORKS', facts.frameworks ?? { frameworks: [framework()] });
    master.answer('GET_AGENTS', facts.agents ?? { agents: agents(seats) });
    master.answer('GET_TASKS', facts.tasks ?? { tasks: seats.map((one) => task(one)) });
  };
  /** Runs `firstStart` to completion. */
  const run = async (changes: Partial<SchedulerConfig> = {}) => {
    const outcome = firstStart(
      { config: { ...CONFIG, ...changes }, ports, log: silentLogger },
      new AbortController().signal,
    ).then(
      (result) => ({ result, error: null }),
      (error: unknown) => ({ result: null, error: error as { code: string; message: string } }),
    );
    return await clock.during(outcome, 400_000);
  };
  /** Returns the record that replaces the stored record, or `null` if the stored record is kept. */
  const runWith = async (stored: ClusterRecord, changes: Partial<SchedulerConfig> = {}) => {
    const input = { config: { ...CONFIG, ...changes }, ports, log: silentLogger };
    return await clock.during(adoptedInstead(input, stored, new AbortController().signal), 400_000);
  };
  const serve = (running: readonly Seat[], changes: Partial<MemberStatus> = {}) => {
    for (const one of running) members.statuses.set(supervisorUrlOf(one), serving(one, changes));
  };
  return { clock, ports, master, members, found, run, runWith, serve };
}

export const nothing = { agents: {}, tasks: {}, frameworks: {} };
