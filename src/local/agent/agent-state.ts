import type { Ids } from '../../base/ports.ts';
import type { FrameworkInfo, TaskInfo, TaskStatus } from '../../mesos/wire.ts';
import type { ContainerSpec, GroupSpec } from '../containers/container-runtime.ts';
import type { Instant } from '../messages/instant.ts';
import type { AgentDescription, AgentOperation, AgentToMaster } from '../messages/messages.ts';
import { mergeResources, type Resources } from '../resources/resources.ts';
import type { AgentCheckpoint, AgentDrain, CheckpointedExecutor } from './agent-checkpoint.ts';
import { createUpdateQueue, type UpdateQueue } from './update-queue.ts';

export type AgentOutput =
  /** Saves the checkpoint. The write must finish before the next `AgentOutput` is processed. */
  | { readonly kind: 'persist'; readonly checkpoint: AgentCheckpoint }
  | { readonly kind: 'send'; readonly message: AgentToMaster }
  | { readonly kind: 'launch'; readonly spec: ContainerSpec }
  | { readonly kind: 'launch-group'; readonly spec: GroupSpec }
  | { readonly kind: 'kill'; readonly containerId: string; readonly graceMs: number }
  | { readonly kind: 'destroy'; readonly containerId: string }
  /** Creates the directory at this absolute path if it does not exist. */
  | { readonly kind: 'create-volume'; readonly hostPath: string }
  /** Removes the directory and everything in it. */
  | { readonly kind: 'remove-volume'; readonly hostPath: string }
  /** The agent process must exit. All further input is ignored. */
  | { readonly kind: 'exit'; readonly message: string };

/** The mutable state of an agent, shared by the modules in this directory. */
export interface Agent {
  readonly description: AgentDescription;
  readonly workDirectory: string;
  readonly sandboxPathVolumes: boolean;
  readonly ids: Ids;
  /** `null` until the master has assigned an agent ID. */
  agentId: string | null;
  /** The agent's total resources, including dynamic reservations and volumes. */
  total: Resources;
  drain: AgentDrain | null;
  /** The agent's tasks, keyed by {@link keyOf}. */
  readonly tasks: Map<string, Task>;
  /** The executors of task groups, keyed by {@link keyOf}. */
  readonly executors: Map<string, CheckpointedExecutor>;
  /** The frameworks that have tasks on this agent, keyed by framework ID. */
  readonly frameworks: Map<string, FrameworkInfo>;
  /** The operations whose outcome has not been acknowledged yet, keyed by UUID. */
  readonly operations: Map<string, PendingOperation>;
  /** Whether the agent is connected to a master. */
  isLinked: boolean;
  isRegistered: boolean;
  /** The time of the agent's next attempt to register. Each ping from the master postpones the attempt. */
  registerDueMs: number;
  pingTimeoutMs: number;
  /** Whether the agent has shut down and ignores all further input. */
  hasEnded: boolean;
  /** The arrival time of the current event. */
  now: Instant;
  /** The actions to perform once the current event has been handled. */
  outputs: AgentOutput[];
  /** Whether the current event has changed any state that belongs in the checkpoint. */
  isChanged: boolean;
}

export interface Task {
  readonly frameworkId: string;
  readonly role: string;
  readonly info: TaskInfo;
  /** The ID of the task group's executor, or `null` for a command task. */
  readonly executorId: string | null;
  readonly containerId: string;
  readonly updates: UpdateQueue;
  executorPid: number | null;
  state: TaskStatus['state'];
  killedUnhealthy: boolean;
  latest: TaskStatus | null;
}

export interface PendingOperation {
  readonly outcome: AgentOperation;
  /** When to resend the operation's outcome to the master. */
  dueMs: number;
  timesSent: number;
}

/** @param id a task ID or an executor ID */
export function keyOf(frameworkId: string, id: string): string {
  return `${frameworkId} ${id}`;
}

export function sendToMaster(agent: Agent, message: AgentToMaster): void {
  if (agent.isLinked) agent.outputs.push({ kind: 'send', message });
}

/** Returns a new UUID in the format that status updates use (16 bytes, base64-encoded). */
export function newUpdateUuid({ ids }: Agent): string {
  return Buffer.from(ids.uuid().replaceAll('-', ''), 'hex').toString('base64');
}

export function checkpointOf(agent: Agent): AgentCheckpoint {
  return {
    schemaVersion: 1,
    agentId: agent.agentId,
    totalResources: agent.total,
    ...(agent.drain === null ? {} : { drain: agent.drain }),
    tasks: [...agent.tasks.values()].map(({ info, executorId, updates, ...task }) => ({
      ...task,
      task: info,
      ...(executorId === null ? {} : { executorId }),
      pending: [...updates.pending()],
    })),
    frameworks: [...agent.frameworks.values()],
    operations: [...agent.operations.values()].map(({ outcome }) => outcome),
    executors: [...agent.executors.values()],
  };
}

/** @param checkpoint the last checkpoint saved before the agent restarted, or `null` for a new agent */
export function createAgent(
  options: Pick<Agent, 'description' | 'workDirectory' | 'sandboxPathVolumes' | 'ids'>,
  checkpoint: AgentCheckpoint | null,
): Agent {
  const { tasks = [], executors = [], frameworks = [], operations = [] } = checkpoint ?? {};
  return {
    ...options,
    agentId: checkpoint?.agentId ?? null,
    total: checkpoint?.totalResources ?? mergeResources(options.description.resources),
    drain: checkpoint?.drain ?? null,
    tasks: new Map(
      tasks.map(({ task: info, executorId = null, pending, ...task }) => [
        keyOf(task.frameworkId, info.task_id.value),
        { ...task, info, executorId, updates: createUpdateQueue(pending) },
      ]),
    ),
    executors: new Map(
      executors.map((executor) => [
        keyOf(executor.frameworkId, executor.executor.executor_id.value),
        executor,
      ]),
    ),
    frameworks: new Map(frameworks.map((framework) => [framework.id?.value ?? '', framework])),
    operations: new Map(operations.map((outcome) => [outcome.operationUuid, pendingOperation(outcome)])),
    isLinked: false,
    isRegistered: false,
    registerDueMs: 0,
    pingTimeoutMs: Number.POSITIVE_INFINITY,
    hasEnded: false,
    now: { monotonicMs: 0, wallMs: 0 },
    outputs: [],
    isChanged: false,
  };
}

export function pendingOperation(outcome: AgentOperation): PendingOperation {
  return { outcome, dueMs: 0, timesSent: 0 };
}
