import * as z from 'zod';
import { etcdId, uint64Text, wallMs } from '../identifiers.ts';
import { keyTextSchema, leaseCountsSchema } from '../recovery/jobs.ts';

/* A move from a running etcd, the "old cluster". The rules M1 to M9 are in docs/contributing/spec/move-in.md. */

export const OLD_URLS_MAX = 16;
export const PROXIES_MAX = 256;
export const ALARMS_MAX = 64;

/** The old cluster is fenced by a CORRUPT alarm for a member ID that begins with these digits, "mov" in ASCII. */
const ALARM_PREFIX = '6d6f76';
const ID_DIGITS = 16;

export const newAlarmId = (freshId: string): string =>
  (ALARM_PREFIX + freshId.replaceAll('-', '')).slice(0, ID_DIGITS);

/** The data of a rehearsal's cluster has this alarm, so etcd itself refuses every write (rule M8). */
export const TRIAL_ALARM = ALARM_PREFIX.padEnd(ID_DIGITS, '0');

/** Whether some scheduler has raised the alarm for a move. */
export const isMoveAlarm = (memberId: string): boolean =>
  memberId.length === ID_DIGITS && memberId.startsWith(ALARM_PREFIX);

/**
 * Returns the member IDs of the alarms in the `errors` of etcd's status. Asking for the list of alarms instead would add
 * an entry to the log of a cluster that we only read.
 */
export function alarmsIn(errors: readonly string[]): string[] {
  return errors
    .filter((text) => /\balarm:/.test(text))
    .map((text) => BigInt(/\bmemberID:\s*(\d+)/.exec(text)?.[1] ?? 0).toString(16));
}

export const hashedSchema = z.strictObject({
  revision: uint64Text,
  compactRevision: uint64Text,
  hash: z.number().int(),
});

export const HAZARD_NAMES = [
  'v2-keys',
  'large-values',
  'little-room',
  'proxy-users',
  'indirect-addresses',
  'unchecked-rights',
] as const;

/** What would lose data or lock clients out. A later release may have other names. */
const hazardSchema = z.object({ name: z.string(), message: z.string() });
export type Hazard = z.infer<typeof hazardSchema>;

/** What the old cluster's voters have answered. */
const surveySchema = z.strictObject({
  voters: z.number().int(),
  /** The URLs of those that have the data to be moved, one for each. */
  agreeing: z.array(z.string()),
  differing: z.array(z.strictObject({ id: etcdId, name: z.string() })),
  /** The keys of the v2 API. `off` means that no member serves it. */
  v2: z.enum(['off', 'none', 'some', 'unreadable']),
  /** Whether one of the given addresses is a member's own. */
  isDirect: z.boolean(),
  hasElections: z.boolean(),
  /** How long this takes if all members hash at once. */
  tookMs: z.number().min(0),
});
export type OldSurvey = z.infer<typeof surveySchema>;

const cutOverSchema = z.strictObject({
  /** The member ID of this try's alarm. It also names the hold of the proxies. */
  alarm: etcdId,
  pauseMsMax: z.number().min(0),
  /** The proxies that the operator was shown. */
  proxies: z.array(z.string()).max(PROXIES_MAX),
  allowsDirectWrites: z.boolean(),
  /** The names of the hazards that the operator has accepted. Kept until the commit. */
  accepted: z.array(z.string()).optional(),
  /** Stored before the alarm is raised (rule M1). */
  isRaised: z.boolean(),
  /** The old cluster's hash under the alarm. */
  hashed: hashedSchema.optional(),
});
export type CutOver = z.infer<typeof cutOverSchema>;

export const rehearsalSchema = z.object({
  /** The ID of its recovery. */
  id: z.string(),
  atMs: wallMs,
  /** How long clients are expected to wait in a cut-over. */
  pauseMs: z.number().min(0),
  sizeBytes: z.number().min(0),
  leases: leaseCountsSchema,
  /** Whether the data has the leases by which Kubernetes elects its controllers. */
  hasElections: z.boolean(),
  /** The key of the largest value. The public status leaves it out. */
  largestKey: keyTextSchema.optional(),
  /** Absent in a rehearsal of release 0.6, which started no etcd. */
  found: z
    .object({
      /** A digest of the seats and options that were tried. */
      setup: z.string(),
      /** The revision of the users whose rights were compared, or `null` if authentication was off. */
      authRevision: uint64Text.nullable(),
      /** `false` if a supervisor was too old to run the new cluster. */
      hasRun: z.boolean(),
      /** Whether the old cluster has ever been compacted. A quiet watch may then be unable to resume. */
      isCompacted: z.boolean(),
      largestBytes: z.number().optional(),
      requestBytesMax: z.number(),
      quotaBytes: z.number(),
      hazards: z.array(hazardSchema),
      warnings: z.array(z.string()),
      untested: z.array(z.string()),
    })
    .optional(),
});
export type Rehearsal = z.infer<typeof rehearsalSchema>;

export const moveSchema = z.strictObject({
  /**
   * - `waiting`: the old cluster has the data. Each rehearsal and each cut-over is a recovery in this state.
   * - `committed`: the first epoch is stored, but none of its members is known to have started.
   * - `moved`: our members serve the data.
   */
  state: z.enum(['waiting', 'committed', 'moved']),
  /** The old cluster's client URLs. */
  from: z.array(z.string()).max(OLD_URLS_MAX),
  /** Pinned by the first answer. No other cluster is ever read or fenced. */
  clusterId: etcdId.nullable(),
  /** The generation that opened the latest recovery. */
  generation: z.number().int(),
  /** The alarms of the latest tries. A request that arrives late can raise one long after its try was aborted. */
  alarms: z.array(etcdId).max(ALARMS_MAX),
  /** Set from the operator's command on. After an abort, it is kept until the alarm is known to be lifted. */
  cutOver: cutOverSchema.nullable(),
  /** The latest one, unless it has failed or still runs. */
  rehearsal: rehearsalSchema.nullable(),
  /** The latest one. After the commit it is kept only if a member differs, whose revision then means nothing. */
  survey: surveySchema.optional(),
});
export type Move = z.infer<typeof moveSchema>;
