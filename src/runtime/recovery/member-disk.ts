import { readdir } from 'node:fs/promises';
import path from 'node:path';
import {
  DATABASE_NAME,
  type DiskLog,
  describeLog,
  type MemberFiles,
} from '../../backup/recovery/salvage-plan.ts';
import type { OpenFiles } from '../../backup/wal/reader.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { type LocalFile, openLocalFile } from '../machine/local-file.ts';

/** The absolute paths of a member's data. */
export interface DiskPaths {
  readonly dataDirectory: string;
  /** The value of `--wal-dir`, or `null` if the log is in the data directory. */
  readonly logDirectory: string | null;
}

export const snapDirectoryOf = (disk: DiskPaths): string => path.join(disk.dataDirectory, 'member', 'snap');
export const databaseOf = (disk: DiskPaths): string => path.join(snapDirectoryOf(disk), DATABASE_NAME);
export const walDirectoryOf = (disk: DiskPaths): string =>
  disk.logDirectory ?? path.join(disk.dataDirectory, 'member', 'wal');

/** Finds the end of a stopped member's log. A missing or damaged log is reported in the result. */
export async function readDiskLog(disk: DiskPaths, signal: AbortSignal): Promise<DiskLog> {
  try {
    return await withMemberFiles(disk, async (files) => await describeLog(files, signal));
  } catch (error) {
    if (!hasCode(error, 'EIO')) throw error;
    const damage = `the disk cannot be read: ${describeError(error)}`;
    return { reading: { last: null, damage }, commitIndex: 0n, clusterId: null, memberId: null };
  }
}

/**
 * Opens a member's WAL files and databases read-only, and passes them to `use`. Closes the files afterwards. A missing
 * directory counts as empty.
 */
export async function withMemberFiles<T>(
  disk: DiskPaths,
  use: (files: MemberFiles) => Promise<T>,
): Promise<T> {
  const opened: LocalFile[] = [];
  const openAll = async (directory: string, suffix: string): Promise<OpenFiles> => {
    const names = await readdir(directory).catch((error: unknown) => {
      if (hasCode(error, 'ENOENT', 'ENOTDIR')) return [];
      throw error;
    });
    const files = new Map<string, LocalFile>();
    for (const name of names.filter((each) => each.endsWith(suffix))) {
      const file = await openLocalFile(path.join(directory, name));
      opened.push(file);
      files.set(name, file);
    }
    return files;
  };
  try {
    const wal = await openAll(walDirectoryOf(disk), '.wal');
    return await use({ wal, snap: await openAll(snapDirectoryOf(disk), DATABASE_NAME) });
  } finally {
    await Promise.all(opened.map(async (file) => await file.close()));
  }
}
