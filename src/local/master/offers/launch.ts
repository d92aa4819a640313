import type { ExecutorInfo, TaskInfo } from '../../../mesos/wire.ts';
import { formatResources } from '../../resources/resource-text.ts';
import { containsResources, type Resources, subtractResources } from '../../resources/resources.ts';
import { launchRefusal } from '../access/authorization.ts';
import { type Agent, executorKey, type Framework, type Master, type Task } from '../state/master-state.ts';
import { type MasterStatus, sendTaskUpdate, sendToAgent } from '../state/sending.ts';
import { sum } from '../state/usage.ts';
import { executorProblem, taskProblem } from './launch-validation.ts';

/** The state of an ACCEPT call in progress. `remaining` holds the offered resources that are still unused. */
export interface Acceptance {
  readonly framework: Framework;
  readonly agent: Agent;
  readonly role: string;
  readonly offered: Resources;
  remaining: Resources;
}

export interface TaskGroup {
  readonly executor: ExecutorInfo;
  readonly tasks: readonly TaskInfo[];
}

/** Launches a task. Sends TASK_ERROR if the task is invalid or unauthorized. */
export function launchTask(master: Master, acceptance: Acceptance, task: TaskInfo): void {
  const { framework, agent, role } = acceptance;
  const refusal = launchRefusal(master.config.authorize, framework.info, task);
  if (refusal !== null) {
    sendTaskErrors(master, framework, [task], 'REASON_TASK_UNAUTHORIZED', refusal);
    return;
  }
  const problem =
    taskProblem(master, acceptance, task, false) ??
    shortageProblem(sum([task.resources]), acceptance.remaining, 'task and its executor is');
  if (problem !== null) {
    sendTaskErrors(master, framework, [task], 'REASON_TASK_INVALID', problem);
    return;
  }
  acceptance.remaining = subtractResources(acceptance.remaining, task.resources);
  framework.tasks.set(task.task_id.value, newTask(acceptance, task, null));
  sendToAgent(master, agent, { kind: 'launch', framework: framework.info, role, task });
}

/** Launches a task group, reusing its executor if possible. If the group is rejected, all tasks get TASK_ERROR. */
export function launchGroup(master: Master, acceptance: Acceptance, group: TaskGroup): void {
  const { framework, agent, role } = acceptance;
  const { executor, tasks } = group;
  const refusal = firstOf(tasks, (task) => launchRefusal(master.config.authorize, framework.info, task));
  if (refusal !== null) {
    sendTaskErrors(master, framework, tasks, 'REASON_TASK_GROUP_UNAUTHORIZED', refusal);
    return;
  }
  const executorId = executor.executor_id.value;
  const key = executorKey(framework.id, executorId);
  const isRunning = agent.executors.has(key);
  const needed = sum([isRunning ? [] : executor.resources, ...tasks.map(({ resources }) => resources)]);
  const problem =
    groupProblem(master, acceptance, group) ??
    shortageProblem(needed, acceptance.remaining, 'task group and its executor are');
  if (problem !== null) {
    sendTaskErrors(master, framework, tasks, 'REASON_TASK_GROUP_INVALID', problem);
    return;
  }
  acceptance.remaining = subtractResources(acceptance.remaining, needed);
  if (!isRunning) agent.executors.set(key, { frameworkId: framework.id, role, executor });
  for (const task of tasks) framework.tasks.set(task.task_id.value, newTask(acceptance, task, executorId));
  sendToAgent(master, agent, { kind: 'launch-group', framework: framework.info, role, executor, tasks });
}

function groupProblem(master: Master, acceptance: Acceptance, { executor, tasks }: TaskGroup): string | null {
  if (tasks.length === 0) return 'Task group cannot be empty';
  const ids = new Set(tasks.map(({ task_id: id }) => id.value));
  if (ids.size < tasks.length) return 'Tasks of the group have the same ID';
  const problem = firstOf(tasks, (task) => {
    const found = taskProblem(master, acceptance, task, true);
    return found === null ? null : `Task '${task.task_id.value}' is invalid: ${found}`;
  });
  return problem ?? executorProblem(executor);
}

function firstOf(tasks: readonly TaskInfo[], check: (task: TaskInfo) => string | null): string | null {
  return tasks.map(check).find((found) => found !== null) ?? null;
}

function shortageProblem(needed: Resources, available: Resources, who: string): string | null {
  if (containsResources(available, needed)) return null;
  return `Total resources ${formatResources(needed)} required by ${who} more than available ${formatResources(available)}`;
}

function sendTaskErrors(
  master: Master,
  framework: Framework,
  tasks: readonly TaskInfo[],
  reason: string,
  message: string,
): void {
  for (const task of tasks) {
    const status: MasterStatus = { state: 'TASK_ERROR', reason, message, agentId: task.agent_id.value };
    sendTaskUpdate(master, framework, task.task_id.value, status);
  }
}

function newTask({ agent, framework, role }: Acceptance, info: TaskInfo, executorId: string | null): Task {
  return {
    frameworkId: framework.id,
    agentId: agent.id,
    role,
    info,
    executorId,
    state: 'TASK_STAGING',
    updateState: null,
    updateUuid: null,
    statuses: [],
  };
}
