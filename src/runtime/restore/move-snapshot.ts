import { link, open, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import type { WorkFile } from '../../backup/restore/work-directory.ts';
import { hasCode } from '../../base/errors.ts';
import {
  alreadyExistsError,
  notWritable,
  syncDirectoryIfSupported,
} from '../machine/local-work-directory.ts';

/** The errors returned by file systems without hard links, such as FAT and some FUSE, NFS and CIFS mounts. */
const NO_LINKS = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK'];

/**
 * Syncs a snapshot and moves it to `target`, which must be on the same file system. If `target` exists, it must be an
 * empty file. Rejects with a `RestoreError` (`bad-output`) if `target` is occupied or cannot be created.
 */
export async function moveSnapshot(file: WorkFile, target: string): Promise<void> {
  await file.close();
  await renameWithoutLoss(file.path, target);
  await syncDirectoryIfSupported(path.dirname(target));
}

/** Like `rename`, but never overwrites a non-empty file. */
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
    // An empty file may be overwritten, because an interrupted restore can leave one behind.
    const found = await stat(target).catch(() => null);
    if (found === null || !found.isFile() || found.size > 0) throw alreadyExistsError(target);
  }
  try {
    await rename(source, target);
  } catch (cause) {
    if (isOurs) await rm(target, { force: true });
    throw notWritable(directory, cause);
  }
}
