import type { Ids } from '../../base/ports.ts';
import type { FrameworkInfo, TaskInfo, TaskStatus } from '../../mesos/wire.ts';
import type { ContainerSpec, GroupSpec } from '../containers/container-runtime.ts';
import type { Instant } from '../messages/instant.ts';
import type { AgentDescription, AgentOperation, AgentToMaster } from '../messages/messages.ts';
import { mergeResources, type Resources } from '../resources/resources.ts';
import type { AgentCheckpoint, AgentDrain, CheckpointedExecutor } from './agent-checkpoint.ts';
import { createUpdateQueue, type UpdateQueue } from './update-queue.ts';

export type AgentOutput =
  /** Must be durable before the outputs after it are carried out. */
  | { readonly kind: 'persist'; readonly checkpoint: AgentCheckpoint }
  | { readonly kind: 'send'; readonly message: AgentToMaster }
  | { readonly kind: 'launch'; readonly spec: ContainerSpec }
  | { readonly kind: 'launch-group'; readonly spec: GroupSpec }
  | { readonly kind: 'kill'; readonly containerId: string; readonly graceMs: number }
  | { readonly kind: 'destroy'; readonly containerId: string }
  /** Makes the directory at this absolute path, unless it is there. */
  | { readonly kind: 'create-volume'; readonly hostPath: string }
  /** Removes the directory and everything in it. */
  | { readonly kind: 'remove-volume'; readonly hostPath: string }
  /** The agent's process ends, and nothing is handled any more. */
  | { readonly kind: 'exit'; readonly message: string };

/** The state of an agent. Functions in several files change it, each a part. */
export interface Agent {
  readonly description: AgentDescription;
  readonly workDirectory: string;
  readonly sandboxPathVolumes: boolean;
  readonly ids: Ids;
  /** `null` until the master has given it one. */
  agentId: string | null;
  /** All its resources, with dynamic reservations and volumes. */
  total: Resources;
  drain: AgentDrain | null;
  /** By {@link keyOf}. */
  readonly tasks: Map<string, Task>;
  /** Executors of task groups, by {@link keyOf}. */
  readonly executors: Map<string, CheckpointedExecutor>;
  /** By ID: the frameworks of the tasks. */
  readonly frameworks: Map<string, FrameworkInfo>;
  /** By UUID: operations whose outcome was not acknowledged. */
  readonly operations: Map<string, PendingOperation>;
  /** It is connected to a master. */
  isLinked: boolean;
  /** The master has accepted its registration. */
  isRegistered: boolean;
  /** When it registers again: a while after the last try, or after the last ping. */
  registerDueMs: number;
  pingTimeoutMs: number;
  /** Nothing is handled any more. */
  hasEnded: boolean;
  /** The time of the input that is being handled. */
  now: Instant;
  /** Those of the input that is being handled. */
  outputs: AgentOutput[];
  /** The input has changed what the checkpoint holds. */
  isChanged: boolean;
}

export interface Task {
  readonly frameworkId: string;
  readonly role: string;
  readonly info: TaskInfo;
  /** The executor of its group; `null` for a command task. */
  readonly executorId: string | null;
  readonly containerId: string;
  readonly updates: UpdateQueue;
  executorPid: number | null;
  state: TaskStatus['state'];
  /** Its health check has killed it. */
  killedUnhealthy: boolean;
  latest: TaskStatus | null;
}

export interface PendingOperation {
  readonly outcome: AgentOperation;
  /** When the outcome is sent again. */
  dueMs: number;
  timesSent: number;
}

/** @param id of a task or an executor */
export function keyOf(frameworkId: string, id: string): string {
  return `${frameworkId} ${id}`;
}

/** The message is lost while the agent is not connected. */
export function sendToMaster(agent: Agent, message: AgentToMaster): void {
  if (agent.isLinked) agent.outputs.push({ kind: 'send', message });
}

/** The 16 bytes of a new UUID in base64, as updates have it. */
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

/** @param checkpoint the last one of an earlier process; `null`: the agent is new */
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
