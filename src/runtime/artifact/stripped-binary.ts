import { stat } from 'node:fs/promises';
import { fileChunks } from '../machine/file-hash.ts';
import type { TarFile } from './tar-stream.ts';

/** The first bytes of a 64-bit little-endian ELF file. */
const MAGIC = Buffer.from('\x7fELF\x02\x01', 'latin1');
const HEADER_BYTES = 64;
/** Offsets in the ELF header, with the names from elf(5). */
const AT = { phoff: 32, shoff: 40, phentsize: 54, phnum: 56, shentsize: 58, shnum: 60 };
/** Offsets in a program header. */
const SEGMENT_AT = { offset: 8, filesz: 32, end: 56 };

/**
 * Returns the size and content of an executable after stripping. Stripping cuts off the symbol tables and debug
 * information at the end of the file. The kernel never loads these parts, and they make up 18 MB of Node.js. Returns
 * `null` if the file has an unexpected layout.
 */
export async function strippedBinary(file: string): Promise<Pick<TarFile, 'sizeBytes' | 'read'> | null> {
  const { size } = await stat(file);
  for await (const head of fileChunks(file)) {
    const sizeBytes = loadedBytes(head, size);
    return sizeBytes === null ? null : { sizeBytes, read: () => readStripped(file, sizeBytes) };
  }
  return null;
}

async function* readStripped(file: string, sizeBytes: number): AsyncGenerator<Buffer> {
  let leftBytes = sizeBytes;
  for await (const chunk of fileChunks(file)) {
    // Remove the references to the section table.
    if (leftBytes === sizeBytes) chunk.fill(0, AT.shoff, AT.shoff + 8).fill(0, AT.shnum, HEADER_BYTES);
    yield chunk.subarray(0, leftBytes);
    leftBytes -= chunk.byteLength;
    if (leftBytes <= 0) return;
  }
}

/** Returns where the last segment ends, or `null` if it is not safe to cut the file there. */
function loadedBytes(head: Buffer, sizeBytes: number): number | null {
  if (head.byteLength < HEADER_BYTES || !head.subarray(0, MAGIC.byteLength).equals(MAGIC)) return null;
  const long = (at: number): number => Number(head.readBigUInt64LE(at));
  const short = (at: number): number => head.readUInt16LE(at);
  // Do not cut a file that has data after the section table, because the program may read that data.
  if (long(AT.shoff) + short(AT.shnum) * short(AT.shentsize) !== sizeBytes) return null;
  const segments = Array.from(
    { length: short(AT.phnum) },
    (_, index) => long(AT.phoff) + index * short(AT.phentsize),
  );
  if (segments.length === 0 || segments.some((at) => at + SEGMENT_AT.end > head.byteLength)) return null;
  return Math.max(...segments.map((at) => long(at + SEGMENT_AT.offset) + long(at + SEGMENT_AT.filesz)));
}
