import { execFile } from 'node:child_process';
import { mkdtemp } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';

/** A small file system for testing a disk that is full, out of inodes or read-only. */
export interface SmallDisk {
  readonly path: string;
  /** Makes the file system read-only. Files that are already open remain writable. */
  makeReadOnly(): Promise<void>;
  makeWritable(): Promise<void>;
  close(): Promise<void>;
}

const run = promisify(execFile);

/** @returns `null` if this user may not mount file systems. */
export async function openSmallDisk(
  parent: string,
  { sizeBytes, inodes }: { readonly sizeBytes: number; readonly inodes?: number },
): Promise<SmallDisk | null> {
  if (process.getuid?.() !== 0) return null;
  const directory = await mkdtemp(path.join(parent, 'disk-'));
  const options = `size=${sizeBytes}${inodes === undefined ? '' : `,nr_inodes=${inodes}`}`;
  try {
    await run('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', directory]);
  } catch {
    return null;
  }
  return {
    path: directory,
    // Use a read-only bind mount, because the original cannot be remounted while files are open for writing.
    makeReadOnly: async () => {
      await run('mount', ['--bind', directory, directory]);
      await run('mount', ['-o', 'remount,bind,ro', directory]);
    },
    makeWritable: async () => void (await run('umount', [directory])),
    close: async () => void (await run('umount', ['--lazy', directory])),
  };
}
