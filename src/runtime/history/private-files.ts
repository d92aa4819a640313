import { rm } from 'node:fs/promises';
import type { WorkDirectory, WorkFile } from '../../backup/restore/work-directory.ts';
import { withWorkDirectory } from '../machine/local-work-directory.ts';

/** Lends a work directory for decrypted data. Its files have no name, so they vanish even if the command is killed. */
export async function withPrivateFiles<T>(
  parent: string | undefined,
  use: (work: WorkDirectory) => Promise<T>,
): Promise<T> {
  return await withWorkDirectory(parent ?? null, async (directory) => {
    const files: WorkFile[] = [];
    const newFile: WorkDirectory['newFile'] = async (purpose) => {
      const file = await directory.newFile(purpose);
      files.push(file);
      await rm(file.path);
      return file;
    };

    try {
      return await use({ ...directory, newFile });
    } finally {
      for (const file of files) await file.remove();
    }
  });
}
