import { lchown, stat } from 'node:fs/promises';
import path from 'node:path';
import { ARCHIVE_KEY } from '../../backup/format/object-keys.ts';
import { hasCode } from '../../base/errors.ts';
import type { FileOwner } from '../restore/output-place.ts';

/* An archive's files are private, so what root writes there must be given to the scheduler's user. */

/**
 * Returns who gets new files, or `null` if they stay with this process.
 * @param models if the directory has no archive yet, the first of these paths that root does not own decides
 */
export async function ownerOfArchive(root: string, models: readonly string[]): Promise<FileOwner | null> {
  if (process.geteuid?.() !== 0) return null;
  const ownerOf = (name: string): Promise<FileOwner | null> => stat(name).catch(() => null);
  const own = await ownerOf(path.join(root, ARCHIVE_KEY));
  const owners = own === null ? await Promise.all(models.map(ownerOf)) : [own];
  return owners.find((owner) => owner !== null && owner.uid !== 0) ?? null;
}

/** Some mounts choose the owner themselves. */
export async function giveTo(owner: FileOwner | null, name: string): Promise<void> {
  if (owner === null) return;
  await lchown(name, owner.uid, owner.gid).catch((error: unknown) => {
    if (!hasCode(error, 'EPERM', 'EINVAL', 'ENOTSUP', 'ENOSYS')) throw error;
  });
}
