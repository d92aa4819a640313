import { assert } from '../../base/assert.ts';
import { ArchiveError } from '../errors.ts';
import { type Batch, decodeBatch, encodeBatch } from './batch.ts';
import {
  decodeRecord,
  encodeRecord,
  type Proof,
  proofSchema,
  type SegmentEnd,
  type SegmentHeader,
  segmentEndSchema,
  segmentHeaderSchema,
} from './documents.ts';
import { createFrameDecoder, createFrameEncoder, type Frame } from './frames.ts';

/** Encodes one segment, which consists of a header frame, batch and proof frames, and an end frame. */
export interface SegmentEncoder {
  readonly header: SegmentHeader;
  /** Encodes the header. Must be called first. */
  begin(): Buffer;
  /** Encodes a batch of revisions, which must start at `lastRevision + 1`. */
  batch(batch: Batch): Buffer;
  proof(proof: Proof): Buffer;
  /** Encodes the end frame. Must be called last. */
  end(closedAtMs: number): Buffer;
  /** The chained hash of all frames encoded so far. */
  readonly hash: string;
  readonly lastRevision: bigint;
  readonly sizeBytes: number;
}

export function createSegmentEncoder(header: SegmentHeader): SegmentEncoder {
  const frames = createFrameEncoder({ compress: true });
  let lastRevision = BigInt(header.firstRevision) - 1n;
  let sizeBytes = 0;
  let [revisions, events] = [0, 0];
  const counted = (bytes: Buffer): Buffer => {
    sizeBytes += bytes.byteLength;
    return bytes;
  };
  return {
    header,
    begin: () => counted(frames.encode('header', encodeRecord(header))),
    batch: (batch) => {
      const first = batch.revisions[0]?.revision;
      assert(first === undefined || first === lastRevision + 1n, `${first} does not follow ${lastRevision}`);
      lastRevision = batch.revisions.at(-1)?.revision ?? lastRevision;
      revisions += batch.revisions.length;
      events += batch.revisions.reduce((sum, revision) => sum + revision.events.length, 0);
      return counted(frames.encode('batch', encodeBatch(batch)));
    },
    proof: (proof) => counted(frames.encode('proof', encodeRecord(proof))),
    end: (closedAtMs) => {
      const end: SegmentEnd = { lastRevision: String(lastRevision), revisions, events, closedAtMs };
      return counted(frames.encode('end', encodeRecord(end)));
    },
    get hash() {
      return frames.hash;
    },
    get lastRevision() {
      return lastRevision;
    },
    get sizeBytes() {
      return sizeBytes;
    },
  };
}

/** A decoded frame. `hash`, `lastRevision` and `sizeBytes` describe the segment up to and including this frame. */
export type SegmentItem = (
  | { readonly kind: 'header'; readonly header: SegmentHeader }
  | { readonly kind: 'batch'; readonly batch: Batch }
  | { readonly kind: 'proof'; readonly proof: Proof }
  | { readonly kind: 'end'; readonly end: SegmentEnd }
) & {
  readonly hash: string;
  readonly lastRevision: bigint;
  readonly sizeBytes: number;
};

/**
 * Decodes and verifies a segment. An incomplete final frame is ignored. Missing data can still be detected, because the
 * next segment's header records where this segment should end.
 * @param name the object name to use in error messages
 * @throws {@link ArchiveError} `corrupt` or `unsupported`
 */
export async function* readSegment(
  name: string,
  content: AsyncIterable<Uint8Array>,
): AsyncGenerator<SegmentItem, void, undefined> {
  const decode = createFrameDecoder(name);
  const reader = createItemReader(name);
  for await (const part of content) {
    for (const frame of decode(part)) yield reader(frame);
  }
}

/** Decodes frames and checks that both the frames and the revisions are in order. */
function createItemReader(name: string): (frame: Frame) => SegmentItem {
  let state: 'start' | 'open' | 'ended' = 'start';
  let lastRevision = 0n;
  return (frame) => {
    const at = () => ({ hash: frame.hash, lastRevision, sizeBytes: frame.endBytes });
    if ((frame.kind === 'header') !== (state === 'start') || state === 'ended') {
      throw new ArchiveError('corrupt', `${name} has an unexpected “${frame.kind}” frame`);
    }
    state = frame.kind === 'end' ? 'ended' : 'open';
    switch (frame.kind) {
      case 'header': {
        const header = decodeRecord(segmentHeaderSchema, name, frame.payload);
        lastRevision = BigInt(header.firstRevision) - 1n;
        return { kind: 'header', header, ...at() };
      }
      case 'batch': {
        const batch = decodeBatch(name, frame.payload);
        const first = batch.revisions[0]?.revision;
        if (first !== undefined && first !== lastRevision + 1n) {
          throw new ArchiveError('corrupt', `${name} has revision ${first} after ${lastRevision}`);
        }
        lastRevision = batch.revisions.at(-1)?.revision ?? lastRevision;
        return { kind: 'batch', batch, ...at() };
      }
      case 'proof':
        return { kind: 'proof', proof: decodeRecord(proofSchema, name, frame.payload), ...at() };
      case 'end': {
        const end = decodeRecord(segmentEndSchema, name, frame.payload);
        if (BigInt(end.lastRevision) !== lastRevision) {
          throw new ArchiveError(
            'corrupt',
            `${name} ends with revision ${lastRevision}, but its end marker specifies revision ${end.lastRevision}`,
          );
        }
        return { kind: 'end', end, ...at() };
      }
    }
  };
}
