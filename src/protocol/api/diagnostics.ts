import * as z from 'zod';
import { memberStatusSchema } from '../member-status.ts';
import { memberLogsSchema, shareableLogSchema, shareableText } from '../shareable-log.ts';

export const DIAGNOSTICS_PATH = '/v1/diagnostics';

const etcdSchema = memberStatusSchema.shape.etcd.unwrap();

/** The rest of a supervisor's status holds the cluster token, and key names that a recovery has found. */
export const shareableStatusSchema = memberStatusSchema
  .pick({
    build: true,
    task: true,
    phase: true,
    dataProblem: true,
    lostFiles: true,
    fence: true,
    floor: true,
    probe: true,
    program: true,
    busy: true,
    needsUser: true,
    differs: true,
    portsTaken: true,
    openFilesMax: true,
  })
  .extend({
    problem: z.string().overwrite(shareableText).nullable(),
    etcd: etcdSchema
      .extend({ lastExit: etcdSchema.shape.lastExit.unwrap().omit({ line: true }).nullable() })
      .nullable(),
  });

/** What a scheduler adds to a bug report, beyond its public routes. */
export const diagnosticsSchema = z.object({
  versions: z.record(z.string(), z.string()),
  options: z.record(z.string(), z.string()),
  log: shareableLogSchema,
  members: z.array(
    z.object({
      slot: z.string().nullable(),
      hostname: z.string(),
      status: shareableStatusSchema.nullable(),
      logs: memberLogsSchema.nullable(),
    }),
  ),
  /** What could not be collected, and why. */
  missing: z.array(z.object({ part: z.string(), problem: z.string() })),
});
export type Diagnostics = z.infer<typeof diagnosticsSchema>;
