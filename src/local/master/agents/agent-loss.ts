import { keepNewest } from '../../../base/newest-entries.ts';
import { isTerminal } from '../../../mesos/terminal-states.ts';
import type { AgentDescription } from '../../messages/messages.ts';
import { rescindInverseOffers } from '../offers/inverse-offers.ts';
import { pidOfAgent } from '../state/master-info.ts';
import {
  AGENTS_REMEMBERED_MAX,
  type Agent,
  completeTask,
  type Framework,
  type Master,
  TASKS_REMEMBERED_MAX,
  type Task,
} from '../state/master-state.ts';
import {
  type MasterStatus,
  rescindOffers,
  sendEvent,
  sendTaskUpdate,
  sendToAgent,
} from '../state/sending.ts';
import { offersOn, tasksOn } from '../state/usage.ts';

/** Rescinds the offers of a disconnected agent. The agent stays registered until its pings time out. */
export function handleAgentDisconnect(master: Master, link: string): void {
  const agent = master.agents.get(master.links.get(link) ?? '');
  master.links.delete(link);
  if (agent === undefined || agent.link !== link) return;
  agent.link = null;
  withdrawOffers(master, agent.id);
}

export function withdrawOffers(master: Master, agentId: string): void {
  rescindOffers(master, offersOn(master, agentId));
  rescindInverseOffers(master, agentId);
}

/** Marks an agent as unreachable after too many missed pings. The agent and its tasks may still come back. */
export function markUnreachable(master: Master, agent: Agent): void {
  const sinceWallMs = master.now.wallMs;
  master.unreachableAgents.set(agent.id, { sinceWallMs });
  keepNewest(master.unreachableAgents, AGENTS_REMEMBERED_MAX);
  dropAgent(master, agent, (framework, task) => {
    const taskId = task.info.task_id.value;
    framework.tasks.delete(taskId);
    framework.unreachableTasks.set(taskId, task);
    keepNewest(framework.unreachableTasks, TASKS_REMEMBERED_MAX);
    sendTaskUpdate(master, framework, taskId, {
      state: 'TASK_UNREACHABLE',
      reason: 'REASON_AGENT_REMOVED',
      message: 'health check timed out',
      agentId: agent.id,
      unreachableWallMs: sinceWallMs,
    });
  });
}

/**
 * Marks agents as unreachable if they miss the re-registration deadline after a master failover. No task updates are
 * sent, because the new master does not know which tasks those agents ran.
 */
export function dropRecoveredAgents(master: Master): void {
  if (master.recoveredDueMs === null || master.now.monotonicMs < master.recoveredDueMs) return;
  master.recoveredDueMs = null;
  for (const agentId of master.recoveredAgents.keys()) {
    master.unreachableAgents.set(agentId, { sinceWallMs: master.now.wallMs });
    sendAgentFailure(master, agentId);
  }
  keepNewest(master.unreachableAgents, AGENTS_REMEMBERED_MAX);
  master.recoveredAgents.clear();
}

/** Marks an agent as permanently gone at an operator's request. Returns `false` if the agent is unknown. */
export function markAgentGone(master: Master, agentId: string): boolean {
  const agent = master.agents.get(agentId);
  const isRecovered = master.recoveredAgents.delete(agentId);
  if (agent === undefined && !isRecovered && !master.unreachableAgents.has(agentId)) return false;
  master.goneAgents.add(agentId);
  forgetDrain(master, agentId);
  keepNewest(master.goneAgents, AGENTS_REMEMBERED_MAX);
  const message = 'Agent has been marked gone';
  const status: MasterStatus = {
    state: 'TASK_GONE_BY_OPERATOR',
    reason: 'REASON_AGENT_REMOVED_BY_OPERATOR',
    message,
    agentId,
  };
  for (const framework of master.frameworks.values()) {
    for (const task of [...framework.unreachableTasks.values()]) {
      if (task.agentId !== agentId) continue;
      framework.unreachableTasks.delete(task.info.task_id.value);
      endTask(master, framework, task, status);
    }
  }
  master.unreachableAgents.delete(agentId);
  if (isRecovered) sendAgentFailure(master, agentId);
  if (agent === undefined) return true;
  sendToAgent(master, agent, { kind: 'shutdown', message });
  dropAgent(master, agent, (framework, task) => endTask(master, framework, task, status));
  return true;
}

/** Removes any old agent that has the same address as a new agent, as is the case after a host is rebuilt. */
export function removeAtSameAddress(master: Master, description: AgentDescription): void {
  const pid = pidOfAgent(description);
  for (const agent of [...master.agents.values()]) {
    if (pidOfAgent(agent.description) === pid) {
      removeAgent(master, agent, 'a new agent registered at the same address');
    }
  }
}

/** Removes an agent that has shut down, and reports its tasks as lost. */
export function removeAgent(master: Master, agent: Agent, why: string): void {
  forgetDrain(master, agent.id);
  const status: MasterStatus = {
    state: 'TASK_LOST',
    reason: 'REASON_AGENT_REMOVED',
    message: `Agent ${agent.description.hostname} removed: ${why}`,
    agentId: agent.id,
  };
  dropAgent(master, agent, (framework, task) => endTask(master, framework, task, status));
}

/** Reports an agent's loss in the same order as Mesos (task updates, then rescinded offers, then FAILURE). */
function dropAgent(master: Master, agent: Agent, loseTask: (framework: Framework, task: Task) => void): void {
  master.agents.delete(agent.id);
  if (agent.link !== null) master.links.delete(agent.link);
  for (const task of tasksOn(master, agent.id)) {
    const framework = master.frameworks.get(task.frameworkId);
    if (framework === undefined) continue;
    // Do not report a finished task as lost, even if its final update is still unacknowledged.
    if (isTerminal(task.state)) completeTask(framework, task);
    else loseTask(framework, task);
  }
  withdrawOffers(master, agent.id);
  master.inverseAnswers.delete(agent.id);
  for (const [uuid, record] of master.operations) {
    if (record.agentId === agent.id) master.operations.delete(uuid);
  }
  sendAgentFailure(master, agent.id);
}

function endTask(master: Master, framework: Framework, task: Task, status: MasterStatus): void {
  task.state = status.state;
  task.updateState = status.state;
  completeTask(framework, task);
  sendTaskUpdate(master, framework, task.info.task_id.value, status);
}

function sendAgentFailure(master: Master, agentId: string): void {
  for (const framework of master.frameworks.values()) {
    sendEvent(master, framework, { type: 'FAILURE', failure: { agent_id: { value: agentId } } });
  }
}

function forgetDrain(master: Master, agentId: string): void {
  master.drains.delete(agentId);
  master.deactivated.delete(agentId);
}
