import type {
  Attribute,
  DomainInfo,
  ExecutorInfo,
  FrameworkInfo,
  KillPolicy,
  Resource,
  TaskInfo,
  TaskStatus,
} from '../../mesos/wire.ts';
import type { ResourceOperation } from '../resources/operations.ts';

/** The JSON messages between a local Mesos master and its agents. Messages can be lost but are never reordered. */
export type AgentToMaster =
  /** Sent by an agent that has no ID yet. */
  | {
      readonly kind: 'register';
      readonly agent: AgentDescription;
      /** The agent's resources, including reservations and volumes that a previous agent left in the work directory. */
      readonly totalResources: readonly Resource[];
    }
  /** Sent by a previously registered agent after it reconnects or restarts. */
  | {
      readonly kind: 'reregister';
      readonly agentId: string;
      readonly agent: AgentDescription;
      /** The agent's total resources, including dynamic reservations and volumes. */
      readonly totalResources: readonly Resource[];
      /** The agent's tasks. A task is included until its terminal update has been acknowledged. */
      readonly tasks: readonly AgentTask[];
      /** The frameworks that have tasks on this agent. A restarted master learns of frameworks this way. */
      readonly frameworks: readonly FrameworkInfo[];
      readonly executors: readonly AgentExecutor[];
      /** The operations whose outcome has not been acknowledged yet. */
      readonly operations: readonly AgentOperation[];
    }
  /** Sent when the operator shuts down the agent and its tasks with SIGUSR1. */
  | { readonly kind: 'unregister'; readonly agentId: string }
  | { readonly kind: 'pong' }
  /** The agent resends this message until it is acknowledged. */
  | {
      readonly kind: 'update';
      readonly frameworkId: string;
      readonly status: TaskStatus;
      /** The task's current state, which may be newer than `status`. A terminal state frees the task's resources. */
      readonly latestState: TaskStatus['state'];
    }
  /** A task group's executor exited. `status` is its wait(2) status, which is 0 for a normal exit. */
  | {
      readonly kind: 'executor-ended';
      readonly frameworkId: string;
      readonly executorId: string;
      readonly status: number;
    }
  /** The agent resends this message until it is acknowledged. */
  | { readonly kind: 'operation-update'; readonly operation: AgentOperation };

export type MasterToAgent =
  | {
      readonly kind: 'registered';
      readonly agentId: string;
      /** How long the agent waits for a ping from the master before it re-registers. */
      readonly pingTimeoutMs: number;
    }
  | {
      readonly kind: 'reregistered';
      readonly agentId: string;
      readonly pingTimeoutMs: number;
      /** The tasks that the master launched on this agent, but that are missing from the agent's report. */
      readonly unknownTasks: readonly AgentTask[];
    }
  /** Asks the agent to re-register, because the master does not recognize the agent's connection. */
  | { readonly kind: 'reregister-asked' }
  | { readonly kind: 'ping' }
  /** The agent has been marked as gone, so it must kill its tasks and exit. */
  | { readonly kind: 'shutdown'; readonly message: string }
  | {
      readonly kind: 'launch';
      /** The framework's `id` is always set. */
      readonly framework: FrameworkInfo;
      readonly role: string;
      readonly task: TaskInfo;
    }
  /** Launches a task group. The agent starts the executor if it is not already running. */
  | {
      readonly kind: 'launch-group';
      readonly framework: FrameworkInfo;
      readonly role: string;
      readonly executor: ExecutorInfo;
      readonly tasks: readonly TaskInfo[];
    }
  /** A scheduler has subscribed, so the agent must immediately resend all unacknowledged updates. */
  | { readonly kind: 'framework-updated'; readonly framework: FrameworkInfo }
  | {
      readonly kind: 'kill';
      readonly frameworkId: string;
      readonly taskId: string;
      readonly killPolicy: KillPolicy | null;
    }
  | {
      readonly kind: 'acknowledge';
      readonly frameworkId: string;
      readonly taskId: string;
      readonly uuid: string;
    }
  | {
      readonly kind: 'apply-operation';
      readonly frameworkId: string;
      /** The UUID assigned by the master. If the framework supplied its own ID, that ID is in `operation.id`. */
      readonly operationUuid: string;
      readonly operation: ResourceOperation;
    }
  | { readonly kind: 'acknowledge-operation'; readonly operationUuid: string }
  /** Asks the agent to kill all of its tasks. This message is idempotent. */
  | {
      readonly kind: 'drain';
      /** The maximum grace period between SIGTERM and SIGKILL, or `null` to use each task's own grace period. */
      readonly maxGraceMs: number | null;
      /** Whether to mark the agent as gone once it is drained. */
      readonly markGone: boolean;
    }
  /** The framework has been removed, so the agent must kill the framework's tasks. */
  | { readonly kind: 'shutdown-framework'; readonly frameworkId: string };

export interface AgentDescription {
  readonly hostname: string;
  readonly ip: string;
  readonly port: number;
  /** The configured resources, without dynamic reservations or volumes. */
  readonly resources: readonly Resource[];
  readonly attributes: readonly Attribute[];
  readonly domain: DomainInfo | null;
}

export interface AgentTask {
  readonly frameworkId: string;
  readonly role: string;
  readonly task: TaskInfo;
  /** The ID of the task group's executor. Absent for a command task. */
  readonly executorId?: string;
  /** The latest status update, or `null` if there has been no update yet. */
  readonly status: TaskStatus | null;
  /** The state is TASK_STAGING until the first update. */
  readonly state: TaskStatus['state'];
}

/** An executor that runs task groups. */
export interface AgentExecutor {
  readonly frameworkId: string;
  readonly role: string;
  readonly executor: ExecutorInfo;
}

export interface AgentOperation {
  readonly frameworkId: string;
  readonly operationUuid: string;
  readonly operation: ResourceOperation;
  readonly state: 'OPERATION_FINISHED' | 'OPERATION_FAILED';
  readonly message: string | null;
  /** The UUID of the status update, in base64. */
  readonly statusUuid: string;
}
