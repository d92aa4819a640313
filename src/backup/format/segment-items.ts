import { ArchiveError } from '../errors.ts';
import type { ArchivedRevision, Batch } from './batch.ts';
import {
  decodeRecord,
  type Proof,
  proofSchema,
  type SegmentEnd,
  type SegmentHeader,
  segmentEndSchema,
} from './documents.ts';

/** Describes a segment up to and including an item. */
interface ItemEnd {
  readonly hash: string;
  readonly lastRevision: bigint;
  readonly sizeBytes: number;
}

/** The revisions of a batch by their index, for a reader that needs only some of them. */
export interface RevisionTable {
  at(index: number): ArchivedRevision;
  /** True only if the revision was received on time and has no wanted key. `isWanted` must not keep the key. */
  canSkip(index: number, isWanted: (key: Buffer) => boolean): boolean;
}

export interface BatchContent {
  readonly batch: Batch;
  /** When each revision was received. It is cheaper to read than the batch. */
  readonly times: readonly number[];
  readonly table: RevisionTable;
}

export type SegmentItem = ItemEnd &
  (
    | { readonly kind: 'header'; readonly header: SegmentHeader }
    | ({ readonly kind: 'batch' } & BatchContent)
    | { readonly kind: 'proof'; readonly proof: Proof }
    | { readonly kind: 'end'; readonly end: SegmentEnd }
  );

/** Decodes the frames that are JSON in both formats. */
export function recordItem(name: string, kind: 'proof' | 'end', payload: Buffer, at: ItemEnd): SegmentItem {
  if (kind === 'proof') return { kind, proof: decodeRecord(proofSchema, name, payload), ...at };
  const end = decodeRecord(segmentEndSchema, name, payload);
  if (BigInt(end.lastRevision) === at.lastRevision) return { kind, end, ...at };
  throw new ArchiveError(
    'corrupt',
    `${name} ends with revision ${at.lastRevision}, but its end marker specifies revision ${end.lastRevision}`,
  );
}
