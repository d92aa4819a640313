import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { assert } from '../../base/assert.ts';
import { damagedAt, PAYLOAD_BYTES_MAX } from './frames.ts';
import { FieldReader, varint } from './varints.ts';

/*
 * In format 2, the frames after a segment's header are small, because most hold a single write:
 *
 *     frame*    length varint · kind u8 · body · CRC-32 u32
 *
 * The length counts the kind and the body. Each CRC continues the previous one, and the first continues that of the
 * header frame's hash. A position's hash is the SHA-256 of the header frame's hash and all bytes since.
 */

export const COMPACT_KINDS = { batch: 2, proof: 3, end: 4, firstBatch: 5 } as const;

const CRC_BYTES = 4;
const LENGTH_BYTES_MAX = 5;

export interface CompactEncoder {
  encode(kind: keyof typeof COMPACT_KINDS, ...body: readonly Uint8Array[]): Buffer;
  readonly hash: string;
}

/** Hashes the bytes after a header frame. */
export function createPositionHash(headerHash: string): { update(bytes: Uint8Array): void; hex(): string } {
  const hash = createHash('sha256').update(headerHash, 'hex');
  let isEmpty = true;
  return {
    update: (bytes) => {
      hash.update(bytes);
      isEmpty = false;
    },
    hex: () => (isEmpty ? headerHash : hash.copy().digest('hex')),
  };
}

export function createCompactEncoder(headerHash: string): CompactEncoder {
  const hash = createPositionHash(headerHash);
  let crc = crc32(headerHash);
  return {
    encode: (kind, ...body) => {
      const length = body.reduce((sum, part) => sum + part.byteLength, 1);
      assert(length <= PAYLOAD_BYTES_MAX, `frame too large: ${length} bytes`);
      const lead = Uint8Array.from([...varint(length), COMPACT_KINDS[kind]]);
      const frame = Buffer.concat([lead, ...body, new Uint8Array(CRC_BYTES)]);
      crc = crc32(frame.subarray(0, -CRC_BYTES), crc);
      frame.writeUInt32LE(crc, frame.byteLength - CRC_BYTES);
      hash.update(frame);
      return frame;
    },
    get hash() {
      return hash.hex();
    },
  };
}

/** Has positions in place of views, which cost more than checking the frame. */
export interface CompactFrame {
  readonly kind: number;
  /** What was read together with the frame. */
  readonly bytes: Buffer;
  /** Where the whole frame lies in `bytes`, and where its body does. */
  readonly start: number;
  readonly end: number;
  readonly bodyStart: number;
  readonly bodyEnd: number;
  /** The byte offset at which this frame ends within the segment. */
  readonly endBytes: number;
}

export const bodyOf = ({ bytes, bodyStart, bodyEnd }: CompactFrame): Buffer =>
  bytes.subarray(bodyStart, bodyEnd);

/**
 * Creates a streaming decoder for the bytes after a header frame. It takes chunks of any size, and yields each frame
 * once it is complete and checked.
 * @throws an `ArchiveError` (`corrupt`)
 */
export function createCompactDecoder(
  name: string,
  header: { readonly hash: string; readonly sizeBytes: number },
): (bytes: Uint8Array) => Generator<CompactFrame, void, undefined> {
  let crc = crc32(header.hash);
  let endBytes = header.sizeBytes;
  let waiting: Uint8Array[] = [];
  let missingBytes = 1;
  return function* (chunk) {
    waiting.push(chunk);
    missingBytes -= chunk.byteLength;
    if (missingBytes > 0) return;
    const bytes = Buffer.concat(waiting);
    for (let start = 0; ; ) {
      const kindAt = findKind(bytes, start);
      if (kindAt > start + LENGTH_BYTES_MAX) throw damagedAt(name, endBytes, 'invalid frame size');

      const length = kindAt > bytes.length ? null : new FieldReader(name, bytes, start, kindAt).varint();
      if (length === 0 || (length ?? 0) > PAYLOAD_BYTES_MAX)
        throw damagedAt(name, endBytes, 'invalid frame size');

      const end = length === null ? kindAt : kindAt + length + CRC_BYTES;
      if (end > bytes.length) {
        [waiting, missingBytes] = [[bytes.subarray(start)], end - bytes.length];
        return;
      }

      const bodyEnd = end - CRC_BYTES;
      crc = crc32(bytes.subarray(start, bodyEnd), crc);
      if (crc !== bytes.readUInt32LE(bodyEnd)) throw damagedAt(name, endBytes, 'frame hash mismatch');

      endBytes += end - start;
      yield { kind: bytes[kindAt] ?? 0, bytes, start, end, bodyStart: kindAt + 1, bodyEnd, endBytes };
      start = end;
    }
  };
}

/** Returns where the length that begins at `start` ends. That is beyond the bytes if they end first. */
function findKind(bytes: Buffer, start: number): number {
  let last = start;
  while (last < start + LENGTH_BYTES_MAX && (bytes[last] ?? 0) >= 128) last += 1;
  return last + 1;
}
