import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Random } from '../../base/ports.ts';
import {
  isAlive,
  killUntilGone,
  type ProcessIdentity,
  type ProcessTable,
} from '../containers/process-table.ts';
import { HOST_VARIABLE, markedProcesses } from '../containers/reaper.ts';
import { LocalMesosError } from '../processes/local-error.ts';
import type { LocalAgent, LocalAgentOptions } from './local-cluster.ts';
import type { LocalMasters } from './local-masters.ts';
import {
  awaitExit,
  awaitStart,
  POLL_MS,
  type RoleWorld,
  signalRole,
  startRole,
  terminate,
} from './local-process.ts';
import type { LocalTask, MesosPrograms } from './mesos-programs.ts';
import { claimPortRange, claimPorts, type PortRange } from './port-range.ts';

/** The number of ports that an agent offers if no port range is configured, and that it listens on. */
const PORT_COUNTS = { ports: 100, 'api-port': 1 } as const;

export interface LocalHostWorld extends RoleWorld {
  readonly random: Random;
  readonly programs: MesosPrograms;
  readonly masters: LocalMasters;
  readonly directory: string;
  /** Environment variables that identify the cluster's processes. */
  readonly variables: Readonly<Record<string, string>>;
}

/** A simulated host, consisting of an agent and its executors and tasks. */
export interface LocalHost {
  readonly agent: LocalAgent;
  /** Returns the agent's latest ID, or `null` if it never registered. Works even if the work directory was deleted. */
  agentId(): string | null;
  /** Starts the agent's process, and waits until the agent is registered. It keeps its address unless `ip` is given. */
  start(ip?: string): Promise<void>;
  signal(signal: NodeJS.Signals): void;
  /** Terminates the agent process but leaves its tasks running. */
  terminate(signal: 'SIGTERM' | 'SIGKILL'): Promise<void>;
  awaitExit(): Promise<void>;
  /** Kills all processes of the host. */
  kill(): Promise<void>;
  /** Deletes the agent's work directory. The agent process must have exited. */
  wipe(): void;
  tasks(): readonly LocalTask[];
  /** Releases the port range and any leftover mounts. All processes of the host must have exited. */
  release(): void;
}

/** @param options.mark a new UUID that identifies the host's processes */
export async function createLocalHost(
  options: LocalAgentOptions & { readonly mark: string },
  world: LocalHostWorld,
): Promise<LocalHost> {
  const { programs, masters, clock } = world;
  const { hostname, mark } = options;
  const directory = join(world.directory, 'agents', hostname);
  const claimed = options.ports === undefined ? await choosePorts(hostname, 'ports', world) : null;
  const ports = options.ports ?? [claimed?.begin ?? 0, claimed?.end ?? 0];
  const own: PortRange = await choosePorts(hostname, 'api-port', world).catch((error: unknown) => {
    claimed?.release();
    throw error;
  });
  const agent = {
    hostname,
    ip: options.ip ?? '127.0.0.1',
    port: own.begin,
    ports,
    directory,
  } satisfies LocalAgent;
  const marks = { ...world.variables, [HOST_VARIABLE]: mark };
  let identity: ProcessIdentity | null = null;
  let newestId: string | null = null;

  const agentId = (): string | null => {
    newestId = programs.agentId(directory) ?? newestId;
    return newestId;
  };
  return {
    agent,
    agentId,
    start: async (ip = agent.ip) => {
      agent.ip = ip;
      const settings = { ...options, ...agent, workDirectory: directory, masterAddress: masters.address };
      const command = programs.agent({ ...settings, marks, secretFile: masters.agentSecretFile });
      const started = startRole(world, { command, home: directory, variables: marks });
      identity = started;
      await awaitStart(clock, { identity: started, what: `agent ${hostname}`, home: directory }, async () => {
        // Do not use the cached ID here, because an agent gets a new ID after its directory is wiped.
        const id = programs.agentId(directory);
        if (id === null || !(await isRegistered(masters, id))) return false;
        newestId = id;
        return true;
      });
    },
    signal: (signal) => signalRole(identity, signal),
    terminate: (signal) => terminate(clock, identity, signal),
    awaitExit: () => awaitExit(clock, identity),
    kill: async () => {
      await killAll(world, (table) => markedProcesses(table, HOST_VARIABLE, mark));
      programs.release?.(directory);
      identity = null;
    },
    wipe: () => {
      agentId();
      if (identity !== null && isAlive(identity)) {
        const message = `cannot remove the work directory of agent ${hostname} while the agent is running`;
        throw new LocalMesosError('work-directory-in-use', message);
      }
      programs.release?.(directory);
      rmSync(directory, { recursive: true, force: true });
    },
    tasks: () => programs.tasks(directory),
    release: () => {
      programs.release?.(directory);
      claimed?.release();
      own.release();
    },
  };
}

/** Kills the processes that `find` returns, and repeats this until `find` returns none. */
export async function killAll(
  { clock }: RoleWorld,
  find: (table: ProcessTable) => ReadonlySet<number>,
): Promise<void> {
  const left = await killUntilGone(find, () => clock.sleep(POLL_MS));
  if (left.size === 0) return;
  throw new LocalMesosError('processes-left', `processes ${[...left].join(', ')} could not be killed`);
}

/** Chooses a port range of the agent. It survives restarts, because a framework may have reserved or stored its ports. */
async function choosePorts(
  hostname: string,
  kind: keyof typeof PORT_COUNTS,
  { directory, random }: Pick<LocalHostWorld, 'directory' | 'random'>,
): Promise<PortRange> {
  const path = join(directory, 'agents', `${hostname}.${kind}`);
  const earlier = readPorts(path);
  const range =
    earlier === null ? await claimPortRange(PORT_COUNTS[kind], random) : await claimPorts(...earlier);
  if (range === null) {
    const message = `agent ${hostname} must restart on its previous ports ${earlier?.join('-')}, but some are in use`;
    const hint = 'stop the processes that listen on these ports, or use a different cluster directory';
    throw new LocalMesosError('no-free-ports', message, { hint });
  }
  mkdirSync(join(directory, 'agents'), { recursive: true });
  writeFileSync(path, JSON.stringify([range.begin, range.end]));
  return range;
}

function readPorts(path: string): readonly [number, number] | null {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as [number, number];
  } catch {
    return null;
  }
}

/** Whether the agent is registered with the master, even if it has been deactivated. */
async function isRegistered(masters: LocalMasters, agentId: string): Promise<boolean> {
  const response = await masters.ask('GET', '/slaves', null).catch(() => null);
  if (response?.status !== 200) return false;
  const { slaves } = JSON.parse(response.body) as {
    slaves: readonly { id: string; active: boolean; deactivated: boolean }[];
  };
  return slaves.some(({ id, active, deactivated }) => id === agentId && (active || deactivated));
}
