import { constants, stat } from 'node:fs/promises';
import path from 'node:path';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';

/** Returns a folder above this path that other users cannot enter, or `null` if there is none. */
export async function findClosedFolder(name: string): Promise<string | null> {
  for (let folder = path.dirname(name); folder !== '/'; folder = path.dirname(folder)) {
    const found = await unlessAbsent(stat(folder));
    if (found !== null && (found.mode & constants.S_IXOTH) === 0) return folder;
  }
  return null;
}
