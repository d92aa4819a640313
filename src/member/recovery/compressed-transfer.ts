import { constants, createZstdCompress, type ZstdCompress } from 'node:zlib';
import { decompressFrames } from '../../backup/format/zstd-frames.ts';
import { ContentReader } from '../../backup/store/content-reader.ts';
import { MembersError } from '../../protocol/members-port.ts';
import { RecentPieces } from './recent-pieces.ts';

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
const LEVEL = { [constants.ZSTD_c_compressionLevel]: 1 };
/** Each write makes one frame, which waits whole in the stream. */
const COMPRESSION = {
  params: LEVEL,
  flush: constants.ZSTD_e_end,
  chunkSize: 128 * 1024,
  readableHighWaterMark: FRAME_BYTES_MAX,
};

/** Compresses the pieces of a data file, and keeps the latest ones while anyone is reading. */
export class PieceCompressor {
  /** Both know a piece by its file and offset. */
  readonly #underWay = new Map<string, Promise<Buffer>>();
  readonly #recent = new RecentPieces();
  /** One stream serves all pieces, because the memory of a closed one is not returned to the system. */
  #zstd: ZstdCompress | null = null;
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
        yield await (this.#recent.get(name) ?? this.#underWay.get(name) ?? this.#share(name, chunk));
      }
    } finally {
      this.#readers -= 1;
      if (this.#readers === 0) this.#release();
    }
  }

  async #share(name: string, chunk: Uint8Array): Promise<Buffer> {
    this.#zstd ??= createZstdCompress(COMPRESSION);
    const compressing = compress(this.#zstd, chunk);
    this.#underWay.set(name, compressing);

    try {
      const piece = await compressing;
      this.#recent.add(name, piece);
      return piece;
    } finally {
      this.#underWay.delete(name);
    }
  }

  #release(): void {
    this.#recent.clear();
    this.#zstd?.close();
    this.#zstd = null;
  }
}

async function compress(zstd: ZstdCompress, chunk: Uint8Array): Promise<Buffer> {
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
  zstd.once('error', reject);
  // The frame is taken in the callback, before that of another reader's chunk can follow it.
  zstd.write(chunk, (error) => (error ? reject(error) : resolve(zstd.read())));

  const frame = await promise;
  zstd.off('error', reject);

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
