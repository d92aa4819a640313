import { ownerOf } from '../../src/framework/mesos/labels.ts';
import type { Resource } from '../../src/mesos/wire.ts';
import { archiverProblems } from './archive-checks.ts';
import type { Invariants } from './invariants.ts';
import type { ModelEtcd } from './model-etcd.ts';
import { recoveryLeftovers } from './recovery/leftovers.ts';
import type { SimMesos } from './sim-mesos.ts';
import type { SimSchedulers } from './sim-schedulers.ts';
import type { WorldBasics } from './world-basics.ts';
import type { HostControls } from './world-hosts.ts';
import type { WorldOperator } from './world-operator.ts';
import type { WorldSize } from './world-size.ts';
import type { WorldTasks } from './world-tasks.ts';

/** What is not settled yet. */
export interface ProblemControls {
  /** Lists all health problems and unfinished work. The list is empty once the cluster has settled. */
  problems(): readonly string[];
  /** Lists the service's remaining tasks, etcd processes, reservations and cluster record. */
  leftovers(): readonly string[];
}

export interface WorldProblemsNeeds {
  readonly invariants: Invariants;
  readonly etcd: ModelEtcd;
  readonly mesos: SimMesos;
  readonly tasks: WorldTasks;
  readonly schedulers: SimSchedulers;
  readonly size: WorldSize;
  readonly isGone: HostControls['isGone'];
  readonly isBehind: WorldOperator['isBehind'];
}

export function createWorldProblems(
  { hosts, state }: WorldBasics,
  { invariants, etcd, mesos, tasks, schedulers, size, isGone, isBehind }: WorldProblemsNeeds,
): ProblemControls {
  const { members, names } = tasks;

  const problems = (): readonly string[] => {
    const found = [...invariants.atRest()];
    const openSizeRequest = size.openRequest();
    if (openSizeRequest !== null) found.push(`the request for ${openSizeRequest} members got no response`);
    const record = state.record();
    if (record === null) return found;
    const seats = new Map(record.seats.map((seat) => [seat.id, seat]));
    const kept = new Set(
      record.leaving.flatMap(({ seat }) => (seat.lost?.cause === 'foreign-data' ? [seat.id] : [])),
    );
    for (const member of members) {
      if (!member.alive) continue;
      const seat = seats.get(member.launch.seat);
      if (seat?.task !== member.launch.task)
        found.push(`task ${member.launch.task} runs, but is not in the record`);
    }
    const named = new Set(record.seats.map((seat) => seat.nameTask?.task));
    const running = [...names].filter((name) => name.alive).map((name) => name.task);
    for (const task of running)
      if (!named.has(task)) found.push(`the name task ${task} runs, but is not in the record`);
    for (const seat of record.seats) {
      if (!running.includes(seat.nameTask?.task ?? '')) found.push(`${seat.slot} has no name task`);
    }
    for (const host of hosts) {
      if (isGone(host)) continue;
      for (const owner of mesos
        .agentAt(host)
        .reserved()
        .map((resource) => ownerOf(resource as Resource))) {
        if (owner !== null && !seats.has(owner.seat) && !kept.has(owner.seat))
          found.push(`${host} still has a reservation of the unknown seat ${owner.seat}`);
      }
    }
    const snapshot = schedulers.snapshot();
    if (record.rollout !== null || isBehind()) found.push('an update is not finished');
    found.push(...recoveryLeftovers(record, members));
    found.push(...archiverProblems(snapshot?.archive ?? null));
    if (snapshot?.mesos.subscribed !== true) found.push('the scheduler is not subscribed');
    // After an adoption, the record may be missing a seat, so the scheduler keeps inspecting offers for a while.
    const isAdopted = record.epoch.source.kind === 'adopted';
    if (snapshot?.mesos.suppressed !== true && !isAdopted)
      found.push('the scheduler has not suppressed offers');
    for (const blocked of (snapshot?.blocked ?? []).filter(({ code }) => code !== 'foreign-volume'))
      found.push(`blocked: ${blocked.code}: ${blocked.message}`);
    return [...new Set(found)];
  };

  const leftovers = (): readonly string[] => [
    ...(state.record() === null ? [] : ['the record']),
    ...[...members].filter((member) => member.alive).map((member) => `task ${member.launch.task}`),
    ...[...etcd.running].map((process) => `etcd ${process.data.memberId} on ${process.host}`),
    ...hosts.flatMap((host) =>
      isGone(host)
        ? []
        : mesos
            .agentAt(host)
            .reserved()
            .map((resource) => `${host}: reserved ${resource.name}`),
    ),
  ];

  return { problems, leftovers };
}
