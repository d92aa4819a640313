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
 * A local Mesos agent, implemented as a state machine without I/O. Each input produces an ordered list of actions. The
 * caller performs these actions by sending messages, running containers, managing volumes and saving checkpoints.
 */
export interface AgentMachine {
  /** The caller must execute the returned outputs in order. */
  handle(input: AgentInput, now: Instant): readonly AgentOutput[];
  /** Returns the monotonic time at which the next `tick` is due, or `null` if no timer is pending. */
  nextWakeMs(): number | null;
  /** Returns `null` until the master has assigned an agent ID. */
  agentId(): string | null;
}

export interface AgentMachineOptions {
  readonly description: AgentDescription;
  /** An absolute path. Volumes are stored in `<workDirectory>/volumes/roles/<role>/<id>`. */
  readonly workDirectory: string;
  readonly ids: Ids;
  /** The last checkpoint saved before the agent restarted, or `null` for a new agent. */
  readonly recovered: AgentCheckpoint | null;
  /** Enables the `volume/sandbox_path` isolator, which exposes volumes to tasks in a task group. Off by default. */
  readonly sandboxPathVolumes?: boolean;
}

export type AgentInput =
  /** The agent has connected to a master and should now register. */
  | { readonly kind: 'link-up' }
  | { readonly kind: 'link-down' }
  | { readonly kind: 'message'; readonly message: MasterToAgent }
  /** A container event, which may have occurred while the agent was down. Duplicate events are ignored. */
  | { readonly kind: 'container'; readonly containerId: string; readonly event: ContainerEvent }
  | { readonly kind: 'tick' }
  /** The operator has sent SIGUSR1 to shut down the agent and its tasks. */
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
      shutDown(agent, 'the agent was shut down');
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
      shutDown(agent, message.message);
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
      // The master assumes success. If the operation fails, re-register to report the actual resources.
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

/** Kills all tasks and exits. Reservations and volumes are kept for the next agent that uses this work directory. */
function shutDown(agent: Agent, message: string): void {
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

/** Sends new status updates to the master, and resends unacknowledged updates whose retry delay has passed. */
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
