import { backoffMs } from '../../base/backoff.ts';
import type { Ids } from '../../base/ports.ts';
import type { ContainerEvent } from '../containers/container-runtime.ts';
import type { Instant } from '../messages/instant.ts';
import type { AgentDescription, MasterToAgent } from '../messages/messages.ts';
import type { AgentCheckpoint } from './agent-checkpoint.ts';
import { acknowledgeOperation, applyOperation, createMissingVolumes } from './agent-operations.ts';
import { becomeRegistered, register } from './agent-registration.ts';
import { type Agent, type AgentOutput, checkpointOf, createAgent, sendToMaster } from './agent-state.ts';
import {
  acknowledgeUpdate,
  drain,
  handleContainerEvent,
  killTask,
  launchGroup,
  launchTask,
  shutDownFrameworks,
  updateFramework,
} from './agent-tasks.ts';
import { UPDATE_RETRY_FIRST_MS, UPDATE_RETRY_MAX_MS } from './update-queue.ts';

/**
 * An agent of the local Mesos as a machine without I/O: every input returns what has to be done, in order. Its driver
 * delivers messages, runs containers, keeps volumes and stores checkpoints.
 */
export interface AgentMachine {
  /** The outputs must be carried out in their order. */
  handle(input: AgentInput, now: Instant): readonly AgentOutput[];
  /** The monotonic time at which a `tick` is due; `null` for none. */
  nextWakeMs(): number | null;
  /** `null` until the master has given it one. */
  agentId(): string | null;
}

export interface AgentMachineOptions {
  readonly description: AgentDescription;
  /** Absolute. Volumes are in `<workDirectory>/volumes/roles/<role>/<id>`. */
  readonly workDirectory: string;
  readonly ids: Ids;
  /** The last checkpoint of an earlier process of this agent; `null` for a new agent. */
  readonly recovered: AgentCheckpoint | null;
  /** The isolator `volume/sandbox_path`: tasks of groups find their volumes in their own sandbox. Default no. */
  readonly sandboxPathVolumes?: boolean;
}

export type AgentInput =
  /** It is connected to a master, and registers. */
  | { readonly kind: 'link-up' }
  | { readonly kind: 'link-down' }
  | { readonly kind: 'message'; readonly message: MasterToAgent }
  /** Also what happened to containers while no process of the agent ran. A repeated event has no effect. */
  | { readonly kind: 'container'; readonly containerId: string; readonly event: ContainerEvent }
  | { readonly kind: 'tick' }
  /** The operator ends this agent and its tasks (SIGUSR1). */
  | { readonly kind: 'shutdown' };

export function createAgentMachine(options: AgentMachineOptions): AgentMachine {
  const { sandboxPathVolumes = false, recovered } = options;
  const agent = createAgent({ ...options, sandboxPathVolumes }, recovered);
  let areVolumesChecked = recovered === null;
  return {
    agentId: () => agent.agentId,
    nextWakeMs: () => (agent.hasEnded || !agent.isLinked ? null : Math.max(0, Math.min(...timers(agent)))),
    handle(input, now) {
      if (agent.hasEnded) return [];
      agent.now = now;
      agent.outputs = [];
      agent.isChanged = false;
      if (!areVolumesChecked) createMissingVolumes(agent);
      areVolumesChecked = true;
      handleInput(agent, input);
      if (agent.drain !== null && agent.tasks.size === 0 && agent.operations.size === 0) {
        agent.drain = null;
        agent.isChanged = true;
      }
      if (agent.isLinked && agent.isRegistered) sendDue(agent);
      return agent.isChanged
        ? [{ kind: 'persist', checkpoint: checkpointOf(agent) }, ...agent.outputs]
        : agent.outputs;
    },
  };
}

function handleInput(agent: Agent, input: AgentInput): void {
  switch (input.kind) {
    case 'link-up':
      agent.isLinked = true;
      register(agent);
      return;
    case 'link-down':
      agent.isLinked = false;
      agent.isRegistered = false;
      return;
    case 'message':
      handleMessage(agent, input.message);
      return;
    case 'container':
      handleContainerEvent(agent, input.containerId, input.event);
      return;
    case 'tick':
      if (agent.isLinked && agent.now.monotonicMs >= agent.registerDueMs) register(agent);
      return;
    case 'shutdown':
      if (agent.agentId !== null) sendToMaster(agent, { kind: 'unregister', agentId: agent.agentId });
      end(agent, 'the agent was shut down');
  }
}

function handleMessage(agent: Agent, message: MasterToAgent): void {
  switch (message.kind) {
    case 'registered':
    case 'reregistered':
      becomeRegistered(agent, message);
      return;
    case 'reregister-asked':
      register(agent);
      return;
    case 'ping':
      if (agent.isRegistered) agent.registerDueMs = agent.now.monotonicMs + agent.pingTimeoutMs;
      sendToMaster(agent, { kind: 'pong' });
      return;
    case 'shutdown':
      end(agent, message.message);
      return;
    case 'launch':
      launchTask(agent, message);
      return;
    case 'launch-group':
      launchGroup(agent, message);
      return;
    case 'framework-updated':
      updateFramework(agent, message.framework);
      return;
    case 'kill':
      killTask(agent, message);
      return;
    case 'acknowledge':
      acknowledgeUpdate(agent, message);
      return;
    case 'apply-operation':
      // The master has converted the resources already. The registration has those of the agent.
      if (!applyOperation(agent, message)) register(agent);
      return;
    case 'acknowledge-operation':
      acknowledgeOperation(agent, message.operationUuid);
      return;
    case 'drain':
      drain(agent, message);
      return;
    case 'shutdown-framework':
      shutDownFrameworks(agent, message.frameworkId);
  }
}

/** The tasks end. Reservations and volumes stay for an agent that is started here later. */
function end(agent: Agent, message: string): void {
  shutDownFrameworks(agent, null);
  agent.isChanged = true;
  agent.hasEnded = true;
  agent.outputs.push({ kind: 'exit', message });
}

function timers({ isRegistered, registerDueMs, tasks, operations }: Agent): readonly number[] {
  if (!isRegistered) return [registerDueMs];
  const updates = [...tasks.values()].map((task) => task.updates.dueMs() ?? Number.POSITIVE_INFINITY);
  return [registerDueMs, ...updates, ...[...operations.values()].map(({ dueMs }) => dueMs)];
}

/** Sends the updates that are new or were not acknowledged in time. */
function sendDue(agent: Agent): void {
  const { monotonicMs: nowMs } = agent.now;
  for (const { updates, frameworkId, state } of agent.tasks.values()) {
    const status = updates.takeDue(nowMs);
    if (status !== null) sendToMaster(agent, { kind: 'update', frameworkId, status, latestState: state });
  }
  for (const operation of agent.operations.values()) {
    if (nowMs < operation.dueMs) continue;
    operation.timesSent += 1;
    operation.dueMs = nowMs + backoffMs(operation.timesSent, UPDATE_RETRY_FIRST_MS, UPDATE_RETRY_MAX_MS);
    sendToMaster(agent, { kind: 'operation-update', operation: operation.outcome });
  }
}
