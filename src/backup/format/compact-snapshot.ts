import { promisify } from 'node:util';
import { constants, zstdCompress, zstdCompressSync, zstdDecompress, zstdDecompressSync } from 'node:zlib';
import { mapAhead } from '../../base/map-ahead.ts';
import { ArchiveError } from '../errors.ts';
import { ContentReader } from '../store/content-reader.ts';
import { decompressFrames } from './zstd-frames.ts';

/*
 * In format 2, a snapshot is stored in zstd's seekable format: one frame for each piece, then a skippable frame that
 * lists them. `zstd -d` reads it like any other file.
 *
 *     table    0x184D2A5E u32 · length u32 · (stored bytes u32 · plain bytes u32)* · pieces u32 · 0 u8 · 0x8F92EAB1 u32
 */

export const PIECE_BYTES = 4 * 1024 * 1024;
/** For less than this, handing the work to another thread is not worth it. */
const THREAD_FROM_BYTES = 256 * 1024;
const WITH_CHECKSUM = { params: { [constants.ZSTD_c_checksumFlag]: 1 }, chunkSize: 1024 * 1024 };

export async function compressPiece(plain: Uint8Array): Promise<Buffer> {
  if (plain.byteLength < THREAD_FROM_BYTES) return zstdCompressSync(plain, WITH_CHECKSUM);
  return await promisify(zstdCompress)(plain, { ...WITH_CHECKSUM, pledgedSrcSize: plain.byteLength });
}

export async function* compressSnapshot(
  content: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const plain = new ContentReader(content);
  const storedSizes: number[] = [];
  let sizeBytes = 0;
  const pieces = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    for (;;) {
      const piece = Buffer.allocUnsafe(PIECE_BYTES);
      const length = await plain.readInto(piece);
      if (length === 0) return;
      sizeBytes += length;
      yield piece.subarray(0, length);
    }
  };
  try {
    for await (const stored of mapAhead(pieces(), PIECES_AHEAD, compressPiece)) {
      storedSizes.push(stored.byteLength);
      yield stored;
    }
    yield tableOf(storedSizes, sizeBytes);
  } finally {
    await plain.close();
  }
}

/** How many pieces are compressed at once. */
const PIECES_AHEAD = 2;

const plainBytesOf = (index: number, sizeBytes: number): number =>
  Math.min(PIECE_BYTES, sizeBytes - index * PIECE_BYTES);

/** @param sizeBytes the size of the snapshot */
export const tableBytesOf = (sizeBytes: number): number => 17 + 8 * Math.ceil(sizeBytes / PIECE_BYTES);

function tableOf(storedSizes: readonly number[], sizeBytes: number): Buffer {
  const table = Buffer.alloc(tableBytesOf(sizeBytes));
  let offset = table.writeUInt32LE(0x184d2a5e, 0);
  offset = table.writeUInt32LE(table.byteLength - 8, offset);
  for (const [index, storedBytes] of storedSizes.entries()) {
    offset = table.writeUInt32LE(storedBytes, offset);
    offset = table.writeUInt32LE(plainBytesOf(index, sizeBytes), offset);
  }
  offset = table.writeUInt32LE(storedSizes.length, offset);
  table.writeUInt32LE(0x8f92eab1, offset + 1);
  return table;
}

export interface Piece {
  readonly offset: number;
  readonly length: number;
  readonly plainBytes: number;
}

/** @throws {@link ArchiveError} `corrupt` unless the table fits both sizes */
export function piecesIn(
  name: string,
  table: Buffer,
  { sizeBytes, storedBytes }: { readonly sizeBytes: number; readonly storedBytes: number },
): readonly Piece[] {
  const pieces: Piece[] = [];
  let offset = 0;
  for (let at = 8; at + 17 <= table.byteLength; at += 8) {
    const length = table.readUInt32LE(at);
    pieces.push({ offset, length, plainBytes: plainBytesOf(pieces.length, sizeBytes) });
    offset += length;
  }
  const lengths = pieces.map(({ length }) => length);
  const fits =
    offset + table.byteLength === storedBytes && lengths.every((length) => length < 2 * PIECE_BYTES);
  if (fits && table.equals(tableOf(lengths, sizeBytes))) return pieces;
  throw new ArchiveError('corrupt', `${name} is damaged: its table of contents does not fit it`);
}

/**
 * @param frames the stored bytes of each piece
 * @throws {@link ArchiveError} `corrupt`
 */
export async function* decompressSnapshot(
  name: string,
  frames: AsyncIterable<Uint8Array>,
  pieces: readonly Piece[],
): AsyncGenerator<Uint8Array, void, undefined> {
  const [first] = pieces;
  if (first !== undefined && pieces.length === 1) {
    for await (const frame of frames) yield await decompressPiece(name, frame, first);
    return;
  }

  const sizeBytes = pieces.reduce((sum, { plainBytes }) => sum + plainBytes, 0);
  let doneBytes = 0;
  const damaged = (cause?: Error): ArchiveError =>
    damageAfter(name, pieces[Math.floor(doneBytes / PIECE_BYTES)]?.offset ?? 0, cause);

  for await (const plain of decompressFrames(frames, damaged)) {
    if (doneBytes + plain.length > sizeBytes) throw damaged();
    doneBytes += plain.length;
    yield plain;
  }
  if (doneBytes < sizeBytes) throw damaged();
}

function damageAfter(name: string, offset: number, cause?: unknown): ArchiveError {
  return new ArchiveError('corrupt', `${name} is damaged after byte ${offset}`, { cause });
}

/** @throws {@link ArchiveError} `corrupt` */
export async function decompressPiece(name: string, stored: Uint8Array, piece: Piece): Promise<Buffer> {
  const { plainBytes, offset } = piece;
  const options = { chunkSize: plainBytes + 64, maxOutputLength: plainBytes };
  let plain: Buffer;
  try {
    plain =
      plainBytes < THREAD_FROM_BYTES
        ? zstdDecompressSync(stored, options)
        : await promisify(zstdDecompress)(stored, options);
  } catch (cause) {
    throw damageAfter(name, offset, cause);
  }
  if (plain.byteLength !== plainBytes) throw damageAfter(name, offset);
  return plain;
}
