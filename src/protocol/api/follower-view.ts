import * as z from 'zod';
import { wallMs } from '../identifiers.ts';
import { archiveViewSchema } from './archive-view.ts';

/**
 * - `starting`: the follower waits for the cluster or the archive, or watches whether another follower writes.
 * - `standby`: another follower has been seen to write.
 * - `writer`: this follower has the archive. `archive.state` says whether it is writing now.
 */
export const FOLLOWER_ROLES = ['starting', 'standby', 'writer'] as const;

const endpointSchema = z.object({
  url: z.string(),
  /** `serving` if it has passed its last linearizable read. `diverged` if it has another history than the epoch. */
  state: z.enum(['serving', 'away', 'diverged']),
  problem: z.string().nullable(),
  revision: z.string().nullable(),
});
export type FollowedEndpoint = z.infer<typeof endpointSchema>;

/** What a standby has read in the archive at the writer's last sign of life. */
const otherWriterSchema = z.object({
  /** `null` if the writer has release 0.8. */
  host: z.string().nullable(),
  archivedRevision: z.string(),
  lastFull: z.object({ name: z.string(), revision: z.string(), startedAtMs: wallMs }).nullable(),
});
export type OtherWriter = z.infer<typeof otherWriterSchema>;

const endPinSchema = z.object({
  name: z.string(),
  epoch: z.number().int(),
  atMs: wallMs,
  /** The revision of the pinned backup, if that can be read. */
  revision: z.string().optional(),
  /** The second backup location, if the pin there keeps writes that the first lacks. */
  place: z.string().optional(),
});
export type EndPin = z.infer<typeof endPinSchema>;

/** The state of `backup follow`. */
export const followerViewSchema = z.object({
  atMs: wallMs,
  role: z.enum(FOLLOWER_ROLES),
  /** The archive's newest epoch, or `null` until it is known. */
  epoch: z.number().int().nullable(),
  endpoints: z.array(endpointSchema),
  /** Only a writer knows more than `place`, `id`, `state`, `problem` and what the spool holds. */
  archive: archiveViewSchema,
  /** Present for a standby. */
  writer: otherWriterSchema.optional(),
  /** The pins that keep the end of a history which etcd no longer has. */
  endPins: z.array(endPinSchema),
  /** Why changes of etcd's users and roles go unnoticed until the next full backup. */
  usersProblem: z.string().nullable(),
  /** If so, etcd is asked for no hash, and restores are verified against checksums only. */
  isTooLargeToHash: z.boolean(),
});
export type FollowerView = z.infer<typeof followerViewSchema>;
