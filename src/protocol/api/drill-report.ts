import * as z from 'zod';
import { uint64Text, wallMs } from '../identifiers.ts';

/** All keys that drills write begin with this. */
export const DRILL_PREFIX = '/etcd-mesos/drills/';

/** How many missing writes a report names, and how many problems. */
export const NAMED_MAX = 20;

const text = z.string().max(500);
const count = z.number().int().min(0);
const duration = z.number().min(0);

export const DRILL_PLACES = ['copy', 'live'] as const;
export type DrillPlace = (typeof DRILL_PLACES)[number];

export const describePlace = (place: string): string =>
  place === 'live' ? 'on this cluster' : 'on a drill cluster';

/** The time from the fault to each event. An event that was not seen has `null`. */
const drillTimesSchema = z.object({
  /** The scheduler's status showed the fault. */
  detectMs: duration.nullable(),
  /** The repair began. */
  actMs: duration.nullable(),
  /** etcd acknowledged a write that was sent after the fault, and that was not lost later. */
  firstWriteMs: duration.nullable(),
  /** Every member was a healthy voter again. */
  fullStrengthMs: duration.nullable(),
});
export type DrillTimes = z.infer<typeof drillTimesSchema>;

const drillWritesSchema = z.object({
  acknowledged: count,
  /** The acknowledged writes that could not be read back. */
  missing: count,
  /** The missing writes that the recovery's report did not admit, or that were on a surviving disk or in the archive. */
  unaccounted: count,
  /** The time from the oldest missing write to the fault, or to the newest missing write if that is later. */
  lossMs: duration,
  /** The oldest missing writes, the unaccounted ones first. */
  named: z.array(z.object({ key: text, revision: uint64Text })).max(NAMED_MAX),
});
export type DrillWrites = z.infer<typeof drillWritesSchema>;

/** What the recovery's own report claimed, and whether the drill found that to be true. */
const drillRecoverySchema = z.object({
  id: text,
  loss: z.enum(['complete', 'possible', 'requested']),
  boundMs: duration.nullable(),
  /** The last revision that the recovery claimed to have restored. */
  revision: uint64Text,
  truthful: z.boolean(),
});
export type DrillRecovery = z.infer<typeof drillRecoverySchema>;

const drillWatcherSchema = z.object({
  events: count,
  /** How often etcd told the watcher to list again. */
  relists: count,
  /** The acknowledged writes that the watcher never saw, and the keys it kept although the cluster had lost them. */
  missed: count,
  /** Whether the writer or the watcher was given a revision below one that it had already seen. */
  revisionWentBack: z.boolean(),
});
export type DrillWatcher = z.infer<typeof drillWatcherSchema>;

/** A timeout that a drill on a copy had to wait for, and its value in production. */
const drillTimeoutSchema = z.object({ option: text, drillMs: duration, productionMs: duration });
export type DrillTimeout = z.infer<typeof drillTimeoutSchema>;

/** What an auditor asks first. The command vouches for it, and the scheduler does not check it. */
const drillOriginSchema = z.object({
  /** The real cluster's framework name, or `null` if no scheduler was asked. */
  cluster: text.nullable(),
  /** Of the program that ran the drill. */
  release: text,
  /** `user@host` */
  operator: text,
});
export type DrillOrigin = z.infer<typeof drillOriginSchema>;

/** The result of one drill. It holds none of the operator's keys or values. Clients ignore unknown fields. */
export const drillReportSchema = z.object({
  id: z.string().regex(/^[\w-]{1,64}$/),
  name: z.string().regex(/^[a-z][a-z-]{0,39}$/),
  place: z.enum(DRILL_PLACES),
  startedAtMs: wallMs,
  /** Absent in a report that the scheduler has written itself, and in those of releases up to 0.10. */
  origin: drillOriginSchema.optional(),
  outcome: z.enum(['passed', 'failed', 'aborted']),
  size: count,
  etcdVersion: text.nullable(),
  /** What a copy was made from. `null` on the running cluster. */
  source: text.nullable(),
  /** Whether a copy was made from the cluster's own archive. Only the history has this field. */
  hasOwnData: z.boolean().optional(),
  /** What was broken, or `null` if the drill ended before that. */
  fault: text.nullable(),
  times: drillTimesSchema,
  /** The longest time without an acknowledged write. */
  longestPauseMs: duration.nullable(),
  /** This and `watcher` are `null` if the drill ended before it had read everything back. */
  writes: drillWritesSchema.nullable(),
  watcher: drillWatcherSchema.nullable(),
  /** `null` if no new epoch was started. */
  recovery: drillRecoverySchema.nullable(),
  /** The operator's own data in a copy. It is `intact` if every key has its value and revisions as before the fault. */
  data: z.object({ keys: count, bytes: count, intact: z.boolean() }).nullable(),
  timeouts: z.array(drillTimeoutSchema).max(8),
  /** What else would be different in production. */
  notes: z.array(text).max(8),
  /** Why the drill failed or was aborted. Missed objectives are listed too. */
  problems: z.array(text).max(NAMED_MAX),
});
export type DrillReport = z.infer<typeof drillReportSchema>;

/** The measurements of a drill that ended before it had measured anything. */
export const NOT_MEASURED = {
  source: null,
  fault: null,
  times: { detectMs: null, actMs: null, firstWriteMs: null, fullStrengthMs: null },
  longestPauseMs: null,
  writes: null,
  watcher: null,
  recovery: null,
  data: null,
  timeouts: [],
  notes: [],
} satisfies Partial<DrillReport>;

/** The two figures that a plan for disasters sets objectives for. Each is `null` if the drill has not measured it. */
export interface RecoveryFigures {
  readonly recoveryTimeMs: number | null;
  readonly recoveryPointMs: number | null;
}

export function withRecoveryFigures(report: DrillReport): DrillReport & RecoveryFigures {
  return { ...report, recoveryTimeMs: report.longestPauseMs, recoveryPointMs: report.writes?.lossMs ?? null };
}

/** Returns the result to compare a report with: the last one of the same drill in the same place. */
export function previousOf(
  { name, place }: DrillReport,
  earlier: readonly DrillReport[],
): DrillReport | null {
  return (
    earlier.findLast((one) => one.name === name && one.place === place && one.outcome !== 'aborted') ?? null
  );
}
