import { anyOf, anything, flag, isRecord, listOf, record, text } from './shape.ts';
import type {
  Attribute,
  DomainInfo,
  FrameworkInfo,
  Labels,
  ReceivedTaskStatus,
  Resource,
  Value,
} from './wire.ts';
import {
  attributesShape,
  domainShape,
  frameworkInfoShape,
  labelsShape,
  masterInfoShape,
  resourcesShape,
  taskStatusShape,
  valueShape,
} from './wire-shapes.ts';

/**
 * The fields that this project reads from operator API responses. One malformed agent or task invalidates the entire
 * response, because skipping that entry could hide an existing etcd cluster.
 */

export interface OperatorAgent {
  readonly agent_info: {
    readonly id: Value;
    readonly hostname: string;
    readonly attributes?: readonly Attribute[];
    readonly domain?: DomainInfo;
  };
  /** The agent's libprocess PID, such as `slave(1)@10.0.0.7:5051`. */
  readonly pid?: string;
  /** Absent if the agent has registered only once. */
  readonly reregistered_time?: { readonly nanoseconds: number };
  /** Includes reservations and persistent volumes. */
  readonly total_resources: readonly Resource[];
  /** What tasks and executors use. */
  readonly allocated_resources?: readonly Resource[];
}
export interface AgentUsage {
  readonly id: string;
  readonly active: boolean;
  readonly deactivated?: boolean;
  readonly resources: Amounts;
  readonly used_resources: Amounts;
}
export interface OperatorAgents {
  readonly agents: readonly OperatorAgent[];
  /** Agents that are in the master's registry but have not reregistered since the master was elected. */
  readonly recovered_agents: readonly unknown[];
}

export interface OperatorFramework {
  readonly framework_info: Pick<FrameworkInfo, 'name' | 'id' | 'labels'>;
  /** Whether the framework's scheduler is currently subscribed. */
  readonly connected: boolean;
}
export interface OperatorFrameworks {
  readonly frameworks: readonly OperatorFramework[];
  /** Frameworks that were torn down or exceeded their failover timeout. */
  readonly completed_frameworks: readonly OperatorFramework[];
}

export interface OperatorTask {
  readonly task_id: Value;
  readonly framework_id: Value;
  readonly agent_id: Value;
  /** A `TaskState`, or a state added by a newer Mesos. `UNKNOWN` if the master omitted the state. */
  readonly state: string;
  readonly resources?: readonly Resource[];
  readonly labels?: Labels;
  /** The user that the task's command names. */
  readonly user?: string;
  /** The task's status updates, oldest first. */
  readonly statuses?: readonly ReceivedTaskStatus[];
}
export interface OperatorTasks {
  readonly tasks: readonly OperatorTask[];
  readonly unreachable_tasks: readonly OperatorTask[];
  readonly completed_tasks: readonly OperatorTask[];
  /** Tasks whose framework has not resubscribed since the master was elected. */
  readonly orphan_tasks: readonly OperatorTask[];
}

/** A role as returned by `GET /roles` (Mesos 1.9 and later). GET_QUOTA is not used because it lacks `consumed`. */
export interface MasterRole {
  readonly name: string;
  readonly quota?: {
    /** The upper limit on unreserved resources allocated to the role. Unlisted resources are unlimited. */
    readonly limit?: Amounts;
    /** The amount guaranteed to this role. Mesos withholds the unused part from other roles. */
    readonly guarantee?: Amounts;
    /** The resources that the role and its sub-roles have reserved or are using for tasks. */
    readonly consumed?: Amounts;
  };
}
/** Amounts keyed by resource name. `mem` and `disk` are in MB. */
export type Amounts = Readonly<Record<string, number | undefined>>;

const agentInfo = record({
  required: { id: valueShape, hostname: text },
  optional: { attributes: attributesShape, domain: domainShape },
});
export const agentsShape = record({
  lists: {
    agents: listOf(
      record({
        required: { agent_info: agentInfo },
        decisive: { pid: text },
        optional: { allocated_resources: resourcesShape },
        lists: { total_resources: resourcesShape },
      }),
    ),
    recovered_agents: listOf(anything),
  },
});

const frameworks = listOf(record({ required: { framework_info: frameworkInfoShape, connected: flag } }));
export const frameworksShape = record({ lists: { frameworks, completed_frameworks: frameworks } });

const tasks = listOf(
  record({
    required: { task_id: valueShape, framework_id: valueShape, agent_id: valueShape },
    decisive: { labels: labelsShape },
    enums: ['state'],
    optional: { resources: resourcesShape, user: text, statuses: anyOf(taskStatusShape) },
  }),
);
export const tasksShape = record({
  lists: { tasks, unreachable_tasks: tasks, completed_tasks: tasks, orphan_tasks: tasks },
});

export const taskStatesShape = record({
  lists: { tasks: listOf(record({ required: { id: text, state: text } })) },
});

export interface Registry {
  readonly gone?: { readonly slaves: readonly { readonly id: Value }[] };
}
export const registryShape = record({
  optional: { gone: record({ lists: { slaves: listOf(record({ required: { id: valueShape } })) } }) },
});

/** Omits amounts that are not finite. */
const amounts = (value: unknown): unknown =>
  isRecord(value)
    ? Object.fromEntries(Object.entries(value).filter(([, amount]) => Number.isFinite(amount)))
    : {};
const quota = record({ optional: { limit: amounts, guarantee: amounts, consumed: amounts } });
export const rolesShape = record({
  lists: { roles: anyOf(record({ required: { name: text }, optional: { quota } })) },
});

const usage = record({ required: { id: text, active: flag, resources: amounts, used_resources: amounts } });
export const usageShape = record({ lists: { slaves: listOf(usage) } });
export const masterShape = record({ required: { master_info: masterInfoShape } });
export const flagsShape = record({ optional: { flags: record({}) } });
