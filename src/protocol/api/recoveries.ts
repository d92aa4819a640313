import * as z from 'zod';
import { uint64Text, wallMs } from '../identifiers.ts';
import {
  estimateSchema,
  lossSchema,
  oldDiskSchema,
  type RecoveryReport,
  reportSchema,
  SOURCE_CHOICES,
} from '../record/recovery.ts';
import { archivePointSchema } from '../recovery/jobs.ts';
import { outlookSchema } from '../recovery/outlook.ts';
import { partsSchema } from './message-parts.ts';

/** A recovery that has not started its new epoch yet. */
const runningRecoverySchema = z.object({
  id: z.string(),
  kind: z.string(),
  /** Who requested or approved the recovery, or `null` if it is automatic. */
  by: z.string().nullable(),
  openedAtMs: wallMs,
  attempt: z.number().int().min(1),
  step: z.string(),
  /** The members' jobs that are running or have failed. */
  jobs: z.array(
    z.object({
      slot: z.string(),
      state: z.string(),
      progress: z
        .object({ step: z.string(), doneBytes: z.number(), totalBytes: z.number().nullable() })
        .nullable(),
      problem: z.string().nullable(),
    }),
  ),
});
export type RunningRecovery = z.infer<typeof runningRecoverySchema>;

const volumeSchema = z.object({
  seat: z.string(),
  slot: z.string(),
  hostname: z.string(),
  /** The slot that wrote the old data, if another one has taken over the volume. */
  formerSlot: z.string().optional(),
  /** Absent up to release 0.3. */
  volumeId: z.string().optional(),
  /** The epochs whose data is known to be on the volume. Absent up to release 0.3. */
  epochs: z.array(z.number().int()).optional(),
  /** Set if the data is kept because a majority of the voters had other data. */
  isOutvoted: z.literal(true).optional(),
});
export type OldVolume = z.infer<typeof volumeSchema>;

/** The `recovery` field of `GET /v1/view`. */
export const recoveryViewSchema = z.object({
  /** `null` while the cluster has a quorum. */
  outlook: outlookSchema.nullable(),
  running: runningRecoverySchema.nullable(),
  /** The volumes that are still reserved from earlier epochs. */
  oldDisks: z.array(z.object({ ...oldDiskSchema.shape, ...volumeSchema.shape })),
  /** The current members' volumes that still hold unrecovered data from an earlier epoch. */
  keptOldData: z.array(volumeSchema),
  /** A summary of the newest report. `loss` is `null` if that recovery was cancelled. */
  last: z
    .object({
      id: z.string(),
      kind: z.string(),
      state: reportSchema.shape.state,
      decidedAtMs: wallMs,
      tookMs: z.number().min(0),
      loss: lossSchema.nullable(),
      estimateMs: estimateSchema,
      /** Set if an old disk has shown changes that the recovery lost. */
      isLossFound: z.literal(true).optional(),
      /** Set if a move has left keys of the v2 API behind, or was not compared with a majority. */
      hasCaveat: z.literal(true).optional(),
    })
    .nullable(),
  /** Why the scheduler's options never recover from a majority of dead hosts without an operator. Absent if they can. */
  whyNeverAutomatic: z.string().optional(),
});
export type PublishedRecovery = z.infer<typeof recoveryViewSchema>;

export const NO_RECOVERY: PublishedRecovery = {
  outlook: null,
  running: null,
  oldDisks: [],
  keptOldData: [],
  last: null,
};

/** The response to `GET /v1/recoveries`. The reports are sorted oldest first, and contain no key names. */
export const recoveriesAnswerSchema = recoveryViewSchema
  .omit({ last: true })
  .extend({ reports: z.array(reportSchema) });
export type RecoveriesAnswer = z.infer<typeof recoveriesAnswerSchema>;

/** Empties the path of each snapshot file that may be gone. It lasts only while no member uses its volume. */
export function withoutDeletedFiles(
  report: RecoveryReport,
  oldDisks: readonly OldVolume[] = [],
): RecoveryReport {
  const lateDisks = report.lateDisks.map((disk) =>
    disk.found === null || oldDisks.some(({ seat }) => seat === disk.seat)
      ? disk
      : { ...disk, found: { ...disk.found, snapshot: '' } },
  );
  return { ...report, lateDisks };
}

const approval = {
  hostsOff: z.array(z.string().min(1).max(255)).max(32).default([]),
  allowNoAuthentication: z.boolean().default(false),
};

/** The body of `POST /v1/recover`. */
export const recoverRequestSchema = z.strictObject({
  outage: z.string().min(1).max(200).nullable().default(null),
  source: z.enum(SOURCE_CHOICES).nullable().default(null),
  ...approval,
});

/**
 * The query of `GET /v1/restore`. If `to` is a time, `epoch` defaults to the epoch that was running at that time.
 * Otherwise it defaults to the newest epoch.
 */
export const restoreQuerySchema = z.strictObject({
  to: archivePointSchema.shape.target,
  epoch: archivePointSchema.shape.epoch.nullable().default(null),
});
export type RestoreQuery = z.infer<typeof restoreQuerySchema>;

/** The body of `POST /v1/restore`. `replaces` must be the current epoch, so a retry cannot restore a second time. */
export const restoreRequestSchema = restoreQuerySchema.extend({
  replaces: archivePointSchema.shape.epoch,
  ...approval,
});

const kubernetesPreviewSchema = z.object({
  /** `false` if it could not be found out whether the data is Kubernetes'. */
  isCertain: z.boolean(),
  /** The encryption keys that restored values use, and the present values of their kind do not. */
  retiredKeys: z.array(z.string()),
  /** Why `retiredKeys` says nothing, or `null`. */
  notCompared: z.string().nullable(),
});
export type KubernetesPreview = z.infer<typeof kubernetesPreviewSchema>;

/** The controller managers of Kubernetes that nothing would restart after a restore. */
const runningControllersSchema = z.object({
  /** The keys of their leases. */
  leases: z.array(z.string()),
  /** Why there may be more of them, or `null`. */
  notObserved: z.string().nullable(),
});
export type RunningControllers = z.infer<typeof runningControllersSchema>;

/** The response to `GET /v1/restore`. `atMs` is when the revision was archived, or `null` if that is unknown. */
export const restorePreviewSchema = z.object({
  point: archivePointSchema,
  revision: uint64Text,
  atMs: z.number().nullable(),
  /** Set if the revision was read late. It was then written between this time and `atMs`. */
  earliestMs: z.number().optional(),
  /** Whether the epoch has no later revision in the archive. Absent up to release 0.9. */
  isArchiveEnd: z.boolean().optional(),
  /** Says why the second backup location is read, if it is. */
  source: z.string().optional(),
  /** Absent for other data, and up to release 0.7. */
  kubernetes: kubernetesPreviewSchema.optional(),
  /** Absent up to release 0.10. */
  controllers: runningControllersSchema.optional(),
});
export type RestorePreview = z.infer<typeof restorePreviewSchema>;

/** The response to `POST /v1/recover` and `POST /v1/restore`. */
export const recoveryReceiptSchema = z.object({
  message: z.string(),
  parts: partsSchema,
  recovery: z.string().optional(),
});
