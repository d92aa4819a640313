import * as z from 'zod';
import { drillReportSchema } from './api/drill-report.ts';
import { operatorName, slotName, wallMs } from './identifiers.ts';

/** The drills that may run on the real cluster, because none of them can lose data. */
export const LIVE_DRILLS = ['kill-follower', 'kill-leader', 'kill-supervisor', 'replace-member'] as const;
export type LiveDrillName = (typeof LIVE_DRILLS)[number];

/** The scheduler ends a drill if its command has not been heard for this long. */
export const SILENCE_MS_MAX = 10_000;

/** A drill on the running cluster, as the cluster record holds it. */
export const liveDrillSchema = z.strictObject({
  id: drillReportSchema.shape.id,
  name: z.enum(LIVE_DRILLS),
  by: operatorName,
  openedAtMs: wallMs,
  /** The member that is broken, or `null` until the command has asked for that. It is set only once. */
  victim: z
    .strictObject({
      slot: slotName,
      seat: z.string().min(1),
      /** The task and etcd process that are killed. No other is, however often the order is repeated. */
      task: z.string().min(1),
      pid: z.number().int(),
      /** Whether the process was seen to be gone, or the replacement has a seat. */
      isHit: z.boolean(),
    })
    .nullable(),
  /** The time since the drill was opened, its victim was chosen, or it ended, whichever was last. */
  waitedMs: z.number().min(0),
  /** How long no member has completed a linearizable read. */
  stalledMs: z.number().min(0),
  /** An ended drill stays in the record until it has been wound up and is in the history. */
  ended: z.strictObject({ outcome: z.enum(['failed', 'aborted']), reason: z.string().min(1) }).nullable(),
});
export type LiveDrill = z.infer<typeof liveDrillSchema>;

/** Returns how long writes may stop before the scheduler ends a drill. The limit leaves room for several elections. */
export function pauseLimitMs(electionTimeoutMs: number): number {
  return Math.max(10_000, 5 * electionTimeoutMs);
}
