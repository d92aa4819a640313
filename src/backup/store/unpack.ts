import {
  crc32,
  createGunzip,
  createInflateRaw,
  createZstdDecompress,
  type Gunzip,
  type InflateRaw,
  type ZstdDecompress,
} from 'node:zlib';
import { describeError, hasCode } from '../../base/errors.ts';
import { ArchiveError } from '../errors.ts';
import { ContentReader } from './content-reader.ts';

type Bytes = AsyncGenerator<Uint8Array, void, undefined>;

const GZIP_MAGIC = '1f8b';
/** A frame, or a skippable frame, with which `pzstd` begins (RFC 8878). */
const ZSTD_MAGIC = /^(28b52ffd|5.2a4d18)$/;
/*
 * The zip format is specified in PKWARE's APPNOTE.TXT, section 4.3. The file may be a download, so it is read from the
 * front, without its central directory.
 */
const ENTRY_MAGIC = '504b0304';
const DESCRIPTOR_MAGIC = '504b0708';
const ENTRY_HEADER_BYTES = 30;
/** A data descriptor has a signature, a checksum, and two sizes of 4 or 8 bytes. */
const DESCRIPTOR_BYTES = { short: 16, long: 24 } as const;
const FLAG = { encrypted: 0x01, hasDescriptor: 0x08 } as const;
const METHOD = { stored: 0, deflated: 8 } as const;
const EMPTY_DEFLATE_BYTES = 2;
const DIRECTORIES_MAX = 64;

/**
 * Yields the content of a gzip or zstd file, or of a zip with one file, and any other file unchanged. Unpacks only as much as
 * the caller reads. Throws an {@link ArchiveError} if the file cannot be unpacked.
 */
export async function* unpacked(file: AsyncIterable<Uint8Array>): Bytes {
  const input = new ContentReader(file);
  try {
    if (await startsWith(input, GZIP_MAGIC)) yield* inflated(input, createGunzip(), 'gzip');
    else if (ZSTD_MAGIC.test((await input.peek(4)).toString('hex'))) yield* zstdFrames(input);
    else if (await startsWith(input, ENTRY_MAGIC)) yield* unzipped(input);
    else yield* input.parts();
  } finally {
    await input.close();
  }
}

async function startsWith(input: ContentReader, magic: string): Promise<boolean> {
  return (await input.peek(magic.length / 2)).toString('hex') === magic;
}

/** Node.js stops after one frame, but the archive's full backups have many. */
async function* zstdFrames(input: ContentReader): Bytes {
  while ((await input.peek(1)).byteLength > 0) yield* inflated(input, createZstdDecompress(), 'zstd');
}

/** Leaves the bytes that follow the compressed data in `input`. */
async function* inflated(
  input: ContentReader,
  inflater: Gunzip | InflateRaw | ZstdDecompress,
  format: string,
): Bytes {
  const feed = async (): Promise<void> => {
    let fedBytes = 0;
    for await (const part of input.parts()) {
      fedBytes += part.length;
      await new Promise((resolve) => inflater.write(part, resolve));
      if (inflater.destroyed && !inflater.readableEnded) return;
      const leftBytes = fedBytes - inflater.bytesWritten;
      if (leftBytes > 0) return input.unread(part.subarray(-leftBytes));
    }
    inflater.end();
  };
  const feeding = feed();
  // An error of the input takes precedence, because the inflater then only reports that it was closed.
  let hasInputFailed = false;
  feeding.catch(() => {
    hasInputFailed = true;
    inflater.destroy();
  });
  try {
    yield* inflater as AsyncIterable<Uint8Array>;
  } catch (error) {
    if (hasCode(error, 'ZSTD_error_frameParameter_windowTooLarge')) {
      throw new ArchiveError(
        'unsupported',
        'the zstd file needs more than 128 MiB of memory; unpack it with `zstd -d --long=31`, and specify the snapshot itself',
      );
    }
    if (!hasInputFailed) throw damaged(format, describeError(error));
  }
  await feeding;
}

interface Entry {
  readonly name: string;
  readonly flags: number;
  readonly method: number;
  /** The checksum and the size are 0 if a data descriptor follows the content. */
  readonly checksum: number;
  readonly packedBytes: number;
}

async function* unzipped(input: ContentReader): Bytes {
  const entry = await nextFile(input);
  if (entry === null) throw unsupported('holds no file');
  const hasDescriptor = (entry.flags & FLAG.hasDescriptor) !== 0;
  let checksum = 0;
  for await (const part of contentOf(input, entry)) {
    checksum = crc32(part, checksum);
    yield part;
  }
  if (checksum !== (hasDescriptor ? await checksumInDescriptor(input) : entry.checksum))
    throw damaged('zip', 'its checksum does not match');
  const other = await nextFile(input);
  // The Finder of macOS appends each file's attributes in a folder of this name.
  if (other !== null && !other.name.startsWith('__MACOSX/'))
    throw unsupported(
      `holds more than one file: ${JSON.stringify(entry.name)}, ${JSON.stringify(other.name)}`,
    );
}

/** Reads the header of the next entry that is not a directory. */
async function nextFile(input: ContentReader): Promise<Entry | null> {
  for (let count = 0; count < DIRECTORIES_MAX && (await startsWith(input, ENTRY_MAGIC)); count += 1) {
    const header = Buffer.from(await input.read(ENTRY_HEADER_BYTES));
    if (header.length < ENTRY_HEADER_BYTES) throw damaged('zip', 'unexpected end of file');
    const name = Buffer.from(await input.read(header.readUInt16LE(26))).toString();
    await input.read(header.readUInt16LE(28));
    const [flags, method] = [header.readUInt16LE(6), header.readUInt16LE(8)];
    if (!name.endsWith('/'))
      return { name, flags, method, checksum: header.readUInt32LE(14), packedBytes: header.readUInt32LE(18) };
    // Some programs compress even the empty content of a directory.
    if (method === METHOD.deflated) await input.read(EMPTY_DEFLATE_BYTES);
    if ((flags & FLAG.hasDescriptor) !== 0) await checksumInDescriptor(input);
  }
  return null;
}

function contentOf(input: ContentReader, { flags, method, packedBytes }: Entry): Bytes {
  if ((flags & FLAG.encrypted) !== 0) throw unsupported('is encrypted');
  if (method === METHOD.deflated) return inflated(input, createInflateRaw(), 'zip');
  // Stored content has no end marker, so its header must have the size.
  if (method === METHOD.stored && packedBytes > 0 && packedBytes < 0xffff_ffff)
    return input.parts(packedBytes);
  throw unsupported('is not compressed with deflate');
}

async function checksumInDescriptor(input: ContentReader): Promise<number> {
  if (!(await startsWith(input, DESCRIPTOR_MAGIC))) input.unread(Buffer.from(DESCRIPTOR_MAGIC, 'hex'));
  const descriptor = await input.peek(DESCRIPTOR_BYTES.long);
  if (descriptor.length < DESCRIPTOR_BYTES.long) throw damaged('zip', 'unexpected end of file');
  // The descriptor does not state its own length, but the record after it begins with these letters.
  const isLong = (await input.peek(DESCRIPTOR_BYTES.long + 2)).toString('latin1').endsWith('PK');
  await input.read(isLong ? DESCRIPTOR_BYTES.long : DESCRIPTOR_BYTES.short);
  return descriptor.readUInt32LE(4);
}

const damaged = (format: string, why: string): ArchiveError =>
  new ArchiveError('corrupt', `the ${format} file is damaged or truncated: ${why}`);

const unsupported = (what: string): ArchiveError =>
  new ArchiveError('unsupported', `the zip file ${what}; unzip it, and specify the snapshot itself`);
