import * as z from 'zod';
import { etcdId, operatorName, slotName, uint64Text, wallMs } from '../identifiers.ts';
import { liveDrillSchema } from '../live-drill.ts';
import { lastWritesSchema } from './last-writes.ts';
import { moveSchema } from './move.ts';
import { notesShape } from './notes.ts';
import { disruptionSchema, intentSchema, rolloutSchema, spaceSchema } from './open-changes.ts';
import {
  OLD_DISKS_MAX,
  oldDiskSchema,
  outageSchema,
  REPORTS_MAX,
  recoverySchema,
  reportSchema,
  SEATLESS_MAX,
  seatlessVoterSchema,
} from './recovery.ts';
import { leavingSchema, type Seat, seatSchema } from './seat.ts';
import { tlsRecordSchema } from './tls-record.ts';

export const RECORD_SCHEMA_VERSION = 12 as const;

/** Identifies the cluster's archive. This entry is kept even under `--archive=none`. */
const archiveRecordSchema = z.strictObject({
  /**
   * The archive's UUID. The scheduler rejects an archive with a different ID, and does not create a replacement if this
   * archive is missing.
   */
  id: z.string().min(1).max(100),
  /** The last known location of the archive, for display only. */
  place: z.string().min(1).max(1024),
  /** `false` until the archive has been fully created. */
  made: z.boolean(),
});
export type ArchiveRecord = z.infer<typeof archiveRecordSchema>;

/** The full backup that was taken before the latest change of etcd's minor version. */
const upgradeFullSchema = z.strictObject({
  /** The rollout ID. */
  rollout: z.string().min(1),
  /** The etcd version that the backup was taken with. */
  etcd: z.string().min(1),
  /** When the backup finished. */
  atMs: wallMs,
});
export type UpgradeFull = z.infer<typeof upgradeFullSchema>;

/** The plans that operators can pause or force. */
export const PLAN_NAMES = ['deploy', 'recovery', 'update', 'decommission', 'tls'] as const;
export type PlanName = (typeof PLAN_NAMES)[number];

const plansSchema = z.strictObject({
  /** The paused plans, which start no new steps. A running step still finishes if that is safer than stopping it. */
  paused: z.array(z.strictObject({ plan: z.enum(PLAN_NAMES), by: operatorName, atMs: wallMs })).max(8),
  /** The most recent steps that an operator has force-completed. */
  forced: z
    .array(
      z.strictObject({ plan: z.enum(PLAN_NAMES), step: z.string().min(1), by: operatorName, atMs: wallMs }),
    )
    .max(32),
});

const slotsSchema = z.array(slotName).min(1).max(7);

const epochSchema = z.strictObject({
  number: z.number().int().min(1),
  attempt: z.number().int().min(1),
  token: z.string().min(1),
  source: z.discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('bootstrap') }),
    /** The scheduler adopted a cluster that already existed. */
    z.strictObject({ kind: z.literal('adopted') }),
    /** A recovery restored the cluster. The cluster ID was known in advance, so the epoch began as `formed`. */
    z.strictObject({
      kind: z.literal('restored'),
      /** The epoch that the data came from, and the data's last revision. `null` for another cluster's data. */
      parent: z.strictObject({ epoch: z.number().int().min(1), revision: uint64Text }).nullable(),
      /** The revision at which this epoch began. */
      firstRevision: uint64Text,
    }),
  ]),
  /**
   * The scheduler stores the `go` phase before it starts any member (invariant S5). The phase becomes `formed` once a
   * quorum reports the same cluster ID. `adopting` means that existing volumes were found without tasks. In that phase,
   * new supervisors must read the cluster ID from the volumes before any member is prepared or started.
   */
  phase: z.enum(['adopting', 'preparing', 'go', 'formed']),
  openedAtMs: wallMs,
  /**
   * The time spent waiting in the current phase. In `adopting`, the scheduler waits for supervisors to read the
   * remaining volumes. In `preparing`, the timer starts once a majority of the members are prepared. In `go`, the timer
   * runs for the entire phase. In `formed`, the value is 0.
   */
  waitedMs: z.number().min(0),
  /**
   * How long etcd's member list has included members that have no seat. This happens if the scheduler adopts a cluster
   * but cannot find all its agents. The field has a default because some unreleased builds did not write it.
   */
  withoutSeatMs: z.number().min(0).default(0),
  /** The initial members of the cluster. The list is fixed once the phase is `go`. */
  members: z.array(z.strictObject({ slot: slotName, seat: z.string(), peerUrl: z.string() })),
  clusterId: etcdId.nullable(),
  /**
   * The voters that a quorum last confirmed, each by its seat ID, or by its member ID if it had no seat. Absent until a
   * quorum has confirmed them.
   */
  voters: z.array(z.string().min(1)).max(32).optional(),
  /** The voters without a seat that a quorum last listed, or that a member has listed since. Absent if there are none. */
  seatless: z.array(seatlessVoterSchema).max(SEATLESS_MAX).optional(),
});
export type Epoch = z.infer<typeof epochSchema>;

/**
 * The cluster record is the scheduler's persistent state, stored as one JSON document with compare-and-set. All other
 * state is rebuilt by observing the cluster. The record never contains secrets.
 *
 * Each field names its owner, a file or folder of src/reconcile/. During a pass only the owner changes the field, and
 * others call the owner. Two things cut across the owners: an operator's command writes what was asked for, and what
 * begins or ends an epoch replaces all that belonged to the old one in one write (invariant S5). test/tidy holds this.
 */
export const recordSchema = z.strictObject({
  schemaVersion: z.literal(RECORD_SCHEMA_VERSION),
  /** Never changes. It is in the labels of every reservation. */
  cluster: z.string().min(1),
  /** The ID is the one that Mesos has given. The scheduler notes it before a pass. */
  framework: z.strictObject({ name: z.string().min(1), id: z.string().nullable() }),
  /**
   * A fencing token in every order. It only grows: at each takeover, and past any that a supervisor has seen. Owner:
   * cluster/
   */
  generation: z.number().int().min(1),
  /**
   * The user of the seats that name none. Before schema 12, only the log `plans` stores it. The scheduler notes it at
   * its start.
   */
  firstUser: z.string().min(1).optional(),
  /** The user of new seats, if that is not `firstUser`. The scheduler notes it at its start. */
  user: z.string().min(1).optional(),
  /** The target number of members. Owner: cluster/scaling.ts */
  size: z.number().int().min(1).max(7),
  /** The names of those members, in order. Absent if their numbers have no gap. Owner: cluster/scaling.ts */
  slots: slotsSchema.optional(),
  /**
   * The value that `--cluster-size` had when an operator last scaled the cluster manually. The scheduler ignores the
   * option until its value changes. `null` if the option has not been overridden. Owner: cluster/
   */
  sizeOption: z.number().int().min(1).max(7).nullable(),
  /** Set from a change of `size` until every slot has a voter and none is surplus. Owner: cluster/scaling.ts */
  scaling: z
    .strictObject({
      /** The number of slots that the cluster had before the resize. They may still have members. */
      from: z.number().int().min(1).max(7),
      /** The names of those slots. Absent if their numbers have no gap. */
      slots: slotsSchema.optional(),
      by: operatorName,
      atMs: wallMs,
      /**
       * The time spent waiting for a membership order to take effect. Used only for orders that are unsafe to resend.
       */
      waitedMs: z.number().min(0),
    })
    .nullable(),
  /** No member starts in an epoch or attempt that is not stored here (invariant S5). Owner: cluster/ */
  epoch: epochSchema,
  /**
   * The seats of all slots. A slot has at most one seat that is not abandoned. An abandoned seat stays in this list
   * while its data or its member may still be needed. Owner: seats.ts
   */
  seats: z.array(seatSchema).max(32),
  /** Out of service. Their data is destroyed only with the permission of destruction.ts. Owner: seats.ts */
  leaving: z.array(leavingSchema).max(256),
  /** Stored before the member list is changed, and kept until the list shows the result (S2). Owner: cluster/ */
  intent: intentSchema.nullable(),
  /** Stored before a member is stopped, and kept until it serves again (S9). Owner: cluster/disruption.ts */
  disruption: disruptionSchema.nullable(),
  /** Stored before a drill breaks anything, so that the next scheduler can end it. Owner: drills/ */
  drill: liveDrillSchema.optional(),
  /** Set while a member lacks what it brings. It disrupts one member at a time. Owner: updates/rollout.ts */
  rollout: rolloutSchema.nullable(),
  /** Only an operator adds to these lists. Owner: paused-plans.ts */
  plans: plansSchema,
  /** `null` unless one of its parts is in progress. Owner: space/ */
  space: spaceSchema.nullable(),
  /** The archive's ID is stored before anything is written there. The archiving notes it between passes. */
  archive: archiveRecordSchema.nullable(),
  /** The way back from a change of etcd's minor version. Owner: versions/upgrade-backup.ts */
  upgradeFull: upgradeFullSchema.nullable(),
  /** Nothing is stopped or destroyed until it is `confirmed`. Owner: seats/ */
  uninstall: z
    .strictObject({
      askedAtMs: wallMs,
      by: z.enum(['environment', 'operator']),
      /**
       * Whether an operator has confirmed that the data may be destroyed. The uninstall waits for this confirmation.
       */
      confirmed: z.boolean(),
      /** Present from the confirmation until the last writes are archived or given up. */
      lastWrites: lastWritesSchema.optional(),
      /** The IDs of the old disks that are left alone, because they may hold writes that no backup has. */
      spared: z.array(z.string().min(1)).max(OLD_DISKS_MAX).optional(),
      /** One message for each reservation that could not be released, including the reason. */
      skipped: z.array(z.string().min(1)).max(256),
    })
    .nullable(),
  /**
   * Set when an operator cancels an uninstall that `--uninstall` requested. While this field is set, the scheduler
   * ignores that option, even after a restart. The field is cleared when the scheduler starts without the option.
   * Owner: commands/
   */
  cancelledUninstall: z.strictObject({ by: operatorName, atMs: wallMs }).nullable(),
  /**
   * Whether etcd authentication was enabled when the cluster last had a quorum. Owner: members/etcd-authentication.ts
   */
  authentication: z.boolean(),
  /** Absent only if the cluster is open. What the members' volumes know overrules an older state. Owner: tls/ */
  tls: tlsRecordSchema.optional(),
  /** Present from a first start with `--move-from`, until that option is removed after the move. Owner: recovery/ */
  move: moveSchema.optional(),
  /** The alarm with which another cluster's move has fenced this one, as a quorum last showed it. Owner: space/ */
  fencedBy: etcdId.optional(),
  /** Set from the first sign that a majority is down until a quorum reads again. Owner: recovery/ */
  outage: outageSchema.nullable(),
  /** While it is set, the old epoch's data is unchanged, and other work rests. Owner: recovery/ */
  recovery: recoverySchema.nullable(),
  /**
   * The reports of the most recent recoveries, oldest first. They are the proofs that let old data go. Owner: recovery/
   */
  recoveries: z.array(reportSchema).max(REPORTS_MAX),
  /** Seats without a member, with data that is old or was outvoted. etcd never starts on that data (S8). Owner: seats.ts */
  oldDisks: z.array(oldDiskSchema).max(OLD_DISKS_MAX),
  /** Seats whose old data waits for an operator. It is derived, and permits nothing. Owner: recovery/ */
  keptOldData: z.array(z.string().min(1)).max(32),
  /**
   * When the last two automatic recoveries started their epochs. The times are adjusted if the wall clock jumps. Owner:
   * recovery/
   */
  automaticAtMs: z.array(wallMs).max(2),
  ...notesShape,
});
export type ClusterRecord = z.infer<typeof recordSchema>;

export function newRecord(input: {
  readonly cluster: string;
  readonly framework: ClusterRecord['framework'];
  readonly size: number;
  readonly token: string;
  readonly openedAtMs: number;
}): ClusterRecord {
  const { cluster, framework, size, token, openedAtMs } = input;
  return {
    schemaVersion: RECORD_SCHEMA_VERSION,
    cluster,
    framework,
    generation: 1,
    size,
    epoch: newEpoch({ number: 1, attempt: 1, token, openedAtMs }),
    seats: [],
    leaving: [],
    ...idleRecordFields(),
  };
}

/** Returns the field values for a cluster record that has no operation in progress and no archive. */
export function idleRecordFields(): Pick<
  ClusterRecord,
  | 'sizeOption'
  | 'scaling'
  | 'intent'
  | 'disruption'
  | 'rollout'
  | 'plans'
  | 'space'
  | 'archive'
  | 'upgradeFull'
  | 'uninstall'
  | 'cancelledUninstall'
  | keyof RecoveryFields
> {
  return {
    sizeOption: null,
    scaling: null,
    intent: null,
    disruption: null,
    rollout: null,
    plans: { paused: [], forced: [] },
    space: null,
    archive: null,
    upgradeFull: null,
    uninstall: null,
    cancelledUninstall: null,
    ...noRecoveryFields(),
  };
}

export type RecoveryFields = Pick<
  ClusterRecord,
  'authentication' | 'outage' | 'recovery' | 'recoveries' | 'oldDisks' | 'keptOldData' | 'automaticAtMs'
>;

export function noRecoveryFields(): RecoveryFields {
  return {
    authentication: false,
    outage: null,
    recovery: null,
    recoveries: [],
    oldDisks: [],
    keptOldData: [],
    automaticAtMs: [],
  };
}

/** Returns all seats in the cluster record, including abandoned seats that have not been released yet. */
export function seatsOf<S extends Seat>(record: {
  readonly seats: readonly S[];
  readonly leaving: readonly { readonly seat: S }[];
  readonly oldDisks: readonly { readonly seat: S }[];
}): readonly S[] {
  return [...record.seats, ...[...record.leaving, ...record.oldDisks].map(({ seat }) => seat)];
}

/** Whether an uninstall waits for nothing more. If so, the scheduler stops all members and starts no other work. */
export function isUninstalling({ uninstall }: Pick<ClusterRecord, 'uninstall'>): boolean {
  return uninstall?.confirmed === true && (uninstall.lastWrites?.state ?? 'stopped') === 'stopped';
}

/** Creates an epoch whose members have not been started yet. */
export function newEpoch(identity: Pick<Epoch, 'number' | 'attempt' | 'token' | 'openedAtMs'>): Epoch {
  return {
    ...identity,
    source: { kind: 'bootstrap' },
    phase: 'preparing',
    waitedMs: 0,
    withoutSeatMs: 0,
    members: [],
    clusterId: null,
    voters: undefined,
  };
}
