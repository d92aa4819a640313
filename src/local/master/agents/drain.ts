import type { Agent, Master } from '../state/master-state.ts';
import type { Drain } from '../state/registry.ts';
import { allocateSoon, sendToAgent } from '../state/sending.ts';
import { tasksOn } from '../state/usage.ts';
import { markAgentGone, withdrawOffers } from './agent-loss.ts';

/** Kills all tasks on an agent. The agent's resources are not offered until the agent is reactivated. */
export function drainAgent(
  master: Master,
  agentId: string,
  { maxGraceMs, markGone }: Pick<Drain, 'maxGraceMs' | 'markGone'>,
): void {
  const startedWallMs = master.now.wallMs;
  master.drains.set(agentId, { state: 'DRAINING', maxGraceMs, markGone, startedWallMs });
  deactivateAgent(master, agentId);
  const agent = master.agents.get(agentId);
  if (agent !== undefined) sendDrain(master, agent);
}

/** Stops offering an agent's resources. The agent's tasks keep running. */
export function deactivateAgent(master: Master, agentId: string): void {
  master.deactivated.add(agentId);
  withdrawOffers(master, agentId);
}

export function reactivateAgent(master: Master, agentId: string): void {
  master.drains.delete(agentId);
  master.deactivated.delete(agentId);
  allocateSoon(master, agentId);
}

/** Sends the drain request if the agent is being drained. Also called when the agent re-registers. */
export function sendDrain(master: Master, agent: Agent): void {
  const drain = master.drains.get(agent.id);
  if (drain === undefined) return;
  const { maxGraceMs, markGone } = drain;
  sendToAgent(master, agent, { kind: 'drain', maxGraceMs, markGone });
}

/** Completes each drain whose agent has no tasks or operations left. If requested, also marks the agent as gone. */
export function finishDrains(master: Master): void {
  for (const [agentId, drain] of [...master.drains]) {
    if (drain.state !== 'DRAINING' || !master.agents.has(agentId) || isBusy(master, agentId)) continue;
    if (drain.markGone) markAgentGone(master, agentId);
    else master.drains.set(agentId, { ...drain, state: 'DRAINED' });
  }
}

function isBusy(master: Master, agentId: string): boolean {
  if (tasksOn(master, agentId).length > 0) return true;
  return [...master.operations.values()].some((operation) => operation.agentId === agentId);
}
