import { randomUUID } from 'node:crypto';
import { constants, copyFile, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileChunks, fingerprint } from '../machine/file-hash.ts';
import { makeDirectory } from '../machine/make-directory.ts';

/*
 * Caches the tarballs that members were launched from. A restarted member needs its original tarball, so the scheduler
 * keeps serving old tarballs. Cache entries are never removed.
 */

export interface CachedTarball {
  /** An absolute path. */
  readonly path: string;
  /** The hash in lower-case hex. Agents verify the hash before they run anything from the tarball. */
  readonly sha256: string;
  readonly sizeBytes: number;
}

/** The maximum number of cached tarballs to serve. The newest tarballs take priority. */
const SERVED_MAX = 64;

/** Lists the cached tarballs, newest first. Skips a tarball if its size differs from the size in the index file. */
export async function listTarballs(cacheDirectory: string): Promise<readonly CachedTarball[]> {
  const names = await readdir(cacheDirectory).catch(() => []);
  const found: (CachedTarball & { readonly modifiedMs: number })[] = [];
  for (const name of names.filter((file) => file.endsWith('.json'))) {
    try {
      const index = JSON.parse(await readFile(path.join(cacheDirectory, name), 'utf8')) as TarballIndex;
      const file = path.join(cacheDirectory, path.basename(index.name));
      const { size, mtimeMs } = await stat(file);
      if (size !== index.sizeBytes || !/^[0-9a-f]{64}$/.test(index.sha256)) continue;
      found.push({ path: file, sha256: index.sha256, sizeBytes: size, modifiedMs: mtimeMs });
    } catch {
      // Skip incomplete or damaged entries.
    }
  }
  return found.toSorted((a, b) => b.modifiedMs - a.modifiedMs).slice(0, SERVED_MAX);
}

/** The contents of the JSON index file that is stored next to each tarball. */
interface TarballIndex {
  readonly name: string;
  readonly sha256: string;
  readonly sizeBytes: number;
}

/** Returns the path of an intact cached copy, which is created if necessary. Rejects with raw system errors. */
export async function cacheTarball(tarball: CachedTarball, cacheDirectory: string): Promise<string> {
  await makeDirectory(cacheDirectory);
  const { sha256, sizeBytes } = tarball;
  const cached = (await listTarballs(cacheDirectory)).find((file) => file.sha256 === sha256);
  if (cached !== undefined && (await fingerprint(fileChunks(cached.path))).sha256 === sha256)
    return cached.path;
  const name = `etcd-mesos-kept-${sha256.slice(0, 16)}`;
  const staging = path.join(cacheDirectory, `staging-${randomUUID()}`);
  const at = (suffix: string): string => path.join(cacheDirectory, `${name}${suffix}`);
  const extension = tarball.path.endsWith('.tar') ? '.tar' : '.tar.gz';
  try {
    await copyFile(tarball.path, staging, constants.COPYFILE_FICLONE);
    await rename(staging, at(extension));
    // The index is written last, so it never describes an incomplete tarball.
    const index: TarballIndex = { name: name + extension, sha256, sizeBytes };
    await writeFile(staging, `${JSON.stringify(index)}\n`);
    await rename(staging, at('.json'));
    return at(extension);
  } finally {
    await rm(staging, { force: true });
  }
}
