import * as z from 'zod';
import { etcdId, operatorName, slotName, uint64Text, wallMs } from '../identifiers.ts';
import { archivePointSchema, dataFileSchema, examinationSchema, logReadingSchema } from '../recovery/jobs.ts';
import { seatSchema } from './seat.ts';

/** Evidence that a member has been part of no quorum since `atMs`. */
const stopSchema = z.strictObject({
  /**
   * - `leaderless`: its supervisor reports that etcd is not running or has no leader.
   * - `ended`: the task has ended, or somebody has vouched that the host is off.
   * - `off`: the power check has found the host switched off.
   */
  kind: z.enum(['leaderless', 'ended', 'off']),
  atMs: wallMs,
});
export type Stop = z.infer<typeof stopSchema>;

export const SEATLESS_MAX = 32;

/** A voter that the scheduler can neither see nor stop, such as one that an operator has added by hand (rule E8). */
export const seatlessVoterSchema = z.strictObject({
  id: etcdId,
  name: z.string(),
  /** The host and port of its peer URL, which is what `--host-off` takes. */
  address: z.string(),
});
export type SeatlessVoter = z.infer<typeof seatlessVoterSchema>;

/** What the scheduler knew when the quorum disappeared. It is used to calculate how many writes may be lost. */
export const outageSchema = z.strictObject({
  id: z.string().min(1),
  openedAtMs: wallMs,
  /**
   * - `serving`: a majority responds at its addresses, although its supervisors do not.
   * - `unseen`: Mesos or the scheduler is in contact with enough hosts whose members could be serving clients.
   * - `possible`: enough members are running to form a quorum at any moment.
   * - `impossible`: too few members are known to be running.
   */
  quorum: z.enum(['serving', 'possible', 'unseen', 'impossible']),
  /** The last time that anyone was in contact with a possible majority. Only the estimate of the loss ends there. */
  servedUntilMs: wallMs,
  /** The last time that each member was known to have all acknowledged writes, keyed by seat ID. */
  upToDateAtMs: z.record(z.string(), wallMs),
  /** The cluster's revision at a few recent times, oldest first. */
  revisions: z.array(z.strictObject({ revision: uint64Text, atMs: wallMs })).max(64),
  /** The highest revision that any member has reported. */
  knownRevision: uint64Text,
  /** The tasks whose hosts are switched off, according to the fence command or an operator. */
  vouched: z
    .array(
      z.strictObject({
        task: z.string().min(1),
        by: operatorName,
        /** Set if Mesos had not lost the task yet. Its report that the task is running then withdraws nothing. */
        despiteMesos: z.literal(true).optional(),
      }),
    )
    .max(32),
  /** The members that are known to be part of no quorum, keyed like the epoch's voters. */
  stopped: z.record(z.string(), stopSchema).optional(),
  /** The duration of the outage. */
  waitedMs: z.number().min(0),
  /** How long all remaining members have been running without finding a leader. */
  leaderlessMs: z.number().min(0),
});
export type Outage = z.infer<typeof outageSchema>;

/** The cut-over from a running etcd, and its rehearsal, which starts no epoch. */
const MOVE_KINDS = ['move-in', 'move-rehearsal'] as const;

export function isMove<R extends Pick<Recovery, 'kind'>>(
  recovery: R | null,
): recovery is R & { kind: (typeof MOVE_KINDS)[number] } {
  return MOVE_KINDS.some((kind) => kind === recovery?.kind);
}

/** `quorum-loss` restores the latest state. `restore` and `initial-snapshot` restore a state that an operator chose. */
const kindSchema = z.enum(['quorum-loss', 'restore', 'initial-snapshot', ...MOVE_KINDS]);

/** The data that a recovery may use. `all` is the most up-to-date disk plus the archive's later revisions. */
export const SOURCE_CHOICES = ['all', 'disks', 'archive'] as const;
export type SourceChoice = (typeof SOURCE_CHOICES)[number];

const placeSchema = z.enum(['archive', 'copy']);
export type PlaceName = z.infer<typeof placeSchema>;

/**
 * The steps before the new epoch is stored. Only a `restore` has the step `archive-disks`, which archives the members'
 * data before it is replaced.
 */
export const RECOVERY_STEPS = ['read-logs', 'archive-disks', 'build', 'fetch', 'write-drafts'] as const;
const STEPS = [...RECOVERY_STEPS, 'hold', 'quiet', 'fence', 'compare', 'start'] as const;
/** Includes the steps that only a move has. `start` is a step of its rehearsal, and follows the steps of any other. */
export type RecoveryStep = (typeof STEPS)[number];

const stepTimesSchema = z
  .array(z.strictObject({ step: z.enum(['detect', ...STEPS]), tookMs: z.number().min(0) }))
  .max(8);

/** What is known about one member of the old cluster. */
const memberEvidenceSchema = z.strictObject({
  slot: slotName,
  seat: z.string().min(1),
  hostname: z.string().min(1),
  /** Whether the member's disk was out of reach when the recovery began. */
  missing: z.boolean(),
  /** A human-readable description of what happened to the member. */
  evidence: z.string().min(1),
  /** `null` if the log was not read. */
  log: logReadingSchema.nullable(),
});
export type MemberEvidence = z.infer<typeof memberEvidenceSchema>;

/** A recovery that has not started its new epoch yet. Until it does, the recovery can be cancelled (invariant S5). */
export const recoverySchema = z.strictObject({
  id: z.string().min(1),
  kind: kindSchema,
  /** Who requested or approved the recovery, or `null` if it is automatic. */
  by: operatorName.nullable(),
  openedAtMs: wallMs,
  choice: z.enum(SOURCE_CHOICES),
  /** The point that a `restore` goes back to. */
  point: archivePointSchema.nullable(),
  /** How many milliseconds of writes the recovery may lose before it needs further approval, or `null` for no limit. */
  maxLossMs: z.number().min(0).nullable(),
  /** Whether an operator has accepted that etcd authentication may be disabled in the recovered data. */
  mayDropAuthentication: z.boolean(),
  members: z.array(memberEvidenceSchema).max(32),
  /** The sources that turned out to be unusable. `source` is a seat ID, `archive` or `initial-snapshot`. */
  rejected: z.array(z.strictObject({ source: z.string().min(1), problem: z.string() })).max(34),
  /** The place that this attempt reads, what it promised, and what the report says about it. Default: the archive. */
  read: z
    .strictObject({
      place: placeSchema,
      epoch: z.number().int().min(0),
      revision: uint64Text,
      notes: z.array(z.string()).max(3),
    })
    .optional(),
  /** The last revision that a build got from each place that turned out to be damaged, or 0. */
  reached: z.partialRecord(placeSchema, uint64Text).optional(),
  /** The new epoch begins above this revision. Set if the sources may have missed earlier recoveries (invariant S7). */
  floor: uint64Text.optional(),
  /** Each attempt has its own cluster token. */
  attempt: z.number().int().min(1),
  token: z.string().min(1),
  step: z.enum(STEPS),
  stepStartedAtMs: wallMs,
  /** The time spent waiting for more members to get the data file, or for the proxies in a rehearsal. */
  waitedMs: z.number().min(0),
  /** How long a member or a job has been stalled during the current step. */
  stalledMs: z.number().min(0),
  /** The seats that failed to write a draft. They become founders only if no other seat is ready. */
  failedSeats: z.array(z.string().min(1)).max(16),
  times: stepTimesSchema,
  /** The seat that builds the data file, and whether it uses its own disk. */
  builder: z
    .strictObject({
      seat: z.string().min(1),
      fromDisk: z.boolean(),
      /** Set if the builder uses its data of this earlier epoch. `fromDisk` is then `false`, as no current log counts. */
      earlierEpoch: z.number().int().min(1).optional(),
    })
    .nullable(),
  file: dataFileSchema.nullable(),
  /** The seats of the new epoch's initial members. They are chosen at the end of the `fetch` step. */
  founders: z.array(z.string().min(1)).max(16),
});
export type Recovery = z.infer<typeof recoverySchema>;

export const lossSchema = z.discriminatedUnion('kind', [
  /** Enough logs were read to prove that no acknowledged write is missing (invariant S7). */
  z.strictObject({ kind: z.literal('complete') }),
  /** Writes from the old cluster's last `boundMs` may be missing (invariant E1). `null` if no bound is proven. */
  z.strictObject({ kind: z.literal('possible'), boundMs: z.number().min(0).nullable() }),
  /** An operator chose the state to restore. */
  z.strictObject({ kind: z.literal('requested') }),
]);
export type WriteLoss = z.infer<typeof lossSchema>;

/**
 * The period of lost writes if the hosts stopped when they fell silent. It is absent unless it is shorter than the
 * proven bound, and it never decides anything (invariant E2).
 */
export const estimateSchema = z.number().min(0).optional();

/** The number of reports that the cluster record keeps. */
export const REPORTS_MAX = 8;

export const reportSchema = z.strictObject({
  id: z.string().min(1),
  kind: kindSchema,
  by: operatorName.nullable(),
  /**
   * - `starting`: the new epoch is stored, and its members are starting.
   * - `serving`: the new epoch has a quorum. The old data is still kept (invariant S8).
   * - `finished`: the new epoch has all its members and is archived.
   * - `cancelled`: no new epoch was started.
   */
  state: z.enum(['starting', 'serving', 'finished', 'cancelled']),
  openedAtMs: wallMs,
  /** When the new epoch was stored or the recovery was cancelled. */
  decidedAtMs: wallMs,
  /** Which source was chosen and why, or why the recovery was cancelled. */
  reason: z.string().min(1),
  oldEpoch: z.strictObject({ number: z.number().int().min(1), clusterId: etcdId }).nullable(),
  members: z.array(memberEvidenceSchema).max(32),
  times: stepTimesSchema,
  /** `null` if the recovery was cancelled. */
  result: z
    .strictObject({
      epoch: z.number().int().min(1),
      attempt: z.number().int().min(1),
      clusterId: etcdId,
      founders: z.array(slotName).max(16),
      /** The seat whose disk was used, or `null` if no disk was used. */
      sourceSeat: z.string().nullable(),
      /** The highest revision that the old cluster is known to have reached. */
      knownRevision: uint64Text,
      /** The time from which the old cluster is known to have had no majority. The loss bound ends there. */
      servedUntilMs: wallMs,
      loss: lossSchema,
      estimateMs: estimateSchema,
      file: dataFileSchema,
    })
    .nullable(),
  /** The disks that returned after the recovery. `found` is `null` if the disk could not be read. */
  lateDisks: z
    .array(
      z.strictObject({
        slot: slotName,
        seat: z.string().min(1),
        hostname: z.string().min(1),
        volumeId: z.string().min(1),
        atMs: wallMs,
        /** Whether the volume was kept because it may hold writes that were not recovered. */
        kept: z.boolean(),
        message: z.string().min(1),
        found: examinationSchema.nullable(),
        /** When the member last had a quorum. Absent if its supervisor has restarted since then. */
        quorumAtMs: wallMs.optional(),
      }),
    )
    .max(32),
});
export type RecoveryReport = z.infer<typeof reportSchema>;

export const OLD_DISKS_MAX = 32;

/** The seat of a member that a recovery has left behind. Its etcd is never started again (invariant S8). */
export const oldDiskSchema = z.strictObject({
  seat: seatSchema,
  /** The ID of the recovery, or `null` if it is unknown. */
  recovery: z.string().nullable(),
  sinceMs: wallMs,
  /**
   * - `unread`: the disk will be examined if it returns.
   * - `recovered`: the new epoch has everything that is on the disk.
   * - `kept`: the disk may hold writes that were not recovered. Only an operator can discard such a disk.
   */
  state: z.enum(['unread', 'recovered', 'kept']),
});
export type OldDisk = z.infer<typeof oldDiskSchema>;
