import type { ContainerSpec } from '../../src/local/containers/container-runtime.ts';
import { isNameTaskId } from '../../src/protocol/identifiers.ts';
import type { SimRecovery } from './recovery/sim-recovery.ts';
import { createSimContainers, type SimContainers } from './sim-containers.ts';
import { type Sickness, type SimMember, startSimMember } from './sim-member.ts';
import type { SimMesos } from './sim-mesos.ts';
import { type SimName, startSimName } from './sim-name.ts';
import type { WorldBasics } from './world-basics.ts';
import type { WorldChecks } from './world-checks.ts';
import type { WorldEtcd } from './world-etcd.ts';

/** The containers on the agents, with the supervisors and name tasks in them. */
export interface TaskControls {
  killSupervisor(host: string, options: { readonly orphan: boolean }): void;
  /** Stops etcd, or all processes of a member's task, with SIGSTOP until the returned function is called. */
  freeze(host: string, what: 'etcd' | 'task'): () => void;
  /** The next member task on this host downloads for `downloadMs` before it starts. */
  slowLaunch(host: string, downloadMs: number): void;
  /** Decides about every etcd that starts from now on. */
  setSickness(sickness: Sickness): void;
  endAbandoned(): void;
}

export interface WorldTasks {
  readonly controls: TaskControls;
  readonly members: ReadonlySet<SimMember>;
  readonly names: ReadonlySet<SimName>;
  /** Members that are still running after their agent lost its state. */
  readonly abandoned: ReadonlySet<SimMember>;
  membersOn(host: string): readonly SimMember[];
  containersOf(host: string): SimContainers;
  /** Called when the agent on this host loses its state. */
  abandon(host: string): void;
  /** Called before an operator kills these members by a teardown or a drain. The scheduler is not to blame for that. */
  excuse(members: Iterable<SimMember>): void;
}

export interface WorldTasksNeeds {
  readonly checks: WorldChecks;
  readonly etcd: WorldEtcd;
  readonly mesos: () => SimMesos;
  readonly recovery: () => SimRecovery;
}

export function createWorldTasks(
  { chance, clock, story, hosts, tls }: WorldBasics,
  { checks, etcd, mesos, recovery }: WorldTasksNeeds,
): WorldTasks {
  const members = new Set<SimMember>();
  const names = new Set<SimName>();
  const abandoned = new Set<SimMember>();
  const endedByOperator = new Set<string>();
  let sickness: Sickness = () => null;

  const startName = (host: string, spec: ContainerSpec): SimName => {
    const name = startSimName({ host, spec, clock, listens: (port) => etcd.listens(host, port) });
    names.add(name);
    void name.exit.then(() => names.delete(name));
    return name;
  };

  const startMember = (host: string, spec: ContainerSpec): SimMember => {
    const member: SimMember = startSimMember({
      host,
      spec,
      clock,
      random: chance.stream(`member ${host}`),
      etcd: etcd.model,
      disk: etcd.disk,
      tls,
      members,
      sickness: (member) => sickness(member),
      downloads: recovery().memberPorts(host),
      log: story.logger(`member ${host.split('.').at(-1)}`),
      stopping: (process, why) => {
        if (!endedByOperator.has(spec.taskId)) checks.invariants.stopping(process, why);
      },
    });
    members.add(member);
    void member.exit.then(() => members.delete(member));
    return member;
  };

  const createContainers = (host: string): SimContainers =>
    createSimContainers({
      clock,
      random: chance.stream(`containers ${host}`),
      startTask: (spec) => (isNameTaskId(spec.taskId) ? startName(host, spec) : startMember(host, spec)),
      listens: (port) => etcd.listens(host, port),
      onLaunchKilled: (task, ageMs) => {
        if (mesos().wasKillSent(task)) checks.serving.launchKilled(task, ageMs);
      },
      onEvent: (containerId, event) => {
        story.add(host, `container ${event.kind}`);
        mesos().agentAt(host).containerEvent(containerId, event);
      },
    });
  const containers = new Map(hosts.map((host) => [host, createContainers(host)]));
  const containersOf = (host: string): SimContainers => containers.get(host) as SimContainers;
  const membersOn = (host: string): SimMember[] => [...members].filter((member) => member.host === host);

  return {
    controls: {
      killSupervisor: (host, { orphan }) => {
        for (const member of membersOn(host)) member.kill({ orphan });
      },
      freeze: (host, what) => {
        const thaws = [...etcd.processesOn(host), ...(what === 'task' ? membersOn(host) : [])].map((one) =>
          one.freeze(),
        );
        return () => {
          for (const thaw of thaws) thaw();
        };
      },
      slowLaunch: (host, downloadMs) => containersOf(host).slowLaunch(downloadMs),
      setSickness: (next) => {
        sickness = next;
      },
      endAbandoned: () => {
        for (const member of abandoned) member.kill({ orphan: false });
        abandoned.clear();
      },
    },
    members,
    names,
    abandoned,
    membersOn,
    containersOf,
    abandon: (host) => {
      for (const member of membersOn(host)) abandoned.add(member);
      for (const name of names) if (name.host === host) name.signalTree('SIGKILL');
      containersOf(host).abandon();
    },
    excuse: (ended) => {
      for (const member of ended) endedByOperator.add(member.launch.task);
    },
  };
}
