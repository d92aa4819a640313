import { randomBytes } from 'node:crypto';
import { open, rm, stat, truncate } from 'node:fs/promises';
import { hasCode } from '../../base/errors.ts';

/** A placeholder file that reserves disk space. The file shrinks to make room for small writes on a full disk. */
export interface DiskReserve {
  /**
   * Calls `write`. If the disk is full, frees part of the reserve and retries until `write` succeeds or the reserve is
   * used up. After a successful write, the reserve is refilled if space allows.
   */
  spend<T>(write: () => Promise<T>): Promise<T>;
  remove(): Promise<void>;
}

/**
 * How much of the reserve file is freed at a time. The steps are small, because other processes may take the freed
 * space.
 */
const PART_BYTES = 64 * 1024;

/** @param path the reserve file, which is created after the first successful write */
export function createDiskReserve(path: string, sizeBytes: number): DiskReserve {
  let isFilled = false;

  /** Shrinks the reserve file. Returns `false` if there is no space left to free. */
  const free = async (): Promise<boolean> => {
    isFilled = false;
    const found = await sizeOf(path);
    if (found === null) return false;
    // If only one part is left, delete the file, which also frees its inode.
    if (found > PART_BYTES) await truncate(path, found - PART_BYTES);
    else await rm(path, { force: true });
    return true;
  };

  const fill = async (): Promise<void> => {
    if (isFilled) return;
    const file = await open(path, 'a', 0o600);
    try {
      for (let size = (await file.stat()).size; size < sizeBytes; size += PART_BYTES) {
        // Write random data, because compressible or sparse data may not actually occupy disk space.
        await file.appendFile(randomBytes(Math.min(PART_BYTES, sizeBytes - size)));
      }
      await file.sync();
      isFilled = true;
    } finally {
      await file.close();
    }
  };

  return {
    spend: async (write) => {
      for (;;) {
        try {
          const result = await write();
          // If the reserve file cannot be refilled now, try again after the next write.
          await fill().catch(() => undefined);
          return result;
        } catch (error) {
          if (!isDiskFull(error) || !(await free())) throw error;
        }
      }
    },
    remove: async () => {
      isFilled = false;
      await rm(path, { force: true });
    },
  };
}

/** An exhausted disk quota or a lack of inodes also counts as a full disk. */
export function isDiskFull(error: unknown): boolean {
  return hasCode(error, 'ENOSPC', 'EDQUOT');
}

async function sizeOf(path: string): Promise<number | null> {
  try {
    return (await stat(path)).size;
  } catch {
    return null;
  }
}
