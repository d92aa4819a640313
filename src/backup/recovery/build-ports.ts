import type { JobStatus } from '../../protocol/recovery/jobs.ts';
import type { EditableFile } from '../bolt/file-port.ts';
import type { ArchiveStore } from '../store/store-port.ts';

/*
 * A volume has room for only one work file. Each call to `salvage` or `emptyFile` therefore replaces the previous file,
 * and the last file holds the job's result. The caller syncs and closes that file.
 */

export type JobProgress = NonNullable<JobStatus['progress']>;

/** Which entries of the write-ahead log to apply: all, or only those that the member knew to be committed. */
export type SalvageExtent = 'whole-log' | 'committed';

/** What the log is applied to: a copy of the member's database, or the full backup that is in the work file. */
export type SalvageBase = 'database' | 'backup';

export interface SalvagedBackend {
  /** A private copy of the member's backend with the log applied. Any bytes after the last page are ignored. */
  readonly file: EditableFile;
  /** A revision that is known to be committed. It need not be the latest such revision. */
  readonly committedRevision: bigint;
}

export interface ExaminePorts {
  readonly salvage: (extent: SalvageExtent, base?: SalvageBase) => Promise<SalvagedBackend>;
  readonly onProgress: (progress: JobProgress) => void;
  readonly signal: AbortSignal;
}

export interface SnapshotStream {
  readonly kind: 'file';
  readonly bytes: AsyncIterable<Uint8Array>;
  /** The size that the sender announced, or `null` if unknown. */
  readonly sizeBytes: number | null;
}
export type InitialSnapshot = SnapshotStream | { readonly kind: 'archive'; readonly store: ArchiveStore };

export interface BuildPorts extends ExaminePorts {
  readonly emptyFile: () => Promise<EditableFile>;
  /** Whether leases without a key will be dropped. The check of the structure then finds them, which takes memory. */
  readonly dropsLeases?: boolean;
  /** The cluster's own archive. The job never writes to it. */
  readonly archive: ArchiveStore;
  readonly initialSnapshot: () => Promise<InitialSnapshot>;
  /** The epoch and cluster of the data on the member's disk, or `null` if the disk has no data. */
  readonly disk: { readonly epoch: number; readonly clusterId: string } | null;
  /** The etcd version that will use the data file, such as `3.5.16`. */
  readonly etcdVersion: string;
  readonly quotaBytes: number;
  /** The current wall-clock time. */
  readonly nowMs: number;
}
