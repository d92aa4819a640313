import { stat } from 'node:fs/promises';
import type { Finding } from '../../assessment/problems.ts';
import { MINUTE_MS } from '../../base/duration.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { readArchiveKey } from '../archive/archive-place.ts';

/* A follower encrypts with the key that it read at its start. If the file is replaced, that may be the last copy. */

export interface KeyFiles {
  readonly warnings: () => readonly Finding[];
  /** Reads the files again and again, until `signal` aborts. Never rejects. */
  watch(signal: AbortSignal): Promise<void>;
}

interface KeyFile {
  readonly file: string;
  readonly id: string;
  /** Whether the last read that has ended found the key. */
  isSame: boolean;
  /** When the read that is under way began. */
  readingSinceMs: number | null;
}

const CHECK_MS = 10_000;
/** A slow read says nothing about the key. One that takes this long hangs. */
const READ_MS_MAX = 5 * MINUTE_MS;

export async function openKeyFiles(
  files: readonly (string | null)[],
  clock: Clock,
  log: Pick<Logger, 'warn'>,
  readId: (file: string) => Promise<string | null> = readKeyId,
): Promise<KeyFiles> {
  const keys: KeyFile[] = [];
  for (const file of new Set(files.filter((one) => one !== null))) {
    const id = await readId(file);
    if (id !== null) keys.push({ file, id, isSame: true, readingSinceMs: null });
  }

  const note = (key: KeyFile, isSame: boolean): void => {
    if (key.isSame && !isSame) log.warn('a key file has changed', { problem: warningOf(key).message });
    key.isSame = isSame;
  };

  const check = async (key: KeyFile): Promise<void> => {
    // A further read of a file system that hangs would block a further thread.
    if (key.readingSinceMs !== null) {
      if (clock.monotonicMs() - key.readingSinceMs > READ_MS_MAX) note(key, false);
      return;
    }

    key.readingSinceMs = clock.monotonicMs();
    const id = await readId(key.file).catch(() => null);
    key.readingSinceMs = null;
    note(key, id === key.id);
  };

  return {
    warnings: () => keys.filter(({ isSame }) => !isSame).map(warningOf),
    async watch(signal) {
      while (!signal.aborted) {
        for (const key of keys) void check(key);
        await clock.sleep(CHECK_MS, signal);
      }
    },
  };
}

function warningOf({ file, id }: KeyFile): Finding {
  const message = `the backups are encrypted with key ${id}, which can no longer be read from ${file}`;
  return { code: 'key-file-changed', message };
}

/** Returns `null` for a pipe, which can be read only once. */
async function readKeyId(file: string): Promise<string | null> {
  if (!(await stat(file)).isFile()) return null;

  const key = await readArchiveKey('--archive-key-file', file);
  return key?.id ?? null;
}
