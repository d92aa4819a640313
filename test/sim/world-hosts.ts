import type { EpochChecks } from './recovery/epoch-checks.ts';
import type { SimRecoveryOptions } from './recovery/sim-recovery.ts';
import { type SimAgent, type SimMesos, WORK_DIRECTORY } from './sim-mesos.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldEtcd } from './world-etcd.ts';
import type { WorldMaster } from './world-master.ts';
import type { WorldTasks } from './world-tasks.ts';

/** Whole hosts: their power, their addresses and their agents. */
export interface HostControls {
  agentIdOf(host: string): string | null;
  stopAgent(host: string): void;
  startAgent(host: string): void;
  /** Wipes the agent's state, so that it registers with a new ID. Its old tasks run until `endAbandoned`. */
  wipeAgent(host: string): void;
  /** Powers the host off until {@link startAgent} is called. The disk keeps its contents. */
  reboot(host: string): void;
  /** Like {@link reboot}, but the master's connection to the agent seems to stay open. */
  cutPowerSilently(host: string): void;
  /** Whether the host's power is off. */
  isOff(host: string): boolean;
  /** Switches the power off and deletes the disk. Returns the ID of the agent. */
  loseHost(host: string): string | null;
  isGone(host: string): boolean;
  /** Starts a new agent with an empty disk at the address of a lost host. */
  rebuild(host: string): void;
  /** Exchanges the addresses and names of two hosts that are off. Their agents may come back with new IDs. */
  swapAddresses(one: string, other: string, keepsIds: boolean): void;
  /** Whether an agent that Mesos can still use has data of this cluster, whatever the record says. */
  hasDisk(clusterId: string | null): boolean;
}

export interface WorldHosts {
  readonly controls: HostControls;
  readonly power: Pick<SimRecoveryOptions, 'isOff' | 'fence' | 'confirmOff'>;
}

export interface WorldHostsNeeds {
  readonly mesos: SimMesos;
  readonly master: WorldMaster;
  readonly tasks: WorldTasks;
  readonly etcd: WorldEtcd;
  readonly epochs: EpochChecks;
}

export function createWorldHosts(
  { story, hosts, hostnameOf, tls }: WorldBasics,
  { mesos, master, tasks, etcd, epochs }: WorldHostsNeeds,
): WorldHosts {
  const { isMarkedGone } = master.controls;
  const { dataOn, killEtcd } = etcd.controls;
  const gone = new Set<string>();
  const poweredOff = new Set<string>();
  /** A wiped agent's files stay on the host, but the agent that follows it has no such volume to offer. */
  const stranded = new Set<string>();

  const isOff = (host: string): boolean => poweredOff.has(host);
  const hostsNamed = (name: string): string[] => hosts.filter((host) => hostnameOf(host) === name);

  /** Powers the host off, killing all its processes. The agent discovers the lost tasks when it restarts. */
  const powerOff = (host: string): void => {
    poweredOff.add(host);
    mesos.agentAt(host).stop();
    tasks.containersOf(host).loseAll();
    tasks.controls.killSupervisor(host, { orphan: false });
    killEtcd(host);
  };

  const startAgent = (host: string): void => {
    const agent = mesos.agentAt(host);
    if (agent.up) return;
    // Marking an agent as gone cannot be undone, so a reboot does not withdraw that confirmation.
    if (poweredOff.delete(host) && !isMarkedGone(host)) epochs.vouchedHosts.delete(host);
    for (const containerId of tasks.containersOf(host).lost()) {
      agent.containerEvent(containerId, { kind: 'executor-terminated' });
    }
    agent.start();
  };

  const replaceCheckpoint = (
    agent: SimAgent,
    checkpoint: SimAgent['checkpoint'],
    keepsIds: boolean,
  ): void => {
    tasks.containersOf(agent.host).lost();
    agent.wipe();
    agent.checkpoint =
      checkpoint && (keepsIds ? checkpoint : { ...checkpoint, agentId: null, tasks: [], operations: [] });
    for (const { containerId } of agent.checkpoint?.tasks ?? [])
      agent.containerEvent(containerId, { kind: 'executor-terminated' });
  };

  return {
    controls: {
      agentIdOf: (host) => mesos.agentAt(host).agentId(),
      stopAgent: (host) => mesos.agentAt(host).stop(),
      startAgent,
      wipeAgent: (host) => {
        for (const { memberId } of dataOn(host)) stranded.add(memberId);
        tasks.abandon(host);
        mesos.agentAt(host).stop();
        mesos.agentAt(host).wipe();
        startAgent(host);
      },
      reboot: powerOff,
      cutPowerSilently: (host) => {
        mesos.agentAt(host).vanish();
        powerOff(host);
      },
      isOff,
      loseHost: (host) => {
        const agentId = mesos.agentAt(host).agentId();
        gone.add(host);
        powerOff(host);
        tasks.containersOf(host).lost();
        etcd.disk.remove(host, WORK_DIRECTORY);
        mesos.agentAt(host).wipe();
        master.agentLost(host, agentId);
        return agentId;
      },
      isGone: (host) => gone.has(host),
      rebuild: (host) => {
        gone.delete(host);
        startAgent(host);
      },
      swapAddresses: (one, other, keepsIds) => {
        for (const files of [etcd.disk, etcd.model, tls]) files?.swap(one, other);
        const ofOne = mesos.agentAt(one).checkpoint;
        const ofOther = mesos.agentAt(other).checkpoint;
        replaceCheckpoint(mesos.agentAt(one), ofOther, keepsIds);
        replaceCheckpoint(mesos.agentAt(other), ofOne, keepsIds);
      },
      hasDisk: (clusterId) =>
        hosts
          .filter((host) => !isMarkedGone(host))
          .flatMap(dataOn)
          .some((data) => data.clusterId === clusterId && !stranded.has(data.memberId)),
    },
    power: {
      isOff,
      fence: (name) => {
        for (const host of hostsNamed(name)) {
          story.add(host, 'is switched off by the fence command');
          epochs.fencing(host);
          powerOff(host);
          epochs.vouchedHosts.add(host);
        }
      },
      confirmOff: (name) => {
        const off = hostsNamed(name).filter(isOff);
        for (const host of off) epochs.vouchedHosts.add(host);
        return off.length > 0;
      },
    },
  };
}
