import { posix } from 'node:path';
import { assert } from '../../base/assert.ts';

export interface TarFile {
  readonly path: string;
  readonly isExecutable: boolean;
  readonly sizeBytes: number;
  /** Must yield exactly `sizeBytes` bytes. */
  read(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

const BLOCK_BYTES = 512;
const NAME_BYTES_MAX = 100;

/** Streams a POSIX ustar archive of the files and their directories. It has no timestamps or owners. */
export async function* tarStream(files: Iterable<TarFile>): AsyncGenerator<Uint8Array> {
  const directories = new Set(['.']);
  function* newParentsOf(path: string): Generator<Uint8Array> {
    const parent = posix.dirname(path);
    if (directories.has(parent)) return;
    directories.add(parent);
    yield* newParentsOf(parent);
    yield headerOf({ path: `${parent}/`, isExecutable: true, sizeBytes: 0 });
  }
  for (const file of files) {
    yield* newParentsOf(file.path);
    yield headerOf(file);
    yield* file.read();
    yield Buffer.alloc((BLOCK_BYTES - (file.sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES);
  }
  yield Buffer.alloc(2 * BLOCK_BYTES);
}

/** The offsets of the header's fields. */
const AT = {
  mode: 100,
  uid: 108,
  gid: 116,
  size: 124,
  mtime: 136,
  checksum: 148,
  type: 156,
  magic: 257,
  version: 263,
};

function headerOf({ path, isExecutable, sizeBytes }: Omit<TarFile, 'read'>): Buffer {
  assert(Buffer.byteLength(path) <= NAME_BYTES_MAX, `the path ${path} is too long for a tar header`);
  const header = Buffer.alloc(BLOCK_BYTES);
  const octal = (value: number, digits: number): string => `${value.toString(8).padStart(digits, '0')}\0`;
  header.write(path);
  header.write(octal(isExecutable ? 0o755 : 0o644, 7), AT.mode);
  header.write(octal(0, 7), AT.uid);
  header.write(octal(0, 7), AT.gid);
  header.write(octal(sizeBytes, 11), AT.size);
  header.write(octal(0, 11), AT.mtime);
  header.write(path.endsWith('/') ? '5' : '0', AT.type);
  header.write('ustar', AT.magic);
  header.write('00', AT.version);
  // The checksum is calculated with its own field set to spaces.
  header.fill(' ', AT.checksum, AT.type);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  header.write(octal(checksum, 6), AT.checksum);
  return header;
}
