import { promisify } from 'node:util';
import { crc32, deflateRaw } from 'node:zlib';

export interface ZipEntry {
  readonly name: string;
  /** Unix permissions, such as 0o755. */
  readonly mode: number;
  readonly content: Buffer;
}

/* The format is specified in PKWARE's APPNOTE.TXT, section 4.3. */
const LOCAL_HEADER = 0x04034b50;
const DIRECTORY_HEADER = 0x02014b50;
const DIRECTORY_END = 0x06054b50;
const FORMAT_VERSION = 20;
/** Readers apply an entry's permissions only if the entry was made on Unix. */
const MADE_ON_UNIX = 0x0300;
const UTF8_NAMES = 0x0800;
const DEFLATE = 8;
const MIDNIGHT = 0;
const JANUARY_1_1980 = 0x21;
const REGULAR_FILE = 0o100000;

/** Builds a zip archive of up to 4 GiB. It has no real timestamps, so the same entries always give the same bytes. */
export async function zipOf(entries: readonly ZipEntry[]): Promise<Buffer> {
  const files: Buffer[] = [];
  const headers: Buffer[] = [];
  let offset = 0;
  for (const { name, mode, content } of entries) {
    const compressed = await promisify(deflateRaw)(content);
    const nameBytes = Buffer.from(name);
    const description = Buffer.concat([
      uint16(FORMAT_VERSION, UTF8_NAMES, DEFLATE, MIDNIGHT, JANUARY_1_1980),
      uint32(crc32(content), compressed.length, content.length),
      uint16(nameBytes.length, 0),
    ]);
    headers.push(
      uint32(DIRECTORY_HEADER),
      uint16(MADE_ON_UNIX | FORMAT_VERSION),
      description,
      // The zeros are the comment length, the disk number, and the internal and MS-DOS attributes.
      uint16(0, 0, 0, 0, REGULAR_FILE | mode),
      uint32(offset),
      nameBytes,
    );
    const file = Buffer.concat([uint32(LOCAL_HEADER), description, nameBytes, compressed]);
    files.push(file);
    offset += file.length;
  }
  const directory = Buffer.concat(headers);
  return Buffer.concat([
    ...files,
    directory,
    uint32(DIRECTORY_END),
    uint16(0, 0, entries.length, entries.length),
    uint32(directory.length, offset),
    uint16(0),
  ]);
}

const uint16 = (...values: readonly number[]): Buffer => littleEndian(2, values);
const uint32 = (...values: readonly number[]): Buffer => littleEndian(4, values);

function littleEndian(widthBytes: number, values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(widthBytes * values.length);
  for (const [index, value] of values.entries()) bytes.writeUIntLE(value, index * widthBytes, widthBytes);
  return bytes;
}
