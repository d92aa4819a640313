import * as z from 'zod';
import { wallMs } from '../identifiers.ts';
import { partsSchema } from './message-parts.ts';

/**
 * - `waiting`: the cluster has not formed yet.
 * - `starting`: the archive is being opened.
 * - `following`: new revisions are being archived.
 * - `no-member`: there is no member to read from.
 * - `away`: the storage is unavailable, so new revisions are being buffered.
 * - `refused`: the archive is damaged or belongs to another cluster. An operator must intervene.
 */
export const ARCHIVE_STATES = ['waiting', 'starting', 'following', 'no-member', 'away', 'refused'] as const;

/** How a place stores its log. Absent for a directory that can fence. */
const storageSchema = z.object({
  format: z.number().int(),
  /** Whether the server refuses a second writer atomically. */
  canFence: z.boolean(),
  /** With packs: the segment of the newest epoch that packing has reached. */
  packedUpTo: z.number().optional(),
  /** Why the last attempt to upgrade or to pack has failed. */
  problem: z.string().optional(),
});
export type PublishedStorage = z.infer<typeof storageSchema>;

/** What a place keeps. Absent until it has been read. */
const retentionSchema = z.object({
  keepMs: z.number(),
  keepFulls: z.number().int(),
  thinning: z.object({ daily: z.number(), weekly: z.number(), monthly: z.number() }),
  /** Neither the place nor an option names a period, so `keepMs` is the longest that can be set. */
  isPeriodUnknown: z.boolean(),
});
export type PublishedRetention = z.infer<typeof retentionSchema>;

const verificationSchema = z
  .object({
    atMs: wallMs,
    /** The revision that the test restore reached. */
    revision: z.string(),
    proofsCompared: z.number().int().min(0),
    problems: z.array(z.string()),
  })
  .nullable();

const surveySchema = z
  .object({
    atMs: wallMs,
    /** Why the archive could not be read then. `damage` is then that of the survey before. */
    problem: z.string().nullable(),
    /** The first few objects that are damaged or missing. */
    damage: z.array(z.string()),
    /** Whether the newest revision can be restored, or `null` if the survey cannot tell. */
    reachesPresent: z.boolean().nullable(),
    /** Present if the last full backup and the log after it were found whole again after `atMs`. */
    presentAtMs: wallMs.optional(),
    /** Present if the log before the last full backup was too long, so that only a part of it was listed. */
    isPartial: z.literal(true).optional(),
  })
  .nullable()
  .optional();

/**
 * - `waiting`: the archive is not in use, and the members do not feed the copy yet.
 * - `starting`: the copy is being opened, or catches up for the first time.
 * - `following`: what is archived is being copied.
 * - `away`: the last attempt has failed, and another follows.
 * - `refused`: the place holds something else, or is damaged. An operator must intervene.
 */
export const COPY_STATES = ['waiting', 'starting', 'following', 'away', 'refused'] as const;

/** The state of `--archive-copy`. The fields that the archive has too mean the same. */
const copyViewSchema = z.object({
  place: z.string(),
  storage: storageSchema.optional(),
  retention: retentionSchema.optional(),
  state: z.enum(COPY_STATES),
  problem: z.string().nullable(),
  problemParts: partsSchema,
  /** The newest revision of this epoch that a full backup and the log lead to in the copy, or 0 if none is known. */
  copiedRevision: z.string(),
  /** The age of the oldest revision of the cluster that is not copied yet. */
  lagMs: z.number().min(0),
  lastVerification: verificationSchema,
  nextTestAtMs: wallMs.nullable(),
  testObstacle: z.string().nullable(),
  lastSurvey: surveySchema,
  /** Present while new revisions come straight from the members, because the archive takes none. */
  isFed: z.literal(true).optional(),
  /** Present during an outage if a recovery reads the copy. It says why. */
  standsIn: z.string().optional(),
});
export type PublishedCopy = z.infer<typeof copyViewSchema>;

/** The state of the archive. Revisions are decimal strings. */
export const archiveViewSchema = z.object({
  /** The human-readable archive location, without credentials. */
  place: z.string(),
  /** The archive's ID, or `null` until the archive has been opened. */
  id: z.string().nullable(),
  /** The format in which the archive is written. Absent until the archive has been opened. */
  format: z.number().int().optional(),
  storage: storageSchema.optional(),
  retention: retentionSchema.optional(),
  state: z.enum(ARCHIVE_STATES),
  /** A human-readable description of the current problem, or `null` if there is none. */
  problem: z.string().nullable(),
  problemParts: partsSchema,
  /** All revisions up to this one are durable in the archive. */
  archivedRevision: z.string(),
  /** The last revision that was received from a member. */
  seenRevision: z.string(),
  /** The age of the oldest revision that has not been archived yet, or 0 if the archive is up to date. */
  lagMs: z.number().min(0),
  /** Present while a follower has yet to archive writes from before its start. `lagMs` is then an upper bound. */
  isCatchingUp: z.literal(true).optional(),
  /** The number of bytes buffered in memory (`waitingBytes`) and on local disk (`spooledBytes`). */
  waitingBytes: z.number().min(0),
  spooledBytes: z.number().min(0),
  /** Present if that disk is a Mesos sandbox, so that a restart of the scheduler loses the buffer. */
  isSpoolInSandbox: z.literal(true).optional(),
  lastFull: z
    .object({
      name: z.string(),
      revision: z.string(),
      startedAtMs: wallMs,
      sizeBytes: z.number().min(0),
      /** When the code of a recovery built a database from this backup, or `null` if it has not. */
      verifiedAtMs: wallMs.nullable(),
      /** Present if the backup failed its test restore. */
      failedTest: z.object({ atMs: wallMs, problem: z.string() }).optional(),
      /** Whether the database in the backup has a format that this release does not know. */
      hasUnknownFormat: z.boolean().optional(),
    })
    .nullable(),
  /** Why a full backup is needed now; `null` if none is needed. */
  fullWanted: z.string().nullable(),
  /** Work in progress that grows with the data, and the client URL of the member that it keeps busy. */
  work: z
    .object({ what: z.string(), memberUrl: z.string().optional(), doneBytes: z.number().optional() })
    .optional(),
  /** When the next full backup is due, or `null` if full backups are not scheduled. */
  nextFullAtMs: wallMs.nullable(),
  /** The revision and time of the latest HashKV result received from a member. */
  lastProof: z.object({ revision: z.string(), atMs: wallMs }).nullable(),
  /**
   * The last test restore of this epoch, whether of a new full backup or of the newest revision. But a failed test of
   * the newest revision stands until another such test has run.
   */
  lastVerification: verificationSchema,
  /** When the next test restore is due, or `null` if none is scheduled. */
  nextTestAtMs: wallMs.nullable().optional(),
  /** Why the test restore that is due cannot run. */
  testObstacle: z.string().nullable().optional(),
  /** What `backup list` would have shown when the scheduler last looked, or `null` until it has. */
  lastSurvey: surveySchema,
  /** Present if the spool has files that are not on their way to the archive. It says why. */
  keptSpool: z.string().optional(),
  /** The most recent gaps in the revision log. Includes only gaps found since the archiver started. */
  gaps: z.array(z.object({ reason: z.string(), from: z.string(), to: z.string() })),
  /** Present if `--archive-copy` is set. */
  copy: copyViewSchema.optional(),
});
export type PublishedArchive = z.infer<typeof archiveViewSchema>;

/** Returns the gaps in the log. Omits the gap before the start of archiving, because a full backup covers it. */
export function gapsAfterFirstBackup({ gaps }: PublishedArchive): PublishedArchive['gaps'] {
  return gaps.filter(({ reason }) => reason !== 'begin');
}

/** In any other state, the archive is not open yet, or is known to be in trouble. */
export const isInUse = ({ state }: Pick<PublishedArchive, 'state'>): boolean =>
  state === 'following' || state === 'no-member';

export type ArchiveWork = NonNullable<PublishedArchive['work']>;
