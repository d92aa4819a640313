import { closeSync, openSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Logger } from '../../base/ports.ts';
import { toJsonLine } from '../messages/json-lines.ts';
import type { ContainerEvent } from './container-runtime.ts';
import {
  EXECUTOR_IDENTITY,
  EXECUTOR_JOURNAL,
  EXECUTOR_SOCKET,
  type ExecutorOrder,
} from './executor-protocol.ts';
import { createJournalReader } from './journal.ts';
import { ownerOf, signalTree } from './process-table.ts';

export interface ExecutorConnectionOptions {
  /** The executor's directory. It does not need to exist until {@link ExecutorConnection.open} is called. */
  readonly directory: string;
  /** The number of events that the agent handled before it restarted. */
  readonly handled: number;
  readonly logger: Logger;
  /** @param containerId the nested container ID of a task, or `null` for the executor's own container */
  readonly onEvent: (containerId: string | null, event: ContainerEvent) => void;
  /** Called after the executor has exited and its remaining events have been reported. */
  readonly onEnd: () => void;
}

/** Sends requests to an executor, and reports the events that the executor writes to its journal. */
export interface ExecutorConnection {
  /** Requests are queued until the connection is open. */
  send(order: ExecutorOrder): void;
  open(): void;
  /** Returns the number of events handled so far, including the event currently being reported. */
  handled(): number;
  /** Kills the executor and its tasks. */
  kill(): void;
  /** Kills any tasks that are still running after the executor has exited. */
  killTasks(): void;
  /** Closes the connection and stops reporting events. */
  close(): void;
  /** Deletes the executor's files. The executor must have exited. */
  remove(): void;
}

export function createExecutorConnection(options: ExecutorConnectionOptions): ExecutorConnection {
  const { directory, logger, onEvent, onEnd } = options;
  const readJournal = createJournalReader(join(directory, EXECUTOR_JOURNAL));
  const waiting: ExecutorOrder[] = [];
  /** The main PID of each running task, keyed by container ID. */
  const taskPids = new Map<string | null, number>();
  let toSkip = options.handled;
  let handled = options.handled;
  let socket: Socket | null = null;
  let isClosed = false;

  function reportEvents(): void {
    for (const { event, taskPid, containerId = null } of readJournal()) {
      if (isClosed) return;
      if (taskPid !== undefined) taskPids.set(containerId, taskPid);
      if (event.kind === 'exited') taskPids.delete(containerId);
      if (toSkip > 0) {
        toSkip -= 1;
        continue;
      }
      handled += 1;
      onEvent(containerId, event);
    }
  }

  function open(): void {
    const directoryFd = openSync(directory, 'r');
    // Socket paths are limited to 107 bytes, so refer to the directory through a short /proc/self/fd path.
    const opened = connect(`/proc/self/fd/${directoryFd}/${EXECUTOR_SOCKET}`);
    socket = opened;
    for (const order of waiting.splice(0)) opened.write(toJsonLine(order));
    // Read the journal once connected, to catch up. Read it again whenever the executor announces a new event.
    opened.once('connect', reportEvents);
    opened.on('data', reportEvents);
    opened.once('error', (error) => logger.debug('executor connection failed', { directory, error }));
    opened.once('close', () => {
      closeSync(directoryFd);
      socket = null;
      if (!isClosed) reportEvents();
      if (!isClosed) onEnd();
    });
  }

  return {
    open,
    send: (order) => {
      if (socket === null) waiting.push(order);
      else socket.write(toJsonLine(order));
    },
    handled: () => handled,
    kill: () => {
      const executor = ownerOf(join(directory, EXECUTOR_IDENTITY));
      signalTree([...(executor === null ? [] : [executor.pid]), ...taskPids.values()], 'SIGKILL');
    },
    killTasks: () => void signalTree([...taskPids.values()], 'SIGKILL'),
    close: () => {
      isClosed = true;
      socket?.destroy();
    },
    remove: () => rmSync(directory, { recursive: true, force: true }),
  };
}
