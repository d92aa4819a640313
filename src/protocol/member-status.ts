import * as z from 'zod';
import { etcdId, logPosition, slotName, uint64Text } from './identifiers.ts';
import { PROTOCOL_VERSION } from './launch.ts';
import { recoveryStatusSchema } from './recovery/jobs.ts';
import { tlsStatusSchema } from './tls/member-tls.ts';

/*
 * Defines the response to `GET /v1/status?protocol=<n>`, which describes a supervisor and its etcd process. New releases may
 * add fields, but must not change or remove any, nor add a value to an enum.
 */

const position = z.object(logPosition.shape);

const etcdMemberSchema = z.object({
  id: etcdId,
  /** Empty until the member has started and published its name. */
  name: z.string(),
  peerUrls: z.array(z.string()).readonly(),
  clientUrls: z.array(z.string()).readonly(),
  isLearner: z.boolean(),
});
export type EtcdMember = z.infer<typeof etcdMemberSchema>;

/** The state of the supervisor's own etcd, read over loopback. */
const probeSchema = z.object({
  /** The age of this probe result when the status was sent. */
  ageMs: z.number().min(0),
  version: z.string(),
  /** The etcd cluster version, such as `3.5.0`, or `null` if the supervisor could not read it. */
  clusterVersion: z.string().nullable().default(null),
  clusterId: etcdId,
  memberId: etcdId,
  /** `null` if the member does not know of a leader. */
  leaderId: etcdId.nullable(),
  isLearner: z.boolean(),
  raftTerm: uint64Text,
  raftIndex: uint64Text,
  raftAppliedIndex: uint64Text,
  revision: uint64Text,
  dbSizeBytes: z.number(),
  dbSizeInUseBytes: z.number(),
  /** The `errors` field of etcd's Status response. */
  errors: z.array(z.string()),
  alarms: z.array(z.object({ memberId: etcdId, alarm: z.string() })),
  /** The oldest etcd version that can read the member's files, such as `3.5.0`. Always `null` before etcd 3.6. */
  storageVersion: z.string().nullable().default(null),
  /** The target version of the downgrade in progress, such as `3.5.0`, or `null` if there is none. */
  downgradeTo: z.string().nullable().default(null),
  /**
   * The up-to-date member list. It includes all committed changes, because the supervisor first does a linearizable
   * read on the same connection. `null` if the read timed out (no quorum) or the member is a learner.
   */
  confirmedMembers: z.array(etcdMemberSchema).readonly().nullable(),
  /**
   * How long ago this etcd process last completed a linearizable read, even one that was too slow for
   * `confirmedMembers`. Absent if it has completed none, or if the supervisor is of an earlier release.
   */
  readAgeMs: z.number().min(0).optional(),
  /** The part of `readAgeMs` in which the supervisor has run, and so could try another read. */
  readTriedMs: z.number().min(0).optional(),
  /** This member's local copy of the member list, which may be stale. */
  localMembers: z.array(etcdMemberSchema).readonly(),
});
export type Probe = z.infer<typeof probeSchema>;

export const SUPERVISOR_PHASES = [
  /** No data directory exists for the current epoch. The supervisor is waiting for orders. */
  'idle',
  /** The supervisor has prepared an empty data directory for etcd. */
  'prepared',
  /** Data exists, but etcd is not running. The supervisor is waiting for an order. */
  'stopped',
  'running',
  /** etcd has exited, and the supervisor will restart it after a delay. */
  'backing-off',
  /** etcd exited because the member was removed from the cluster. The supervisor never restarts etcd (invariant S4). */
  'removed',
  /** The supervisor cannot continue; `problem` contains the reason. */
  'failed',
] as const;

/** A HashKV result. Two hashes are comparable only if they have the same `revision` and `compactRevision`. */
export const kvHashSchema = z.object({
  revision: uint64Text,
  hash: z.number().int().min(0),
  compactRevision: uint64Text,
});
export type KvHashAt = z.infer<typeof kvHashSchema>;

/** The results of this supervisor's most recent defragmentation, compaction and HashKV call. */
const spaceSchema = z.object({
  /** The ID that the scheduler assigned to the last completed defragmentation. */
  defragmented: z.string().nullable(),
  /** The highest revision that was compacted. */
  compacted: uint64Text.nullable(),
  /** Always `null` from this supervisor. A scheduler of release 0.9 requires the field. */
  hash: kvHashSchema.nullable(),
});
export type MaintenanceResults = z.infer<typeof spaceSchema>;
/** The initial value, before the supervisor has run any defragmentation or compaction. */
export const NO_MAINTENANCE_RESULTS: MaintenanceResults = { defragmented: null, compacted: null, hash: null };

export const memberStatusSchema = z.object({
  protocol: z.number().int().min(1).max(PROTOCOL_VERSION),
  /** Version and short hash of the supervisor's code. */
  build: z.string(),
  cluster: z.string(),
  slot: slotName,
  seat: z.string(),
  task: z.string(),
  /** Increases when the status changes. To wait for a change, use `GET /v1/status?after=<sequence>&waitMs=<n>`. */
  sequence: z.number().int().min(0),
  phase: z.enum(SUPERVISOR_PHASES),
  problem: z.string().nullable(),
  /** Set if the volume's data is unusable, in which case the member must be replaced. */
  dataProblem: z
    .enum(['data-missing', 'data-foreign', 'data-rolled-back', 'volume-missing', 'corrupt'])
    .nullable(),
  /** The highest epoch and generation for which an order has been accepted. Both are 0 before the first order. */
  fence: z.object({ epoch: z.number().int().min(0), generation: z.number().int().min(0) }),
  /** Identifies the member that owns the data on the volume. `null` if the volume is empty. */
  identity: z
    .object({
      epoch: z.number().int().min(1),
      attempt: z.number().int().min(1),
      token: z.string(),
      /** Whether etcd has been started on this data. If so, the data may contain acknowledged writes. */
      started: z.boolean(),
      clusterId: etcdId.nullable(),
      memberId: etcdId.nullable(),
    })
    .nullable(),
  /** The highest Raft log position that this member has ever reported. */
  floor: position.nullable(),
  /**
   * Identifies the end of the Raft log on the disk, and changes whenever etcd appends an entry. Absent while etcd runs,
   * if the log cannot be read, and up to release 0.10.
   */
  logEnd: z.string().max(100).optional(),
  etcd: z
    .object({
      version: z.string(),
      pid: z.number().int(),
      restarts: z.number().int().min(0),
      /** Whether peers can reach etcd. `false` if etcd is not running or the supervisor omits this field. */
      servesPeers: z.boolean().default(false),
      lastExit: z
        .object({ code: z.number().nullable(), signal: z.string().nullable(), line: z.string() })
        .nullable(),
    })
    .nullable(),
  /** The status that etcd reports, or `null` if etcd does not respond or rejects the status request. */
  probe: probeSchema.nullable(),
  /** Human-readable descriptions of known defects in the running etcd version. */
  warnings: z.array(z.string()),
  /** The version of the task's etcd binary, or `null` if not reported. */
  program: z.string().nullable().default(null),
  /** Set while etcd is defragmenting and may therefore not respond. */
  busy: z.enum(['defragmenting']).nullable().default(null),
  /**
   * Set if etcd is running but requires authentication. The supervisor cannot log in, so it cannot change the
   * cluster. Some etcd versions also reject status requests.
   */
  needsUser: z
    .object({
      /** Whether the cluster had a quorum at the last check. `false` if unknown, for example on a learner. */
      quorum: z.boolean(),
    })
    .nullable()
    .default(null),
  /** Whether etcd refuses to start because its data differs from its peers' data. */
  differs: z.boolean().default(false),
  /** The hash with which etcd has failed that check, until it serves again. Absent if the supervisor is too old. */
  refusal: kvHashSchema.optional(),
  /** The member's ports that another process is already listening on. Absent if there are none. */
  portsTaken: z.array(z.number().int()).readonly().optional(),
  /** The limit of open files that etcd runs with. Absent if there is no limit, or the supervisor is too old. */
  openFilesMax: z.number().int().optional(),
  /** The free space on the disks of the volumes, as far as it is known. Absent if the supervisor is too old. */
  freeBytes: z.object({ data: z.number().optional(), wal: z.number().optional() }).optional(),
  /** The results of the latest defragmentation and compaction. */
  space: spaceSchema.default(NO_MAINTENANCE_RESULTS),
  /** The hash that the running etcd has logged for its last compaction, if any. etcd 3.4 logs none. */
  compactionHash: kvHashSchema.optional(),
  /** The Raft index of the last snapshot that this supervisor has seen etcd receive from a leader, if any. */
  snapshotIndex: uint64Text.optional(),
  /** Set if etcd has been started, and its files were just seen to hold no log entry and no part of a snapshot. */
  isEmpty: z.literal(true).optional(),
  /**
   * Set if files have vanished under the running etcd, and says which. It still serves and votes, so this is neither a
   * `problem` nor a `dataProblem`, for which proxies would leave it.
   */
  lostFiles: z.string().optional(),
  /** Whether the data of `identity` is marked as outvoted. Absent if the supervisor is too old for that mark. */
  isOutvoted: z.boolean().optional(),
  /**
   * The number of the transfer of the leadership that is about to happen or is in progress, or else `null`. Absent if
   * the supervisor is too old to let proxies long-poll.
   */
  handover: z.number().int().nullable().optional(),
  /**
   * The last Raft term that this member has ended by a transfer of the leadership. Present from the moment at which etcd
   * has stepped down, so it reaches a proxy that has missed `handover`. Absent while etcd leads or does not respond.
   */
  handedOverTerm: uint64Text.optional(),
  /** Set while proxies should send new requests elsewhere, because work is about to stall etcd, or is stalling it. */
  isPausing: z.literal(true).optional(),
  /** Why etcd runs without some of the operator's flags, or else `null`. Absent if the supervisor is too old for them. */
  flagProblem: z.string().nullable().optional(),
  /** Absent if the supervisor is too old for the `crash` order. */
  canCrash: z.literal(true).optional(),
  /** Absent if the supervisor is too old to take part in a recovery. */
  recovery: recoveryStatusSchema.optional(),
  /** Absent if the supervisor is too old to log in to etcd. */
  login: z
    .object({
      /** The key to which the scheduler encrypts the password. */
      publicKey: z.string(),
      /** The ID of the last `password` order. */
      passwordId: z.string().nullable(),
      /** Whether etcd's authentication is enabled, or `null` if this member does not know. The leader finds out. */
      isRequired: z.boolean().nullable(),
    })
    .optional(),
  /** Absent if the supervisor is too old for TLS. */
  tls: tlsStatusSchema.optional(),
  /** The time on the member's host. The client takes it from the response's date, which every release sends. */
  wallMs: z.number().optional(),
});
export type MemberStatus = z.infer<typeof memberStatusSchema>;
export type SupervisorPhase = MemberStatus['phase'];
export type LogPosition = z.infer<typeof position>;
