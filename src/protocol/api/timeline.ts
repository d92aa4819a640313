import * as z from 'zod';
import { uint64Text, wallMs } from '../identifiers.ts';

/** What an event means for the operator. An event without a level is one of the scheduler's routine steps. */
const EVENT_LEVELS = ['good', 'notice', 'warning', 'bad'] as const;
export type EventLevel = (typeof EVENT_LEVELS)[number];

/** The result of a test restore. It proves something only for its own archive and epoch. */
const restoreTestSchema = z.object({
  archive: z.string(),
  epoch: z.number().int().min(1),
  atMs: wallMs,
  revision: uint64Text,
  passed: z.boolean(),
});
export type RestoreTest = z.infer<typeof restoreTestSchema>;

/** One event, or the repetitions of one. It has no secrets and no names of keys. */
export const timelineEntrySchema = z.object({
  /** The `sequence` that the entry had at first. */
  id: z.number().int().min(0),
  /** Orders the entries, whatever the clocks did. An entry gets a new number when its event repeats. */
  sequence: z.number().int().min(0),
  /** The event happened `count` times from `firstAtMs` to `atMs`. The other fields describe the last time. */
  count: z.number().int().min(1),
  firstAtMs: wallMs,
  atMs: wallMs,
  slot: z.string().nullable(),
  text: z.string(),
  reason: z.string(),
  level: z.enum(EVENT_LEVELS).optional(),
  restoreTest: restoreTestSchema.optional(),
});
export type TimelineEntry = z.infer<typeof timelineEntrySchema>;
export type TimelineEvent = Pick<TimelineEntry, 'slot' | 'text' | 'reason' | 'level' | 'restoreTest'>;

/** The response to `GET /v1/timeline`. */
export const timelineSchema = z.object({
  /** Oldest first. */
  entries: z.array(timelineEntrySchema).readonly(),
  /** Why entries may be missing, now or after a restart. */
  problem: z.string().nullable(),
});
export type Timeline = z.infer<typeof timelineSchema>;
