import { rot } from './model-corruption.ts';
import {
  createModelEtcd,
  type EtcdObserver,
  type EtcdProcess,
  type ModelEtcd,
  type RequiresUser,
} from './model-etcd.ts';
import type { DataDirectory } from './model-raft.ts';
import { createSimDisk, isOnTrial, type SimDisk } from './sim-disk.ts';
import { type SimMesosDisk, WORK_DIRECTORY } from './sim-mesos.ts';
import type { Story } from './story.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldChecks } from './world-checks.ts';

/** The etcd processes and their data. */
export interface EtcdControls {
  readonly etcd: ModelEtcd;
  /** The running members with their hosts. */
  etcds(): readonly string[];
  /** An operator enables or disables etcd's authentication. */
  requireUser(when: RequiresUser): void;
  killEtcd(host: string): void;
  dataOn(host: string): readonly DataDirectory[];
  /** Corrupts the data of this host's member. Returns the member ID, or `null` if the host has no member. */
  damage(host: string): string | null;
  /** Copies the host's disk. To restore the copy, call the returned function while the host is powered off. */
  copyDisk(host: string): () => void;
  /** Deletes etcd's data directories on this host. The host must be powered off. */
  loseData(host: string): void;
  /** Sets whether intact data appears corrupt to the supervisors on this host. */
  suspectData(host: string, suspect: boolean): void;
  /** Adds `byMs` of latency to every write to this host's disk. */
  slowDisk(host: string, byMs: number): void;
}

export interface WorldEtcd {
  readonly controls: EtcdControls;
  readonly model: ModelEtcd;
  readonly disk: SimDisk;
  /** The disk as the agents use it. */
  readonly volumes: SimMesosDisk;
  processesOn(host: string): readonly EtcdProcess[];
  listens(host: string, port: number): boolean;
}

export function createWorldEtcd(
  { options, chance, clock, story, network, tls }: WorldBasics,
  { invariants, epochs, lastWrites, etcdObserver }: WorldChecks,
): WorldEtcd {
  const slowDisks = new Map<string, number>();
  const etcd = createModelEtcd({
    clock,
    random: chance.stream('etcd'),
    reachable: network.reachable,
    latencyMs: network.latencyMs,
    tls,
    logsRefusedHash: options.logsRefusedHash,
    logsSnapshots: options.logsSnapshots,
    diskMs: (host) => slowDisks.get(host) ?? 0,
    onAcknowledged: (node, key) => epochs.acknowledged(node, key),
    observer: withStory(withoutTrials(etcdObserver), story),
  });
  network.onChange(etcd.networkChanged);
  const disk = createSimDisk(etcd, {
    ...epochs.founding,
    deleting: (host, data) => epochs.deleting(host, data),
  });
  const processesOn = (host: string): EtcdProcess[] =>
    [...etcd.running].filter((process) => process.host === host);

  return {
    controls: {
      etcd,
      etcds: () => [...etcd.running].map(({ data, host }) => `${data.memberId} on ${host}`),
      requireUser: (when) => {
        story.add('operator', `makes etcd require a user: ${when}`);
        etcd.requireUser(when);
        epochs.hasAuthentication = when !== 'no';
      },
      killEtcd: (host) => {
        for (const process of processesOn(host)) process.kill('SIGKILL');
      },
      dataOn: (host) => etcd.dataUnder(host, WORK_DIRECTORY),
      damage: (host) => {
        const process = processesOn(host).find(({ node }) => node !== null);
        if (process === undefined) return null;
        rot(process.data.store, host);
        return process.data.memberId;
      },
      copyDisk: (host) => disk.copyOf(host, WORK_DIRECTORY),
      loseData: (host) => disk.loseData(host, WORK_DIRECTORY),
      suspectData: (host, suspect) => disk.setSuspect(host, WORK_DIRECTORY, suspect),
      slowDisk: (host, byMs) => slowDisks.set(host, byMs),
    },
    model: etcd,
    disk,
    volumes: {
      create: disk.create,
      remove: (host, path) => {
        story.add(host, `volume ${path.split('/').at(-1)} is destroyed`);
        invariants.removingVolume(host, path);
        for (const data of etcd.dataUnder(host, path)) {
          epochs.deleting(host, data);
          lastWrites.destroying(data);
        }
        disk.remove(host, path);
      },
    },
    processesOn,
    listens: (host, port) =>
      [...etcd.running].some(
        (process) => process.host === host && process.serving && process.commandLine.clientPort === port,
      ),
  };
}

/** The rules of an epoch do not hold for the cluster of a rehearsal. move-checks.ts has those that do. */
function withoutTrials(observer: EtcdObserver): EtcdObserver {
  const trials = new WeakSet<DataDirectory>();
  return {
    ...observer,
    started: (process) => (isOnTrial(process) ? trials.add(process.data) : observer.started(process)),
    committed: (leader, entry) => trials.has(leader.data) || observer.committed(leader, entry),
    elected: (leader) => trials.has(leader.data) || observer.elected(leader),
  };
}

/** Wraps the observer so that notable etcd events are also written to the event log. */
function withStory(observer: EtcdObserver, story: Story): EtcdObserver {
  const name = (process: EtcdProcess) => `etcd ${process.host.split('.').at(-1)}`;
  return {
    started: (process) => {
      story.add(name(process), `starts (${process.mode}) as ${process.data.memberId}`);
      observer.started(process);
    },
    exited: (process, exit) => {
      story.add(name(process), `exits with ${exit.signal ?? exit.code}`);
      observer.exited(process, exit);
    },
    removed: observer.removed,
    committed: (leader, entry) => {
      const { payload } = entry;
      if (payload.kind === 'add' || payload.kind === 'promote' || payload.kind === 'remove') {
        story.add('etcd', `${payload.kind} ${payload.memberId} is committed`);
      }
      observer.committed(leader, entry);
    },
    elected: (leader) => {
      story.add('etcd', `${leader.data.memberId} leads in term ${leader.data.term}`);
      observer.elected(leader);
    },
    promotionGranted: observer.promotionGranted,
    defragmenting: (node) => {
      story.add(node.host, 'etcd is defragmented');
      observer.defragmenting(node);
    },
  };
}
