import type { Realm } from '../master/access/authentication.ts';

/**
 * Describes how to run masters and agents, and how to read an agent's state from disk. The default implementation runs
 * the built-in local Mesos. Tests can substitute Apache Mesos.
 */
export interface MesosPrograms {
  master(master: MasterSettings): Command;
  agent(agent: AgentSettings): Command;
  /** Returns the agent ID stored in the work directory, or `null` if the agent has no ID yet. */
  agentId(workDirectory: string): string | null;
  /** Returns the tasks that the agent has checkpointed to disk. */
  tasks(workDirectory: string): readonly LocalTask[];
  /** Cleans up mounts and similar leftovers after an agent's processes have exited. Does not delete files. */
  release?(workDirectory: string): void;
}

export interface Command {
  /** Program and arguments. */
  readonly words: readonly [string, ...string[]];
  readonly variables?: Readonly<Record<string, string>>;
}

export interface MasterSettings {
  readonly port: number;
  /** This master's private directory. */
  readonly home: string;
  /** The directory shared by all masters. */
  readonly directory: string;
  /** The total number of masters. */
  readonly count: number;
  /** The ZooKeeper URL for leader election, such as `zk://127.0.0.1:2181/mesos`. */
  readonly zookeeper?: string | undefined;
  readonly zookeeperSessionMs?: number | undefined;
  readonly agentPingTimeoutMs?: number | undefined;
  readonly agentPingTimeoutsMax?: number | undefined;
  readonly allocationIntervalMs?: number | undefined;
  readonly access: MasterAccessFiles | null;
}

/** The paths of a master's authentication and authorization files. */
export interface MasterAccessFiles {
  readonly credentials: string;
  readonly tokens: string | null;
  readonly acls: string | null;
  readonly agentSecret: string | null;
  /** The Mesos HTTP realms (groups of endpoints) that require authentication. */
  readonly realms: readonly Realm[];
}

export interface AgentSettings {
  readonly hostname: string;
  readonly ip: string;
  readonly port: number;
  readonly ports: readonly [begin: number, end: number];
  readonly workDirectory: string;
  /** The URL of a single master, or a `zk://…` URL. */
  readonly masterAddress: string;
  /** The file with the secret that the agent shares with the masters. */
  readonly secretFile: string | null;
  readonly cpus: number;
  readonly memMb: number;
  readonly diskMb: number;
  readonly attributes?: Readonly<Record<string, string>>;
  /** The zone of the agent's fault domain. The region is always `local`. */
  readonly zone?: string;
  /** Enables the `volume/sandbox_path` isolator. */
  readonly sandboxPathVolumes?: boolean;
  readonly servesFiles?: boolean;
  readonly switchesUser?: boolean;
  /** Environment variables that identify the processes on this agent's simulated host. */
  readonly marks: Readonly<Record<string, string>>;
}

export interface LocalTask {
  readonly taskId: string;
  readonly containerId: string;
  readonly executorPid: number | null;
  /** The PID of the task's main process, or `null` if the task has not started yet. */
  readonly taskPid: number | null;
  readonly sandbox: string;
}
