import * as z from 'zod';
import { uint64Text } from '../identifiers.ts';

export const UNDO_PATH = '/v1/undo';
export const COMMAND_CHARACTERS_MAX = 1024;

/** What `backup undo` reports for the audit log. The command itself reads and writes the keys. */
export const undoNoticeSchema = z.strictObject({
  stage: z.enum(['preview', 'writing', 'finished', 'stopped']),
  /** The options that select the keys and the moment. */
  command: z.string().max(COMMAND_CHARACTERS_MAX),
  /** The cluster's revision before the first write. */
  revisionBefore: uint64Text.optional(),
  /** The number of keys that are about to be written, or that were. */
  keys: z.number().int().min(0).optional(),
});
export type UndoNotice = z.infer<typeof undoNoticeSchema>;
