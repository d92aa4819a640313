import { createHash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { pipeline } from 'node:stream';
import { createGzip } from 'node:zlib';
import { TARBALL_LAYOUT } from '../../protocol/tarball-layout.ts';
import { type Fingerprint, fingerprint } from '../machine/file-hash.ts';
import type { ArtifactContents } from './artifact-contents.ts';
import { type ArtifactManifest, textOf } from './manifest.ts';
import { type TarFile, tarStream } from './tar-stream.ts';

type Chunks = AsyncIterable<Uint8Array>;
type HashedFiles = ArtifactManifest['files'][number][];

export interface Packed extends Fingerprint {
  readonly manifest: ArtifactManifest;
}

/** Higher levels take several times as long and save only 1% of the size. */
export const GZIP_LEVEL = 6;

export async function manifestOf({ versions, files }: ArtifactContents): Promise<ArtifactManifest> {
  const hashed: HashedFiles = [];
  for (const file of files) hashed.push({ path: file.path, ...(await fingerprint(file.read())) });
  return { ...versions, files: hashed };
}

/** Writes an uncompressed tarball. */
export async function packPlain(
  contents: ArtifactContents,
  target: string,
  signal?: AbortSignal,
): Promise<Packed> {
  const { chunks, manifest } = plainTarball(contents);
  return { ...(await writeTarball(chunks, target, signal)), manifest };
}

/** The manifest comes last, so that the files are read only once. It is complete when the chunks have been read. */
export function plainTarball(contents: ArtifactContents): {
  readonly chunks: Chunks;
  readonly manifest: ArtifactManifest;
} {
  const hashed: HashedFiles = [];
  const manifest = { ...contents.versions, files: hashed };
  function* files(): Generator<TarFile> {
    for (const file of contents.files) yield inDirectory({ ...file, read: () => whileHashing(file, hashed) });
    yield inDirectory(fileOf(manifest));
  }
  return { chunks: tarStream(files()), manifest };
}

/** Writes a gzipped tarball. The manifest comes first, so that it can be read without decompressing the rest. */
export async function packCompressed(
  contents: ArtifactContents,
  target: string,
  signal?: AbortSignal,
): Promise<Packed> {
  const manifest = await manifestOf(contents);
  const tar = tarStream([fileOf(manifest), ...contents.files].map(inDirectory));
  return { ...(await writeTarball(compressed(tar), target, signal)), manifest };
}

const inDirectory = (file: TarFile): TarFile => ({
  ...file,
  path: `${TARBALL_LAYOUT.directory}/${file.path}`,
});

function fileOf(manifest: ArtifactManifest): TarFile {
  const text = Buffer.from(textOf(manifest));
  return { path: TARBALL_LAYOUT.manifest, isExecutable: false, sizeBytes: text.length, read: () => [text] };
}

/** Reads the file, and then adds its hash to `hashed`. */
async function* whileHashing(file: TarFile, hashed: HashedFiles): Chunks {
  const hash = createHash('sha256');
  for await (const chunk of file.read()) {
    hash.update(chunk);
    yield chunk;
  }
  hashed.push({ path: file.path, sizeBytes: file.sizeBytes, sha256: hash.digest('hex') });
}

/** The chunks of a tarball share one buffer, so whoever reads ahead needs copies. */
export async function* copiesOf(chunks: Chunks): Chunks {
  for await (const chunk of chunks) yield Buffer.from(chunk);
}

async function* compressed(chunks: Chunks): Chunks {
  // The callback can ignore errors, because `yield*` throws them.
  yield* pipeline(copiesOf(chunks), createGzip({ level: GZIP_LEVEL }), () => undefined);
}

async function writeTarball(
  chunks: Chunks,
  target: string,
  signal: AbortSignal | undefined,
): Promise<Fingerprint> {
  const file = await open(target, 'w');
  try {
    // No fsync is needed. If a power loss damages the tarball, the hash check fails and the tarball is packed again.
    return await fingerprint(whileWriting(chunks, file, signal));
  } finally {
    await file.close();
  }
}

const BATCH_BYTES = 2 * 1024 * 1024;

/** Passes the chunks on. Meanwhile, another thread appends them to the file in batches. */
async function* whileWriting(chunks: Chunks, file: FileHandle, signal: AbortSignal | undefined): Chunks {
  let [batch, spare] = [Buffer.allocUnsafe(BATCH_BYTES), Buffer.allocUnsafe(BATCH_BYTES)];
  let filled = 0;
  let writing = Promise.resolve();
  const startWriting = async (): Promise<void> => {
    await writing;
    writing = file.writeFile(batch.subarray(0, filled));
    // If this write fails, the next `await writing` throws the error.
    writing.catch(() => undefined);
    [batch, spare, filled] = [spare, batch, 0];
  };
  for await (const chunk of chunks) {
    signal?.throwIfAborted();
    if (filled + chunk.byteLength > BATCH_BYTES) await startWriting();
    batch.set(chunk, filled);
    filled += chunk.byteLength;
    yield chunk;
  }
  await startWriting();
  await writing;
}
