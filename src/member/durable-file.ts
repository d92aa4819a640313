import { constants } from 'node:fs';
import { open, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

/** The suffix of temporary files. A crash may leave a partially written temporary file behind. */
export const DRAFT_SUFFIX = '.new';
const FILE_MODE = 0o600;

/**
 * Replaces a file atomically by writing a temporary file and renaming it. Readers see either the old or the new
 * content, even after a crash. The new content is durable when the promise resolves.
 */
export async function replaceFile(
  path: string,
  content: Uint8Array | string,
  draftFlags: 'w' | 'wx' = 'w',
): Promise<void> {
  const draft = path + DRAFT_SUFFIX;
  await writeSynced(draft, draftFlags, content);
  await rename(draft, path);
  await syncDirectory(dirname(path));
}

/** Writes and syncs a file. The caller must also sync the parent directory to make a new file durable. */
export async function writeSynced(
  path: string,
  flags: 'w' | 'wx' | 'a' | 'r+',
  content: Uint8Array | string | AsyncIterable<Uint8Array>,
): Promise<void> {
  const file = await open(path, flags, FILE_MODE);
  try {
    await writeFile(file, content);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Syncs a directory, so that file creations and deletions in it are durable. */
export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
