import type { WorkingCopy } from './working-copy.ts';

/** The data that a source has provided, before it is raised and sealed. `DataFile` describes the revisions. */
export interface SourceData {
  readonly copy: WorkingCopy;
  readonly committedRevision: bigint;
  readonly diskRevision: bigint | null;
  readonly archiveRevision: bigint | null;
  readonly forkRevision: bigint | null;
  readonly provenRevision: bigint | null;
}

/** Adds a sentence to the recovery report. */
export type AddNote = (note: string) => void;

/** Describes data that is committed in full and has not been compared with anything. */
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
