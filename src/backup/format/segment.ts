import { assert } from '../../base/assert.ts';
import { ArchiveError } from '../errors.ts';
import { ContentReader } from '../store/content-reader.ts';
import { type Batch, batchSizeBytes, decodeBatch, encodeBatch, receivedAtMs } from './batch.ts';
import { createBlockEncoder } from './compact-batches.ts';
import { createCompactEncoder } from './compact-frames.ts';
import { compactItems } from './compact-items.ts';
import {
  decodeRecord,
  encodeRecord,
  type Proof,
  type SegmentEnd,
  type SegmentHeader,
  segmentHeaderSchema,
} from './documents.ts';
import { createFrameDecoder, createFrameEncoder, type Frame, type FrameEncoder } from './frames.ts';
import { recordItem, type SegmentItem } from './segment-items.ts';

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
  /** Its size for all limits. Format 2 counts batches before compression, so that a limit allows no more revisions. */
  readonly weightBytes: number;
}

/** Encodes the frames that follow the header. */
interface BodyEncoder {
  batch(batch: Batch): Buffer;
  record(kind: 'proof' | 'end', record: object): Buffer;
  hash(): string;
}

function firstFormat(frames: FrameEncoder): BodyEncoder {
  return {
    batch: (batch) => frames.encode('batch', encodeBatch(batch)),
    record: (kind, record) => frames.encode(kind, encodeRecord(record)),
    hash: () => frames.hash,
  };
}

function compactFormat(headerHash: string): BodyEncoder {
  const [frames, blocks] = [createCompactEncoder(headerHash), createBlockEncoder()];
  return {
    batch: (batch) => {
      const { isFirst, body } = blocks.encode(batch);
      return frames.encode(isFirst ? 'firstBatch' : 'batch', ...body);
    },
    record: (kind, record) => {
      if (kind === 'end') blocks.close();
      return frames.encode(kind, Buffer.from(JSON.stringify(record)));
    },
    hash: () => frames.hash,
  };
}

export function createSegmentEncoder(header: SegmentHeader): SegmentEncoder {
  const frames = createFrameEncoder();
  const beginning = frames.encode('header', encodeRecord(header));
  const body = header.version === 1 ? firstFormat(frames) : compactFormat(frames.hash);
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
      return counted(body.batch(batch), header.version === 1 ? undefined : batchSizeBytes(batch));
    },
    proof: (proof) => counted(body.record('proof', proof)),
    end: (closedAtMs) => {
      const end: SegmentEnd = { lastRevision: String(lastRevision), revisions, events, closedAtMs };
      return counted(body.record('end', end));
    },
    get hash() {
      return body.hash();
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
  stops: ReadonlySet<bigint> = new Set(),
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
        return { kind: 'batch', batch, times, ...at() };
      }
      default:
        return frame.read((payload) => recordItem(name, kind, payload, at()));
    }
  };
}
