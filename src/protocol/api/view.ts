import * as z from 'zod';
import { wallMs } from '../identifiers.ts';
import { SUPERVISOR_PHASES } from '../member-status.ts';
import { archiveViewSchema } from './archive-view.ts';
import { drillsViewSchema } from './drill-routes.ts';
import { endpointViewSchema } from './endpoint-view.ts';
import { partsSchema } from './message-parts.ts';
import { moveViewSchema } from './move.ts';
import { namedFilesSchema } from './named-files.ts';
import { NO_RECOVERY, recoveryViewSchema } from './recoveries.ts';
import type { TimelineEvent } from './timeline.ts';
import { tlsViewSchema } from './tls-view.ts';

/*
 * `GET /v1/view` returns the cluster's complete status as one JSON document. The HTTP API and the CLI build their
 * output from this document. The document contains no secrets. Clients ignore unknown fields.
 */

const port = z.number().int().min(0).max(65535);

const MEMBER_ROLES = ['voter', 'learner', 'none'] as const;
export const CLUSTER_HEALTH_STATES = [
  'forming',
  'healthy',
  'degraded',
  'quorum-lost',
  'needs-user',
  'unknown',
] as const;

/** The state of one member. Most fields are `null` until the member has been placed on an agent. */
const memberViewSchema = z.object({
  slot: z.string(),
  /** The seat ID, or `null` while the member is waiting for an offer. */
  seat: z.string().nullable(),
  /** The ID of the member's most recent task. */
  task: z.string().nullable(),
  agentId: z.string().nullable(),
  hostname: z.string().nullable(),
  zone: z.string().nullable(),
  /** The address that peers and clients connect to. */
  host: z.string().nullable(),
  ports: z.object({ peer: port, client: port, supervisor: port }).nullable(),
  /** The etcd member ID in hexadecimal. */
  memberId: z.string().nullable(),
  role: z.enum(MEMBER_ROLES),
  /** `null` until the supervisor has responded. */
  phase: z.enum(SUPERVISOR_PHASES).nullable(),
  /** The task state, such as `TASK_RUNNING`, or `null` until the master has reported the task. */
  mesosState: z.string().nullable(),
  /** The task that gives the member its client DNS name, or `null` if there is no such task. */
  nameTask: z.object({ task: z.string(), mesosState: z.string().nullable() }).nullable().default(null),
  /** Who paused the member and when, or `null` if it is not paused. */
  paused: z.object({ by: z.string(), atMs: wallMs }).nullable().default(null),
  etcdVersion: z.string().nullable(),
  leader: z.boolean(),
  /** Whether the member is serving: it has a leader and intact data, and completes linearizable reads. */
  healthy: z.boolean(),
  /** Present only while the scheduler is stuck: what `healthy` was when it last looked. */
  wasHealthy: z.boolean().optional(),
  /** etcd's revision, or `null` if etcd is not responding. This is a string because JSON numbers lose precision. */
  revision: z.string().nullable(),
  raftTerm: z.string().nullable(),
  raftIndex: z.string().nullable(),
  dbSizeBytes: z.number().nullable(),
  /** The database size excluding free pages. */
  dbSizeInUseBytes: z.number().nullable().default(null),
  /** The database size at which etcd rejects writes, or `null` if the member has not been placed yet. */
  quotaBytes: z.number().nullable().default(null),
  /** The free space on the disk of the data volume, and on that of `--wal-disk`. Absent if it is unknown. */
  diskFreeBytes: z.number().optional(),
  walFreeBytes: z.number().optional(),
  /** The cluster's active alarms, as reported by this member. */
  alarms: z.array(z.object({ memberId: z.string(), alarm: z.string() })).default([]),
  /** The operation in progress, such as defragmentation. etcd may not respond until the operation finishes. */
  busy: z.string().nullable().default(null),
  /** Set if etcd runs on files that are gone. */
  hasLostFiles: z.literal(true).optional(),
  problem: z.string().nullable(),
  /** The number of times the supervisor has restarted etcd in this task. */
  restarts: z.number().int().min(0),
  /** Human-readable descriptions of known defects in the running etcd version. */
  warnings: z.array(z.string()),
});
export type PublishedMember = z.infer<typeof memberViewSchema>;

/** The reason why the scheduler cannot make progress. `code` is stable across releases. */
const blockedViewSchema = z.object({
  code: z.string(),
  slot: z.string().nullable(),
  message: z.string(),
  parts: partsSchema,
});

/** A warning that requires operator action. `code` is stable across releases. */
const viewWarningSchema = z.object({
  code: z.string(),
  message: z.string(),
  parts: partsSchema,
  /** Present if each member has a warning of its own with this code. */
  slot: z.string().optional(),
});
export type ViewWarning = z.infer<typeof viewWarningSchema>;

/** The result of the last comparison of the members' data. */
export const comparedDataSchema = z.object({
  atMs: wallMs,
  /** The revision at which the members' hashes were compared. */
  revision: z.string(),
  /** The slots whose data differs from the majority's data. Lists all slots if no majority has the same data. */
  differing: z.array(z.string()),
});
export type ComparedData = z.infer<typeof comparedDataSchema>;

/** A line of the activity log. `/v1/view` returns these lines in the `story` field. */
const activityLineSchema = z.object({
  /** The line number. Clients use it to skip lines that they have already seen. */
  sequence: z.number().int().min(0),
  atMs: wallMs,
  slot: z.string().nullable(),
  text: z.string(),
  reason: z.string(),
});
export type ActivityLine = z.infer<typeof activityLineSchema>;
/** An activity log line that has not been assigned a timestamp and sequence number yet. */
export type Activity = Omit<ActivityLine, 'sequence' | 'atMs'> & Pick<TimelineEvent, 'level'>;
/** The maximum number of activity log lines that `/v1/view` returns. */
export const ACTIVITY_LINES_MAX = 100;

const count = z.number().int().min(0);

/** Counters since the scheduler process started. They feed the metrics and the legacy `/stats` endpoint. */
const schedulerCountersSchema = z.object({
  /** The number of scheduler loop iterations, and how many of them failed. */
  passes: count,
  passFailures: count,
  /** The total duration of all passes, in milliseconds. */
  passMsSum: z.number().min(0),
  recordSaves: count,
  /** The number of times the scheduler has successfully subscribed to a master. */
  subscriptions: count,
  offersReceived: count,
  offersDeclined: count,
  /** The number of rejected offers, keyed by the requirement that they did not meet, such as `cpus`. */
  offersRejected: z.record(z.string(), count),
  /** The number of failed offer operations, such as RESERVE, CREATE and LAUNCH. */
  operationsFailed: count,
  launches: count,
  /** The number of status updates, keyed by task state, such as `TASK_RUNNING`. */
  taskUpdates: z.record(z.string(), count),
  /** The number of member tasks that terminated unexpectedly. */
  tasksFailed: count,
  /** The number of orders sent to supervisors, keyed by outcome: `done`, `refused`, `failed`, `unanswered`. */
  orders: z.record(z.string(), count),
  /** The number of times the cluster health changed to `quorum-lost`. */
  quorumLosses: count,
  /** Completed membership changes. */
  intentsClosed: count,
});
export type SchedulerCounters = z.infer<typeof schedulerCountersSchema>;

const PLAN_STATUSES = [
  'PENDING',
  'STARTING',
  'STARTED',
  'WAITING',
  'IN_PROGRESS',
  'ERROR',
  'COMPLETE',
] as const;
export type PlanStatus = (typeof PLAN_STATUSES)[number];
const planStatus = z.enum(PLAN_STATUSES);
const planStrategy = z.enum(['serial', 'parallel', 'serial-canary']);

/** A plan in the DC/OS SDK format. Phase and step IDs are UUIDs derived from their names. */
export const publishedPlanSchema = z.object({
  name: z.string(),
  status: planStatus,
  strategy: planStrategy,
  phases: z.array(
    z.object({
      id: z.string(),
      name: z.string(),
      status: planStatus,
      strategy: planStrategy,
      steps: z.array(
        z.object({
          id: z.string(),
          name: z.string(),
          status: planStatus,
          message: z.string(),
          parts: partsSchema,
        }),
      ),
    }),
  ),
  errors: z.array(z.string()),
  /** The parts of each error, if any error has some. */
  errorParts: z.array(partsSchema).optional(),
  /** Who paused the plan and when. Absent if the plan is not paused. */
  paused: z.object({ by: z.string(), atMs: wallMs }).optional(),
  /** The command that the update waits for, without `etcd-mesos`. Absent up to release 0.7. */
  command: z.string().optional(),
});
export type PublishedPlan = z.infer<typeof publishedPlanSchema>;

/** What an operator's program printed when it last failed for a host. `option` is the option that names the program. */
const programOutputSchema = z.object({ option: z.string(), hostname: z.string(), output: z.string() });
export type ProgramOutput = z.infer<typeof programOutputSchema>;

export const publishedViewSchema = z.object({
  atMs: wallMs,
  /** The version of etcd-mesos. */
  build: z.string(),
  /** The active scheduler, which generated this document. */
  scheduler: z.object({
    /** The base URL of the scheduler API. */
    url: z.string(),
    /** Whether scheduler election is enabled, which means that standby schedulers may exist. */
    elected: z.boolean(),
    /** The number of times this process has become the active scheduler. */
    terms: count,
    /** Present if the scheduler runs from the DC/OS package. Up to release 0.5, it does not say so. */
    packaged: z.boolean().optional(),
    /** Present if `start` has installed the scheduler. Up to release 0.7, it does not say so. */
    hasDirectory: z.boolean().optional(),
    /** Present if Marathon runs it without the package. Up to release 0.7, it does not say so. */
    isMarathonApp: z.boolean().optional(),
    /** Present since release 0.7, if `--order-key-file` is set. */
    files: namedFilesSchema.optional(),
  }),
  framework: z.object({
    name: z.string(),
    /** `null` until a master has assigned a framework ID. */
    id: z.string().nullable(),
    generation: z.number().int().min(0),
  }),
  /** The ID that the scheduler generated for the cluster, or `null` until the cluster record exists. */
  cluster: z.string().nullable(),
  /** The target number of members. */
  size: z.number().int().min(1),
  /** The resize in progress, or `null` if there is none. */
  scaling: z
    .object({
      /** The number of members before the resize. During a scale-down, the surplus slots may still have members. */
      from: z.number().int().min(1),
      by: z.string(),
      atMs: wallMs,
    })
    .nullable()
    .default(null),
  epoch: z
    .object({
      number: z.number().int().min(1),
      attempt: z.number().int().min(1),
      phase: z.enum(['adopting', 'preparing', 'go', 'formed']),
      /** The etcd cluster ID in hexadecimal, or `null` until the cluster has formed. */
      clusterId: z.string().nullable(),
    })
    .nullable(),
  /** The etcd cluster IDs from before the move and the latest recoveries. Absent if there are none. */
  earlierClusterIds: z.array(z.string()).optional(),
  health: z.object({
    state: z.enum(CLUSTER_HEALTH_STATES),
    voters: z.number().int().min(0),
    healthyVoters: z.number().int().min(0),
    /** The voters that serve, and are unhealthy only because their files are gone. Absent if there are none. */
    votersWithoutFiles: z.number().int().min(1).optional(),
    /** The member ID of the leader. */
    leader: z.string().nullable(),
  }),
  /** Whether the data is safe (`yes`, `not-proven`, `not-fully` or `no`), and why not. Absent up to release 0.4. */
  safety: z.object({ verdict: z.string(), codes: z.array(z.string()) }).optional(),
  members: z.array(memberViewSchema),
  /** The client and peer URLs. Until the cluster has formed, there are only those of a move's old cluster. */
  endpoints: z.object({
    client: z.array(z.string()),
    /** The `https` client URLs, while a switch keeps both schemes open. */
    secure: z.array(z.string()).optional(),
    peer: z.array(z.string()),
  }),
  /** The members' addresses for proxies, or `null` until the cluster has formed. */
  endpointView: endpointViewSchema.nullable().default(null),
  /** The membership change in progress. */
  intent: z.object({ slot: z.string(), reason: z.string(), step: z.string() }).nullable(),
  /** The planned stop, restart or defragmentation that is in progress. */
  disruption: z
    .object({
      id: z.string(),
      kind: z.string(),
      slot: z.string(),
      by: z.string(),
      reason: z.string(),
      openedAtMs: wallMs,
      forced: z.boolean(),
      step: z.string(),
    })
    .nullable()
    .default(null),
  /** The database maintenance in progress, or `null` if there is none. */
  space: z
    .object({
      /** The members that still have to be defragmented. */
      defragment: z
        .object({
          by: z.string(),
          reason: z.string(),
          atMs: wallMs,
          forced: z.boolean(),
          slots: z.array(z.string()),
        })
        .nullable(),
      /**
       * The progress of automatic recovery from a NOSPACE alarm. If `stage` is `fruitless`, an operator must free up
       * space.
       */
      relief: z.object({ sinceMs: wallMs, stage: z.string(), compactTo: z.string().nullable() }).nullable(),
      /** An operator's pending request to disarm an alarm. */
      disarm: z.object({ alarm: z.string(), by: z.string() }).nullable(),
    })
    .nullable()
    .default(null),
  /** `null` if no archive is configured. */
  archive: archiveViewSchema.nullable().default(null),
  /** The result of the last consistency check between members, or `null` if no check has run yet. */
  comparison: comparedDataSchema.nullable().default(null),
  recovery: recoveryViewSchema.default(NO_RECOVERY),
  /** Present while the cluster has a move from a running etcd. */
  move: moveViewSchema.optional(),
  /** Whether etcd's authentication is enabled. Absent if the scheduler is too old to say. */
  authentication: z.boolean().optional(),
  /** Absent if the scheduler is too old for drills. */
  drills: drillsViewSchema.optional(),
  blocked: z.array(blockedViewSchema),
  warnings: z.array(viewWarningSchema),
  /** An older scheduler does not report this. */
  tls: tlsViewSchema.optional(),
  /** Present only if a program has failed and the caller may read secrets. */
  programOutputs: z.array(programOutputSchema).readonly().optional(),
  plans: z.array(publishedPlanSchema),
  /** `null` if the service is not being uninstalled. */
  uninstall: z
    .object({
      /** An operator has confirmed that the data may be destroyed. */
      confirmed: z.boolean(),
      /** Set while the members still run, because no backup location is known to have their last writes. */
      waits: z.literal(true).optional(),
      done: z.boolean(),
      /** Reservations that could not be released, and why. */
      skipped: z.array(z.string()),
    })
    .nullable(),
  mesos: z.object({
    /** The URL of the leading master; `null` before the first subscription. */
    master: z.string().nullable(),
    subscribed: z.boolean(),
    frameworkId: z.string().nullable(),
    /** How long Mesos waits for a disconnected scheduler before it kills all members. */
    failoverTimeoutMs: z.number().min(0),
    suppressed: z.boolean(),
    offersHeld: z.number().int().min(0),
    /** A human-readable reason why the scheduler is not subscribed, or `null` if it is subscribed. */
    problem: z.string().nullable(),
  }),
  story: z.array(activityLineSchema),
  counters: schedulerCountersSchema,
});
export type PublishedView = z.infer<typeof publishedViewSchema>;

/** Whether an uninstall is stopping the members, or has done so. Until then, the cluster needs watching like any other. */
export function isBeingRemoved({ uninstall }: Pick<PublishedView, 'uninstall'>): boolean {
  return uninstall?.confirmed === true && uninstall.waits !== true;
}
