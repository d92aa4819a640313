import * as z from 'zod';
import { followerViewSchema } from './follower-view.ts';
import { partsSchema } from './message-parts.ts';

export const FOLLOWER_PATH = '/v1/follower';

const problemsSchema = z.array(z.object({ code: z.string(), message: z.string(), parts: partsSchema }));

/** A follower's state with its assessment. `backup status`, the health route and the metrics only render it (E6). */
export const followerStatusSchema = followerViewSchema.extend({
  /** Whether it knows of no grave problem, as a standby with the archived history or a writer with a full backup. */
  healthy: z.boolean(),
  warnings: problemsSchema,
  /** The other problems, and the missing proofs. */
  conditions: problemsSchema,
  /** How long it has been serving its API. */
  uptimeMs: z.number(),
});
export type ServedStatus = z.infer<typeof followerStatusSchema>;
export type FollowerStatus = Omit<ServedStatus, 'uptimeMs'>;
