import type { CheckInfo, CheckStatusInfo, CommandInfo, HealthCheck } from '../../mesos/wire.ts';

/**
 * Runs tasks for a local Mesos agent. Each task runs under an executor that survives agent restarts. The real runtime
 * starts operating system processes, while the simulated runtime only models them.
 */
export interface ContainerRuntime {
  /**
   * Fetches the URIs and starts an executor, which runs the command. Progress is always reported asynchronously,
   * through events. The final event is `fetch-failed`, `exited` or `executor-terminated`.
   */
  launch(spec: ContainerSpec): void;
  /**
   * Launches a task group. Several groups can share an executor. The executor starts when its first group is launched.
   * A task's events carry the task's container ID. The executor itself emits only `executor-ended`, after all task
   * events.
   */
  launchGroup(spec: GroupSpec): void;
  /**
   * Immediately sends SIGTERM to all of the task's processes, then SIGKILL to any that remain after `graceMs`. A second
   * call can only shorten the grace period. Does nothing if the container is unknown or has exited.
   */
  kill(containerId: string, graceMs: number): void;
  /** Kills the executor and its task immediately. Does nothing if the container has already exited. */
  destroy(containerId: string): void;
}

export interface ContainerSpec {
  readonly containerId: string;
  readonly taskId: string;
  readonly command: CommandInfo;
  readonly healthCheck: HealthCheck | null;
  readonly check?: CheckInfo;
  /** If the task is killed for failing its health check, this is the grace period between SIGTERM and SIGKILL. */
  readonly killGraceMs: number;
  /** The persistent volumes. Each entry maps a sandbox path to a host directory. */
  readonly volumes: readonly { readonly containerPath: string; readonly hostPath: string }[];
  /** Maps paths in the task's sandbox to paths in the executor's sandbox. Used only in task groups. */
  readonly parentPaths?: readonly { readonly containerPath: string; readonly parentPath: string }[];
}

export interface GroupSpec {
  /** The executor's container ID. Task containers are nested in this container (see {@link nestedContainer}). */
  readonly containerId: string;
  readonly executorId: string;
  /** The tasks' persistent volumes, which are linked into the executor's sandbox. */
  readonly volumes: ContainerSpec['volumes'];
  readonly tasks: readonly ContainerSpec[];
}

/** Returns the ID of a nested container, in Mesos's `<parent>.<child>` format. */
export function nestedContainer(executorContainer: string, own: string): string {
  return `${executorContainer}.${own}`;
}

/** Returns the ID of the parent (executor) container, or `null` for a command task, which is not nested. */
export function parentContainer(containerId: string): string | null {
  const dot = containerId.indexOf('.');
  return dot < 0 ? null : containerId.slice(0, dot);
}

export type ContainerEvent =
  /** The task could not be prepared. `message` is copied into the status update. */
  | { readonly kind: 'fetch-failed'; readonly message: string }
  /** The executor is running (TASK_STARTING). `executorPid` is `null` for a task in a task group. */
  | { readonly kind: 'starting'; readonly executorPid: number | null }
  /** The command is running (TASK_RUNNING). In a task group, `executorPid` holds the command's PID. */
  | { readonly kind: 'running'; readonly executorPid: number }
  | { readonly kind: 'health'; readonly healthy: boolean }
  /** The result of the task's Mesos check (`CheckInfo`) has changed. */
  | { readonly kind: 'check'; readonly status: CheckStatusInfo }
  /**
   * The executor is sending SIGTERM to the task, after a kill request or too many failed health checks. This event is
   * reported only once. In a task group, `containerIsGone` is set if the task has already exited.
   */
  | { readonly kind: 'killing'; readonly becauseUnhealthy: boolean; readonly containerIsGone?: boolean }
  /** The task exited. `killed` is true if the executor had sent SIGTERM or SIGKILL to the task. */
  | {
      readonly kind: 'exited';
      readonly code: number | null;
      readonly signal: string | null;
      readonly killed: boolean;
    }
  /** The executor exited before the task did. The task's processes may still be running. */
  | { readonly kind: 'executor-terminated' }
  /** A task group's executor exited. `status` is its wait(2) status, which is 0 for a normal exit. */
  | { readonly kind: 'executor-ended'; readonly status: number };

export type OnContainerEvent = (containerId: string, event: ContainerEvent) => void;
