import { createHash } from 'node:crypto';
import { chmod, chown, lstat, mkdir, open, readdir, realpath, rename, rmdir } from 'node:fs/promises';
import path from 'node:path';
import type { WorkDirectory, WorkFile } from '../../backup/restore/work-directory.ts';
import {
  createWorkDirectory,
  syncDirectoryIfSupported,
  withRestoreErrors,
} from '../machine/local-work-directory.ts';
import { type ClaimedDirectory, claimDirectory } from './claimed-directory.ts';
import { moveSnapshot } from './move-snapshot.ts';
import { chooseOwner, findOwner } from './output-owner.ts';
import { assertEmpty, type FileOwner, type OutputPlace } from './output-place.ts';

/** The destination of a restore that is in progress. */
export interface OpenOutput {
  readonly work: WorkDirectory;
  /** The temporary path where the data directory is created, on the same disk as the destination. */
  readonly newDataDirectory: string;
  /** The directories that need free space: `result` for the restored data, and `work` for temporary files. */
  readonly written: { readonly result: string; readonly work: string };
  /** Notes for the user about who owns the restored files. */
  readonly notes: readonly string[];
  /** Moves a finished snapshot to the destination. */
  keepSnapshot(file: WorkFile): Promise<void>;
  /** Moves the `member` subdirectory from `newDataDirectory` to the destination. */
  keepDataDirectory(): Promise<void>;
  /** Removes the temporary files and any unfinished output. This is idempotent. */
  close(): Promise<void>;
}

const TEMPORARY_NAME = '.etcd-mesos-restore';

/**
 * Prepares the destination of a restore. No data appears there until `keepSnapshot` or `keepDataDirectory` is called. A
 * killed process leaves only temporary files, and the next restore to the same path removes them. Rejects with a
 * `RestoreError`.
 * @param options.workDirectory the directory for temporary files, by default next to the restored data
 */
export async function openOutput(
  place: OutputPlace,
  options: { readonly owner?: string | undefined; readonly workDirectory?: string | undefined },
): Promise<OpenOutput> {
  const isDirectory = place.kind === 'data-directory';
  const isNew = isDirectory && place.found === null;
  const home = isDirectory ? place.path : path.dirname(place.path);
  const { owner: ownerText, workDirectory = home } = options;
  const given = ownerText === undefined ? null : await findOwner(ownerText);
  const claimed: ClaimedDirectory[] = [];
  let isKept = false;
  const close = async (): Promise<void> => {
    for (const directory of claimed) await directory.close();
    // `rmdir` leaves the directory in place if another process has put files in it.
    if (isNew && !isKept) await rmdir(place.path).catch(() => undefined);
  };
  const claim = async (parent: string, name: string): Promise<string> => {
    const directory = await withRestoreErrors(parent, async () => await claimDirectory(parent, name));
    claimed.push(directory);
    return directory.path;
  };
  try {
    if (isNew) {
      await withRestoreErrors(path.dirname(home), async () => await mkdir(home, { mode: 0o700 }));
    }
    // The name must be unique, because concurrent restores may write snapshots to the same directory.
    const uniqueName = `${TEMPORARY_NAME}-${shortHash(place.path)}`;
    const besideResult = await claim(home, isDirectory ? TEMPORARY_NAME : uniqueName);
    const workHome = await withRestoreErrors(workDirectory, async () => await realpath(workDirectory));
    const temporary = workHome === home ? besideResult : await claim(workHome, uniqueName);
    const { owner, notes } = await chooseOwner(place, given, besideResult);
    // Set the owner early, so that an interrupted restore does not leave a directory with the wrong owner.
    if (isNew && owner !== null) await chown(home, owner.uid, owner.gid);
    const work = createWorkDirectory(temporary);
    const results = createWorkDirectory(besideResult);
    const newDataDirectory = path.join(besideResult, 'data');
    return {
      // Write the snapshot to the same disk as its destination, so that a rename can move the file into place.
      work: {
        ...work,
        newFile: async (purpose) => await (purpose === 'result' ? results : work).newFile(purpose),
      },
      newDataDirectory,
      written: { result: home, work: workHome },
      notes,
      keepSnapshot: async (file) => {
        if (place.found !== null) await chmod(file.path, place.found.mode);
        if (owner !== null) await chown(file.path, owner.uid, owner.gid);
        await moveSnapshot(file, place.path);
        isKept = true;
      },
      keepDataDirectory: async () => {
        const member = path.join(newDataDirectory, 'member');
        await withRestoreErrors(home, async () => await finishTree(member, owner));
        await assertEmpty(home);
        if (given !== null) await chown(home, given.uid, given.gid);
        await withRestoreErrors(home, async () => await rename(member, path.join(home, 'member')));
        isKept = true;
        await syncDirectoryIfSupported(home);
        if (isNew) await syncDirectoryIfSupported(path.dirname(home));
      },
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Recursively syncs a file or directory to disk, and changes its owner unless `owner` is `null`. */
async function finishTree(top: string, owner: FileOwner | null): Promise<void> {
  const found = await lstat(top);
  if (found.isDirectory()) {
    for (const name of await readdir(top)) await finishTree(path.join(top, name), owner);
  }
  if (owner !== null && (found.uid !== owner.uid || found.gid !== owner.gid)) {
    await chown(top, owner.uid, owner.gid);
  }
  if (found.isDirectory()) await syncDirectoryIfSupported(top);
  else await syncFile(top);
}

async function syncFile(name: string): Promise<void> {
  const file = await open(name, 'r');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

const shortHash = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 12);
