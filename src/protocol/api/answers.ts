import * as z from 'zod';
import { prefixReportSchema } from '../orders.ts';
import { partsSchema } from './message-parts.ts';

/** The HTTP header that carries the operator's name for logging. The name is not authenticated. */
export const OPERATOR_HEADER = 'x-etcd-mesos-operator';

/** What the response to every accepted command has. */
export const commandAnswerSchema = z.object({
  message: z.string(),
  parts: partsSchema,
  hint: z.string().optional(),
  hintParts: partsSchema,
});

/** The response to `POST /v1/pod/<slot>/<verb>` and `POST /v1/leader/move`. */
export const commandReceiptSchema = z.object({
  /** `already` means that the request is a duplicate or that there is nothing to do. */
  outcome: z.enum(['done', 'already']),
  message: z.string(),
  parts: partsSchema,
  /**
   * The ID of the disruption that this command started, or `null` if it started none. The command is complete once
   * `/v1/view` no longer shows this ID.
   */
  disruption: z.string().nullable(),
});

const podInstanceSchema = z.object({
  name: z.string(),
  tasks: z.array(z.object({ id: z.string(), name: z.string(), status: z.string() })),
});
export type PodInstance = z.infer<typeof podInstanceSchema>;

/** The response to `GET /v1/pod/status`. */
export const podStatusSchema = z.object({
  service: z.string(),
  pods: z.array(z.object({ name: z.string(), instances: z.array(podInstanceSchema) })),
});

/** The response to `POST /v1/backup` and `GET /v1/backup/requests/<id>`. */
export const backupAnswerSchema = z.discriminatedUnion('outcome', [
  /** The backup is stored in the archive and has been verified. */
  z.object({
    outcome: z.literal('taken'),
    name: z.string(),
    /** The backup's revision as a decimal string. It is only a lower bound if etcd-mesos cannot parse the database. */
    revision: z.string(),
    sizeBytes: z.number().min(0),
    /** Unix time in milliseconds. */
    startedAtMs: z.number(),
    /** The second backup location, if the backup is not in the first. */
    onlyIn: z.string().optional(),
  }),
  /** The backup is still in progress. Use `id` to poll for the result. */
  z.object({
    outcome: z.literal('under-way'),
    id: z.string(),
    message: z.string(),
    progress: z.string().optional(),
  }),
]);
export type BackupAnswer = z.infer<typeof backupAnswerSchema>;

/** The response to `GET /v1/space`. */
export const spaceAnswerSchema = z.object({
  members: z.array(
    z.object({
      slot: z.string(),
      leader: z.boolean(),
      dbSizeBytes: z.number(),
      dbSizeInUseBytes: z.number().nullable(),
      quotaBytes: z.number().nullable(),
      alarms: z.array(z.object({ memberId: z.string(), alarm: z.string() })),
      busy: z.string().nullable(),
    }),
  ),
  prefixes: z.union([
    z.object({ slot: z.string(), report: prefixReportSchema }),
    z.object({ slot: z.string().nullable(), problem: z.string() }),
  ]),
});
export type SpaceAnswer = z.infer<typeof spaceAnswerSchema>;

/** The response to `GET /v1/alarms`. */
export const alarmsAnswerSchema = z.array(
  z.object({ memberId: z.string(), alarm: z.string(), slot: z.string().nullable() }),
);
