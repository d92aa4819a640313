import * as z from 'zod';
import type { Part } from '../../base/message.ts';

const partSchema: z.ZodType<Part> = z.union([
  z.string(),
  z.object({ command: z.string(), values: z.array(z.string()) }),
  z.object({ commandName: z.string(), flag: z.string().optional() }),
  z.object({
    option: z.string(),
    value: z.string().optional(),
    isMention: z.boolean().optional(),
    isCode: z.boolean().optional(),
  }),
  z.object({ file: z.string() }),
]);

/**
 * The parts of the message beside it, if that names a command, an option or a file. Absent up to release 0.7. If a later
 * release sends another kind of part, the plain message is shown.
 */
export const partsSchema = z.array(partSchema).readonly().optional().catch(undefined).optional();
