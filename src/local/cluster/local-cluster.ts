import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { resolve as resolvePath } from 'node:path';
import type { HttpTransport, Ids, Random } from '../../base/ports.ts';
import { CLUSTER_VARIABLE, markedProcesses } from '../containers/reaper.ts';
import { LocalMesosError } from '../processes/local-error.ts';
import { createLocalHost, killAll, type LocalHost } from './local-host.ts';
import { createLocalMasters, type LocalMastersOptions } from './local-masters.ts';
import { createLocalOperator, type DrainOptions, type MaintenancePlan } from './local-operator.ts';
import type { RoleWorld } from './local-process.ts';
import { createLocalPrograms } from './local-programs.ts';
import type { LocalTask, MesosPrograms } from './mesos-programs.ts';

export interface LocalAgentOptions {
  readonly hostname: string;
  /** A loopback address. Defaults to 127.0.0.1. */
  readonly ip?: string;
  readonly cpus: number;
  readonly memMb: number;
  readonly diskMb: number;
  /** The inclusive port range that the agent offers. Defaults to 100 free ports. */
  readonly ports?: readonly [begin: number, end: number];
  readonly attributes?: Readonly<Record<string, string>>;
  /** The zone of the agent's fault domain. The region is always `local`. */
  readonly zone?: string;
  /** Enables the `volume/sandbox_path` isolator, which exposes volumes to tasks in a task group. Off by default. */
  readonly sandboxPathVolumes?: boolean;
  /** Whether the agent's API needs no login, and serves the sandboxes and volumes to anyone. Off by default. */
  readonly servesFiles?: boolean;
  /** Runs each task as the user that it names, which needs root. */
  readonly switchesUser?: boolean;
}

export interface LocalClusterOptions extends LocalMastersOptions {
  /**
   * The cluster directory, created if missing. If a previous cluster used the directory, the agents recover their IDs,
   * ports, reservations and volumes. Tasks from the previous cluster are reported as failed.
   */
  readonly directory: string;
  readonly agents: readonly LocalAgentOptions[];
}

export interface LocalClusterWorld extends RoleWorld {
  /** The command that runs `etcd-mesos`, as an executable followed by any leading arguments. */
  readonly program: readonly [string, ...string[]];
  /** The master and agent programs to run. Defaults to the built-in local Mesos. */
  readonly programs?: MesosPrograms;
  readonly random: Random;
  readonly ids: Ids;
  readonly http: HttpTransport;
  readonly listeningUrls: (pid: number) => Promise<readonly string[]>;
}

export interface LocalAgent {
  readonly hostname: string;
  readonly ip: string;
  /** The agent's own port, as advertised in offers. */
  readonly port: number;
  readonly ports: readonly [begin: number, end: number];
  /** The agent's work directory. */
  readonly directory: string;
}

/** A cluster of masters and agents that run as local processes. Agents are identified by their index in `agents`. */
export interface LocalCluster {
  /** The URL of the first master. */
  readonly masterUrl: string;
  readonly masterUrls: readonly string[];
  /** The master address to pass to schedulers. This is a `zk://…` URL if the masters use ZooKeeper. */
  readonly masterAddress: string;
  readonly directory: string;
  readonly agents: readonly LocalAgent[];
  /** Returns the agent's most recent ID, even after {@link wipe}. Returns `null` if the agent has never registered. */
  agentId(index: number): string | null;
  /** Pauses the agent process with SIGSTOP. The agent's tasks keep running. */
  stopAgent(index: number): void;
  resumeAgent(index: number): void;
  /** Terminates the agent process. The agent's tasks keep running. */
  terminateAgent(index: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void>;
  /** Restarts the agent process with the same work directory, and with another loopback address if `ip` is given. */
  restartAgent(index: number, ip?: string): Promise<void>;
  /** Kills the agent, its executors and tasks, and all their descendants. */
  killHost(index: number): Promise<void>;
  /** Deletes the agent's work directory, including its volumes. Call {@link killHost} first. */
  wipe(index: number): void;
  /** Kills the agent and its tasks, then starts a new agent at the same address with an empty work directory. */
  rebuildAgent(index: number): Promise<void>;
  /** Shuts down the agent and its tasks by sending SIGUSR1, as an operator would. */
  shutDownAgent(index: number): Promise<void>;
  /** Reports to the master that the agent will never come back. */
  markGone(index: number): Promise<void>;
  /** Kills the agent's tasks. The agent's resources are not offered until the agent is reactivated. */
  drainAgent(index: number, drain?: DrainOptions): Promise<void>;
  /** Stops offering the agent's resources. The agent's tasks keep running. */
  deactivateAgent(index: number): Promise<void>;
  reactivateAgent(index: number): Promise<void>;
  /** Replaces the maintenance schedule. An empty `indexes` array clears the schedule. */
  scheduleMaintenance(indexes: readonly number[], plan: MaintenancePlan): Promise<void>;
  /** Returns the index of the leading master, or `null` if there is no leader. */
  leadingMaster(): Promise<number | null>;
  /** Waits until a master is elected, and returns its index. */
  awaitLeadingMaster(): Promise<number>;
  /**
   * Terminates a master, which stays down until {@link restartMaster} is called. By default, sends SIGTERM to the first
   * master. A master that exits on its own after losing leadership is restarted automatically.
   */
  terminateMaster(index?: number, signal?: 'SIGTERM' | 'SIGKILL'): Promise<void>;
  /** Restarts a master at the same address. Defaults to the first master. */
  restartMaster(index?: number): Promise<void>;
  /** Pauses the master's process (SIGSTOP). */
  stopMaster(index: number): void;
  resumeMaster(index: number): void;
  /** Returns the tasks that the agent has checkpointed to disk. */
  tasks(index: number): readonly LocalTask[];
  /** Kills all processes of the cluster and waits for them to exit. Does not delete any files. */
  close(): Promise<void>;
}

/**
 * Starts the masters and agents, and waits until all agents have registered. The cluster is killed when the calling
 * process exits. If startup fails, this function kills the cluster and rejects with a {@link LocalMesosError}.
 */
export async function startLocalCluster(
  options: LocalClusterOptions,
  world: LocalClusterWorld,
): Promise<LocalCluster> {
  const programs = world.programs ?? createLocalPrograms(world.program);
  const directory = resolvePath(options.directory);
  assertAgents(options.agents);
  mkdirSync(directory, { recursive: true });
  const mark = world.ids.uuid();
  const variables = { [CLUSTER_VARIABLE]: mark };
  const masters = await createLocalMasters({ ...options, directory }, { ...world, programs, variables });
  const hosts: LocalHost[] = [];
  const reaper = startReaper(world, mark);
  const close = async (): Promise<void> => {
    masters.close();
    await killAll(world, (table) => markedProcesses(table, CLUSTER_VARIABLE, mark));
    for (const host of hosts) host.release();
    await stopReaper(reaper);
  };
  try {
    const hostWorld = { ...world, programs, masters, directory, variables };
    for (const agent of options.agents) {
      hosts.push(await createLocalHost({ ...agent, mark: world.ids.uuid() }, hostWorld));
    }
    await Promise.all([masters.start(), ...hosts.map((host) => host.start())]);
  } catch (error) {
    await close();
    throw error;
  }
  const hostAt = (index: number): LocalHost => {
    const host = hosts[index];
    if (host !== undefined) return host;
    const message = `there is no agent ${index}; valid indexes are 0 to ${hosts.length - 1}`;
    throw new LocalMesosError('bad-agent', message);
  };
  const operator = createLocalOperator(masters.ask, world.clock);
  return {
    masterUrl: masters.urls[0] ?? '',
    masterUrls: masters.urls,
    masterAddress: masters.address,
    directory,
    agents: hosts.map(({ agent }) => agent),
    ...agentActions(hostAt),
    markGone: (index) => operator.markGone(hostAt(index).agentId()),
    drainAgent: (index, drain = {}) => operator.drain(hostAt(index).agentId(), drain),
    deactivateAgent: (index) => operator.deactivate(hostAt(index).agentId()),
    reactivateAgent: (index) => operator.reactivate(hostAt(index).agentId()),
    scheduleMaintenance: (indexes, plan) => {
      const machines = indexes.map((index) => hostAt(index).agent);
      return operator.schedule(
        machines.map(({ hostname, ip }) => ({ hostname, ip })),
        plan,
      );
    },
    leadingMaster: masters.leading,
    awaitLeadingMaster: masters.awaitLeader,
    terminateMaster: (index = 0, signal = 'SIGTERM') => masters.terminate(index, signal),
    restartMaster: (index = 0) => masters.restart(index),
    stopMaster: (index) => masters.signal(index, 'SIGSTOP'),
    resumeMaster: (index) => masters.signal(index, 'SIGCONT'),
    close,
  };
}

function agentActions(hostAt: (index: number) => LocalHost) {
  return {
    agentId: (index) => hostAt(index).agentId(),
    stopAgent: (index) => hostAt(index).signal('SIGSTOP'),
    resumeAgent: (index) => hostAt(index).signal('SIGCONT'),
    terminateAgent: (index, signal) => hostAt(index).terminate(signal),
    restartAgent: async (index, ip) => {
      await hostAt(index).terminate('SIGTERM');
      await hostAt(index).start(ip);
    },
    killHost: (index) => hostAt(index).kill(),
    wipe: (index) => hostAt(index).wipe(),
    rebuildAgent: async (index) => {
      await hostAt(index).kill();
      hostAt(index).wipe();
      await hostAt(index).start();
    },
    shutDownAgent: async (index) => {
      hostAt(index).signal('SIGUSR1');
      await hostAt(index).awaitExit();
    },
    tasks: (index) => hostAt(index).tasks(),
  } satisfies Partial<LocalCluster>;
}

function assertAgents(agents: readonly LocalAgentOptions[]): void {
  const names = agents.map(({ hostname }) => hostname);
  const repeated = names.find((name, index) => names.indexOf(name) !== index);
  if (repeated !== undefined) throw new LocalMesosError('bad-agent', `two agents are called '${repeated}'`);
  for (const { hostname, ports } of agents) {
    if (!/^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$/.test(hostname)) {
      throw new LocalMesosError('bad-agent', `'${hostname}' is not a valid host name`);
    }
    if (ports === undefined || ports[0] <= ports[1]) continue;
    const message = `invalid port range ${ports[0]}-${ports[1]} for ${hostname}: the start is greater than the end`;
    throw new LocalMesosError('bad-agent', message);
  }
}

function startReaper({ program, environment }: LocalClusterWorld, mark: string): ChildProcess {
  const [command, ...first] = program;
  const child = spawn(command, [...first, 'local', 'reaper', '--cluster', mark], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
    env: environment,
  });
  child.on('error', () => undefined);
  child.stdin.on('error', () => undefined);
  child.unref();
  return child;
}

async function stopReaper(reaper: ChildProcess): Promise<void> {
  if (reaper.exitCode !== null || reaper.signalCode !== null) return;
  reaper.ref();
  const ended = new Promise<void>((resolve) => reaper.once('exit', () => resolve()));
  reaper.stdin?.end();
  await ended;
}
