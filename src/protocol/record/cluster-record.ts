import * as z from 'zod';
import { etcdId, operatorName, slotName, wallMs } from '../identifiers.ts';
import { disruptionSchema, intentSchema, rolloutSchema, spaceSchema } from './open-changes.ts';
import { leavingSchema, type Seat, seatSchema } from './seat.ts';

export const RECORD_SCHEMA_VERSION = 4 as const;

/** The archive of the cluster. It stays in the record even if no archive is configured. */
const archiveRecordSchema = z.strictObject({
  /**
   * A UUID. The scheduler rejects an archive with another ID, and does not create a new one if this archive is
   * missing.
   */
  id: z.string().min(1).max(100),
  /** Its last known location, for people. */
  place: z.string().min(1).max(1024),
  /** `false` until it was created completely. */
  made: z.boolean(),
});
export type ArchiveRecord = z.infer<typeof archiveRecordSchema>;

/** The full backup from before the last update to another minor version of etcd. */
const upgradeFullSchema = z.strictObject({
  /** The ID of the roll-out. */
  rollout: z.string().min(1),
  /** The version of etcd that created it. */
  etcd: z.string().min(1),
  /** When it was completed. */
  atMs: wallMs,
});
export type UpgradeFull = z.infer<typeof upgradeFullSchema>;

/** The plans that operators can pause or force. */
export const PLAN_NAMES = ['deploy', 'recovery', 'update', 'decommission'] as const;
export type PlanName = (typeof PLAN_NAMES)[number];

const plansSchema = z.strictObject({
  /** Paused plans start no new steps. A started step is completed if stopping it would be worse. */
  paused: z.array(z.strictObject({ plan: z.enum(PLAN_NAMES), by: operatorName, atMs: wallMs })).max(8),
  /** The newest steps that an operator has forced to complete. */
  forced: z
    .array(
      z.strictObject({ plan: z.enum(PLAN_NAMES), step: z.string().min(1), by: operatorName, atMs: wallMs }),
    )
    .max(32),
});

const epochSchema = z.strictObject({
  number: z.number().int().min(1),
  attempt: z.number().int().min(1),
  token: z.string().min(1),
  source: z.discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('bootstrap') }),
    /** The cluster existed before this record. */
    z.strictObject({ kind: z.literal('adopted') }),
  ]),
  /**
   * `go` is stored before the first start order (S5), `formed` when a quorum has reported the same cluster ID.
   * `adopting`: seats were found without tasks. Supervisors are launched to read the cluster's ID from the volumes,
   * and until then nothing is prepared or started.
   */
  phase: z.enum(['adopting', 'preparing', 'go', 'formed']),
  openedAtMs: wallMs,
  /**
   * How long this phase has waited, milliseconds. `adopting`: for volumes that are not read yet. `preparing`: for the
   * other members, after a quorum was prepared. `go`: since it was stored. `formed`: 0.
   */
  waitedMs: z.number().min(0),
  /**
   * How long etcd has listed members without a seat, milliseconds. This happens if not all agents of an adopted
   * cluster were found. Missing in records of some builds between two releases.
   */
  withoutSeatMs: z.number().min(0).default(0),
  /** The members that start together. They do not change after `go`. */
  members: z.array(z.strictObject({ slot: slotName, seat: z.string(), peerUrl: z.string() })),
  clusterId: etcdId.nullable(),
});
export type Epoch = z.infer<typeof epochSchema>;

/**
 * The cluster record: all that the scheduler must remember between two passes, in one JSON document that is stored with
 * compare-and-set. Everything else is observed again. It never contains a secret.
 */
export const recordSchema = z.strictObject({
  schemaVersion: z.literal(RECORD_SCHEMA_VERSION),
  cluster: z.string().min(1),
  framework: z.strictObject({ name: z.string().min(1), id: z.string().nullable() }),
  /** Every scheduler that takes over increases it. Orders contain it. */
  generation: z.number().int().min(1),
  /** The accepted target number of members. */
  size: z.number().int().min(1).max(7),
  /**
   * The last value of `--cluster-size`, if an operator has changed the size since then; otherwise `null`. Only a
   * different value of the option changes the size again.
   */
  sizeOption: z.number().int().min(1).max(7).nullable(),
  /** The size was changed, and the number of members is still different. */
  scaling: z
    .strictObject({
      /** Slots below this number may still have a member. */
      from: z.number().int().min(1).max(7),
      by: operatorName,
      atMs: wallMs,
      /** How long an order that must not be repeated has had no effect, milliseconds. */
      waitedMs: z.number().min(0),
      /** How long a member that should stay has been lost without a new seat, milliseconds. */
      standInMs: z.number().min(0),
    })
    .nullable(),
  epoch: epochSchema,
  /** Each slot has at most one seat that is not lost. Lost seats stay while their data or member may be needed. */
  seats: z.array(seatSchema).max(32),
  leaving: z.array(leavingSchema).max(256),
  intent: intentSchema.nullable(),
  disruption: disruptionSchema.nullable(),
  rollout: rolloutSchema.nullable(),
  plans: plansSchema,
  space: spaceSchema.nullable(),
  archive: archiveRecordSchema.nullable(),
  upgradeFull: upgradeFullSchema.nullable(),
  /** `null` if the service is not being uninstalled. */
  uninstall: z
    .strictObject({
      askedAtMs: wallMs,
      by: z.enum(['environment', 'operator']),
      /** An operator has confirmed that the data may be destroyed. Until then the request changes nothing. */
      confirmed: z.boolean(),
      /** Reservations that could not be released, and why: for people. */
      skipped: z.array(z.string().min(1)).max(256),
    })
    .nullable(),
  /**
   * The uninstall that the scheduler's options requested was cancelled. A restart with the same options does not
   * request it again. `null` after a start without these options.
   */
  cancelledUninstall: z.strictObject({ by: operatorName, atMs: wallMs }).nullable(),
});
export type ClusterRecord = z.infer<typeof recordSchema>;

/** The record of a new cluster. */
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
    ...atRest(),
  };
}

/** The fields of a record without changes, operations and an archive. */
export function atRest(): Pick<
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
  };
}

/** All seats of a record, with those that are leaving. */
export function seatsOf({ seats, leaving }: Pick<ClusterRecord, 'seats' | 'leaving'>): readonly Seat[] {
  return [...seats, ...leaving.map(({ seat }) => seat)];
}

/** Whether the uninstall is confirmed, so that members are stopped and nothing else is started. */
export function isUninstalling({ uninstall }: Pick<ClusterRecord, 'uninstall'>): boolean {
  return uninstall?.confirmed === true;
}

/** An epoch before its first start. */
export function newEpoch(identity: Pick<Epoch, 'number' | 'attempt' | 'token' | 'openedAtMs'>): Epoch {
  return {
    ...identity,
    source: { kind: 'bootstrap' },
    phase: 'preparing',
    waitedMs: 0,
    withoutSeatMs: 0,
    members: [],
    clusterId: null,
  };
}
