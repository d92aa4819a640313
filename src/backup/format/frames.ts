import { createHash } from 'node:crypto';
import { zstdCompressSync } from 'node:zlib';
import { assert } from '../../base/assert.ts';
import { ArchiveError } from '../errors.ts';
import { expand } from './expand.ts';

/**
 * A log segment is a sequence of frames that form a SHA-256 hash chain. Every byte is verified before it is parsed. A
 * truncated segment remains valid up to its last complete frame. A frame's hash identifies the segment's entire content
 * up to that frame.
 *
 *     magic     16 bytes
 *     frame*    payload length u32 · kind u8 · encoding u8 · 0 u16 · hash 32 bytes · payload
 *
 * Integers are little-endian. Each hash covers the previous hash, the frame's first 8 bytes and the stored payload. In
 * format 2, only the header is such a frame. So earlier releases can tell that the segment is too new for them.
 */
const SEGMENT_MAGIC = Buffer.from('etcd-mesos log 1', 'latin1');

const FRAME_KINDS = { header: 1, batch: 2, proof: 3, end: 4 } as const;
type FrameKind = keyof typeof FRAME_KINDS;

export interface Frame {
  readonly kind: FrameKind;
  /** Decompresses the payload, and returns what `parse` makes of it. */
  readonly read: <T>(parse: (payload: Buffer) => T) => T;
  /** The hex-encoded chained hash of this frame and all preceding frames. */
  readonly hash: string;
  /** The byte offset at which this frame ends within the segment. */
  readonly endBytes: number;
}

const PLAIN = 0;
const ZSTD = 1;
const LEAD_BYTES = 8;
const HASH_BYTES = 32;
const HEAD_BYTES = LEAD_BYTES + HASH_BYTES;
/** The maximum payload size. Even a revision that deletes a million keys must fit in one frame. */
export const PAYLOAD_BYTES_MAX = 1024 * 1024 * 1024;
/** Payloads below this size are not compressed. */
const COMPRESSED_FROM_BYTES = 256;

/** The seed of each segment's hash chain. */
const FIRST_HASH = createHash('sha256').update(SEGMENT_MAGIC).digest();

/** Encodes the frames of one segment in order. */
export interface FrameEncoder {
  /** The first call prepends the segment's magic bytes. */
  encode(kind: FrameKind, payload: Uint8Array): Buffer;
  /** The hex-encoded hash of the last frame. */
  readonly hash: string;
}

export function createFrameEncoder(): FrameEncoder {
  let hash: Buffer = FIRST_HASH;
  let isFirst = true;
  return {
    encode: (kind, payload) => {
      assert(payload.byteLength <= PAYLOAD_BYTES_MAX, `frame too large: ${payload.byteLength} bytes`);
      const { encoding, bytes } = compressed(payload);
      const lead = Buffer.alloc(LEAD_BYTES);
      lead.writeUInt32LE(bytes.byteLength, 0);
      lead.writeUInt8(FRAME_KINDS[kind], 4);
      lead.writeUInt8(encoding, 5);
      hash = nextHash(hash, lead, bytes);
      const magic = isFirst ? [SEGMENT_MAGIC] : [];
      isFirst = false;
      return Buffer.concat([...magic, lead, hash, bytes]);
    },
    get hash() {
      return hash.toString('hex');
    },
  };
}

/**
 * Creates a streaming decoder for one segment. The decoder accepts chunks of any size and yields each frame once it is
 * complete. Do not reuse the decoder after an error.
 * @throws {@link ArchiveError} `corrupt`, or `unsupported` for an unknown frame kind or encoding
 */
export function createFrameDecoder(name: string): (bytes: Uint8Array) => Generator<Frame, void, undefined> {
  let waiting: Buffer[] = [];
  let waitingBytes = 0;
  let endBytes = 0;
  let hash: Buffer = FIRST_HASH;

  /** Returns the next `count` bytes without consuming them, or `null` if too few bytes are buffered. */
  const peek = (count: number): Buffer | null => {
    if (waitingBytes < count) return null;
    const [first] = waiting;
    if (first !== undefined && first.byteLength >= count) return first.subarray(0, count);
    waiting = [Buffer.concat(waiting, waitingBytes)];
    return waiting[0]?.subarray(0, count) ?? null;
  };
  const drop = (count: number): void => {
    const [first = Buffer.alloc(0), ...others] = waiting;
    assert(first.byteLength >= count, 'cannot drop more bytes than the first buffered chunk contains');
    waiting = [first.subarray(count), ...others];
    waitingBytes -= count;
    endBytes += count;
  };
  const next = (): Frame | null => {
    if (endBytes === 0) {
      const magic = peek(SEGMENT_MAGIC.byteLength);
      if (magic === null) return null;
      if (!magic.equals(SEGMENT_MAGIC)) throw damagedAt(name, 0, 'invalid magic bytes');
      drop(SEGMENT_MAGIC.byteLength);
    }
    const head = peek(HEAD_BYTES);
    if (head === null) return null;
    const lengthBytes = head.readUInt32LE(0);
    if (lengthBytes > PAYLOAD_BYTES_MAX) throw damagedAt(name, endBytes, `invalid frame size ${lengthBytes}`);
    const whole = peek(HEAD_BYTES + lengthBytes);
    if (whole === null) return null;
    const payload = whole.subarray(HEAD_BYTES);
    const expected = nextHash(hash, whole.subarray(0, LEAD_BYTES), payload);
    if (!expected.equals(whole.subarray(LEAD_BYTES, HEAD_BYTES))) {
      throw damagedAt(name, endBytes, 'frame hash mismatch');
    }
    const frame = {
      kind: kindOf(name, whole.readUInt8(4)),
      read: readerOf(name, whole.readUInt8(5), payload),
    };
    hash = expected;
    drop(whole.byteLength);
    return { ...frame, hash: hash.toString('hex'), endBytes };
  };

  return function* (bytes) {
    if (bytes.byteLength > 0) {
      waiting.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
      waitingBytes += bytes.byteLength;
    }
    for (let frame = next(); frame !== null; frame = next()) yield frame;
  };
}

function nextHash(before: Uint8Array, lead: Uint8Array, payload: Uint8Array): Buffer {
  return createHash('sha256').update(before).update(lead).update(payload).digest();
}

function compressed(payload: Uint8Array): { encoding: number; bytes: Uint8Array } {
  if (payload.byteLength < COMPRESSED_FROM_BYTES) return { encoding: PLAIN, bytes: payload };
  const bytes = zstdCompressSync(payload);
  return bytes.byteLength < payload.byteLength
    ? { encoding: ZSTD, bytes }
    : { encoding: PLAIN, bytes: payload };
}

function readerOf(name: string, encoding: number, payload: Buffer): Frame['read'] {
  if (encoding === PLAIN) return (parse) => parse(payload);
  if (encoding !== ZSTD) {
    throw new ArchiveError('unsupported', `${name} uses unknown frame encoding ${encoding}`, { hint: NEWER });
  }
  return (parse) => expand(name, payload, PAYLOAD_BYTES_MAX, parse);
}

function kindOf(name: string, code: number): FrameKind {
  for (const [kind, known] of Object.entries(FRAME_KINDS)) if (known === code) return kind as FrameKind;
  throw new ArchiveError('unsupported', `${name} has a frame of unknown kind ${code}`, { hint: NEWER });
}

export const NEWER = 'Use the etcd-mesos release that wrote the archive, or a newer release.';

export function damagedAt(name: string, atBytes: number, what: string): ArchiveError {
  return new ArchiveError('corrupt', `${name} is damaged at byte ${atBytes}: ${what}`);
}
