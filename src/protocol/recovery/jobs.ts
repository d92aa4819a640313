import * as z from 'zod';
import { clusterOriginSchema } from '../cluster-origin.ts';
import { NEWEST_MINOR } from '../etcd-versions.ts';
import { etcdId, logPosition, slotName, uint64Text } from '../identifiers.ts';

/*
 * A recovery job is one step of a recovery on one member. A supervisor runs one job at a time in the background, and
 * reports the job's progress and result in its status. No job modifies the data of an existing epoch.
 */

export const sha256Text = z.string().regex(/^[0-9a-f]{64}$/, 'must be a SHA-256 in hex');
const epochNumber = z.number().int().min(1);
const url = z.string().regex(/^https?:\/\//, 'must be a URL');

/** How far the revision is raised if writes may have been lost (invariant S7). */
export const REVISION_BUMP = 1_000_000_000n;
/** More Raft entries than an epoch has: 10,000 a second for three years. An epoch's log begins near a multiple of it. */
export const EPOCH_INDEXES = 2 ** 40;

/** A point in the cluster's archive. `target` is `head`, a revision or a time, as for `restore --to`. */
export const archivePointSchema = z.object({
  epoch: epochNumber,
  target: z.string().min(1).max(100),
  /** The one backup to restore. Releases up to 0.5 ignore it, so `target` is then its revision. */
  full: z.string().min(1).max(100).optional(),
});
export type ArchivePoint = z.infer<typeof archivePointSchema>;

const sourceSchema = z.discriminatedUnion('kind', [
  /**
   * The member's own disk, including log entries that the member did not know to be committed. `addArchive` adds the
   * archive's later revisions. Where disk and archive disagree, the archive wins (invariant S6).
   */
  z.object({ kind: z.literal('disk'), addArchive: z.boolean() }),
  /** Like `disk`, but the data of an earlier epoch that lies beside the member's newest data. */
  z.object({
    kind: z.literal('earlier-disk'),
    addArchive: z.boolean(),
    epoch: epochNumber,
    clusterId: etcdId,
  }),
  z.object({ kind: z.literal('archive'), ...archivePointSchema.shape }),
  /** The snapshot file or archive that `--initial-snapshot` names, or the snapshot of a move. */
  z.object({ kind: z.literal('initial-snapshot'), isMove: z.literal(true).optional() }),
]);
export type BuildSource = z.infer<typeof sourceSchema>;

const foundersSchema = z
  .array(z.object({ name: slotName, peerUrl: url }))
  .min(1)
  .max(16);

export const jobSchema = z.discriminatedUnion('kind', [
  /** Stop etcd and find the end of its write-ahead log. etcd stays stopped until it is ordered to start. */
  z.object({ kind: z.literal('read-log') }),
  /**
   * Build the data file for a new epoch. If `raiseAbove` is set, take the higher of that value and the data's revision,
   * and add {@link REVISION_BUMP}. This sum becomes the file's revision, and all earlier ones are compacted.
   */
  z.object({ kind: z.literal('build'), source: sourceSchema, raiseAbove: uint64Text.nullable() }),
  /** Download the data file from the supervisor at `from`. */
  z.object({ kind: z.literal('fetch'), from: url, sha256: sha256Text, sizeBytes: z.number().int().min(0) }),
  /** Turn the data file into a draft, which is a complete data directory. `start-draft` moves it to `epoch-<n>`. */
  z.object({
    kind: z.literal('write-draft'),
    sha256: sha256Text,
    epoch: epochNumber,
    attempt: z.number().int().min(1),
    token: z.string().min(1),
    members: foundersSchema,
    /** The Raft index at which the log begins. Default, and with an older supervisor: the number of members. */
    firstIndex: z.number().int().min(1).optional(),
  }),
  /**
   * Run etcd on the data file, with an alarm that refuses all writes, until the job is aborted (rule M8). It leaves no
   * draft. Its progress is {@link TRIAL_SERVES} once etcd has a quorum.
   */
  z.object({
    kind: z.literal('trial'),
    sha256: sha256Text,
    sizeBytes: z.number().int().min(0),
    token: z.string().min(1),
    members: foundersSchema,
  }),
  /** Salvage the disk of an earlier epoch into a snapshot file, and list the changes after the given revision. */
  z.object({ kind: z.literal('examine'), afterRevision: uint64Text }),
]);
export type Job = z.infer<typeof jobSchema>;
export type TrialJob = Extract<Job, { kind: 'trial' }>;

export const TRIAL_SERVES = 'serving reads';

export const logReadingSchema = z.object({
  /** The last entry in the intact part of the log or in the database, or `null` if neither is usable. */
  last: logPosition.nullable(),
  /** Describes any damage that may have destroyed log entries. A torn final write does not count as damage. */
  damage: z.string().nullable(),
});
export type LogReading = z.infer<typeof logReadingSchema>;

export const KEY_CHARACTERS_MAX = 120;
/** The name of a key, shortened if it is long. It is user data, which the API shows only to the role `read`. */
export const keyTextSchema = z.string().max(KEY_CHARACTERS_MAX);

export const LEASE_COUNTS_MAX = 8;
/** How many leases there are of the shortest TTLs. */
export const leaseCountsSchema = z
  .array(z.object({ ttlSeconds: z.number(), count: z.number().int() }))
  .max(LEASE_COUNTS_MAX);

/** What the snapshot of a move held before it was sealed. */
const originSchema = z.object({
  /** The member IDs of the CORRUPT alarms. */
  alarms: z.array(etcdId),
  /** What HashKV gives at the file's revision. */
  hash: z.number().int(),
  compactRevision: uint64Text,
  authRevision: uint64Text,
  leases: leaseCountsSchema,
  /** The largest stored revision of a key, which is about the size of its request. Absent before release 0.7. */
  largestBytes: z.number().int().optional(),
  /** The revision that wrote it. */
  largestRevision: uint64Text.optional(),
  /** Its key. Absent up to release 0.7, and in reports. */
  largestKey: keyTextSchema.optional(),
});

export const dataFileSchema = z.object({
  sha256: sha256Text,
  sizeBytes: z.number().int().min(0),
  /** The revision of the last change in the file. */
  revision: uint64Text,
  /** The revision that etcd will report. It is higher than `revision` if the revision was raised. */
  headRevision: uint64Text,
  /** The last revision known to have been committed. Later revisions come from possibly uncommitted log entries. */
  committedRevision: uint64Text,
  /** The last revision that was taken from the disk, or `null` if no disk was used. */
  diskRevision: uint64Text.nullable(),
  /** The last archived revision that the file contains, or `null` if the archive was not read. */
  archiveRevision: uint64Text.nullable(),
  /** The first revision at which the disk's log disagreed with the archive, or `null` if they agree. */
  forkRevision: uint64Text.nullable(),
  /**
   * The revision at which the file's hash matches a hash from the live cluster, or `null` if none could be compared.
   */
  provenRevision: uint64Text.nullable(),
  /** Whether etcd authentication is enabled in the file. */
  authentication: z.boolean(),
  origin: originSchema.optional(),
  /** The scheduler hands this on from report to report. Releases up to 0.6 drop it, and can still read the record. */
  clusterOrigin: clusterOriginSchema.optional(),
  /** Anything else that the report should mention, such as a damaged backup that was skipped. */
  notes: z.array(z.string().max(500)).max(8),
});
export type DataFile = z.infer<typeof dataFileSchema>;

export const examinationSchema = z.object({
  revision: uint64Text,
  /** The number of changes to keys after `afterRevision`, and the first few of those keys as printable text. */
  changes: z.number().int().min(0),
  keys: z.array(keyTextSchema).max(10),
  /** The path of the snapshot file, relative to the volume. */
  snapshot: z.string(),
});
export type Examination = z.infer<typeof examinationSchema>;

const resultSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('read-log'), log: logReadingSchema }),
  z.object({ kind: z.literal('build'), file: dataFileSchema }),
  /** `sha256` is computed from the downloaded bytes. */
  z.object({ kind: z.literal('fetch'), sha256: sha256Text }),
  z.object({ kind: z.literal('write-draft') }),
  z.object({ kind: z.literal('examine'), found: examinationSchema }),
]);
export type JobResult = z.infer<typeof resultSchema>;

const jobStatusSchema = z.object({
  id: z.string(),
  /**
   * A `failed` job runs again if the order is repeated. `unusable` means that the job's input is damaged or missing, so
   * repeating the job would not help.
   */
  state: z.enum(['running', 'done', 'failed', 'unusable']),
  progress: z
    .object({ step: z.string(), doneBytes: z.number(), totalBytes: z.number().nullable() })
    .nullable(),
  /** The latest error. It stays set while a failed job runs again. */
  problem: z.string().nullable(),
  /** Set if `problem` is that the member's own disk has altered a work file or failed. Absent up to release 0.7. */
  isDiskFault: z.literal(true).optional(),
  result: resultSchema.nullable(),
});
export type JobStatus = z.infer<typeof jobStatusSchema>;

export const draftSchema = z.object({
  epoch: epochNumber,
  attempt: z.number().int().min(1),
  token: z.string().min(1),
  /** The hash of the data file on this member's disk, checked before the draft was written. */
  sha256: sha256Text,
  clusterId: etcdId,
  memberId: etcdId,
  /** As in the job. All founders must have the same. */
  firstIndex: z.number().int().optional(),
});
export type DataDraft = z.infer<typeof draftSchema>;

export const recoveryStatusSchema = z.object({
  /** The latest job. It is forgotten when etcd starts or the supervisor restarts. */
  job: jobStatusSchema.nullable(),
  /** The finished draft on the volume. It survives a restart of the supervisor. */
  draft: draftSchema.nullable(),
  /** Whether the volume holds a draft or any other file that a job has written. */
  hasWorkFiles: z.boolean(),
  /** Whether the volume holds data of an epoch before the member's current one. */
  hasOldEpochs: z.boolean(),
  /**
   * How long ago this member began its last successful linearizable read, or `null` if unknown. Only reads of the
   * current data count. A read that a quorum rejected as unauthenticated also counts as successful.
   */
  quorumAgeMs: z.number().min(0).nullable(),
  /** The latest etcd minor version whose data this supervisor can read. */
  newestMinor: z.number().int().optional(),
  /** The latest format of the archive that this supervisor can read. */
  archiveFormat: z.number().int().optional(),
  /** Whether this supervisor knows the argument `stopped` of `start-draft`. */
  canStayStopped: z.boolean().optional(),
  /** Set if this supervisor has the job `trial`. */
  runsTrials: z.literal(true).optional(),
});
export type RecoveryStatus = z.infer<typeof recoveryStatusSchema>;

export const NEWEST_ARCHIVE_FORMAT = 3;

/** The recovery status of a supervisor that has never run a job or seen a quorum. */
export const NO_RECOVERY_WORK: RecoveryStatus = {
  job: null,
  draft: null,
  hasWorkFiles: false,
  hasOldEpochs: false,
  quorumAgeMs: null,
  newestMinor: NEWEST_MINOR,
  archiveFormat: NEWEST_ARCHIVE_FORMAT,
  canStayStopped: true,
  runsTrials: true,
};
