import * as z from 'zod';
import { etcdId, operatorName, slotName, uint64Text, wallMs } from '../identifiers.ts';
import { etcdOptions } from '../launch.ts';

/** The current membership change. There is at most one (S2). The member list of etcd determines its next step. */
export const intentSchema = z.strictObject({
  id: z.string().min(1),
  slot: slotName,
  reason: z.string().min(1),
  openedAtMs: wallMs,
  /** The member to remove first; `null` if a member is only added. */
  remove: z.strictObject({ memberId: etcdId, seat: z.string().nullable() }).nullable(),
  /** The member to add as a learner and then promote; `null` if a member is only removed. */
  add: z.strictObject({ seat: z.string(), peerUrl: z.string(), memberId: etcdId.nullable() }).nullable(),
  /** The change has started: the member list was changed, so the intent must be completed. */
  committed: z.boolean(),
});
export type Intent = z.infer<typeof intentSchema>;

/**
 * A planned interruption of a healthy member. There is at most one (S9). It ends when the member has caught up with
 * the leader, or when its seat is lost and the member is replaced.
 */
export const disruptionSchema = z.strictObject({
  id: z.string().min(1),
  /**
   * `restart`: the task ends, and a new one is launched on the same seat with the same software. `update`: the same,
   * with the software and options of the roll-out. `pause`: the member transfers leadership, then the seat becomes
   * `paused`. `defragment`: etcd rewrites its database, and does not answer meanwhile. `move-leader`: the member
   * transfers leadership.
   */
  kind: z.enum(['restart', 'update', 'pause', 'defragment', 'move-leader']),
  slot: slotName,
  seat: z.string().min(1),
  /** The task that ran at the beginning. For `restart` and `update` it has to end. */
  task: z.string().min(1),
  by: operatorName,
  reason: z.string().min(1),
  openedAtMs: wallMs,
  /** An operator requested it even if the other members have no quorum. */
  forced: z.boolean(),
  /**
   * How long the transfer of leadership has taken, milliseconds. After a limit, the disruption continues without it.
   */
  handoverMs: z.number().min(0),
  /** `move-leader`: the next leader. `null` for all other kinds, which choose it later. */
  heir: etcdId.nullable(),
  /** Stored before the first action. From then on the member may be down, and does not count as healthy. */
  begun: z.boolean(),
});
export type Disruption = z.infer<typeof disruptionSchema>;

/** The software, options and resources that an update applies to the members. */
const targetSchema = z.strictObject({
  /** See `pinned` of a seat. */
  artifact: z.string().min(1),
  etcd: etcdOptions,
  resources: z.strictObject({ cpus: z.number(), memMb: z.number(), diskMb: z.number() }),
});
export type Target = z.infer<typeof targetSchema>;

/** An update of the members to other options, resources or software, one member at a time. */
export const rolloutSchema = z.strictObject({
  id: z.string().min(1),
  /** From the scheduler's options at the start of the roll-out. Other options start a new roll-out. */
  target: targetSchema,
  /** `options`: only etcd's options and resources. New software needs a confirmation. */
  scope: z.enum(['options', 'all']),
  by: operatorName,
  openedAtMs: wallMs,
  /**
   * `first`: only one member is updated. `held`: it is updated, and the others wait for a confirmation. `none`: all
   * are updated.
   */
  canary: z.enum(['first', 'held', 'none']),
  /** An operator requested it even if the other members have no quorum meanwhile. */
  forced: z.boolean(),
  /**
   * The member that is being updated, until it works and the cluster was healthy for a while; `null` if there is
   * none.
   */
  step: z
    .strictObject({
      slot: slotName,
      seat: z.string().min(1),
      /** How long its member has taken, milliseconds. */
      waitedMs: z.number().min(0),
    })
    .nullable(),
  /** Seats that need more resources than their agents have. Their members are moved to other agents. */
  noRoom: z.array(z.string().min(1)).max(32),
  /** How long all members have been healthy, milliseconds, up to the required time. */
  steadyMs: z.number().min(0),
  /** Why the roll-out has stopped. It continues after a confirmation, or with another target. */
  failed: z.strictObject({ slot: slotName, message: z.string().min(1), atMs: wallMs }).nullable(),
});
export type Rollout = z.infer<typeof rolloutSchema>;

/** Operations on etcd's database. Each part is `null` if there is none. */
export const spaceSchema = z.strictObject({
  /** Members to defragment, one at a time, the leader last. */
  round: z
    .strictObject({
      id: z.string().min(1),
      by: operatorName,
      reason: z.string().min(1),
      atMs: wallMs,
      forced: z.boolean(),
      /** The remaining members. */
      slots: z.array(slotName).max(16),
      /** How many defragmentations were started. After a limit, the round ends. */
      begun: z.number().int().min(0),
    })
    .nullable(),
  /** The automatic reaction to a NOSPACE alarm. */
  relief: z
    .strictObject({
      sinceMs: wallMs,
      /**
       * The last completed step: `found` (the alarm), `defragmented`, `compacted` (old revisions), `settled`
       * (defragmented again). `fruitless`: none of this helped, and an operator has to free space.
       */
      stage: z.enum(['found', 'defragmented', 'compacted', 'settled', 'fruitless']),
      /** The revision to compact to; `null` if it is not chosen yet. */
      compactTo: uint64Text.nullable(),
      /** How long the current step has taken, milliseconds. */
      waitedMs: z.number().min(0),
      /** The number of rounds of defragmentation. */
      rounds: z.number().int().min(0),
      /** For `fruitless`: the size of the largest database at that time, without free space. */
      inUseBytes: z.number().min(0),
    })
    .nullable(),
  /** The revision at which the data of all voters is compared by its hash. */
  hashes: z.strictObject({ revision: uint64Text, waitedMs: z.number().min(0) }).nullable(),
  /** An operator has requested to disarm these alarms. */
  disarm: z
    .strictObject({ alarm: z.enum(['NOSPACE', 'CORRUPT']), by: operatorName, waitedMs: z.number().min(0) })
    .nullable(),
});
export type SpaceRecord = z.infer<typeof spaceSchema>;
