import { readdir, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { type BuiltArtifact, buildArtifact } from '../src/runtime/artifact/artifact.ts';

const CACHE = join(import.meta.dirname, '../.cache/tarballs');

/** Returns the member tarball of this build. Packing it is slow, so tests share the file and must not change it. */
export async function builtTarball(): Promise<BuiltArtifact> {
  const tarball = await buildArtifact({ cacheDirectory: CACHE });
  for (const name of await readdir(CACHE)) {
    const isOutdated = name.endsWith('.tar.gz') && name !== basename(tarball.path);
    if (isOutdated) await rm(join(CACHE, name), { force: true });
  }
  return tarball;
}
