import { randomUUID } from 'node:crypto';
import { type FileHandle, mkdir, open, readdir, readFile, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { hasCode } from '../../base/errors.ts';

/** A directory for the temporary files of one restore. */
export interface ClaimedDirectory {
  readonly path: string;
  /** Removes the directory and its contents. This is idempotent. */
  close(): Promise<void>;
}

/** The name of the heartbeat file. The process that owns the directory updates this file periodically. */
const HEARTBEAT = 'in-use';
const BEAT_MS = 500;
/** If the heartbeat file stays unchanged for this long, the process that owns the directory is considered dead. */
const SILENCE_MS_MAX = 5_000;

/**
 * Creates a directory after removing any leftovers from a killed process. A heartbeat file shows whether the previous
 * owner is still running. This check works across containers and machines, regardless of clock skew. Rejects with a
 * {@link RestoreError} (`bad-output`) if the directory is in use. System errors are passed through.
 * @param name the directory name. Any entry in `parent` that starts with this name is treated as a leftover.
 */
export async function claimDirectory(parent: string, name: string): Promise<ClaimedDirectory> {
  const leftovers = (await readdir(parent)).filter((entry) => entry.startsWith(name));
  await Promise.all(
    leftovers.map(async (entry) => await removeLeftover(path.join(parent, entry), parent, name)),
  );
  const directory = path.join(parent, name);
  await mkdir(directory, { mode: 0o700 });
  let heartbeat: FileHandle;
  try {
    heartbeat = await open(path.join(directory, HEARTBEAT), 'wx', 0o600);
  } catch (error) {
    await rm(directory, { recursive: true, force: true });
    throw error;
  }
  let beats = 0;
  const beat = (): void => {
    beats += 1;
    // Ignore heartbeat write errors. If the disk is full, the restore fails with its own error.
    void heartbeat.write(String(beats % 10), 0).catch(() => undefined);
  };
  beat();
  const timer = setInterval(beat, BEAT_MS).unref();
  let isOpen = true;
  return {
    path: directory,
    close: async () => {
      if (!isOpen) return;
      isOpen = false;
      clearInterval(timer);
      await heartbeat.close();
      await remove(directory, parent, name);
    },
  };
}

async function removeLeftover(directory: string, parent: string, name: string): Promise<void> {
  const read = async (): Promise<string | null> =>
    await readFile(path.join(directory, HEARTBEAT), 'utf8').catch((error: unknown) => {
      if (hasCode(error, 'ENOENT') || hasCode(error, 'ENOTDIR')) return null;
      throw error;
    });
  const before = await read();
  for (let waitedMs = 0; before !== null && waitedMs < SILENCE_MS_MAX; waitedMs += BEAT_MS) {
    await sleep(BEAT_MS);
    if ((await read()) === before) continue;
    throw new RestoreError('bad-output', `another restore is running in ${directory}`, {
      hint: 'Wait for the other restore to finish, or stop it.',
    });
  }
  await remove(directory, parent, name);
}

/** Renames the directory before deleting it, because an orphaned etcdutl may still be writing to the old path. */
async function remove(directory: string, parent: string, name: string): Promise<void> {
  const waste = path.join(parent, `${name}-waste-${randomUUID()}`);
  try {
    await rename(directory, waste);
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return;
    throw error;
  }
  await rm(waste, { recursive: true, force: true, maxRetries: 5 });
}
