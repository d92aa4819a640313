import type { Clock } from '../../base/ports.ts';
import type { ContainerEvent } from './container-runtime.ts';
import type { JournalEntry, PreparedTask } from './executor-protocol.ts';
import { type RunningTask, startTask } from './running-task.ts';

export interface TaskGroupsOptions {
  /** The running tasks of all groups, keyed by container ID. */
  readonly tasks: Map<string, RunningTask>;
  readonly clock: Clock;
  readonly write: (entry: JournalEntry) => void;
  /** Called when all tasks in all groups have exited. */
  readonly onEnd: () => void;
}

/** Returns a function that launches a task group. If a task fails or is killed, its entire group is killed. */
export function createTaskGroups({ tasks, clock, write, onEnd }: TaskGroupsOptions) {
  function endTask(
    group: readonly PreparedTask[],
    containerId: string,
    { killed, code }: Extract<ContainerEvent, { kind: 'exited' }>,
  ): void {
    tasks.delete(containerId);
    if (killed || code !== 0) {
      for (const { spec } of group) tasks.get(spec.containerId)?.kill(spec.killGraceMs);
    }
    if (tasks.size === 0) onEnd();
  }

  return (group: readonly PreparedTask[]): void => {
    for (const task of group) {
      const { containerId } = task.spec;
      const onEvent = (event: ContainerEvent, taskPid?: number): void => {
        write({ event, containerId, ...(taskPid === undefined ? {} : { taskPid }) });
        // Defer this call, because a task can exit before the rest of its group has started.
        if (event.kind === 'exited') setImmediate(() => endTask(group, containerId, event));
      };
      tasks.set(containerId, startTask({ task, clock, executorPid: null, onEvent }));
    }
  };
}
