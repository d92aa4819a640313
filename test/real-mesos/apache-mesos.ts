import { randomUUID } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type {
  AgentSettings,
  LocalTask,
  MasterSettings,
  MesosPrograms,
} from '../../src/local/cluster/mesos-programs.ts';
import { type ProcessTable, readProcessTable } from '../../src/local/containers/process-table.ts';
import type { Realm } from '../../src/local/master/access/authentication.ts';
import { controlGroupOf, removeAgentLeftovers } from './agent-leftovers.ts';

/** How agents isolate tasks. `linux` requires root and cgroups. */
export type Isolation = 'posix' | 'linux';

export interface ApacheMesosOptions {
  /** The folder that contains `sbin/`, `libexec/mesos` and `lib/`. */
  readonly home: string;
  readonly isolation: Isolation;
  /** The PATH to set for tasks. */
  readonly path: string;
}

/** Returns the commands that run a local cluster on real Apache Mesos binaries. */
export function createApacheMesos(options: ApacheMesosOptions): MesosPrograms {
  return {
    master: (master) => ({ words: [join(options.home, 'sbin/mesos-master'), ...masterFlags(master)] }),
    agent: (agent) => ({
      words: [join(options.home, 'sbin/mesos-agent'), ...agentFlags(agent, options)],
    }),
    agentId,
    tasks: tasksOnDisk,
    release: options.isolation === 'linux' ? removeAgentLeftovers : () => undefined,
  };
}

const ISOLATORS: Readonly<Record<Isolation, readonly string[]>> = {
  posix: ['posix/cpu', 'posix/mem', 'filesystem/posix'],
  linux: ['cgroups/cpu', 'cgroups/mem', 'disk/du', 'filesystem/linux', 'namespaces/pid'],
};

/** Mesos rejects shorter timeouts. */
const PING_MS_MIN = 1000;

function masterFlags(master: MasterSettings): string[] {
  const { access, zookeeper } = master;
  const flags = {
    ip: '127.0.0.1',
    hostname: '127.0.0.1',
    port: master.port,
    work_dir: master.home,
    domain: faultDomain('master'),
    agent_ping_timeout: milliseconds(Math.max(PING_MS_MIN, master.agentPingTimeoutMs ?? PING_MS_MIN)),
    max_agent_ping_timeouts: master.agentPingTimeoutsMax ?? 3,
    allocation_interval: milliseconds(master.allocationIntervalMs ?? 200),
    ...(zookeeper === undefined
      ? {}
      : {
          zk: zookeeper,
          // With two masters the quorum is 1, so either master can lead alone, as in the local Mesos. The standby's
          // replicated log may then lack a few entries.
          quorum: Math.ceil(master.count / 2),
          zk_session_timeout: milliseconds(master.zookeeperSessionMs ?? 10_000),
        }),
  };
  return [...toFlags(flags), ...accessFlags(access)];
}

function accessFlags(access: MasterSettings['access']): string[] {
  if (access === null) return [];
  if (access.tokens !== null) throw new Error('Apache Mesos does not support a tokens file');
  return [
    `--credentials=${access.credentials}`,
    '--http_framework_authenticators=basic',
    ...(access.acls === null ? [] : [`--acls=${access.acls}`]),
    ...access.realms.map((realm) => REALM_FLAGS[realm]),
  ];
}

const REALM_FLAGS: Readonly<Record<Realm, string>> = {
  scheduler: '--authenticate_http_frameworks',
  readonly: '--authenticate_http_readonly',
  readwrite: '--authenticate_http_readwrite',
  changes: '--authenticate_http_readwrite',
};

function agentFlags(agent: AgentSettings, { home, isolation, path }: ApacheMesosOptions): string[] {
  const { workDirectory } = agent;
  const [begin, end] = agent.ports;
  const attributes = Object.entries(agent.attributes ?? {}).map(([name, value]) => `${name}:${value}`);
  const isolators = [
    ...ISOLATORS[isolation],
    ...(agent.sandboxPathVolumes === true ? ['volume/sandbox_path'] : []),
  ];
  const environment = { ...agent.marks, PATH: path };
  return toFlags({
    ip: agent.ip,
    port: agent.port,
    hostname: agent.hostname,
    master: agent.masterAddress.replace(/^http:\/\//, ''),
    work_dir: workDirectory,
    runtime_dir: join(workDirectory, 'runtime'),
    fetcher_cache_dir: join(workDirectory, 'fetched'),
    launcher_dir: join(home, 'libexec/mesos'),
    containerizers: 'mesos',
    launcher: isolation,
    ...(isolation === 'linux' ? { cgroups_root: controlGroupOf(workDirectory) } : {}),
    isolation: isolators.join(','),
    systemd_enable_support: false,
    // Only root can switch. Without the switch, the fetcher runs as the task's user and cannot write to the sandbox.
    switch_user: process.getuid?.() === 0,
    registration_backoff_factor: '100ms',
    resources: `cpus:${agent.cpus};mem:${agent.memMb};disk:${agent.diskMb};ports:[${begin}-${end}]`,
    executor_environment_variables: JSON.stringify(environment),
    ...(agent.servesFiles === true ? {} : loginFlags(agent)),
    ...(attributes.length === 0 ? {} : { attributes: attributes.join(';') }),
    ...(agent.zone === undefined ? {} : { domain: faultDomain(agent.zone) }),
  });
}

const faultDomain = (zone: string): string =>
  JSON.stringify({ fault_domain: { region: { name: 'local' }, zone: { name: zone } } });

const milliseconds = (count: number): string => `${count}ms`;

function toFlags(flags: Readonly<Record<string, string | number | boolean>>): string[] {
  return Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
}

/** Nobody has this login, so the API serves nobody, like that of a local agent. */
function loginFlags({ workDirectory }: AgentSettings): Readonly<Record<string, string | boolean>> {
  const path = `${workDirectory}.credentials`;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, JSON.stringify({ credentials: [{ principal: 'nobody', secret: randomUUID() }] }), {
    mode: 0o600,
  });

  return { http_credentials: path, authenticate_http_readonly: true, authenticate_http_readwrite: true };
}

function agentId(workDirectory: string): string | null {
  try {
    return basename(readlinkSync(join(workDirectory, 'meta/slaves/latest')));
  } catch {
    return null;
  }
}

/**
 * Reads the tasks from the agent's work directory. The layout under the latest agent ID is
 * `frameworks/<id>/executors/<id>/runs/<id>/tasks/<id>`.
 */
function tasksOnDisk(workDirectory: string): readonly LocalTask[] {
  const id = agentId(workDirectory);
  if (id === null) return [];
  const frameworks = join(workDirectory, 'meta/slaves', id, 'frameworks');
  const below = (path: string): string[] => foldersIn(join(frameworks, path)).map((name) => join(path, name));
  const executors = below('.').flatMap((framework) => below(join(framework, 'executors')));
  const runs = executors.flatMap((executor) => below(join(executor, 'runs')));
  const processes = readProcessTable();
  return runs.flatMap((run) => {
    const forked = readPid(join(frameworks, run, 'pids/forked.pid'));
    const executor = forked === null ? null : (findBelow(processes, forked, isExecutor) ?? forked);
    return foldersIn(join(frameworks, run, 'tasks')).map((taskId) => ({
      taskId,
      containerId: basename(run),
      executorPid: executor,
      taskPid: executor === null ? null : findBelow(processes, executor, (pid) => pid !== executor),
      sandbox: join(workDirectory, 'slaves', id, 'frameworks', run),
    }));
  });
}

function foldersIn(path: string): string[] {
  try {
    // Filtering for directories excludes the `latest` symlink.
    return readdirSync(path, { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => name);
  } catch {
    return [];
  }
}

function readPid(path: string): number | null {
  try {
    return Number(readFileSync(path, 'utf8'));
  } catch {
    return null;
  }
}

/** Searches `root` and its descendants depth-first, and returns the first PID that matches `isWanted`. */
function findBelow(table: ProcessTable, root: number, isWanted: (pid: number) => boolean): number | null {
  if (!table.has(root)) return null;
  if (isWanted(root)) return root;
  for (const { pid, parentPid } of table.values()) {
    const found = parentPid === root ? findBelow(table, pid, isWanted) : null;
    if (found !== null) return found;
  }
  return null;
}

function isExecutor(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/comm`, 'utf8').trim() === 'mesos-executor';
  } catch {
    return false;
  }
}
