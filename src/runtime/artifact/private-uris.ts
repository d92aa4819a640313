import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import { replaceFile } from '../../member/durable-file.ts';
import { withoutCredentials } from '../../protocol/uri-credentials.ts';
import { makeDirectory } from '../machine/make-directory.ts';

/*
 * Keeps each `--artifact-uri` that has credentials in a file that only the scheduler's user can read. A member needs
 * its URI until it is updated, and the cluster record must not hold secrets.
 */

const SUFFIX = '.uri';

export interface PrivateUris {
  /** The current URI, if it has credentials, followed by the earlier ones. */
  readonly uris: readonly string[];
  readonly warnings: readonly string[];
}

/** Stores `current` if it has credentials, and returns all stored URIs. Never rejects. Without a directory, nothing is stored. */
export async function keepPrivateUris(
  current: string | null,
  cacheDirectory: string | null,
): Promise<PrivateUris> {
  const earlier = cacheDirectory === null ? [] : await readUris(cacheDirectory);
  if (current === null || withoutCredentials(current) === current) return { uris: earlier, warnings: [] };
  const uris = [current, ...earlier];
  try {
    if (cacheDirectory !== null) await storeUri(current, cacheDirectory);
    return { uris, warnings: [] };
  } catch (error) {
    const warning =
      `the credentials in --artifact-uri could not be stored in ${cacheDirectory}: ${describeError(error)}. ` +
      'If you change that option, update the members soon, because they may be unable to download their old tarball';
    return { uris, warnings: [warning] };
  }
}

/** Skips files that cannot be read. */
async function readUris(cacheDirectory: string): Promise<readonly string[]> {
  const names = (await readdir(cacheDirectory).catch(() => [])).filter((name) => name.endsWith(SUFFIX));
  const uris = await Promise.all(
    names.map(async (name) => await readFile(path.join(cacheDirectory, name), 'utf8').catch(() => '')),
  );
  return uris.filter((uri) => uri !== '');
}

/** New credentials for the same URI replace the old ones. */
async function storeUri(uri: string, cacheDirectory: string): Promise<void> {
  await makeDirectory(cacheDirectory);
  const name = createHash('sha256').update(withoutCredentials(uri)).digest('hex').slice(0, 16) + SUFFIX;
  await replaceFile(path.join(cacheDirectory, name), uri);
}
