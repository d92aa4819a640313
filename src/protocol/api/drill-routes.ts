import * as z from 'zod';
import { slotName, wallMs } from '../identifiers.ts';
import { etcdOptions } from '../launch.ts';
import { LIVE_DRILLS } from '../live-drill.ts';
import { switchKind } from '../options/option-kinds.ts';
import { PUBLIC_PLACE_OPTIONS } from '../stores/place-options.ts';
import { drillReportSchema } from './drill-report.ts';

/* The bodies of the requests and responses under `/v1/drills`. */

const { id, name, place, outcome } = drillReportSchema.shape;

export const openDrillSchema = z.strictObject({ id, name: z.enum(LIVE_DRILLS) });
export const faultRequestSchema = z.strictObject({ id, slot: slotName });
/** `pauseMs` is the time since etcd last acknowledged one of the drill's writes. */
export const heartbeatSchema = z.strictObject({ id, pauseMs: z.number().min(0) });

export const heartbeatAnswerSchema = z.object({
  /** `null` while the drill goes on. */
  ended: z.object({ outcome, reason: z.string() }).nullable(),
});
export type HeartbeatAnswer = z.infer<typeof heartbeatAnswerSchema>;

export const drillHistorySchema = z.object({ reports: z.array(drillReportSchema) });

const placeFields = PUBLIC_PLACE_OPTIONS.map(({ key, kind }) => [
  key,
  (kind === switchKind ? z.literal(true) : z.string()).optional(),
]);

/** What a drill on a copy needs to know about the scheduler's options. */
export const drillSettingsSchema = z.object({
  etcd: z.object(etcdOptions.shape),
  /** The timeouts in milliseconds, keyed by the name of their option. `dead-host` is the wait for a single one. */
  timeouts: z.record(z.string(), z.number().min(0)),
  /** Where the archive is, without keys or credentials. `null` if there is no archive. */
  archive: z.object({ archive: z.string(), ...(Object.fromEntries(placeFields) as object) }).nullable(),
});
export type DrillSettings = z.infer<typeof drillSettingsSchema>;

const resultSchema = z.object({ id: id.optional(), name, place, outcome, startedAtMs: wallMs });

/** The part of the cluster's status that is about drills. */
export const drillsViewSchema = z.object({
  /** The drill on the cluster itself, until it has been wound up. `isHit` is set once its fault has taken effect. */
  running: z.object({ id, name, by: z.string(), openedAtMs: wallMs, isHit: z.boolean() }).nullable(),
  /** The newest result of each drill in each place, except aborted ones. `null` until the history has been read. */
  latest: z.array(resultSchema).nullable(),
  /** The last drill that passed live, or on a copy of the cluster's archive. Absent if that is not known. */
  lastProof: resultSchema.nullable().optional(),
});
export type DrillsView = z.infer<typeof drillsViewSchema>;
