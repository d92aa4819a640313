import { ArchiveError } from '../errors.ts';
import type { Batch } from './batch.ts';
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

export type SegmentItem = ItemEnd &
  (
    | { readonly kind: 'header'; readonly header: SegmentHeader }
    /** `times` says when each revision was received. It is cheaper to read than the batch. */
    | { readonly kind: 'batch'; readonly batch: Batch; readonly times: readonly number[] }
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
