import type { AgentToMaster } from '../../messages/messages.ts';
import { mergeResources } from '../../resources/resources.ts';
import type { Agent, Master } from '../state/master-state.ts';
import { allocateSoon, sendToAgent } from '../state/sending.ts';
import { markUnreachable, removeAgent, removeAtSameAddress } from './agent-loss.ts';
import {
  recoverFramework,
  restoreExecutors,
  restoreOperations,
  restoreTasks,
  sendReturnUpdates,
} from './agent-return.ts';
import { handleExecutorExit, handleOperationUpdate, handleTaskUpdate } from './agent-updates.ts';
import { sendDrain } from './drain.ts';

type Message<Kind extends AgentToMaster['kind']> = Extract<AgentToMaster, { kind: Kind }>;

export function handleAgentMessage(master: Master, link: string, message: AgentToMaster): void {
  if (message.kind === 'register') {
    registerAgent(master, link, message);
    return;
  }
  if (message.kind === 'reregister') {
    reregisterAgent(master, link, message);
    return;
  }
  const agent = master.agents.get(master.links.get(link) ?? '');
  if (agent === undefined || agent.link !== link) {
    master.outputs.push({ kind: 'send', link, message: { kind: 'reregister-asked' } });
    return;
  }
  switch (message.kind) {
    case 'unregister':
      removeAgent(master, agent, 'the agent unregistered');
      return;
    case 'pong':
      agent.pinged = false;
      agent.pingTimeouts = 0;
      return;
    case 'update':
      handleTaskUpdate(master, agent, message);
      return;
    case 'executor-ended':
      handleExecutorExit(master, agent, message);
      return;
    case 'operation-update':
      handleOperationUpdate(master, agent, message.operation);
  }
}

/** Sends the pings that are due, and marks agents as unreachable if they have missed too many pings. */
export function pingAgents(master: Master): void {
  for (const agent of [...master.agents.values()]) {
    if (master.now.monotonicMs < agent.nextPingMs) continue;
    if (agent.pinged) agent.pingTimeouts += 1;
    if (agent.pingTimeouts >= master.config.agentPingTimeoutsMax) markUnreachable(master, agent);
    else ping(master, agent);
  }
}

function registerAgent(master: Master, link: string, message: Message<'register'>): void {
  const known = master.agents.get(master.links.get(link) ?? '');
  if (known !== undefined) {
    // The agent is retrying because the response to its registration was lost or delayed.
    sendRegistered(master, known);
    return;
  }
  removeAtSameAddress(master, message.agent);
  const id = `${master.config.masterId}-S${master.nextAgent}`;
  master.nextAgent += 1;
  const agent = addAgent(master, id, message);
  connect(master, agent, link);
  sendRegistered(master, agent);
  ping(master, agent);
  allocateSoon(master, id);
}

function sendRegistered(master: Master, agent: Agent): void {
  sendToAgent(master, agent, { kind: 'registered', agentId: agent.id, pingTimeoutMs: pingTimeoutMs(master) });
}

function reregisterAgent(master: Master, link: string, message: Message<'reregister'>): void {
  const { agentId } = message;
  if (master.goneAgents.has(agentId)) {
    const reason = 'Agent has been marked gone';
    master.outputs.push({ kind: 'send', link, message: { kind: 'shutdown', message: reason } });
    return;
  }
  const known = master.agents.get(agentId);
  const wasUnreachable = master.unreachableAgents.delete(agentId);
  master.recoveredAgents.delete(agentId);
  if (master.recoveredAgents.size === 0) master.recoveredDueMs = null;
  if (known === undefined) removeAtSameAddress(master, message.agent);
  const agent = known ?? addAgent(master, agentId, message);
  // If the agent has opened a new connection, any messages in flight on the old connection are lost.
  const isSameLink = agent.link === link;
  connect(master, agent, link);
  agent.total = mergeResources(message.totalResources);
  agent.reregisteredWallMs = master.now.wallMs;
  agent.pingTimeouts = 0;
  for (const framework of message.frameworks) recoverFramework(master, framework);
  const unknownTasks = restoreTasks(master, agent, message.tasks);
  restoreExecutors(agent, message.executors, isSameLink);
  restoreOperations(master, agent, message.operations, isSameLink);
  const timeoutMs = pingTimeoutMs(master);
  sendToAgent(master, agent, { kind: 'reregistered', agentId, pingTimeoutMs: timeoutMs, unknownTasks });
  for (const kill of agent.killsPending.values()) sendToAgent(master, agent, kill);
  agent.killsPending.clear();
  sendDrain(master, agent);
  if (wasUnreachable) sendReturnUpdates(master, agent);
  ping(master, agent);
  if (known === undefined) allocateSoon(master, agentId);
}

function addAgent(
  master: Master,
  id: string,
  { agent: description, totalResources }: Message<'register' | 'reregister'>,
): Agent {
  const agent: Agent = {
    id,
    description,
    link: null,
    registeredWallMs: master.now.wallMs,
    reregisteredWallMs: null,
    total: mergeResources(totalResources),
    executors: new Map(),
    killsPending: new Map(),
    nextPingMs: master.now.monotonicMs,
    pinged: false,
    pingTimeouts: 0,
  };
  master.agents.set(id, agent);
  return agent;
}

function connect(master: Master, agent: Agent, link: string): void {
  if (agent.link !== null) master.links.delete(agent.link);
  agent.link = link;
  master.links.set(link, agent.id);
}

function ping(master: Master, agent: Agent): void {
  agent.pinged = true;
  agent.nextPingMs = master.now.monotonicMs + master.config.agentPingTimeoutMs;
  sendToAgent(master, agent, { kind: 'ping' });
}

/** After this long without a ping, an agent can assume that it has been marked unreachable. */
function pingTimeoutMs({ config }: Master): number {
  return config.agentPingTimeoutMs * (config.agentPingTimeoutsMax + 1);
}
