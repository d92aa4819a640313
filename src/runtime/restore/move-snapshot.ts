import { link, open, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import type { WorkFile } from '../../backup/restore/work-directory.ts';
import { hasCode } from '../../base/errors.ts';
import { isThere, notWritable, syncNames } from '../machine/local-work-directory.ts';

/** Errors of file systems without hard links: FAT, and some FUSE, NFS and CIFS mounts. */
const NO_LINKS = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK'];

/**
 * Syncs a snapshot to the disk and moves it to its place on the same disk. An empty file there is replaced. Rejects
 * with a `RestoreError` `bad-output` if any other file is there, or no file can be made there.
 */
export async function moveSnapshot(file: WorkFile, target: string): Promise<void> {
  await file.close();
  await renameWithoutLoss(file.path, target);
  await syncNames(path.dirname(target));
}

/** `rename` alone would replace a file with contents. */
async function renameWithoutLoss(source: string, target: string): Promise<void> {
  const directory = path.dirname(target);
  try {
    await link(source, target);
    await rm(source);
    return;
  } catch (cause) {
    if (!hasCode(cause, ...NO_LINKS, 'EEXIST')) throw notWritable(directory, cause);
  }
  let isOurs = false;
  try {
    await (await open(target, 'wx', 0o600)).close();
    isOurs = true;
  } catch (cause) {
    if (!hasCode(cause, 'EEXIST')) throw notWritable(directory, cause);
    // A restore that was killed right here leaves an empty file.
    const found = await stat(target).catch(() => null);
    if (found === null || !found.isFile() || found.size > 0) throw isThere(target);
  }
  try {
    await rename(source, target);
  } catch (cause) {
    if (isOurs) await rm(target, { force: true });
    throw notWritable(directory, cause);
  }
}
