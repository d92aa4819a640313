import * as z from 'zod';

/**
 * The files that a scheduler's options name, by option. The digests are keyed with the order key, so they mean
 * something only to the owner of the cluster's directory.
 */
export const namedFilesSchema = z.record(
  z.string(),
  z.object({
    /** The last part of the path. */
    name: z.string(),
    /** The digest when the process started, or `null` if the file could not be read. */
    atStart: z.string().nullable(),
    now: z.string().nullable(),
  }),
);
export type NamedFiles = z.infer<typeof namedFilesSchema>;
