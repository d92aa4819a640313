import { assert } from '../../base/assert.ts';
import { ArchiveError } from '../errors.ts';
import { ContentReader } from '../store/content-reader.ts';
import { type Batch, batchSizeBytes, decodeBatch, receivedAtMs } from './batch.ts';
import { createBlockEncoder } from './compact-batches.ts';
import { createCompactEncoder } from './compact-frames.ts';
import { compactItems, type Stops } from './compact-items.ts';
import {
  decodeRecord,
  encodeRecord,
  type Proof,
  type SegmentEnd,
  type SegmentHeader,
  segmentHeaderSchema,
} from './documents.ts';
import { createFrameDecoder, createFrameEncoder, type Frame } from './frames.ts';
import { type RevisionTable, recordItem, type SegmentItem } from './segment-items.ts';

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
  /** Its size for all limits. It counts batches before compression, so that a limit allows no more revisions. */
  readonly weightBytes: number;
}

export function createSegmentEncoder(header: SegmentHeader): SegmentEncoder {
  assert(header.version > 1, 'format 1 is only read');

  const headerFrame = createFrameEncoder();
  const beginning = headerFrame.encode('header', encodeRecord(header));
  const [frames, blocks] = [createCompactEncoder(headerFrame.hash), createBlockEncoder()];
  let lastRevision = BigInt(header.firstRevision) - 1n;
  let [sizeBytes, weightBytes, revisions, events] = [0, 0, 0, 0];
  const counted = (bytes: Buffer, weight = bytes.byteLength): Buffer => {
    sizeBytes += bytes.byteLength;
    weightBytes += weight;
    return bytes;
  };
  return {
    header,
    begin: () => counted(beginning),
    batch: (batch) => {
      for (const { revision, events: some } of batch.revisions) {
        assert(revision === lastRevision + 1n, `${revision} does not follow ${lastRevision}`);
        lastRevision = revision;
        events += some.length;
      }
      revisions += batch.revisions.length;

      const { isFirst, body } = blocks.encode(batch);
      return counted(frames.encode(isFirst ? 'firstBatch' : 'batch', ...body), batchSizeBytes(batch));
    },
    proof: (proof) => counted(frames.encode('proof', Buffer.from(JSON.stringify(proof)))),
    end: (closedAtMs) => {
      const end: SegmentEnd = { lastRevision: String(lastRevision), revisions, events, closedAtMs };
      blocks.close();
      return counted(frames.encode('end', Buffer.from(JSON.stringify(end))));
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
    get weightBytes() {
      return weightBytes;
    },
  };
}

/**
 * Decodes and verifies a segment. An incomplete final frame is ignored. Missing data can still be detected, because the
 * next segment's header records where this segment should end.
 * @param name the object name to use in error messages
 * @param stops see {@link compactItems}
 * @throws {@link ArchiveError} `corrupt` or `unsupported`
 */
export async function* readSegment(
  name: string,
  content: AsyncIterable<Uint8Array>,
  stops: Stops = new Set(),
): AsyncGenerator<SegmentItem, void, undefined> {
  const decode = createFrameDecoder(name);
  const reader = createItemReader(name);
  const rest = new ContentReader(content);
  let readBytes = 0;
  try {
    for await (const part of rest.parts()) {
      for (const frame of decode(part)) {
        const item = reader(frame);
        yield item;
        if (item.kind !== 'header' || item.header.version === 1) continue;
        rest.unread(part.subarray(item.sizeBytes - readBytes));
        return yield* compactItems(name, item, rest.parts(), stops);
      }
      readBytes += part.byteLength;
    }
  } finally {
    await rest.close();
  }
}

/** Like {@link readSegment}, but yields each batch as it was written, and never joins it with its neighbours. */
export function readUnjoined(
  name: string,
  content: AsyncIterable<Uint8Array>,
): AsyncGenerator<SegmentItem, void, undefined> {
  return readSegment(name, content, { has: () => true });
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
    const { kind } = frame;
    switch (kind) {
      case 'header': {
        const header = frame.read((payload) => decodeRecord(segmentHeaderSchema, name, payload));
        lastRevision = BigInt(header.firstRevision) - 1n;
        return { kind: 'header', header, ...at() };
      }
      case 'batch': {
        const batch = frame.read((payload) => decodeBatch(name, payload));
        const first = batch.revisions[0]?.revision;
        if (first !== undefined && first !== lastRevision + 1n) {
          throw new ArchiveError('corrupt', `${name} has revision ${first} after ${lastRevision}`);
        }
        lastRevision = batch.revisions.at(-1)?.revision ?? lastRevision;
        const times = batch.revisions.map((revision) => receivedAtMs(batch, revision));
        return { kind: 'batch', batch, times, table: tableOf(batch), ...at() };
      }
      default:
        return frame.read((payload) => recordItem(name, kind, payload, at()));
    }
  };
}

/** A batch of format 1 is decoded whole, so skipping would save little. */
function tableOf({ revisions }: Batch): RevisionTable {
  const at: RevisionTable['at'] = (index) => {
    const revision = revisions[index];
    assert(revision !== undefined, 'the batch has that revision');
    return revision;
  };
  return { at, canSkip: () => false };
}
