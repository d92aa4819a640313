/**
 * The JSON messages that this project uses from the Mesos v1 scheduler and operator APIs. Field names follow
 * `include/mesos/v1/{mesos,scheduler/scheduler,master/master}.proto` in Mesos 1.9 and later. Fields that are not listed
 * here are ignored.
 *
 * The types are kept in one long file because they refer to each other.
 */

export interface Value {
  readonly value: string;
}

export interface Label {
  readonly key: string;
  readonly value?: string;
}
export interface Labels {
  readonly labels: readonly Label[];
}

export interface Range {
  readonly begin: number;
  readonly end: number;
}

export interface ReservationInfo {
  readonly type: 'STATIC' | 'DYNAMIC';
  readonly role: string;
  readonly principal?: string;
  readonly labels?: Labels;
}

export interface DiskInfo {
  readonly persistence?: { readonly id: string; readonly principal?: string };
  readonly volume?: {
    readonly mode: 'RW' | 'RO';
    readonly container_path: string;
    readonly host_path?: string;
  };
  readonly source?: {
    readonly type: string;
    readonly mount?: { readonly root?: string };
  };
}

export interface Resource {
  readonly name: string;
  readonly type: 'SCALAR' | 'RANGES' | 'SET';
  readonly scalar?: { readonly value: number };
  readonly ranges?: { readonly range: readonly Range[] };
  readonly set?: { readonly item: readonly string[] };
  readonly allocation_info?: { readonly role?: string };
  readonly reservations?: readonly ReservationInfo[];
  readonly disk?: DiskInfo;
  /** Set only if the resource comes from a resource provider (CSI) rather than from the agent itself. */
  readonly provider_id?: Value;
}

export interface Attribute {
  readonly name: string;
  readonly type: 'SCALAR' | 'RANGES' | 'SET' | 'TEXT';
  readonly scalar?: { readonly value: number };
  readonly ranges?: { readonly range: readonly Range[] };
  readonly set?: { readonly item: readonly string[] };
  readonly text?: { readonly value: string };
}

export interface DomainInfo {
  readonly fault_domain?: {
    readonly region: { readonly name: string };
    readonly zone: { readonly name: string };
  };
}

export interface Offer {
  readonly id: Value;
  readonly framework_id?: Value;
  readonly agent_id: Value;
  readonly hostname: string;
  readonly url?: {
    readonly scheme?: string;
    readonly address: { readonly hostname?: string; readonly ip?: string; readonly port: number };
    readonly path?: string;
  };
  readonly resources: readonly Resource[];
  readonly attributes?: readonly Attribute[];
  readonly domain?: DomainInfo;
  readonly allocation_info?: { readonly role?: string };
  readonly executor_ids?: readonly Value[];
  readonly unavailability?: {
    readonly start: { readonly nanoseconds: number };
    readonly duration?: { readonly nanoseconds: number };
  };
}

export const TASK_STATES = [
  'TASK_STAGING',
  'TASK_STARTING',
  'TASK_RUNNING',
  'TASK_KILLING',
  'TASK_FINISHED',
  'TASK_FAILED',
  'TASK_KILLED',
  'TASK_ERROR',
  'TASK_LOST',
  'TASK_DROPPED',
  'TASK_UNREACHABLE',
  'TASK_GONE',
  'TASK_GONE_BY_OPERATOR',
  'TASK_UNKNOWN',
] as const;
export type TaskState = (typeof TASK_STATES)[number];

export interface TaskStatus {
  readonly task_id: Value;
  readonly state: TaskState;
  readonly source?: 'SOURCE_MASTER' | 'SOURCE_AGENT' | 'SOURCE_EXECUTOR';
  readonly reason?: string;
  readonly message?: string;
  readonly agent_id?: Value;
  readonly executor_id?: Value;
  /** Seconds since 1970. */
  readonly timestamp?: number;
  /** A base64-encoded UUID, present only if the update must be acknowledged. */
  readonly uuid?: string;
  readonly healthy?: boolean;
  readonly labels?: Labels;
  readonly check_status?: CheckStatusInfo;
  readonly container_status?: unknown;
}

/** A status from a master. Newer masters may send states that are not in {@link TASK_STATES}. */
export type ReceivedTaskStatus = Omit<TaskStatus, 'state' | 'source'> & {
  /** The state, or `UNKNOWN` if the master sent none. The master omits states that its v1 API does not define. */
  readonly state: string;
  readonly source?: string;
};

export interface CommandUri {
  readonly value: string;
  readonly executable?: boolean;
  readonly extract?: boolean;
  readonly cache?: boolean;
  readonly output_file?: string;
}
export interface CommandInfo {
  readonly shell?: boolean;
  readonly value?: string;
  readonly arguments?: readonly string[];
  readonly uris?: readonly CommandUri[];
  readonly user?: string;
  readonly environment?: {
    readonly variables: readonly { readonly name: string; readonly value: string; readonly type?: 'VALUE' }[];
  };
}

export interface HealthCheck {
  readonly type: 'TCP' | 'HTTP' | 'COMMAND';
  readonly tcp?: { readonly port: number };
  readonly http?: {
    readonly scheme?: string;
    readonly port: number;
    readonly path?: string;
  };
  readonly command?: CommandInfo;
  readonly delay_seconds?: number;
  readonly interval_seconds?: number;
  readonly timeout_seconds?: number;
  readonly consecutive_failures?: number;
  readonly grace_period_seconds?: number;
}

/** A check whose result Mesos reports but never acts on. */
export interface CheckInfo {
  readonly type: 'TCP' | 'HTTP' | 'COMMAND';
  readonly tcp?: { readonly port: number };
  readonly http?: { readonly port: number; readonly path?: string };
  readonly delay_seconds?: number;
  readonly interval_seconds?: number;
  readonly timeout_seconds?: number;
}

/** `tcp` is an empty object until the first check has completed. */
export interface CheckStatusInfo {
  readonly type: CheckInfo['type'];
  readonly tcp?: { readonly succeeded?: boolean };
}

export interface KillPolicy {
  readonly grace_period?: { readonly nanoseconds: number };
}

export interface DiscoveryInfo {
  readonly visibility: 'FRAMEWORK' | 'CLUSTER' | 'EXTERNAL';
  readonly name?: string;
  readonly ports?: {
    readonly ports: readonly {
      readonly number: number;
      readonly name?: string;
      readonly protocol?: string;
      readonly visibility?: string;
      readonly labels?: Labels;
    }[];
  };
}

export interface TaskInfo {
  readonly name: string;
  readonly task_id: Value;
  readonly agent_id: Value;
  readonly resources: readonly Resource[];
  readonly command?: CommandInfo;
  readonly health_check?: HealthCheck;
  readonly check?: CheckInfo;
  readonly kill_policy?: KillPolicy;
  readonly labels?: Labels;
  readonly discovery?: DiscoveryInfo;
  readonly container?: ContainerInfo;
}

export interface ContainerInfo {
  readonly type: 'MESOS' | 'DOCKER';
  readonly volumes?: readonly {
    readonly mode: 'RW' | 'RO';
    readonly container_path: string;
    readonly source?: {
      readonly type: string;
      readonly sandbox_path?: { readonly type: 'PARENT' | 'SELF'; readonly path: string };
    };
  }[];
  readonly network_infos?: readonly unknown[];
  readonly mesos?: {
    readonly image: { readonly type: 'DOCKER'; readonly docker: { readonly name: string } };
  };
  readonly docker?: {
    readonly image: string;
    readonly network: 'HOST';
    /** Options for `docker run`. */
    readonly parameters: readonly Label[];
  };
}

/** The executor of a task group. Groups with identical `ExecutorInfo` share one executor. */
export interface ExecutorInfo {
  readonly type?: 'DEFAULT' | 'CUSTOM';
  readonly executor_id: Value;
  readonly framework_id?: Value;
  readonly resources: readonly Resource[];
  readonly container?: ContainerInfo;
}

export interface FrameworkInfo {
  readonly user: string;
  readonly name: string;
  readonly id?: Value;
  readonly roles: readonly string[];
  readonly principal?: string;
  /** How many seconds Mesos waits for a disconnected scheduler before it removes the framework. */
  readonly failover_timeout?: number;
  readonly checkpoint?: boolean;
  readonly webui_url?: string;
  readonly hostname?: string;
  readonly capabilities?: readonly { readonly type?: string }[];
  readonly labels?: Labels;
}

export type Operation =
  | {
      readonly type: 'RESERVE';
      readonly id?: Value;
      readonly reserve: { readonly resources: readonly Resource[] };
    }
  | {
      readonly type: 'UNRESERVE';
      readonly id?: Value;
      readonly unreserve: { readonly resources: readonly Resource[] };
    }
  | {
      readonly type: 'CREATE';
      readonly id?: Value;
      readonly create: { readonly volumes: readonly Resource[] };
    }
  | {
      readonly type: 'DESTROY';
      readonly id?: Value;
      readonly destroy: { readonly volumes: readonly Resource[] };
    }
  | { readonly type: 'LAUNCH'; readonly launch: { readonly task_infos: readonly TaskInfo[] } }
  | {
      readonly type: 'LAUNCH_GROUP';
      readonly launch_group: {
        readonly executor: ExecutorInfo;
        readonly task_group: { readonly tasks: readonly TaskInfo[] };
      };
    };

export interface Filters {
  readonly refuse_seconds?: number;
}

/** All calls except SUBSCRIBE. The connection adds `framework_id`. */
export type Call =
  | { readonly type: 'TEARDOWN' }
  | {
      readonly type: 'ACCEPT';
      readonly accept: {
        readonly offer_ids: readonly Value[];
        readonly operations: readonly Operation[];
        readonly filters?: Filters;
      };
    }
  | {
      readonly type: 'DECLINE';
      readonly decline: { readonly offer_ids: readonly Value[]; readonly filters?: Filters };
    }
  | { readonly type: 'REVIVE'; readonly revive?: { readonly roles?: readonly string[] } }
  | { readonly type: 'SUPPRESS'; readonly suppress?: { readonly roles?: readonly string[] } }
  | {
      readonly type: 'KILL';
      readonly kill: {
        readonly task_id: Value;
        readonly agent_id?: Value;
        readonly kill_policy?: KillPolicy;
      };
    }
  | {
      readonly type: 'ACKNOWLEDGE';
      readonly acknowledge: { readonly agent_id: Value; readonly task_id: Value; readonly uuid: string };
    }
  | {
      readonly type: 'ACKNOWLEDGE_OPERATION_STATUS';
      readonly acknowledge_operation_status: {
        readonly agent_id?: Value;
        readonly uuid: string;
        readonly operation_id: Value;
      };
    }
  | {
      readonly type: 'RECONCILE';
      readonly reconcile: {
        readonly tasks: readonly { readonly task_id: Value; readonly agent_id?: Value }[];
      };
    }
  | {
      readonly type: 'RECONCILE_OPERATIONS';
      readonly reconcile_operations: {
        readonly operations: readonly { readonly operation_id: Value; readonly agent_id?: Value }[];
      };
    }
  | {
      readonly type: 'ACCEPT_INVERSE_OFFERS';
      readonly accept_inverse_offers: {
        readonly inverse_offer_ids: readonly Value[];
        readonly filters?: Filters;
      };
    }
  | {
      readonly type: 'DECLINE_INVERSE_OFFERS';
      readonly decline_inverse_offers: {
        readonly inverse_offer_ids: readonly Value[];
        readonly filters?: Filters;
      };
    }
  | {
      readonly type: 'UPDATE_FRAMEWORK';
      readonly update_framework: {
        readonly framework_info: FrameworkInfo;
        readonly suppressed_roles?: readonly string[];
      };
    };

export interface MasterInfo {
  readonly id?: string;
  readonly hostname?: string;
  readonly version?: string;
  readonly port?: number;
  readonly address?: { readonly hostname?: string; readonly ip?: string; readonly port: number };
  readonly capabilities?: readonly { readonly type?: string }[];
  readonly domain?: DomainInfo;
}

export interface OperationStatus {
  readonly operation_id?: Value;
  /** The state, or `UNKNOWN` if the master sent none. The master omits states that its v1 API does not define. */
  readonly state: string;
  readonly message?: string;
  readonly uuid?: Value;
  readonly agent_id?: Value;
}

export interface InverseOffer {
  readonly id: Value;
  readonly agent_id?: Value;
  readonly framework_id?: Value;
  readonly unavailability?: Offer['unavailability'];
}

export interface UnreadableOffer {
  /** `null` if the offer ID itself is malformed. */
  readonly id: Value | null;
  /** A human-readable description of the validation error. */
  readonly problem: string;
}

/** Events of the scheduler stream. Malformed events and unrecognized types become `UNKNOWN`. */
export type SchedulerEvent =
  | {
      readonly type: 'SUBSCRIBED';
      readonly subscribed: {
        readonly framework_id: Value;
        readonly heartbeat_interval_seconds?: number;
        readonly master_info?: MasterInfo;
      };
    }
  | {
      readonly type: 'OFFERS';
      readonly offers: { readonly offers: readonly Offer[] };
      /** The malformed offers, if any. */
      readonly unreadable?: readonly UnreadableOffer[];
    }
  | {
      readonly type: 'INVERSE_OFFERS';
      readonly inverse_offers: { readonly inverse_offers: readonly InverseOffer[] };
    }
  | { readonly type: 'RESCIND'; readonly rescind: { readonly offer_id: Value } }
  | {
      readonly type: 'RESCIND_INVERSE_OFFER';
      readonly rescind_inverse_offer: { readonly inverse_offer_id: Value };
    }
  | { readonly type: 'UPDATE'; readonly update: { readonly status: ReceivedTaskStatus } }
  | {
      readonly type: 'UPDATE_OPERATION_STATUS';
      readonly update_operation_status: { readonly status: OperationStatus };
    }
  | { readonly type: 'MESSAGE'; readonly message: unknown }
  | {
      readonly type: 'FAILURE';
      readonly failure: { readonly agent_id?: Value; readonly executor_id?: Value; readonly status?: number };
    }
  | { readonly type: 'ERROR'; readonly error: { readonly message: string } }
  | { readonly type: 'HEARTBEAT' }
  | { readonly type: 'UNKNOWN'; readonly name: string; readonly problem?: string };
