import { hash, randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import { type Fingerprint, fileChunks, fingerprint } from '../machine/file-hash.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { ArtifactError, type ArtifactParts, readContents } from './artifact-contents.ts';
import { type ArtifactManifest, filesSha256Of, textOf } from './manifest.ts';
import { copiesOf, GZIP_LEVEL, manifestOf, packCompressed, packPlain, plainTarball } from './pack.ts';

/** A tarball with everything that a member's task needs. */
export interface BuiltArtifact {
  /** The absolute path of the tarball. */
  readonly path: string;
  /** The tarball's hash in lower-case hex. */
  readonly sha256: string;
  readonly sizeBytes: number;
  /** See `ArtifactPin.filesSha256`. */
  readonly filesSha256: string;
  /** For example, `3.6.12`. */
  readonly etcdVersion: string;
  /** For example, `v24.21.0`. */
  readonly nodeVersion: string;
  /** The etcd-mesos version. */
  readonly version: string;
  readonly build: string;
}

export interface ArtifactOptions extends ArtifactParts {
  /** The directory for built tarballs, created if missing. Old tarballs are kept because members may still use them. */
  readonly cacheDirectory: string;
  /**
   * Whether to compress the tarball. It shrinks to a third of its size, but packing and unpacking take seconds longer.
   * Default: false.
   */
  readonly isCompressed?: boolean;
  /** Aborts the build and removes its temporary files. */
  readonly signal?: AbortSignal | undefined;
}

/** A temporary directory older than this is assumed to be left over from a killed process. */
const LEFTOVER_MS = 20 * 60_000;
/** The name prefix of temporary directories. */
const STAGING = 'staging-';

/**
 * Packs node, etcd-mesos, etcd and etcdctl into `etcd-mesos-<version>-<sha256>.tar` or `.tar.gz`:
 *
 *     etcd-mesos/MANIFEST.json    versions, size and sha256 of every file
 *     etcd-mesos/bin/             node, etcd, etcdctl, seccomp-shim
 *     etcd-mesos/lib/             etcd-mesos.js and its chunks
 *
 * The build is reproducible, because files are sorted and their timestamps and owners are cleared. A cached tarball is
 * reused if it contains the same files and its hash is still correct. Rejects with an {@link ArtifactError} or an
 * `EtcdBinaryError`.
 */
export async function buildArtifact(options: ArtifactOptions): Promise<BuiltArtifact> {
  const { signal, isCompressed = false } = options;
  const cacheDirectory = path.resolve(options.cacheDirectory);
  await createCache(cacheDirectory);
  await removeLeftovers(cacheDirectory);
  const contents = await readContents(options);
  const format = isCompressed ? `${process.versions.zlib} ${GZIP_LEVEL}` : 'tar';
  const indexFileOf = (manifest: ArtifactManifest): string =>
    path.join(cacheDirectory, `${hash('sha256', `${format}\n${textOf(manifest)}`).slice(0, 16)}.json`);
  if ((await readdir(cacheDirectory)).length > 0) {
    const manifest = await manifestOf(contents);
    const cached = await findCached(indexFileOf(manifest), cacheDirectory, manifest);
    if (cached !== null) return cached;
  }
  const staging = path.join(cacheDirectory, `${STAGING}${randomUUID()}`);
  try {
    await mkdir(staging);
    const pack = isCompressed ? packCompressed : packPlain;
    const { manifest, ...packed } = await pack(contents, path.join(staging, 'archive'), signal);
    const name = nameOf(manifest, packed) + (isCompressed ? '.gz' : '');
    await rename(path.join(staging, 'archive'), path.join(cacheDirectory, name));
    // Write the cache index last, so that it never points to an incomplete tarball.
    await writeFile(path.join(staging, 'index'), `${JSON.stringify({ name, ...packed })}\n`);
    await rename(path.join(staging, 'index'), indexFileOf(manifest));
    return describe(path.join(cacheDirectory, name), packed, manifest);
  } catch (cause) {
    signal?.throwIfAborted();
    if (cause instanceof ArtifactError) throw cause;
    throw new ArtifactError('pack-failed', 'the tarball could not be packed', {
      cause,
      hint: `Packing requires about 200 MB of free space in ${cacheDirectory}.`,
    });
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

const nameOf = ({ version }: ArtifactManifest, { sha256 }: Fingerprint): string =>
  `etcd-mesos-${version}-${sha256.slice(0, 16)}.tar`;

/** Like {@link buildArtifact}, but writes nothing: `path` is only a name, and each `open` packs the same bytes again. */
export async function streamedArtifact(
  parts: ArtifactParts,
): Promise<BuiltArtifact & { readonly open: () => ReadableStream<Uint8Array> }> {
  const contents = await readContents(parts);
  const { chunks, manifest } = plainTarball(contents);
  const packed = await fingerprint(chunks);
  const open = (): ReadableStream<Uint8Array> => ReadableStream.from(copiesOf(plainTarball(contents).chunks));
  return { ...describe(nameOf(manifest, packed), packed, manifest), open };
}

async function createCache(directory: string): Promise<void> {
  try {
    await makeDirectory(directory);
  } catch (cause) {
    throw new ArtifactError('pack-failed', `cannot create the tarball directory: ${describeError(cause)}`, {
      cause,
      hint: sentences`The tarball is stored in ${option('--state-dir')}. Use a directory that this user can write to, such as the sandbox.`,
    });
  }
}

/** Removes temporary directories left by killed processes. Each can take up a few hundred megabytes. */
async function removeLeftovers(cacheDirectory: string): Promise<void> {
  for (const name of await readdir(cacheDirectory)) {
    const staging = path.join(cacheDirectory, name);
    if (!name.startsWith(STAGING) || Date.now() - (await modifiedMs(staging)) < LEFTOVER_MS) continue;
    await rm(staging, { recursive: true, force: true });
  }
}

async function modifiedMs(file: string): Promise<number> {
  // Another process may have removed the file in the meantime.
  return (await stat(file).catch(() => null))?.mtimeMs ?? Date.now();
}

function describe(file: string, packed: Fingerprint, manifest: ArtifactManifest): BuiltArtifact {
  return {
    path: file,
    sha256: packed.sha256,
    sizeBytes: packed.sizeBytes,
    filesSha256: filesSha256Of(textOf(manifest)),
    etcdVersion: manifest.etcd,
    nodeVersion: manifest.node,
    version: manifest.version,
    build: manifest.build,
  };
}

/** Returns `null` if the tarball is missing or damaged. */
async function findCached(
  indexFile: string,
  cacheDirectory: string,
  manifest: ArtifactManifest,
): Promise<BuiltArtifact | null> {
  try {
    const index = JSON.parse(await readFile(indexFile, 'utf8')) as Fingerprint & { readonly name: string };
    const file = path.join(cacheDirectory, path.basename(index.name));
    const found = await fingerprint(fileChunks(file));
    return found.sha256 === index.sha256 ? describe(file, found, manifest) : null;
  } catch {
    return null;
  }
}
