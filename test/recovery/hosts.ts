import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import type { Trial } from '../production/trial.ts';

type Action = (...seats: readonly Seat[]) => Promise<void>;

/** What can happen to the hosts of members. */
export interface Hosts {
  /** Kills every process on the hosts. Their disks are kept. */
  readonly powerOff: Action;
  readonly powerOn: Action;
  readonly markGone: Action;
  /** Starts the hosts again with empty disks, so that their agents get new IDs. */
  readonly reinstall: Action;
  /** Marks hosts that are off as gone, and reinstalls them. */
  readonly replace: Action;
  /** Pauses the agent, the supervisor and etcd, as if the virtual machine were suspended. */
  freeze(seat: Seat): void;
  thaw(seat: Seat): void;
  etcdPids(...seats: readonly Seat[]): readonly number[];
  signalEtcd(signal: NodeJS.Signals, ...seats: readonly Seat[]): void;
  signalSupervisor(signal: NodeJS.Signals, seat: Seat): void;
}

export function hostsOf({ mesos, agentOf, record, directory }: Trial): Hosts {
  const onEach =
    (act: (agent: number) => Promise<void>): Action =>
    async (...seats) => {
      await Promise.all(seats.map((seat) => act(agentOf(seat))));
    };
  // The record may be lost while a host is frozen.
  let cluster: ClusterRecord['cluster'] | undefined;
  const hosts: Hosts = {
    powerOff: async (...seats) => {
      // Killing a host takes a moment. Pause first, so that its agent cannot report the death of a task.
      for (const seat of seats) mesos.stopAgent(agentOf(seat));
      hosts.signalEtcd('SIGSTOP', ...seats);
      await onEach(mesos.killHost)(...seats);
    },
    powerOn: onEach(mesos.restartAgent),
    markGone: onEach(mesos.markGone),
    reinstall: onEach(mesos.rebuildAgent),
    replace: async (...seats) => {
      await hosts.markGone(...seats);
      await hosts.reinstall(...seats);
    },
    freeze: (seat) => {
      mesos.stopAgent(agentOf(seat));
      hosts.signalSupervisor('SIGSTOP', seat);
      hosts.signalEtcd('SIGSTOP', seat);
    },
    thaw: (seat) => {
      hosts.signalEtcd('SIGCONT', seat);
      hosts.signalSupervisor('SIGCONT', seat);
      mesos.resumeAgent(agentOf(seat));
    },
    etcdPids: (...seats) => {
      if (existsSync(join(stateOf(directory), 'record'))) cluster = record().cluster;
      return etcdProcesses(cluster ?? record().cluster)
        .filter(({ seat }) => seats.some(({ id }) => id === seat))
        .map(({ pid }) => pid);
    },
    signalEtcd: (signal, ...seats) => {
      for (const pid of hosts.etcdPids(...seats)) process.kill(pid, signal);
    },
    signalSupervisor: (signal, seat) => {
      const pid = mesos.tasks(agentOf(seat)).find(({ taskId }) => taskId === seat.task)?.taskPid;
      process.kill(pid ?? Number.NaN, signal);
    },
  };
  return hosts;
}
