import { posix } from 'node:path';
import { Header } from 'tar/header';
import { assert } from '../../base/assert.ts';

export interface TarFile {
  readonly path: string;
  readonly isExecutable: boolean;
  readonly sizeBytes: number;
  /** Must yield exactly `sizeBytes` bytes. */
  read(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

const BLOCK_BYTES = 512;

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

function headerOf({ path, isExecutable, sizeBytes }: Omit<TarFile, 'read'>): Buffer {
  const header = new Header({
    path,
    type: path.endsWith('/') ? 'Directory' : 'File',
    mode: isExecutable ? 0o755 : 0o644,
    size: sizeBytes,
    uid: 0,
    gid: 0,
    mtime: new Date(0),
  });

  const block = Buffer.alloc(BLOCK_BYTES);
  const needsExtension = header.encode(block);
  assert(!needsExtension, `the path ${path} does not fit into a tar header`);
  return block;
}
