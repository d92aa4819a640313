import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { ArchiveError } from '../errors.ts';
import type { Pack } from './object-keys.ts';

/*
 * A pack holds consecutive segments with their bytes unchanged. Its key says which. Integers are little-endian.
 *
 *     index       magic 16 bytes · (length u32 · CRC-32 u32)* · SHA-256 of the key and of all bytes before
 *     segment*
 */
const MAGIC = Buffer.from('etcd-mesos pack1', 'latin1');
const ENTRY_BYTES = 8;
const HASH_BYTES = 32;

/** The most that the segments of a pack add up to. */
export const PACK_BYTES_MAX = 32 * 1024 * 1024;

/** Where a segment lies in its pack. */
export interface PackEntry {
  readonly sequence: number;
  readonly offset: number;
  readonly length: number;
  readonly crc: number;
}

export const indexBytesOf = ({ first, last }: Pack): number =>
  MAGIC.byteLength + (last - first + 1) * ENTRY_BYTES + HASH_BYTES;

const hashOf = (key: string, index: Buffer): Buffer =>
  createHash('sha256').update(key).update(index).digest();

export function encodePack(key: string, segments: readonly Buffer[]): Buffer {
  const entries = Buffer.alloc(segments.length * ENTRY_BYTES);
  for (const [at, segment] of segments.entries())
    entries.writeUInt32LE(crc32(segment), entries.writeUInt32LE(segment.byteLength, at * ENTRY_BYTES));
  const index = Buffer.concat([MAGIC, entries]);
  return Buffer.concat([index, hashOf(key, index), ...segments]);
}

/**
 * @param bytes the beginning of the pack
 * @throws {@link ArchiveError} `corrupt`
 */
export function decodeIndex(pack: Pack, bytes: Buffer): readonly PackEntry[] {
  const start = indexBytesOf(pack);
  const index = bytes.subarray(0, start - HASH_BYTES);
  const damaged = (): ArchiveError => new ArchiveError('corrupt', `${pack.key} is damaged in its index`);
  if (!hashOf(pack.key, index).equals(bytes.subarray(start - HASH_BYTES, start))) throw damaged();
  const entries: PackEntry[] = [];
  for (let [at, offset] = [MAGIC.byteLength, start]; at < index.byteLength; at += ENTRY_BYTES) {
    const length = index.readUInt32LE(at);
    entries.push({ sequence: pack.first + entries.length, offset, length, crc: index.readUInt32LE(at + 4) });
    offset += length;
    if (offset - start > PACK_BYTES_MAX) throw damaged();
  }
  return entries;
}

/**
 * @param bytes a part of the pack, which begins at byte `from`
 * @throws {@link ArchiveError} `corrupt`
 */
export function segmentIn({ key }: Pack, entry: PackEntry, bytes: Buffer, from = 0): Buffer {
  const segment = bytes.subarray(entry.offset - from).subarray(0, entry.length);
  if (segment.byteLength === entry.length && crc32(segment) === entry.crc) return segment;
  throw new ArchiveError('corrupt', `${key} is damaged in segment ${entry.sequence}`);
}
