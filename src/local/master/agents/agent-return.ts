import { isTerminal } from '../../../mesos/terminal-states.ts';
import type { FrameworkInfo } from '../../../mesos/wire.ts';
import type { AgentExecutor, AgentOperation, AgentTask } from '../../messages/messages.ts';
import { applyToTotal } from '../../resources/operations.ts';
import { type Agent, createFramework, executorKey, type Master, type Task } from '../state/master-state.ts';
import { sendOperationStatus, sendTaskUpdate, sendToAgent } from '../state/sending.ts';
import { tasksOn } from '../state/usage.ts';

/** Recovers a framework from an agent's report after a master restart. Starts the framework's failover timeout. */
export function recoverFramework(master: Master, info: FrameworkInfo): void {
  const id = info.id?.value ?? '';
  if (master.frameworks.has(id) || master.completedFrameworks.has(id)) return;
  master.frameworks.set(id, {
    ...createFramework(master, id, info),
    recovered: true,
    failoverDueMs: master.now.monotonicMs + (info.failover_timeout ?? 0) * 1000,
  });
}

/** Stores the tasks that the agent reports. Returns any tasks that the master expected but the agent omitted. */
export function restoreTasks(
  master: Master,
  agent: Agent,
  reported: readonly AgentTask[],
): readonly AgentTask[] {
  const keyOf = (frameworkId: string, taskId: string): string => `${frameworkId} ${taskId}`;
  const isReported = new Set(reported.map(({ frameworkId, task }) => keyOf(frameworkId, task.task_id.value)));
  for (const task of reported) restoreTask(master, agent, task);
  for (const { unreachableTasks } of master.frameworks.values()) {
    for (const [taskId, task] of unreachableTasks) {
      if (task.agentId === agent.id) unreachableTasks.delete(taskId);
    }
  }
  return tasksOn(master, agent.id)
    .filter(({ state }) => !isTerminal(state))
    .filter(({ frameworkId, info }) => !isReported.has(keyOf(frameworkId, info.task_id.value)))
    .map(({ frameworkId, role, info, executorId }) => ({
      frameworkId,
      role,
      task: info,
      ...(executorId === null ? {} : { executorId }),
      status: null,
      state: 'TASK_STAGING',
    }));
}

function restoreTask(master: Master, agent: Agent, reported: AgentTask): void {
  const { frameworkId } = reported;
  const framework = master.frameworks.get(frameworkId);
  if (framework === undefined) {
    sendToAgent(master, agent, { kind: 'shutdown-framework', frameworkId });
    return;
  }
  const taskId = reported.task.task_id.value;
  const known = framework.tasks.get(taskId) ?? framework.unreachableTasks.get(taskId);
  framework.unreachableTasks.delete(taskId);
  const task = known ?? toTask(agent.id, reported);
  task.state = reported.state;
  framework.tasks.set(taskId, task);
}

function toTask(agentId: string, { frameworkId, role, task, executorId, status, state }: AgentTask): Task {
  return {
    frameworkId,
    agentId,
    role,
    info: task,
    executorId: executorId ?? null,
    state,
    updateState: status?.state ?? null,
    updateUuid: status?.uuid ?? null,
    statuses: status === null ? [] : [status],
  };
}

/**
 * @param mayBeInFlight if true, executors that the agent did not report are kept, because their launch messages may
 * still be in transit
 */
export function restoreExecutors(
  agent: Agent,
  reported: readonly AgentExecutor[],
  mayBeInFlight: boolean,
): void {
  if (!mayBeInFlight) agent.executors.clear();
  for (const executor of reported) {
    agent.executors.set(executorKey(executor.frameworkId, executor.executor.executor_id.value), executor);
  }
}

/**
 * Stores the operations that the agent reports. If an unreported operation may still be on its way to the agent, the
 * master assumes that the operation will succeed. For any other unreported operation, the framework receives
 * OPERATION_DROPPED.
 */
export function restoreOperations(
  master: Master,
  agent: Agent,
  reported: readonly AgentOperation[],
  mayBeInFlight: boolean,
): void {
  for (const outcome of reported) {
    const { operationUuid: uuid, frameworkId, operation } = outcome;
    master.operations.set(uuid, { uuid, frameworkId, agentId: agent.id, operation, outcome });
  }
  const isReported = new Set(reported.map(({ operationUuid }) => operationUuid));
  for (const record of [...master.operations.values()]) {
    if (record.agentId !== agent.id || isReported.has(record.uuid)) continue;
    if (mayBeInFlight && record.outcome === null) {
      const result = applyToTotal(agent.total, record.operation);
      if ('resources' in result) agent.total = result.resources;
      continue;
    }
    // The dropped operation need not be undone, because `agent.total` was reset to what the agent reported.
    master.operations.delete(record.uuid);
    const framework = master.frameworks.get(record.frameworkId);
    if (record.outcome !== null || record.operation.id === undefined || framework === undefined) continue;
    sendOperationStatus(master, framework, {
      operation_id: record.operation.id,
      state: 'OPERATION_DROPPED',
      message: 'Operation did not reach the agent',
      agent_id: { value: agent.id },
    });
  }
}

/** Sends status updates for an agent's tasks when the agent re-registers after being unreachable. */
export function sendReturnUpdates(master: Master, agent: Agent): void {
  for (const task of tasksOn(master, agent.id)) {
    const framework = master.frameworks.get(task.frameworkId);
    if (framework === undefined || isTerminal(task.state)) continue;
    sendTaskUpdate(master, framework, task.info.task_id.value, {
      state: task.updateState ?? task.state,
      reason: 'REASON_AGENT_REREGISTERED',
      message: 'Unreachable agent re-reregistered',
      agentId: agent.id,
      latest: task.statuses.at(-1),
    });
  }
}
