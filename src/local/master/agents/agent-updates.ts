import type { AgentOperation, AgentToMaster } from '../../messages/messages.ts';
import { type Agent, executorKey, type Master } from '../state/master-state.ts';
import { sendEvent, sendOperationStatus, sendToAgent } from '../state/sending.ts';

type Message<Kind extends AgentToMaster['kind']> = Extract<AgentToMaster, { kind: Kind }>;

/** Records a task status update and forwards it to the framework. */
export function handleTaskUpdate(
  master: Master,
  agent: Agent,
  { frameworkId, status, latestState }: Message<'update'>,
): void {
  const framework = master.frameworks.get(frameworkId);
  if (framework === undefined) {
    sendToAgent(master, agent, { kind: 'shutdown-framework', frameworkId });
    return;
  }
  const task = framework.tasks.get(status.task_id.value);
  if (task !== undefined && task.agentId === agent.id) {
    task.state = latestState;
    task.updateState = status.state;
    task.updateUuid = status.uuid ?? null;
    const before = task.statuses.at(-1)?.state === status.state ? task.statuses.slice(0, -1) : task.statuses;
    task.statuses = [...before, status];
  }
  sendEvent(master, framework, { type: 'UPDATE', update: { status } });
}

/** Called when a task group's executor has exited. Frees the executor's resources and notifies the framework. */
export function handleExecutorExit(
  master: Master,
  agent: Agent,
  { frameworkId, executorId, status }: Message<'executor-ended'>,
): void {
  agent.executors.delete(executorKey(frameworkId, executorId));
  const framework = master.frameworks.get(frameworkId);
  if (framework === undefined) return;
  sendEvent(master, framework, {
    type: 'FAILURE',
    failure: { agent_id: { value: agent.id }, executor_id: { value: executorId }, status },
  });
}

/**
 * Forwards an operation's outcome to the framework. If the operation has no ID, the master only acknowledges the
 * outcome.
 */
export function handleOperationUpdate(master: Master, agent: Agent, outcome: AgentOperation): void {
  const { operationUuid: uuid, frameworkId, operation, state, message, statusUuid } = outcome;
  const framework = master.frameworks.get(frameworkId);
  if (operation.id === undefined || framework === undefined) {
    master.operations.delete(uuid);
    sendToAgent(master, agent, { kind: 'acknowledge-operation', operationUuid: uuid });
    return;
  }
  master.operations.set(uuid, { uuid, frameworkId, agentId: agent.id, operation, outcome });
  sendOperationStatus(master, framework, {
    operation_id: operation.id,
    state,
    ...(message === null ? {} : { message }),
    uuid: { value: statusUuid },
    agent_id: { value: agent.id },
  });
}
