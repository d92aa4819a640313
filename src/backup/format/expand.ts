import { constants, zstdDecompressSync } from 'node:zlib';
import { hasCode } from '../../base/errors.ts';
import { ArchiveError } from '../errors.ts';

/** The fields of a batch go on beyond the bytes that are there. */
export class ShortBatchError extends ArchiveError {}

/** Only a huge revision takes more than this. */
const USUAL_BYTES = 32 * 1024 * 1024;
/** A result that fits into one chunk is not copied. */
const CHUNK_BYTES = 10 * 1024 * 1024;

/**
 * Decompresses a frame and parses it. Four bytes of zstd can stand for 128 KiB, so the memory for an unusually large
 * result is granted step by step, and only while its beginning parses.
 * @param parse throws a {@link ShortBatchError} if it needs more bytes
 * @throws {@link ArchiveError} `corrupt`
 */
export function expand<T>(name: string, stored: Buffer, bytesMax: number, parse: (plain: Buffer) => T): T {
  for (let granted = Math.min(USUAL_BYTES, bytesMax); ; granted = Math.min(2 * granted, bytesMax)) {
    const whole = decompress(name, stored, granted);
    if (whole !== null) return parse(whole);
    if (granted === bytesMax) throw undecodable(name);
    let beginning: Buffer | null = null;
    for (let length = stored.byteLength >> 1; beginning === null; length >>= 1)
      beginning = decompress(name, stored.subarray(0, length), granted);
    try {
      parse(beginning);
    } catch (error) {
      if (!(error instanceof ShortBatchError)) throw error;
    }
  }
}

/** Returns `null` if the result is too large. */
function decompress(name: string, stored: Buffer, maxOutputLength: number): Buffer | null {
  const chunkSize = Math.min(CHUNK_BYTES, 64 * (1 + stored.byteLength));
  try {
    return zstdDecompressSync(stored, { finishFlush: constants.ZSTD_e_flush, chunkSize, maxOutputLength });
  } catch (cause) {
    if (hasCode(cause, 'ERR_BUFFER_TOO_LARGE')) return null;
    throw undecodable(name, cause);
  }
}

const undecodable = (name: string, cause?: unknown): ArchiveError =>
  new ArchiveError('corrupt', `${name} has a frame that cannot be decompressed`, { cause });
