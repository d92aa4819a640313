import { createServer, type Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';
import { createJsonLineReader } from '../messages/json-lines.ts';
import {
  EXECUTOR_IDENTITY,
  EXECUTOR_JOURNAL,
  EXECUTOR_READY,
  EXECUTOR_SOCKET,
  type ExecutorOrder,
  type JournalEntry,
  type PreparedTask,
} from './executor-protocol.ts';
import { createJournalWriter } from './journal.ts';
import { writeOwner } from './process-table.ts';
import { type RunningTask, startTask } from './running-task.ts';
import { createTaskGroups } from './task-groups.ts';

export interface ExecutorOptions {
  /** The executor's working directory. The agent renames it later, so the executor must use relative paths. */
  readonly directory: string;
  readonly clock: Clock;
}

/**
 * Runs either a single task (as Mesos's command executor does) or task groups (as Mesos's default executor does). On
 * request, the executor starts, checks and kills tasks. It writes every event to its journal. The executor survives
 * agent restarts, and exits when the main process of its last task exits. If a task leaves child processes behind, they
 * keep running, as they do with Mesos's posix launcher.
 */
export async function runExecutor({ directory, clock }: ExecutorOptions): Promise<void> {
  process.chdir(directory);
  const agents = new Set<Socket>();
  const ended = Promise.withResolvers<void>();
  const append = createJournalWriter(EXECUTOR_JOURNAL);
  const write = (entry: JournalEntry): void => {
    append(entry);
    for (const agent of agents) agent.write('\n');
  };
  const tasks = createTasks(clock, write, ended.resolve);
  // A spare executor that never received a task exits when its agent disconnects.
  const exitIfUnused = (): void => {
    if (!tasks.isUsed()) ended.resolve();
  };
  const server = createServer((agent) => {
    agents.add(agent);
    const read = createJsonLineReader((value) => tasks.obey(value as ExecutorOrder));
    agent.on('data', (chunk: Buffer) => {
      try {
        read(chunk);
      } catch {
        agent.destroy();
      }
    });
    agent.on('error', () => agent.destroy());
    agent.on('close', () => {
      agents.delete(agent);
      exitIfUnused();
    });
  });
  process.stdin.on('end', exitIfUnused).on('error', exitIfUnused).resume();
  server.listen(EXECUTOR_SOCKET, () => {
    writeOwner(EXECUTOR_IDENTITY);
    process.stdout.write(EXECUTOR_READY);
  });
  await ended.promise;
}

function createTasks(clock: Clock, write: (entry: JournalEntry) => void, onEnd: () => void) {
  const tasks = new Map<string, RunningTask>();
  let isUsed = false;
  const launchGroup = createTaskGroups({
    tasks,
    clock,
    write,
    onEnd: () => {
      write({ event: { kind: 'executor-ended', status: 0 } });
      onEnd();
    },
  });
  const launch = (task: PreparedTask): void => {
    const running = startTask({
      task,
      clock,
      executorPid: process.pid,
      onEvent: (event, taskPid) => {
        write(taskPid === undefined ? { event } : { event, taskPid });
        if (event.kind === 'exited') onEnd();
      },
    });
    tasks.set(task.spec.containerId, running);
  };
  return {
    isUsed: () => isUsed,
    obey: (order: ExecutorOrder): void => {
      if (order.kind === 'kill') {
        tasks.get(order.containerId)?.kill(order.graceMs);
        return;
      }
      const isFirst = !isUsed;
      isUsed = true;
      if (order.kind === 'launch-group') launchGroup(order.tasks);
      else if (isFirst) launch(order);
    },
  };
}
