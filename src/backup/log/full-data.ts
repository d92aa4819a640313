import { createHash } from 'node:crypto';
import { HASH_BYTES, type Trailer } from '../backend/snapshot-file.ts';
import type { ReadableFile } from '../bolt/file-port.ts';
import { ArchiveError } from '../errors.ts';
import {
  compressSnapshot,
  decompressPiece,
  decompressSnapshot,
  PIECE_BYTES,
  type Piece,
  piecesIn,
  tableBytesOf,
} from '../format/compact-snapshot.ts';
import type { FullDocument } from '../format/documents.ts';
import { ContentReader } from '../store/content-reader.ts';
import { type ArchiveStore, type PutOptions, readRange } from '../store/store-port.ts';

/* Writes and reads the `data` object of a full backup. In format 1, it is not compressed. */

type Stored = Pick<FullDocument, 'sizeBytes' | 'compressed'>;

export const storedBytesOf = ({ sizeBytes, compressed }: Stored): number =>
  compressed?.sizeBytes ?? sizeBytes;

export async function putData(
  { store }: { readonly store: ArchiveStore },
  key: string,
  snapshot: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
  onSent?: PutOptions['onSent'],
): Promise<Pick<Stored, 'compressed'>> {
  const hash = createHash('sha256');
  const hashed = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const part of compressSnapshot(snapshot)) {
      hash.update(part);
      yield part;
    }
  };
  const { sizeBytes } = await store.put(key, hashed(), { ifAbsent: true, signal, onSent });
  return { compressed: { sizeBytes, sha256: hash.digest('hex') } };
}

/** Streams the snapshot. Rejects with an {@link ArchiveError} (`corrupt`) if its compressed form is damaged. */
export async function* readData(
  store: ArchiveStore,
  key: string,
  stored: Stored,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (stored.compressed === undefined) return yield* store.read(key, { signal });
  const pieces = await piecesOf(store, key, stored, signal);
  const content = new ContentReader(store.read(key, { signal }));
  const hash = createHash('sha256');
  const frames = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    for (const piece of pieces) {
      const bytes = await content.read(piece.length);
      hash.update(bytes);
      yield bytes;
    }
  };
  try {
    yield* decompressSnapshot(key, frames(), pieces);
    for await (const part of content.parts()) hash.update(part);
  } finally {
    await content.close();
  }
  if (hash.digest('hex') !== stored.compressed.sha256)
    throw new ArchiveError('corrupt', `${key} has changed since it was stored`);
}

async function piecesOf(
  store: ArchiveStore,
  key: string,
  stored: Stored,
  signal: AbortSignal,
): Promise<readonly Piece[]> {
  const [length, storedBytes] = [tableBytesOf(stored.sizeBytes), storedBytesOf(stored)];
  const table = await readRange(store, key, { offset: Math.max(0, storedBytes - length), length }, signal);
  return piecesIn(key, table, { sizeBytes: stored.sizeBytes, storedBytes });
}

/** A search in the database returns to its first pages, and to the roots of its buckets. */
const PIECES_KEPT = 8;

/** Exposes the database in a snapshot as a file, and reads only the parts that are asked for. */
export function databaseFile(
  store: ArchiveStore,
  key: string,
  stored: Stored,
  signal: AbortSignal,
): ReadableFile {
  const sizeBytes = stored.sizeBytes - HASH_BYTES;
  let pieces: readonly Piece[] | undefined;
  const kept = new Map<number, Buffer>();

  const bytesFrom = async (offset: number, length: number): Promise<Buffer> => {
    if (stored.compressed === undefined) return await readRange(store, key, { offset, length }, signal);
    pieces ??= await piecesOf(store, key, stored, signal);
    const index = Math.floor(offset / PIECE_BYTES);
    const piece = pieces[index];
    if (piece === undefined) return Buffer.alloc(0);
    const plain =
      kept.get(index) ?? (await decompressPiece(key, await readRange(store, key, piece, signal), piece));
    kept.delete(index);
    kept.set(index, plain);
    for (const oldest of [...kept.keys()].slice(0, -PIECES_KEPT)) kept.delete(oldest);
    return plain.subarray(offset % PIECE_BYTES).subarray(0, length);
  };

  return {
    sizeBytes,
    readAt: async (target, offset) => {
      const length = Math.min(target.byteLength, sizeBytes - offset);
      let filled = 0;
      while (filled < length) {
        const bytes = await bytesFrom(offset + filled, length - filled);
        if (bytes.byteLength === 0) break;
        target.set(bytes, filled);
        filled += bytes.byteLength;
      }
      return filled;
    },
  };
}

/** Verifies an etcd snapshot stream, whose last 32 bytes are the SHA-256 of everything before them. */
export interface HashCheck {
  update(part: Uint8Array): void;
  readonly sizeBytes: number;
  trailer(): Trailer;
  /** Throws if the trailing hash does not match. */
  assertSealed(): void;
  /** Returns the hex-encoded hash of the entire stream. */
  sha256(): string;
}

export function createHashCheck(name: string): HashCheck {
  /** The running hash of all bytes before `tail`. */
  const body = createHash('sha256');
  let tail: Uint8Array = new Uint8Array();
  let sizeBytes = 0;
  const trailer = (): Trailer => ({ stored: Buffer.from(tail), found: body.copy().digest() });
  return {
    trailer,
    update: (part) => {
      sizeBytes += part.byteLength;
      if (part.byteLength >= HASH_BYTES) {
        body.update(tail).update(part.subarray(0, part.byteLength - HASH_BYTES));
        tail = Uint8Array.from(part.subarray(part.byteLength - HASH_BYTES));
        return;
      }
      const joined = Buffer.concat([tail, part]);
      const cut = Math.max(0, joined.byteLength - HASH_BYTES);
      body.update(joined.subarray(0, cut));
      tail = joined.subarray(cut);
    },
    get sizeBytes() {
      return sizeBytes;
    },
    assertSealed: () => {
      const { stored, found } = trailer();
      if (found.equals(stored)) return;
      throw new ArchiveError('corrupt', `${name} (${sizeBytes} bytes) does not end with a valid checksum`);
    },
    sha256: () => body.copy().update(tail).digest('hex'),
  };
}
