import { promisify } from 'node:util';
import { constants, zstdCompress } from 'node:zlib';
import { decompressFrames } from '../../backup/format/zstd-frames.ts';
import { ContentReader } from '../../backup/store/content-reader.ts';
import { MembersError } from '../../protocol/members-port.ts';

/*
 * A data file travels as pieces: a length (u32, little-endian), and a zstd frame of that length. Unlike one stream, a
 * piece can be compressed once for all readers. The file's SHA-256 covers the pieces, so they have no checksum.
 */

/** For the headers `accept-encoding` and `content-encoding`. */
export const PIECES_ENCODING = 'zstd-pieces';

const LENGTH_BYTES = 4;
/** A piece holds one chunk of the file, which has at most half of this. */
export const FRAME_BYTES_MAX = 2 * 1024 * 1024;
/** A higher level takes longer than the bytes that it saves need at 1 Gbit/s. */
const COMPRESSION = { params: { [constants.ZSTD_c_compressionLevel]: 1 }, chunkSize: 128 * 1024 };
/** A reader that is further behind another one has its pieces compressed again. The volume has no room for them. */
const SHARED_BYTES_MAX = 48 * 1024 * 1024;

/** Compresses the pieces of a data file, and keeps the latest ones while anyone is reading. */
export class PieceCompressor {
  /** By file and offset, oldest first. */
  readonly #shared = new Map<string, { readonly piece: Promise<Buffer>; sizeBytes: number }>();
  #readers = 0;

  /** @param chunks the same ones for all readers of a file */
  async *piecesOf(
    sha256: string,
    chunks: AsyncIterable<Uint8Array>,
  ): AsyncGenerator<Buffer, void, undefined> {
    let offset = 0;
    this.#readers += 1;

    try {
      for await (const chunk of chunks) {
        const name = `${sha256} ${offset}`;
        offset += chunk.length;
        yield await (this.#shared.get(name)?.piece ?? this.#share(name, chunk));
      }
    } finally {
      this.#readers -= 1;
      if (this.#readers === 0) this.#shared.clear();
    }
  }

  async #share(name: string, chunk: Uint8Array): Promise<Buffer> {
    const entry = { piece: compress(chunk), sizeBytes: 0 };
    this.#shared.set(name, entry);

    const piece = await entry.piece;
    entry.sizeBytes = piece.length;
    this.#forgetOldest();
    return piece;
  }

  #forgetOldest(): void {
    let sharedBytes = [...this.#shared.values()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);

    for (const [name, { sizeBytes }] of this.#shared) {
      if (sharedBytes <= SHARED_BYTES_MAX) return;
      this.#shared.delete(name);
      sharedBytes -= sizeBytes;
    }
  }
}

async function compress(chunk: Uint8Array): Promise<Buffer> {
  const frame = await promisify(zstdCompress)(chunk, { ...COMPRESSION, pledgedSrcSize: chunk.length });
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32LE(frame.length);

  return Buffer.concat([length, frame]);
}

/** Yields the file. The caller must check its size and its hash. */
export function decompressPieces(url: string, body: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const damaged = (cause: Error): Error =>
    new MembersError('malformed', `${url} sent a damaged piece`, { cause });
  return decompressFrames(framesIn(url, body), damaged);
}

async function* framesIn(
  url: string,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const content = new ContentReader(body);
  const read = async (length: number): Promise<Uint8Array> => {
    const bytes = await content.read(length);
    if (bytes.length < length) throw new MembersError('malformed', `${url} sent an incomplete piece`);
    return bytes;
  };

  try {
    while (!(await content.isAtEnd())) {
      const length = Buffer.from(await read(LENGTH_BYTES)).readUInt32LE();
      if (length > FRAME_BYTES_MAX)
        throw new MembersError('malformed', `${url} announced a piece of ${length} bytes`);

      yield await read(length);
    }
  } finally {
    await content.close();
  }
}
