import { isTerminal } from '../../mesos/terminal-states.ts';
import type { FrameworkInfo, TaskInfo } from '../../mesos/wire.ts';
import {
  type ContainerEvent,
  type ContainerSpec,
  nestedContainer,
  parentContainer,
} from '../containers/container-runtime.ts';
import type { AgentTask, MasterToAgent } from '../messages/messages.ts';
import type { AgentDrain } from './agent-checkpoint.ts';
import { type Agent, keyOf, sendToMaster, type Task } from './agent-state.ts';
import { killGraceMs } from './kill-grace.ts';
import { outcomeOf } from './task-outcome.ts';
import { updateTask } from './task-update.ts';
import { createUpdateQueue } from './update-queue.ts';
import { parentPathsOf, volumesOf } from './volumes.ts';

type Message<Kind extends MasterToAgent['kind']> = Extract<MasterToAgent, { kind: Kind }>;

/** Duplicate launch messages are ignored. */
export function launchTask(agent: Agent, { framework, role, task: info }: Message<'launch'>): void {
  const frameworkId = framework.id?.value ?? '';
  if (agent.tasks.has(keyOf(frameworkId, info.task_id.value))) return;
  agent.frameworks.set(frameworkId, framework);
  const task = addTask(agent, { frameworkId, role, info, executorId: null });
  if (agent.drain !== null) {
    dropDuringDrain(agent, task);
    return;
  }
  const volumes = volumesOf(agent.workDirectory, info);
  agent.outputs.push({ kind: 'launch', spec: { ...specOf(task), volumes } });
}

/** Launches a task group. Also starts the group's executor, unless that executor is already running. */
export function launchGroup(agent: Agent, message: Message<'launch-group'>): void {
  const { framework, role, executor: info } = message;
  const frameworkId = framework.id?.value ?? '';
  const executorId = info.executor_id.value;
  const infos = message.tasks.filter(({ task_id }) => !agent.tasks.has(keyOf(frameworkId, task_id.value)));
  if (infos.length === 0) return;
  agent.frameworks.set(frameworkId, framework);
  const add = (task: TaskInfo): Task => addTask(agent, { frameworkId, role, info: task, executorId });
  if (agent.drain !== null) {
    for (const task of infos) dropDuringDrain(agent, add(task));
    return;
  }
  const key = keyOf(frameworkId, executorId);
  const running = agent.executors.get(key);
  const executor = running ?? { frameworkId, role, executor: info, containerId: agent.ids.uuid() };
  agent.executors.set(key, executor);
  agent.outputs.push({
    kind: 'launch-group',
    spec: {
      containerId: executor.containerId,
      executorId,
      volumes: infos.flatMap((task) => volumesOf(agent.workDirectory, task)),
      tasks: infos.map(add).map((task) => ({
        ...specOf(task),
        parentPaths: agent.sandboxPathVolumes ? parentPathsOf(task.info) : [],
      })),
    },
  });
}

function dropDuringDrain(agent: Agent, task: Task): void {
  updateTask(agent, task, {
    state: 'TASK_DROPPED',
    source: 'SOURCE_AGENT',
    reason: 'REASON_AGENT_DRAINING',
    message: 'Task was received while agent was already draining',
  });
}

/** Reports TASK_DROPPED for a task whose launch message never reached this agent. */
export function dropUnknownTask(agent: Agent, { frameworkId, role, task, executorId }: AgentTask): void {
  if (agent.tasks.has(keyOf(frameworkId, task.task_id.value))) return;
  updateTask(agent, addTask(agent, { frameworkId, role, info: task, executorId: executorId ?? null }), {
    state: 'TASK_DROPPED',
    source: 'SOURCE_AGENT',
    reason: 'REASON_RECONCILIATION',
    message: 'Reconciliation: Task unknown to the agent',
  });
}

function addTask(agent: Agent, given: Pick<Task, 'frameworkId' | 'role' | 'info' | 'executorId'>): Task {
  const { frameworkId, info, executorId } = given;
  const executor = executorId === null ? undefined : agent.executors.get(keyOf(frameworkId, executorId));
  const own = agent.ids.uuid();
  const task: Task = {
    ...given,
    containerId: executor === undefined ? own : nestedContainer(executor.containerId, own),
    updates: createUpdateQueue([]),
    executorPid: null,
    state: 'TASK_STAGING',
    killedUnhealthy: false,
    latest: null,
  };
  agent.tasks.set(keyOf(frameworkId, info.task_id.value), task);
  agent.isChanged = true;
  return task;
}

function specOf({ info, containerId }: Task): ContainerSpec {
  return {
    containerId,
    taskId: info.task_id.value,
    command: info.command ?? {},
    healthCheck: info.health_check ?? null,
    ...(info.check === undefined ? {} : { check: info.check }),
    killGraceMs: killGraceMs(info),
    volumes: [],
  };
}

export function killTask(agent: Agent, { frameworkId, taskId, killPolicy }: Message<'kill'>): void {
  const task = agent.tasks.get(keyOf(frameworkId, taskId));
  if (task === undefined || isTerminal(task.state)) return;
  const graceMs = killGraceMs(task.info, killPolicy);
  agent.outputs.push({ kind: 'kill', containerId: task.containerId, graceMs });
}

/** Kills all tasks. Later launches are dropped until the drain is over. */
export function drain(agent: Agent, { maxGraceMs, markGone }: AgentDrain): void {
  if (agent.tasks.size === 0 && agent.operations.size === 0) return;
  agent.drain = { maxGraceMs, markGone };
  agent.isChanged = true;
  for (const { info, state, containerId } of agent.tasks.values()) {
    const graceMs = killGraceMs(info, null, agent.drain);
    if (!isTerminal(state)) agent.outputs.push({ kind: 'kill', containerId, graceMs });
  }
}

export function handleContainerEvent(agent: Agent, containerId: string, event: ContainerEvent): void {
  if (event.kind === 'executor-ended') {
    endExecutor(agent, containerId, event.status);
    return;
  }
  const task = [...agent.tasks.values()].find((candidate) => candidate.containerId === containerId);
  if (task === undefined) return;
  if (event.kind === 'starting' || event.kind === 'running') task.executorPid = event.executorPid;
  const hasEnded = event.kind === 'exited' || (event.kind === 'killing' && event.containerIsGone === true);
  if (task.executorId !== null && hasEnded) task.executorPid = null;
  if (event.kind === 'killing' && event.becauseUnhealthy) task.killedUnhealthy = true;
  agent.isChanged = true;
  const outcome = outcomeOf(event, task);
  if (outcome !== null) updateTask(agent, task, outcome);
}

/** Handles an executor's exit. Any tasks that the executor was still running are terminated. */
function endExecutor(agent: Agent, containerId: string, status: number): void {
  const found = [...agent.executors].find(([, executor]) => executor.containerId === containerId);
  if (found === undefined) return;
  const [key, { frameworkId, executor }] = found;
  for (const task of agent.tasks.values()) {
    if (parentContainer(task.containerId) !== containerId) continue;
    handleContainerEvent(agent, task.containerId, { kind: 'executor-terminated' });
  }
  agent.executors.delete(key);
  agent.isChanged = true;
  const executorId = executor.executor_id.value;
  sendToMaster(agent, { kind: 'executor-ended', frameworkId, executorId, status });
}

export function acknowledgeUpdate(agent: Agent, { frameworkId, taskId, uuid }: Message<'acknowledge'>): void {
  const key = keyOf(frameworkId, taskId);
  const acknowledged = agent.tasks.get(key)?.updates.acknowledge(uuid) ?? null;
  if (acknowledged === null) return;
  agent.isChanged = true;
  if (!isTerminal(acknowledged.state)) return;
  agent.tasks.delete(key);
  const isUsed = [...agent.tasks.values()].some((task) => task.frameworkId === frameworkId);
  if (!isUsed) agent.frameworks.delete(frameworkId);
}

/** Handles a scheduler failover by immediately resending the framework's unacknowledged updates. */
export function updateFramework(agent: Agent, framework: FrameworkInfo): void {
  const frameworkId = framework.id?.value ?? '';
  if (!agent.frameworks.has(frameworkId)) return;
  agent.frameworks.set(frameworkId, framework);
  agent.isChanged = true;
  for (const task of agent.tasks.values()) if (task.frameworkId === frameworkId) task.updates.resend();
  for (const operation of agent.operations.values()) {
    if (operation.outcome.frameworkId === frameworkId) operation.dueMs = 0;
  }
}

/**
 * Kills a framework's tasks and executors on this agent, and discards the framework's state.
 * @param frameworkId the framework to shut down, or `null` for all frameworks
 */
export function shutDownFrameworks(agent: Agent, frameworkId: string | null): void {
  const isAffected = (owner: { readonly frameworkId: string }): boolean =>
    frameworkId === null || owner.frameworkId === frameworkId;
  for (const [key, task] of agent.tasks) {
    if (!isAffected(task)) continue;
    // Tasks in a task group are killed below, when their executor is destroyed.
    if (!isTerminal(task.state) && task.executorId === null) destroy(agent, task.containerId);
    agent.tasks.delete(key);
    agent.frameworks.delete(task.frameworkId);
    agent.isChanged = true;
  }
  for (const [key, executor] of agent.executors) {
    if (!isAffected(executor)) continue;
    destroy(agent, executor.containerId);
    agent.executors.delete(key);
    agent.isChanged = true;
  }
  for (const [uuid, { outcome }] of agent.operations) {
    if (isAffected(outcome)) agent.isChanged = agent.operations.delete(uuid) || agent.isChanged;
  }
}

function destroy(agent: Agent, containerId: string): void {
  agent.outputs.push({ kind: 'destroy', containerId });
}
