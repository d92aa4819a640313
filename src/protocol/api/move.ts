import * as z from 'zod';
import { HOUR_MS, SECOND_MS } from '../../base/duration.ts';
import { HAZARD_NAMES, PROXIES_MAX, rehearsalSchema } from '../record/move.ts';

/** The `move` field of `GET /v1/view`. */
export const moveViewSchema = z.object({
  /** `waiting`, `cutting-over`, `aborting`, `committed` or `moved`. */
  state: z.string(),
  from: z.array(z.string()),
  /** `null` unless the old cluster's quorum has just answered. */
  old: z.object({ clusterId: z.string(), version: z.string(), revision: z.string() }).nullable(),
  /** The proxies that follow the old cluster. `obstacle` says why one cannot take part in a cut-over. */
  proxies: z.array(
    z.object({
      id: z.string(),
      address: z.string(),
      connections: z.number(),
      obstacle: z.string().nullable(),
      /** The calls that wait on purpose, and the watches and keep-alives. Absent for a proxy of release 0.6. */
      waitingCalls: z.number().optional(),
      streams: z.number().optional(),
    }),
  ),
  /** `outdated` says why a cut-over needs another one. */
  rehearsal: rehearsalSchema
    .omit({ largestKey: true })
    .extend({ outdated: z.string().optional() })
    .nullable(),
});
export type PublishedMove = z.infer<typeof moveViewSchema>;

export const LARGEST_KEY_PATH = '/v1/move-in/largest-key';
/** `key` is `null` unless a rehearsal has found one. */
export const largestKeySchema = z.object({ key: z.string().nullable() });

export const PAUSE_LIMITS_MS = [SECOND_MS, HOUR_MS] as const;

/** The body of `POST /v1/move-in/cut-over`. */
export const cutOverRequestSchema = z.strictObject({
  /** The IDs of the proxies that the operator has seen. */
  proxies: z.array(z.string().max(64)).max(PROXIES_MAX),
  maxPauseMs: z.number().min(PAUSE_LIMITS_MS[0]).max(PAUSE_LIMITS_MS[1]),
  allowDirectWrites: z.boolean().default(false),
  /** The hazards that the operator accepts. */
  accept: z.array(z.enum(HAZARD_NAMES)).max(HAZARD_NAMES.length).optional(),
});
export type CutOverRequest = z.infer<typeof cutOverRequestSchema>;
