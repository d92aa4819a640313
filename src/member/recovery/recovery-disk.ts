import type { EditableFile } from '../../backup/bolt/file-port.ts';
import type { JobProgress, SalvageBase, SalvageExtent } from '../../backup/recovery/build-ports.ts';
import type { DiskLog } from '../../backup/recovery/salvage-plan.ts';
import type { DataDraft, Job, TrialJob } from '../../protocol/recovery/jobs.ts';

export type DraftJob = Extract<Job, { kind: 'write-draft' }>;

/**
 * Gives recovery jobs access to a member's volume. The volume has room for only one extra copy of the database. That
 * copy is called the data file. No method modifies the data of an epoch.
 */
export interface RecoveryDisk {
  /** Reads the write-ahead log of an epoch. A missing or damaged log is reported in the result, not thrown. */
  readLog(epoch: number, signal: AbortSignal): Promise<Omit<DiskLog, 'commitIndex'>>;
  /**
   * Applies the epoch's log to `base`, and leaves the result in the data file. Rejects with a `SalvageError` on
   * failure. The code `damaged` means that a retry cannot succeed.
   */
  salvage(
    epoch: number,
    extent: SalvageExtent,
    base: SalvageBase,
    watch: JobWatch,
  ): Promise<{ readonly committedRevision: bigint }>;
  /** Replaces the data file with an empty one. */
  createFile(): Promise<OpenDataFile>;
  /** Returns `null` if there is no data file. */
  openFile(): Promise<OpenDataFile | null>;
  /** Returns a text that changes with each write to the data file, or `null` if there is no data file. */
  stampOfFile(): Promise<string | null>;
  /** Moves the data file into a new data directory for this member. `MemberVolume.markDraft` completes the draft. */
  writeDraft(job: DraftJob): Promise<Pick<DataDraft, 'clusterId' | 'memberId'>>;
  /**
   * Moves the data file into a data directory that can never become a draft, and returns its path.
   * @param alarm the member ID of a CORRUPT alarm that the data gets
   */
  writeTrial(job: TrialJob, alarm: string): Promise<string>;
  freeBytes(): Promise<number>;
}

export interface JobWatch {
  readonly signal: AbortSignal;
  readonly onProgress: (progress: JobProgress) => void;
}

export interface OpenDataFile extends EditableFile {
  sync(): Promise<void>;
  close(): Promise<void>;
}
