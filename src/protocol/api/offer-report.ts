import * as z from 'zod';
import { wallMs } from '../identifiers.ts';

/** The result of checking an offer against one resource or placement requirement. */
const offerRequirementSchema = z.object({
  /** `cpus`, `mem`, `disk`, `ports`, `region`, `maintenance`, or a placement constraint such as `hostname UNIQUE`. */
  requirement: z.string(),
  ok: z.boolean(),
  /** The required value. It is a number for resource quantities and a string for all other requirements. */
  needed: z.union([z.number(), z.string()]),
  offered: z.union([z.number(), z.string()]),
  /** The shortfall (0 if the offer has enough), or `null` if the requirement is not a quantity. */
  missing: z.number().nullable(),
  /** Either `MB` or an empty string. */
  unit: z.string(),
});
export type OfferRequirement = z.infer<typeof offerRequirementSchema>;

/** Whether an offer was suitable for a slot, and why. */
const offerExplanationSchema = z.object({
  atMs: wallMs,
  slot: z.string(),
  offerId: z.string(),
  agentId: z.string(),
  hostname: z.string(),
  zone: z.string().nullable(),
  outcome: z.enum(['pass', 'fail']),
  explanation: z.string(),
  requirements: z.array(offerRequirementSchema),
});
export type OfferExplanation = z.infer<typeof offerExplanationSchema>;
export const OFFER_EXPLANATIONS_MAX = 200;
export const OFFER_EXPLANATION_AGE_MS = 3_600_000;

/** Summarizes the offers that were evaluated during the most recent attempt to place a member. */
const offerSummarySchema = z.object({
  slot: z.string(),
  sinceMs: wallMs,
  lastMs: wallMs,
  /** `looked` counts the offers that were evaluated, and `fitted` counts the suitable offers. */
  looked: z.number().int().min(0),
  fitted: z.number().int().min(0),
  /** The requirements that were not met, the most frequent first. */
  failed: z.array(z.object({ requirement: z.string(), offers: z.number().int().min(1) })),
});
export type OfferSummary = z.infer<typeof offerSummarySchema>;

/** The data from which the response to `GET /v1/debug/offers` is built. */
export interface OfferReport {
  readonly summaries: readonly OfferSummary[];
  /** Oldest first. */
  readonly explanations: readonly OfferExplanation[];
}

/** The response to `GET /v1/debug/offers`. */
export const debugOffersSchema = z.object({
  summary: z.array(
    offerSummarySchema
      .omit({ slot: true, sinceMs: true, lastMs: true })
      .extend({ 'pod-instance-name': z.string(), since: z.string(), last: z.string() }),
  ),
  offers: z.array(
    offerExplanationSchema.pick({ outcome: true, explanation: true, requirements: true }).extend({
      timestamp: z.string(),
      'pod-instance-name': z.string(),
      offer: z.object({
        id: z.string(),
        agent_id: z.string(),
        hostname: z.string(),
        zone: z.string().nullable(),
      }),
    }),
  ),
});
export type DebugOffers = z.infer<typeof debugOffersSchema>;
