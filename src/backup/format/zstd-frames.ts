import { pipeline } from 'node:stream';
import { constants, createZstdDecompress } from 'node:zlib';

/** A frame that asks for a larger window is refused. Ours have at most 4 MiB of content. */
const WINDOW_LOG_MAX = 23;
const OPTIONS = { params: { [constants.ZSTD_d_windowLogMax]: WINDOW_LOG_MAX }, chunkSize: 1024 * 1024 };
const MAGIC = Buffer.from('28b52ffd', 'hex');
/** With its checksum. */
const EMPTY_FRAME_BYTES_MAX = 13;

/**
 * Yields the content of zstd frames, and expands little more than the caller has asked for. The caller must check the
 * size, because not every Node.js notices a frame that is cut off.
 *
 * One stream serves all frames. Only a full garbage collection frees the buffers of a closed one, and those collections
 * would take longer than the decompression.
 * @param frames each as Node.js has compressed it
 * @param damaged makes the error for a frame that zstd refuses
 */
export async function* decompressFrames(
  frames: AsyncIterable<Uint8Array>,
  damaged: (cause: Error) => Error,
): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    // The iteration reports the errors.
    yield* pipeline(frames, apart, createZstdDecompress(OPTIONS), () => undefined);
  } catch (error) {
    const isDamage = error instanceof Error && 'code' in error && /^Z(STD)?_/.test(String(error.code));
    throw isDamage ? damaged(error) : error;
  }
}

/**
 * Node.js appends an empty frame to one that happens to fill its output buffer. It also ends a stream if anything
 * follows a frame in the same write. So such a tail gets a write of its own, which does no harm if it only looks like one.
 */
async function* apart(frames: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const frame of frames) {
    const tail = Buffer.from(frame.subarray(-EMPTY_FRAME_BYTES_MAX));
    const at = tail.lastIndexOf(MAGIC);
    const length = at === -1 ? frame.length : frame.length - tail.length + at;

    yield frame.subarray(0, length);
    if (length < frame.length) yield frame.subarray(length);
  }
}
