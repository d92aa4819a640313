import type { ContainerEvent, ContainerSpec } from './container-runtime.ts';

/* The protocol between an agent and its executors. */

/** The names of the files in an executor's directory. */
export const EXECUTOR_SOCKET = 'socket';
export const EXECUTOR_JOURNAL = 'journal';
export const EXECUTOR_IDENTITY = 'executor.json';
/** An executor prints this line once it is listening on its socket. */
export const EXECUTOR_READY = 'ready\n';

/** A request from the agent to an executor, sent over the executor's socket as one line of JSON. */
export type ExecutorOrder =
  | (PreparedTask & { readonly kind: 'launch' })
  /** Launches a task group. The executor exits once the tasks in all of its groups have exited. */
  | { readonly kind: 'launch-group'; readonly tasks: readonly PreparedTask[] }
  | { readonly kind: 'kill'; readonly containerId: string; readonly graceMs: number };

export interface PreparedTask {
  readonly spec: ContainerSpec;
  /** The absolute path of the sandbox, which already exists and contains the fetched files. */
  readonly sandbox: string;
  /** Environment variables to set in addition to those in the task's command. */
  readonly environment: Readonly<Record<string, string>>;
  /** Absent if the task runs as the agent's user. */
  readonly owner?: { readonly uid: number; readonly gid: number } | undefined;
}

/**
 * One event in the executor's journal, which is a JSON Lines file. The agent reads events from this file, so no event
 * is lost or duplicated if the agent or the executor crashes. The executor's socket only signals that the file has
 * grown.
 */
export interface JournalEntry {
  readonly event: ContainerEvent;
  /** The nested container ID of a task in a task group. Absent for events of the executor's own container. */
  readonly containerId?: string;
  /** The PID of the task's main process, which is a session leader. Absent before the `running` event. */
  readonly taskPid?: number;
}
