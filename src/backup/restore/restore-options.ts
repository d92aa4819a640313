import type { StoredMember } from '../backend/backend.ts';
import type { Archive } from '../log/archive.ts';
import type { RestorePlan } from './restore-plan.ts';
import type { RestoreReport } from './restore-report.ts';
import type { WorkDirectory, WorkFile } from './work-directory.ts';

export interface RestoreOptions {
  readonly archive: Archive;
  readonly plan: RestorePlan;
  readonly work: WorkDirectory;
  /** If set, this amount is added to the restored revision, and all earlier revisions are marked as compacted. */
  readonly raiseBy?: bigint | undefined;
  /** Whether to accept restored data that does not match a member's hash. By default, a mismatch is an error. */
  readonly acceptsMismatch?: boolean | undefined;
  /** The maximum number of archived hashes to compare with the restored data. By default, there is no limit. */
  readonly proofsMax?: number | undefined;
  /** Gets the members that the full backup names, if the restore runs as a recovery. It may throw to refuse them. */
  readonly checkMembers?: ((members: readonly StoredMember[]) => void) | undefined;
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined;
  readonly signal: AbortSignal;
}

export interface RestoreProgress {
  readonly step: string;
  readonly done: number;
  /** The expected final value of `done`, or `null` if unknown. */
  readonly total: number | null;
  readonly unit: 'bytes' | 'hashes';
}

/** A snapshot that `etcdutl snapshot restore` accepts. */
export interface RestoredSnapshot {
  readonly file: WorkFile;
  readonly report: RestoreReport;
}
