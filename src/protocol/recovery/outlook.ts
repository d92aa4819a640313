import * as z from 'zod';
import type { Message } from '../../base/message.ts';
import { partsSchema } from '../api/message-parts.ts';
import { slotName, uint64Text } from '../identifiers.ts';
import { estimateSchema, lossSchema, SOURCE_CHOICES, seatlessVoterSchema } from '../record/recovery.ts';

/**
 * The state of a member while the cluster has no quorum.
 * - `present`: the supervisor responds, and the member can run.
 * - `broken`: the supervisor responds, but etcd cannot run on the member's data.
 * - `silent`: Mesos reports the task as running or starting, but the supervisor does not respond.
 * - `unreachable`: Mesos has lost the task, or the host has long been out of reach. The member may still be running.
 * - `ended`: the member is not running, but its disk may return.
 * - `gone`: the member is not running, and its disk is lost or the scheduler has stopped waiting for the disk.
 */
const FATES = ['present', 'broken', 'silent', 'unreachable', 'ended', 'gone'] as const;
export type Fate = (typeof FATES)[number];

const choiceSchema = z.object({
  source: z.enum(SOURCE_CHOICES),
  /** A human-readable description of the data that this choice keeps. */
  keeps: z.string(),
  loss: lossSchema,
  estimateMs: estimateSchema,
  /** Set if the source has already failed in this recovery. The choice is useful after a repair. */
  retry: z.literal(true).optional(),
});

/** Describes an outage for operators: the state of the cluster, and which recoveries are possible. */
export const outlookSchema = z.object({
  /** Identifies the outage, so that an operator's approval cannot apply to a later one. */
  outage: z.string(),
  /**
   * - `waiting`: the quorum may still return, or a host may still be running.
   * - `asking`: the scheduler could recover, but needs an operator's approval.
   * - `recovering`: a recovery is in progress.
   * - `stuck`: there is nothing to recover from, or the evidence is contradictory.
   */
  state: z.enum(['waiting', 'asking', 'recovering', 'stuck']),
  message: z.string(),
  parts: partsSchema,
  knownRevision: uint64Text,
  /** Whether etcd authentication was enabled. */
  authentication: z.boolean(),
  /** Whether the recovery waits for `--allow-no-authentication`, because its data has authentication disabled. */
  dropsAuthentication: z.literal(true).optional(),
  /** Set if the CA's key is lost, and no recovery can start without a new CA. */
  needsNewAuthority: z.literal(true).optional(),
  /** Set if a recovery has no member to work with, and none is being launched. */
  needsAgent: z.literal(true).optional(),
  /** Whether the archive has been read, so that `choices` includes what it offers. */
  archiveRead: z.boolean().default(false),
  /** Whether the archive is being read, and no attempt has failed yet. */
  isReadingArchive: z.boolean().default(false),
  /** What cannot be read of the archive, its copy and the spool, and why. Absent if nothing has failed. */
  unread: z.string().optional(),
  /** Whether the scheduler would accept an approval that confirms all unreachable hosts as off. */
  mayRecover: z.boolean().default(true),
  /** How long Mesos takes to call a dead host unreachable. Absent if the master does not tell. */
  pingTimeoutMs: z.number().optional(),
  members: z.array(
    z.object({
      slot: slotName,
      hostname: z.string(),
      agentId: z.string(),
      fate: z.enum(FATES),
      evidence: z.string(),
      /** Set if etcd responds, but neither its supervisor nor Mesos can stop it. */
      isOrphan: z.literal(true).optional(),
      /** Set if the member is silent, but its ports accept connections. No confirmation of its host counts then. */
      isListening: z.literal(true).optional(),
      /** Set if etcd exits because of the member's data. */
      isDamaged: z.literal(true).optional(),
      /** The member's address, if Mesos offers its disk at another one. */
      oldAddress: z.string().optional(),
    }),
  ),
  /** The voters without a seat that nobody has confirmed as off. Absent if there are none. */
  seatless: z.array(z.object(seatlessVoterSchema.shape)).optional(),
  /** The members that the scheduler did not find when it adopted the cluster. Their hosts are unknown. */
  notFound: z.array(slotName).optional(),
  /** The possible sources, best first. */
  choices: z.array(choiceSchema),
  /**
   * Present if a survivor has no leader, and the scheduler would accept an approval that confirms all these hosts of
   * silent members as off, once `leftMs` is 0. `choices` are those without their disks. Absent up to release 0.10.
   */
  ifConfirmed: z
    .object({ hosts: z.array(z.string()), leftMs: z.number().min(0), choices: z.array(choiceSchema) })
    .optional(),
});
export type RecoveryOutlook = z.infer<typeof outlookSchema>;
export type RecoveryChoice = RecoveryOutlook['choices'][number];

/** What the scheduler is doing about a lost quorum, or why it is doing nothing. */
export interface Situation {
  readonly state: RecoveryOutlook['state'];
  readonly message: Message;
}
