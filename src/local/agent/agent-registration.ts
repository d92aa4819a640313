import type { MasterToAgent } from '../messages/messages.ts';
import { type Agent, sendToMaster } from './agent-state.ts';
import { dropUnknownTask } from './agent-tasks.ts';

const REGISTER_RETRY_MS = 1000;

/** Registers or re-registers with the master, sending the agent's full state. */
export function register(agent: Agent): void {
  agent.isRegistered = false;
  agent.registerDueMs = agent.now.monotonicMs + REGISTER_RETRY_MS;
  const { agentId, description, total: totalResources } = agent;
  if (agentId === null) {
    sendToMaster(agent, { kind: 'register', agent: description, totalResources });
    return;
  }
  sendToMaster(agent, {
    kind: 'reregister',
    agentId,
    agent: description,
    totalResources,
    tasks: [...agent.tasks.values()].map(({ frameworkId, role, info, executorId, latest, state }) => ({
      frameworkId,
      role,
      task: info,
      ...(executorId === null ? {} : { executorId }),
      status: latest,
      state,
    })),
    frameworks: [...agent.frameworks.values()],
    executors: [...agent.executors.values()].map(({ containerId: _, ...executor }) => executor),
    operations: [...agent.operations.values()].map(({ outcome }) => outcome),
  });
}

/** Completes the registration. Resends all unacknowledged updates, because the master may have changed. */
export function becomeRegistered(
  agent: Agent,
  message: Extract<MasterToAgent, { kind: 'registered' | 'reregistered' }>,
): void {
  agent.isChanged ||= agent.agentId !== message.agentId;
  agent.agentId = message.agentId;
  agent.isRegistered = true;
  agent.pingTimeoutMs = message.pingTimeoutMs;
  agent.registerDueMs = agent.now.monotonicMs + message.pingTimeoutMs;
  for (const task of agent.tasks.values()) task.updates.resend();
  for (const operation of agent.operations.values()) operation.dueMs = 0;
  if (message.kind === 'reregistered') for (const task of message.unknownTasks) dropUnknownTask(agent, task);
}
