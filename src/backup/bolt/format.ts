import { BoltError } from './bolt-error.ts';

/*
 * The bbolt file format, version 2. All integers are little-endian. The file is a sequence of pages with this header:
 *
 *     id u64 | flags u16 | count u16 | overflow u32
 *
 * `overflow` is the number of extra pages that the content occupies. Transactions alternate between two meta pages, 0
 * and 1. A meta page points to the root bucket, which holds the top-level buckets. Each bucket is a B+ tree.
 */
export const PAGE_HEADER_BYTES = 16;
/** The size of an element header, which is the same in branch and leaf pages. */
export const ELEMENT_BYTES = 16;
/** A bucket header holds the root page (u64) and the sequence (u64). An inline page may follow the header. */
export const BUCKET_HEADER_BYTES = 16;
export const META_BYTES = 64;
export const META_PAGES = 2;
/** bbolt rejects keys that are empty or longer than this limit. */
export const KEY_BYTES_MAX = 32_768;
/** The supported page sizes in bytes. bbolt uses the page size of the system that created the database. */
export const PAGE_SIZES = [1024, 2048, 4096, 8192, 16_384, 32_768, 65_536] as const;
export const PAGE_FLAG = { branch: 0x01, leaf: 0x02, meta: 0x04, freelist: 0x10 } as const;
/** The flag of a leaf element that holds a bucket. */
export const BUCKET_ELEMENT = 0x01;

const MAGIC = 0xed0cdaed;
const VERSION = 2;
const FNV_OFFSET = 0xcbf29ce484222325n;
const FNV_PRIME = 0x100000001b3n;

/** The state of the file after a transaction. */
export interface Meta {
  readonly pageSizeBytes: number;
  readonly rootPage: number;
  readonly rootSequence: bigint;
  /** The ID of the freelist page. The reader does not use the freelist. */
  readonly freelistPage: bigint;
  /** The highest allocated page ID plus one. */
  readonly highWater: number;
  readonly transaction: bigint;
}

/** Returns `null` if the meta page is incomplete or has the wrong version or checksum. */
export function decodeMeta(page: Buffer): Meta | null {
  if (page.length < PAGE_HEADER_BYTES + META_BYTES) return null;
  const meta = page.subarray(PAGE_HEADER_BYTES, PAGE_HEADER_BYTES + META_BYTES);
  if (meta.readUInt32LE(0) !== MAGIC || meta.readUInt32LE(4) !== VERSION) return null;
  if (fnv64a(meta.subarray(0, 56)) !== meta.readBigUInt64LE(56)) return null;
  const pageSizeBytes = meta.readUInt32LE(8);
  if (!PAGE_SIZES.some((size) => size === pageSizeBytes)) return null;
  return {
    pageSizeBytes,
    rootPage: pageIdAt(meta, 16),
    rootSequence: meta.readBigUInt64LE(24),
    freelistPage: meta.readBigUInt64LE(32),
    highWater: pageIdAt(meta, 40),
    transaction: meta.readBigUInt64LE(48),
  };
}

/** @param index the ID of the meta page, 0 or 1 */
export function encodeMeta(meta: Meta, index: number): Buffer {
  const page = Buffer.alloc(meta.pageSizeBytes);
  writePageHeader(page, { id: index, flags: PAGE_FLAG.meta, count: 0, overflow: 0 });
  const body = page.subarray(PAGE_HEADER_BYTES);
  body.writeUInt32LE(MAGIC, 0);
  body.writeUInt32LE(VERSION, 4);
  body.writeUInt32LE(meta.pageSizeBytes, 8);
  body.writeBigUInt64LE(BigInt(meta.rootPage), 16);
  body.writeBigUInt64LE(meta.rootSequence, 24);
  body.writeBigUInt64LE(meta.freelistPage, 32);
  body.writeBigUInt64LE(BigInt(meta.highWater), 40);
  body.writeBigUInt64LE(meta.transaction, 48);
  body.writeBigUInt64LE(fnv64a(body.subarray(0, 56)), 56);
  return page;
}

export interface PageHeader {
  readonly id: number;
  readonly flags: number;
  readonly count: number;
  /** The number of extra pages that the content occupies after this page. */
  readonly overflow: number;
}

export function readPageHeader(bytes: Buffer, start = 0): PageHeader {
  return {
    id: pageIdAt(bytes, start),
    flags: bytes.readUInt16LE(start + 8),
    count: bytes.readUInt16LE(start + 10),
    overflow: bytes.readUInt32LE(start + 12),
  };
}

/** Names a page for an error message. */
export function nameOf({ id, flags }: PageHeader): string {
  if (id === 0) return 'an inline page';
  return `${flags === PAGE_FLAG.branch ? 'branch' : 'leaf'} page ${id}`;
}

export function writePageHeader(page: Buffer, header: PageHeader): void {
  page.writeBigUInt64LE(BigInt(header.id), 0);
  page.writeUInt16LE(header.flags, 8);
  page.writeUInt16LE(header.count, 10);
  page.writeUInt32LE(header.overflow, 12);
}

/** Reads a page ID. Returns `Infinity` for an implausibly large ID, so that every bounds check fails. */
export function pageIdAt(bytes: Buffer, offset: number): number {
  const high = bytes.readUInt32LE(offset + 4);
  return high >= 2 ** 20 ? Number.POSITIVE_INFINITY : high * 2 ** 32 + bytes.readUInt32LE(offset);
}

/** Formats a bucket name for an error message. */
export const nameText = (name: Uint8Array): string => JSON.stringify(Buffer.from(name).toString('latin1'));

export function corrupt(what: string): BoltError {
  return new BoltError('corrupt', `the database is corrupt: ${what}`, {
    hint: 'Use another copy of the database. Prefer a snapshot, because snapshots include an integrity hash.',
  });
}

function fnv64a(bytes: Uint8Array): bigint {
  let hash = FNV_OFFSET;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * FNV_PRIME);
  return hash;
}
