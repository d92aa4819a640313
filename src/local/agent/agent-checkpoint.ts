import type { FrameworkInfo, Resource, TaskInfo, TaskStatus } from '../../mesos/wire.ts';
import type { AgentExecutor, AgentOperation } from '../messages/messages.ts';

/** The state that an agent recovers after a restart, as plain JSON. */
export interface AgentCheckpoint {
  readonly schemaVersion: 1;
  readonly agentId: string | null;
  /** The agent's total resources, including dynamic reservations and volumes. */
  readonly totalResources: readonly Resource[];
  readonly tasks: readonly CheckpointedTask[];
  /** The frameworks that own the tasks. Every entry has its `id` set. */
  readonly frameworks: readonly FrameworkInfo[];
  readonly operations: readonly AgentOperation[];
  readonly drain?: AgentDrain;
  /** The executors of task groups. Absent if the agent that wrote the checkpoint did not support task groups. */
  readonly executors?: readonly CheckpointedExecutor[];
}

/** A drain in progress. The drain is complete when the agent has no tasks or operations left. */
export interface AgentDrain {
  /** The maximum grace period between SIGTERM and SIGKILL, or `null` to use each task's own grace period. */
  readonly maxGraceMs: number | null;
  /** Whether to mark the agent as gone once it is drained. */
  readonly markGone: boolean;
}

export interface CheckpointedExecutor extends AgentExecutor {
  readonly containerId: string;
}

export interface CheckpointedTask {
  readonly frameworkId: string;
  readonly role: string;
  readonly task: TaskInfo;
  /** The ID of the task group's executor. Absent for a command task. */
  readonly executorId?: string;
  readonly containerId: string;
  readonly executorPid: number | null;
  readonly state: TaskStatus['state'];
  readonly killedUnhealthy: boolean;
  /** The unacknowledged status updates, oldest first. Only the oldest update has been sent. */
  readonly pending: readonly TaskStatus[];
  /** The task's latest status update, whether or not it has been acknowledged. */
  readonly latest: TaskStatus | null;
}
