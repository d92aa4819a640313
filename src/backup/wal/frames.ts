import { crc32cOfRange } from '../backend/crc32c.ts';
import type { ReadableFile } from '../bolt/file-port.ts';
import { FieldCursor } from './field-cursor.ts';
import { FRAME_HEADER_BYTES, paddingMark, paddingOf, RECORD, WalError, walDamage } from './format.ts';

const CHUNK_BYTES = 1024 * 1024;
/** This limit prevents a huge allocation if a header is damaged. It is far above etcd's request size limit. */
const RECORD_BYTES_MAX = 128 * 1024 * 1024;
/** The maximum size of the fields before a record's data: frame header, type, checksum and data length. */
const PREFIX_BYTES_MAX = FRAME_HEADER_BYTES + 2 + 6 + 5;
/** The unit that a disk writes atomically. */
const SECTOR_BYTES = 512;
const ZEROS = Buffer.alloc(64 * 1024);

/**
 * Receives a verified record, and may reject it with a `WalError`. `data` is valid only during the call.
 * @param chunkOffset the position of `data.bytes` in the file
 */
export type RecordVisitor = (type: number, data: FieldCursor, chunkOffset: number) => void;

/** Where the intact records of a segment end. */
export interface FramesEnd {
  readonly offset: number;
  /** The running checksum, or `null` if no record has been read. */
  readonly crc: number | null;
  /** What is wrong at `offset`, or `null` if only unused space follows. */
  readonly problem: string | null;
  /** Whether the problem looks like an interrupted write. */
  readonly isTorn: boolean;
}

/**
 * Passes a segment's records to `visit`. Stops before the first damaged or incomplete record.
 * @param previousCrc the checksum at the end of the previous segment, or `null` if that segment was not read
 */
export async function readFrames(
  file: ReadableFile,
  previousCrc: number | null,
  visit: RecordVisitor,
  signal: AbortSignal,
): Promise<FramesEnd> {
  let crc = previousCrc;
  let offset = 0;
  let isVerified = false;
  /** Returns the number of bytes that the next chunk needs, or 0 if the records have ended. */
  const visitChunk = (chunk: Buffer): number => {
    const chunkOffset = offset;
    for (let start = 0; ; start = offset - chunkOffset) {
      isVerified = false;
      if (start + FRAME_HEADER_BYTES > chunk.length) return FRAME_HEADER_BYTES;
      const frameBytes = frameBytesAt(chunk, start);
      if (frameBytes === 0 || start + frameBytes > chunk.length) return frameBytes;
      const { type, storedCrc, data } = recordAt(chunk, start);
      if ((type === RECORD.crc) !== (offset === 0)) throw walDamage('a record has the wrong type');
      if (crc32cOfRange(chunk, data.offset, data.end, crc ?? storedCrc) !== storedCrc) {
        throw walDamage('a checksum does not match');
      }
      isVerified = true;
      if (type !== RECORD.crc) visit(type, data, chunkOffset);
      crc = storedCrc;
      offset += frameBytes;
    }
  };
  try {
    let buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, file.sizeBytes));
    for (let needed = FRAME_HEADER_BYTES; needed > 0 && offset + needed <= file.sizeBytes; ) {
      signal.throwIfAborted();
      if (needed > buffer.length) buffer = Buffer.allocUnsafe(needed);
      const count = await file.readAt(buffer, offset);
      if (count < needed) break;
      needed = visitChunk(buffer.subarray(0, count));
    }
    if (await isZeroFrom(file, offset)) return { offset, crc, problem: null, isTorn: false };
    throw walDamage('a record is missing or incomplete');
  } catch (error) {
    if (!(error instanceof WalError)) throw error;
    return { offset, crc, problem: error.message, isTorn: !isVerified && (await isTornAt(file, offset)) };
  }
}

/** Returns the size of a frame with its header and padding, or 0 if the space at `start` is unused. */
function frameBytesAt(bytes: Buffer, start: number): number {
  const recordBytes = bytes.readUInt32LE(start);
  if (recordBytes > RECORD_BYTES_MAX || bytes.readUInt32LE(start + 4) !== paddingMark(recordBytes)) {
    throw walDamage('a frame header is invalid');
  }
  return recordBytes === 0 ? 0 : FRAME_HEADER_BYTES + recordBytes + paddingOf(recordBytes);
}

function recordAt(bytes: Buffer, start: number): { type: number; storedCrc: number; data: FieldCursor } {
  const recordStart = start + FRAME_HEADER_BYTES;
  const data = new FieldCursor(bytes, recordStart, recordStart + bytes.readUInt32LE(start));
  const type = data.integer(1);
  const storedCrc = data.integer(2);
  data.enterLast(3);
  return { type, storedCrc, data };
}

/**
 * Whether the frame looks like an interrupted write: part of it was never written, and no data follows it. etcd itself
 * does not check for later data. It treats a zeroed sector as the end of the log, even if acknowledged entries follow.
 */
async function isTornAt(file: ReadableFile, offset: number): Promise<boolean> {
  const nextSector = offset - (offset % SECTOR_BYTES) + SECTOR_BYTES;
  if (file.sizeBytes < offset + PREFIX_BYTES_MAX) return true;
  if (nextSector < offset + PREFIX_BYTES_MAX && (await isZeroFrom(file, nextSector))) return true;
  const frameBytes = await confirmedFrameBytes(file, offset);
  if (frameBytes === null) return false;
  if (offset + frameBytes > file.sizeBytes) return true;
  if (!(await isZeroFrom(file, offset + frameBytes))) return false;
  const frame = Buffer.alloc(frameBytes);
  await file.readAt(frame, offset);
  for (let start = nextSector - offset; start < frameBytes; start += SECTOR_BYTES) {
    if (isZero(frame.subarray(start, start + SECTOR_BYTES))) return true;
  }
  return false;
}

/** Returns the frame's size, or `null` if the header and the record disagree. A wrong size could hide later records. */
async function confirmedFrameBytes(file: ReadableFile, offset: number): Promise<number | null> {
  const prefix = Buffer.alloc(PREFIX_BYTES_MAX);
  await file.readAt(prefix, offset);
  try {
    recordAt(prefix, 0);
    return frameBytesAt(prefix, 0);
  } catch (error) {
    if (error instanceof WalError) return null;
    throw error;
  }
}

async function isZeroFrom(file: ReadableFile, start: number): Promise<boolean> {
  const buffer = Buffer.allocUnsafe(Math.max(0, Math.min(CHUNK_BYTES, file.sizeBytes - start)));
  for (let offset = start; offset < file.sizeBytes; offset += buffer.length) {
    if (!isZero(buffer.subarray(0, await file.readAt(buffer, offset)))) return false;
  }
  return true;
}

function isZero(bytes: Buffer): boolean {
  for (let start = 0; start < bytes.length; start += ZEROS.length) {
    const part = bytes.subarray(start, start + ZEROS.length);
    if (!part.equals(ZEROS.subarray(0, part.length))) return false;
  }
  return true;
}
