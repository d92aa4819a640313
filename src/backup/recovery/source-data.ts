import type { DataFile } from '../../protocol/recovery/jobs.ts';
import type { WorkingCopy } from './working-copy.ts';

/**
 * The data from a source, before its revision is raised and its hash is appended. The revision fields are explained at
 * `DataFile`.
 */
export interface SourceData {
  readonly copy: WorkingCopy;
  readonly committedRevision: bigint;
  readonly diskRevision: bigint | null;
  readonly archiveRevision: bigint | null;
  readonly forkRevision: bigint | null;
  readonly provenRevision: bigint | null;
  /** The highest revision that the source's cluster has reached, if the scheduler does not know that cluster. */
  readonly reachedRevision?: bigint;
  readonly origin?: DataFile['origin'];
}

/** Adds a sentence to the recovery report. */
export type AddNote = (note: string) => void;

/** Describes data whose revisions are all committed. The data has not been compared with another source. */
export function committedData(copy: WorkingCopy): SourceData {
  const committedRevision = copy.backend.revision;
  return {
    copy,
    committedRevision,
    diskRevision: null,
    archiveRevision: null,
    forkRevision: null,
    provenRevision: null,
  };
}
