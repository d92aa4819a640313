import * as z from 'zod';
import type { Segment } from '../backup/wal/format.ts';
import { CodedError } from '../base/errors.ts';
import { etcdId, slotName } from '../protocol/identifiers.ts';
import type { LogPosition } from '../protocol/member-status.ts';
import type { DataDraft, RecoveryStatus } from '../protocol/recovery/jobs.ts';

/**
 * A member's persistent volume, with this layout:
 *
 *     volume.json             the volume's owner, written atomically on first use.
 *     fence.json              the highest (epoch, generation) of any accepted order.
 *     tls/                    the member's sealed key and certificates, once it has been given some.
 *     epoch-<n>/identity.json identifies the data; written atomically after the data directory is created.
 *     epoch-<n>/floor.json    the highest Raft log position that the member has reported.
 *     epoch-<n>/outvoted      an empty file, present if a majority of the voters had other data.
 *     epoch-<n>/data/         etcd's data directory.
 *     recovery/               the work files of recovery jobs; see {@link RECOVERY_LAYOUT}.
 *
 * A separate WAL volume, if configured, has this layout:
 *
 *     volume.json             the volume's owner and the ID of the data volume.
 *     epoch-<n>/log.json      the bootstrap attempt that the WAL belongs to, written before identity.json.
 *     epoch-<n>/wal/          etcd's WAL.
 *
 * The two volumes are only usable together. If the WAL does not match the data, the data is treated as missing.
 *
 * Every write syncs both the file and its directory before it resolves. Every read is validated, and an unreadable file
 * is reported as an error rather than as absent.
 */
export interface MemberVolume {
  /**
   * Checks that the volume exists and belongs to `owner`. Rejects with `missing` if the volume does not exist, or with
   * `foreign` if the volume ID, cluster or slot does not match.
   */
  open(owner: VolumeOwner): Promise<void>;
  readFence(): Promise<Fence | null>;
  writeFence(fence: Fence): Promise<void>;
  /** Reads identity.json from the newest epoch's directory. Returns `null` if the volume has no such file. */
  readIdentity(): Promise<StoredIdentity | null>;
  /**
   * Creates an empty data directory, then writes the identity. Also deletes recovery files and the data of a failed
   * bootstrap.
   */
  createData(identity: StoredIdentity): Promise<void>;
  /** Rewrites the identity file without touching the data. */
  writeIdentity(identity: StoredIdentity): Promise<void>;
  readFloor(epoch: number): Promise<LogPosition | null>;
  writeFloor(epoch: number, floor: LogPosition): Promise<void>;
  isOutvoted(epoch: number): Promise<boolean>;
  markOutvoted(epoch: number): Promise<void>;
  /**
   * Returns `present` if a WAL exists, and `absent` if the data or WAL directory is missing. Returns `empty` if the
   * directories exist but contain no WAL. In that case, etcd cannot have acknowledged any writes. Files other than the
   * WAL are ignored.
   */
  dataState(epoch: number): Promise<'absent' | 'empty' | 'present'>;
  /** Whether etcd has neither a log entry nor any part of a snapshot. */
  isEmpty(epoch: number): Promise<boolean>;
  /** Returns a text that changes whenever etcd appends to its Raft log, or `null` if there is no log. */
  readLogEnd(epoch: number, signal: AbortSignal): Promise<string | null>;
  /** Lists what the next start of etcd would find. A file that is gone is no error. */
  listFiles(epoch: number): Promise<DataFiles>;
  /** @param epoch the member's current epoch, or 0 if it has none */
  readRecoveryFiles(epoch: number): Promise<RecoveryFiles>;
  /** Records that the data directory written by `RecoveryDisk.writeDraft` is complete. */
  markDraft(draft: DataDraft): Promise<void>;
  /**
   * Atomically turns the draft into the data of `identity.epoch`. Rejects with `missing` if there is no draft, or with
   * `foreign` if etcd has already been started in that epoch.
   */
  adoptDraft(identity: StoredIdentity): Promise<void>;
  /** Deletes the draft and all other files of recovery jobs. */
  removeWorkFiles(): Promise<void>;
  removeEpochsBefore(epoch: number): Promise<void>;
  /** Returns an absolute path. */
  dataDirectory(epoch: number): string;
  /** Returns the absolute path of the WAL directory, or `null` if the WAL is inside the data directory. */
  logDirectory(epoch: number): string | null;
}

export interface DataFiles {
  /** Those of the database and of our own metadata files that do not exist. */
  readonly missing: readonly string[];
  /** The files of the WAL, oldest first. */
  readonly segments: readonly (Segment & { readonly inode: bigint })[];
  /** The Raft index of the newest `.snap` file, or 0. */
  readonly snapshotIndex: number;
}

export type RecoveryFiles = Pick<RecoveryStatus, 'draft' | 'hasWorkFiles' | 'hasOldEpochs'>;

/** Paths relative to the data volume. A draft's small WAL is also stored here, since the WAL volume may be full. */
export const RECOVERY_LAYOUT = {
  directory: 'recovery',
  dataFile: 'recovery/snapshot.db',
  salvage: 'recovery/salvage',
  draft: 'recovery/draft',
  draftData: 'recovery/draft/data',
  trial: 'recovery/trial',
} as const;

export interface VolumeOwner {
  readonly volumeId: string;
  /** The ID of the WAL volume, or `null` if the WAL is on the data volume. */
  readonly walVolumeId: string | null;
  readonly cluster: string;
  readonly slot: string;
}

export const fenceSchema = z.strictObject({
  epoch: z.number().int().min(0),
  generation: z.number().int().min(0),
});
export type Fence = Readonly<z.infer<typeof fenceSchema>>;

export const identitySchema = z.strictObject({
  slot: slotName,
  cluster: z.string(),
  epoch: z.number().int().min(1),
  attempt: z.number().int().min(1),
  token: z.string().min(1),
  /** Set before etcd is first started with this data (invariant S5). */
  started: z.boolean(),
  /** True if the member was removed from the cluster. Its data is then never used again (invariant S4). */
  removed: z.boolean(),
  clusterId: etcdId.nullable(),
  memberId: etcdId.nullable(),
});
export type StoredIdentity = Readonly<z.infer<typeof identitySchema>>;

/** A problem with a member's volume. Such problems are reported but never repaired automatically. */
export class VolumeError extends CodedError<'missing' | 'foreign' | 'corrupt' | 'newer' | 'full' | 'io'> {}
