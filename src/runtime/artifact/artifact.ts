import { spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { chmod, copyFile, mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { describeError } from '../../base/errors.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import {
  type ArtifactContents,
  ArtifactError,
  type ArtifactManifest,
  type ArtifactParts,
  fingerprint,
  readContents,
} from './artifact-contents.ts';

export { ArtifactError, type ArtifactManifest } from './artifact-contents.ts';

/** A tarball with everything that a member's task needs. */
export interface BuiltArtifact {
  /** The absolute path of the tarball. */
  readonly path: string;
  /** The tarball's hash in lower-case hex. */
  readonly sha256: string;
  readonly sizeBytes: number;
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
  /** Aborts the build and removes its temporary files. */
  readonly signal?: AbortSignal | undefined;
}

/** The top-level directory in the tarball. */
const ARTIFACT_FOLDER = 'etcd-mesos';
const PACK_TIMEOUT_MS = 10 * 60_000;
/** The name prefix of temporary directories. */
const STAGING = 'staging-';
/** The tarball's compression level. Higher levels take several times as long and save only 1% of the size. */
const GZIP_LEVEL = 6;

/**
 * Packs node, etcd-mesos, etcd and etcdctl into `etcd-mesos-<version>-<sha256>.tar.gz`:
 *
 *     etcd-mesos/MANIFEST.json    versions, size and sha256 of every file
 *     etcd-mesos/bin/             node, etcd, etcdctl
 *     etcd-mesos/lib/             etcd-mesos.js and its chunks
 *
 * The build is reproducible, because files are sorted and their timestamps and owners are cleared. A cached tarball is
 * reused if its contents and hash match. Rejects with an {@link ArtifactError} or an `EtcdBinaryError`.
 */
export async function buildArtifact(options: ArtifactOptions): Promise<BuiltArtifact> {
  const { signal } = options;
  const cacheDirectory = path.resolve(options.cacheDirectory);
  await createCache(cacheDirectory);
  await removeLeftovers(cacheDirectory);
  const contents = await readContents(options);
  const manifestText = `${JSON.stringify(contents.manifest, null, 2)}\n`;
  const key = createHash('sha256').update(`${process.versions.zlib} ${GZIP_LEVEL}\n${manifestText}`);
  const indexFile = path.join(cacheDirectory, `${key.digest('hex').slice(0, 16)}.json`);

  const cached = await findCached(indexFile, cacheDirectory, contents.manifest);
  if (cached !== null) return cached;
  const staging = path.join(cacheDirectory, `${STAGING}${randomUUID()}`);
  try {
    await stage(contents, manifestText, path.join(staging, ARTIFACT_FOLDER), signal);
    const packed = await pack(staging, path.join(staging, 'archive'), signal);
    const name = `${ARTIFACT_FOLDER}-${contents.manifest.version}-${packed.sha256.slice(0, 16)}.tar.gz`;
    await rename(path.join(staging, 'archive'), path.join(cacheDirectory, name));
    // Write the cache index last, so that it never points to an incomplete tarball.
    await writeFile(path.join(staging, 'index'), `${JSON.stringify({ name, ...packed })}\n`);
    await rename(path.join(staging, 'index'), indexFile);
    return describe(path.join(cacheDirectory, name), packed, contents.manifest);
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

async function createCache(directory: string): Promise<void> {
  try {
    await makeDirectory(directory);
  } catch (cause) {
    throw new ArtifactError('pack-failed', `cannot create the tarball directory: ${describeError(cause)}`, {
      cause,
      hint: 'The tarball is stored in --state-dir. Use a directory that this user can write to, such as the sandbox.',
    });
  }
}

/** Removes temporary directories left by killed processes. Each can take up a few hundred megabytes. */
async function removeLeftovers(cacheDirectory: string): Promise<void> {
  for (const name of await readdir(cacheDirectory)) {
    const staging = path.join(cacheDirectory, name);
    if (!name.startsWith(STAGING) || Date.now() - (await modifiedMs(staging)) < 2 * PACK_TIMEOUT_MS) continue;
    await rm(staging, { recursive: true, force: true });
  }
}

async function modifiedMs(file: string): Promise<number> {
  // Another process may have removed the file in the meantime.
  return (await stat(file).catch(() => null))?.mtimeMs ?? Date.now();
}

interface Packed {
  readonly sha256: string;
  readonly sizeBytes: number;
}

function describe(file: string, packed: Packed, manifest: ArtifactManifest): BuiltArtifact {
  return {
    path: file,
    sha256: packed.sha256,
    sizeBytes: packed.sizeBytes,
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
    const index = JSON.parse(await readFile(indexFile, 'utf8')) as Packed & { readonly name: string };
    const file = path.join(cacheDirectory, path.basename(index.name));
    const found = await fingerprint(file);
    return found.sha256 === index.sha256 ? describe(file, found, manifest) : null;
  } catch {
    return null;
  }
}

/** Copies the files and verifies the copies' hashes, so that the manifest matches the packed files. */
async function stage(
  contents: ArtifactContents,
  manifestText: string,
  folder: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  for (const file of contents.manifest.files) {
    signal?.throwIfAborted();
    const source = contents.sources.get(file.path) ?? '';
    const target = path.join(folder, file.path);
    await mkdir(path.dirname(target), { recursive: true });
    await copyFile(source, target);
    await chmod(target, file.path.startsWith('bin/') ? 0o755 : 0o644);
    if ((await fingerprint(target)).sha256 !== file.sha256) {
      throw new ArtifactError('changed', `${source} changed while it was being packed`, {
        hint: 'Try again.',
      });
    }
  }
  await writeFile(path.join(folder, 'MANIFEST.json'), manifestText, { mode: 0o644 });
}

async function pack(staging: string, target: string, signal: AbortSignal | undefined): Promise<Packed> {
  const args = [
    ...['--create', '--format=ustar', '--sort=name', '--mtime=@0', '--mode=u=rwX,go=rX'],
    ...['--owner=0', '--group=0', '--numeric-owner', `--directory=${staging}`, ARTIFACT_FOLDER],
  ];
  const tar = spawn('tar', args, {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { PATH: process.env['PATH'] ?? '/usr/bin:/bin', LC_ALL: 'C' },
    timeout: PACK_TIMEOUT_MS,
  });
  let errorText = '';
  tar.stderr.on('data', (chunk: Buffer) => {
    errorText = (errorText + chunk.toString()).slice(-2000);
  });
  const ended = new Promise<void>((resolve, reject) => {
    tar.once('error', reject);
    tar.once('close', (code) =>
      code === 0 ? resolve() : reject(new Error(`tar exited with code ${code}: ${errorText.trim()}`)),
    );
  });
  const hash = createHash('sha256');
  let sizeBytes = 0;
  const measure = new Transform({
    transform(chunk: Buffer, _encoding, done) {
      hash.update(chunk);
      sizeBytes += chunk.byteLength;
      done(null, chunk);
    },
  });
  try {
    const written = pipeline(
      tar.stdout,
      createGzip({ level: GZIP_LEVEL }),
      measure,
      createWriteStream(target, { flush: true }),
      ...(signal === undefined ? [] : [{ signal }]),
    );
    await Promise.all([ended, written]);
  } catch (cause) {
    tar.kill('SIGKILL');
    signal?.throwIfAborted();
    throw new ArtifactError('pack-failed', 'the tarball could not be packed', {
      cause,
      hint: 'Packing requires GNU tar and about 300 MB of free disk space.',
    });
  }
  return { sha256: hash.digest('hex'), sizeBytes };
}
