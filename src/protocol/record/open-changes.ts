import * as z from 'zod';
import { etcdId, operatorName, slotName, uint64Text, wallMs } from '../identifiers.ts';
import { etcdOptions } from '../launch.ts';
import { tlsSetupSchema } from '../tls/member-tls.ts';

/**
 * The membership change in progress. Only one change runs at a time (invariant S2). The next step is derived from
 * etcd's member list.
 */
export const intentSchema = z.strictObject({
  id: z.string().min(1),
  slot: slotName,
  reason: z.string().min(1),
  openedAtMs: wallMs,
  /** The member to remove first, or `null` if the change only adds a member. */
  remove: z.strictObject({ memberId: etcdId, seat: z.string().nullable() }).nullable(),
  /** The member to add as a learner and then promote, or `null` if the change only removes a member. */
  add: z.strictObject({ seat: z.string(), peerUrl: z.string(), memberId: etcdId.nullable() }).nullable(),
  /** Whether an order to add or remove a member has been issued. If so, the change can no longer be cancelled. */
  committed: z.boolean(),
});
export type Intent = z.infer<typeof intentSchema>;

/**
 * A planned interruption of a healthy member. Only one disruption runs at a time (invariant S9). It finishes when the
 * member has caught up with the leader, or when the member is lost and gets replaced.
 */
export const disruptionSchema = z.strictObject({
  id: z.string().min(1),
  /**
   * - `restart` relaunches the task on the same seat with the same software.
   * - `update` relaunches the task with the rollout's software and options.
   * - `pause` transfers leadership and then marks the seat as `paused`.
   * - `defragment` rewrites the database, during which etcd does not respond.
   * - `move-leader` only transfers leadership.
   * - `drill` kills etcd or its supervisor without warning, for the record's `drill`.
   * - `reconfigure` restarts etcd, but not its task, with another TLS setup.
   */
  kind: z.enum(['restart', 'update', 'pause', 'defragment', 'move-leader', 'drill', 'reconfigure']),
  slot: slotName,
  seat: z.string().min(1),
  /** The member's task when the disruption started. A `restart` or `update` disruption terminates this task. */
  task: z.string().min(1),
  by: operatorName,
  reason: z.string().min(1),
  openedAtMs: wallMs,
  /** Whether the operator chose to proceed even if the remaining members cannot form a quorum. */
  forced: z.boolean(),
  /** The time spent transferring etcd leadership. If the transfer times out, the disruption proceeds anyway. */
  handoverMs: z.number().min(0),
  /** The target of a `move-leader` disruption. `null` for other kinds, which choose a new leader when needed. */
  heir: etcdId.nullable(),
  /** What a `reconfigure` disruption changes. The seat gets the new setup when the disruption starts. */
  change: z.strictObject({ from: tlsSetupSchema, to: tlsSetupSchema }).optional(),
  /** Whether the disruption has started. If so, the member no longer counts as healthy. Stored before taking action. */
  begun: z.boolean(),
});
export type Disruption = z.infer<typeof disruptionSchema>;

/** The software, options and resources that an update applies to the members. */
const targetSchema = z.strictObject({
  /** The tarball to install, as a serialized `ArtifactPin`. */
  artifact: z.string().min(1),
  etcd: etcdOptions,
  resources: z.strictObject({ cpus: z.number(), memMb: z.number(), diskMb: z.number() }),
  /** The record's `user`. */
  user: z.string().min(1).optional(),
});
export type Target = z.infer<typeof targetSchema>;

/** A rolling update that applies new options, resources or software to one member at a time. */
export const rolloutSchema = z.strictObject({
  id: z.string().min(1),
  /**
   * The configuration to roll out, copied from the scheduler's options. Changing those options starts a new rollout.
   */
  target: targetSchema,
  /** The `options` scope updates only etcd options and resources. The `all` scope also installs the new tarball. */
  scope: z.enum(['options', 'all']),
  by: operatorName,
  openedAtMs: wallMs,
  /**
   * The canary stage. `first` means that only the first member may be updated. `held` means that the first member has
   * been updated and the rollout is waiting for the operator. `none` means that all members may be updated.
   */
  canary: z.enum(['first', 'held', 'none']),
  /** Whether the operator chose to proceed even if restarting a member temporarily breaks the quorum. */
  forced: z.boolean(),
  /** The member being updated, or `null`. Cleared once the member and the cluster have been healthy for a while. */
  step: z
    .strictObject({
      slot: slotName,
      seat: z.string().min(1),
      /** The time spent waiting for this member to finish updating. */
      waitedMs: z.number().min(0),
      /** The active alarms that the step has already seen. Absent if there are none. Any other stops the rollout. */
      alarms: z.array(z.enum(['NOSPACE', 'CORRUPT'])).optional(),
    })
    .nullable(),
  /** Seats that need more resources than their agents have. Their members are moved to other agents. */
  noRoom: z.array(z.string().min(1)).max(32),
  /**
   * How long all members have been healthy. The value stops growing once it is high enough for the rollout to continue.
   */
  steadyMs: z.number().min(0),
  /**
   * The failure that halted the rollout. To continue, an operator must resume the rollout or change the tarball or
   * options.
   */
  failed: z.strictObject({ slot: slotName, message: z.string().min(1), atMs: wallMs }).nullable(),
});
export type Rollout = z.infer<typeof rolloutSchema>;

/** An alarm or a refused start has put the members' data in doubt (rule E8). Members are keyed by seat ID. */
const doubtSchema = z.strictObject({
  /** Changes with every new cause. Only a comparison that began after that counts. */
  id: z.string().min(1),
  /** The members that the CORRUPT alarms name. */
  alarms: z.array(etcdId),
  /**
   * The members that etcd has refused to start, until they run and are shown to be right. The number is 0, or how many
   * members took part in a comparison that did not clear the running member. It stays down until more can take part.
   */
  refused: z.record(z.string(), z.number().int().min(0)),
  /** The suspected member from which an operator wants new members to be filled. */
  trusted: z.string().min(1).optional(),
});
export type Doubt = z.infer<typeof doubtSchema>;

/** Database maintenance operations. Each field is `null` unless that operation is in progress. */
export const spaceSchema = z.strictObject({
  /** A defragmentation round. Members are defragmented one at a time, and the leader goes last. */
  round: z
    .strictObject({
      id: z.string().min(1),
      by: operatorName,
      reason: z.string().min(1),
      atMs: wallMs,
      forced: z.boolean(),
      /** The members that still need to be defragmented. */
      slots: z.array(slotName).max(16),
      /** The number of defragmentations started so far, including those that failed. */
      begun: z.number().int().min(0),
    })
    .nullable(),
  /** The automatic recovery from a NOSPACE alarm. */
  relief: z
    .strictObject({
      sinceMs: wallMs,
      /**
       * The last completed stage of NOSPACE recovery. The stages are `found`, `defragmented`, `compacted` and `settled`
       * (defragmented again). `fruitless` means that too little space was freed and an operator must intervene.
       */
      stage: z.enum(['found', 'defragmented', 'compacted', 'settled', 'fruitless']),
      /** The revision to compact to, or `null` if it has not been chosen yet. */
      compactTo: uint64Text.nullable(),
      /** The time spent in the current step. */
      waitedMs: z.number().min(0),
      /** The number of defragmentation rounds so far. */
      rounds: z.number().int().min(0),
      /** How many bytes were in use in the largest member database when NOSPACE recovery gave up. */
      inUseBytes: z.number().min(0),
      /** Who has allowed this attempt to defragment members that the quorum needs. */
      forcedBy: operatorName.optional(),
    })
    .nullable(),
  /** The comparison that a release up to 0.5 had begun. The stored schemas need the field, which is otherwise `null`. */
  hashes: z.strictObject({ revision: uint64Text, waitedMs: z.number().min(0) }).nullable(),
  doubt: doubtSchema.optional(),
  /** An operator's pending request to disarm all NOSPACE or all CORRUPT alarms. */
  disarm: z
    .strictObject({ alarm: z.enum(['NOSPACE', 'CORRUPT']), by: operatorName, waitedMs: z.number().min(0) })
    .nullable(),
});
export type SpaceRecord = z.infer<typeof spaceSchema>;
