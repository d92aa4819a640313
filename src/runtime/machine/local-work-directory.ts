import { randomUUID } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { noRoom, RestoreError } from '../../backup/restore/restore-error.ts';
import type { WorkDirectory } from '../../backup/restore/work-directory.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { syncDirectory } from '../../member/durable-file.ts';
import { createLocalFile } from './local-file.ts';

/**
 * Uses an existing directory for the files of a restore. What cannot be written there rejects with a {@link
 * RestoreError}: `no-room` if the disk is full, else `bad-output`.
 */
export function createWorkDirectory(directory: string): WorkDirectory {
  return {
    newFile: async (purpose) => {
      const name = path.join(directory, `.etcd-mesos-${purpose}-${randomUUID()}`);
      const file = await withRestoreErrors(directory, async () => await createLocalFile(name));
      let isOpen = true;
      return {
        path: name,
        get sizeBytes() {
          return file.sizeBytes;
        },
        readAt: async (target, offset) => await file.readAt(target, offset),
        writeAt: async (bytes, offset) =>
          await withRestoreErrors(directory, async () => await file.writeAt(bytes, offset)),
        close: async () => {
          await withRestoreErrors(directory, async () => await file.sync());
          isOpen = false;
          await file.close();
        },
        remove: async () => {
          if (isOpen) await file.close();
          isOpen = false;
          await rm(name, { force: true });
        },
      };
    },
    withDirectory: async (work) => await withTemporaryDirectory(directory, work),
  };
}

/**
 * Calls `work` with a new work directory, and removes it afterwards.
 * @param parent `null`: the directory of the system for temporary files.
 */
export async function withWorkDirectory<T>(
  parent: string | null,
  work: (directory: WorkDirectory) => Promise<T>,
): Promise<T> {
  return await withTemporaryDirectory(
    parent ?? tmpdir(),
    async (directory) => await work(createWorkDirectory(directory)),
  );
}

async function withTemporaryDirectory<T>(parent: string, work: (path: string) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(path.join(parent, 'etcd-mesos-scratch-')).catch((cause: unknown) => {
    throw notWritable(parent, cause);
  });
  try {
    return await work(directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Syncs the names in a directory to the disk, on file systems that can do that. */
export async function syncNames(directory: string): Promise<void> {
  try {
    await syncDirectory(directory);
  } catch (error) {
    if (!hasCode(error, 'EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EACCES')) throw error;
  }
}

/**
 * Turns the errors of a file system into a {@link RestoreError} that names the directory: `no-room` if its disk is
 * full, `bad-output` if nothing can be written there.
 */
export async function withRestoreErrors<T>(directory: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (hasCode(cause, 'ENOSPC', 'EDQUOT')) throw noRoom(directory, cause);
    if (hasCode(cause, 'EEXIST', 'ENOTEMPTY')) throw isThere(directory);
    throw hasCode(cause, 'EACCES', 'EPERM', 'EROFS', 'ENOENT', 'ENOTDIR', 'EBUSY')
      ? notWritable(directory, cause)
      : cause;
  }
}

export function isThere(name: string): RestoreError {
  return new RestoreError('bad-output', `${name} already exists`, {
    hint: 'Existing data is never overwritten: use another path, or move the data away.',
  });
}

export function notWritable(directory: string, cause: unknown): RestoreError {
  return new RestoreError('bad-output', `cannot write to ${directory}: ${describeError(cause)}`, {
    cause,
    hint: 'Use an existing directory that this user can write to.',
  });
}
