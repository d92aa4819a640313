import { stat } from 'node:fs/promises';
import type { Finding } from '../../assessment/problems.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { readArchiveKey } from '../archive/archive-place.ts';
import { sharedRead } from '../machine/shared-read.ts';

/* A follower encrypts with the key that it read at its start. If the file is replaced, that may be the last copy. */

export interface KeyFiles {
  readonly warnings: () => readonly Finding[];
  /** Reads the files again and again, until `signal` aborts. Never rejects. */
  watch(signal: AbortSignal): Promise<void>;
}

interface KeyFile {
  readonly file: string;
  readonly id: string;
  readonly readId: () => Promise<string | null>;
}

const CHECK_MS = 10_000;

export async function openKeyFiles(
  files: readonly (string | null)[],
  clock: Clock,
  log: Pick<Logger, 'warn'>,
): Promise<KeyFiles> {
  const keys: KeyFile[] = [];
  for (const file of new Set(files.filter((one) => one !== null))) {
    const id = await readKeyId(file);
    if (id !== null) keys.push({ file, id, readId: sharedRead(clock, () => readKeyId(file)) });
  }

  const changed = new Map<string, Finding>();
  const check = async ({ file, id, readId }: KeyFile): Promise<void> => {
    if ((await readId().catch(() => null)) === id) {
      changed.delete(file);
      return;
    }

    const message = `the backups are encrypted with key ${id}, which can no longer be read from ${file}`;
    if (!changed.has(file)) log.warn('a key file has changed', { problem: message });
    changed.set(file, { code: 'key-file-changed', message });
  };

  return {
    warnings: () => [...changed.values()],
    async watch(signal) {
      while (!signal.aborted) {
        await Promise.all(keys.map(check));
        await clock.sleep(CHECK_MS, signal);
      }
    },
  };
}

/** Returns `null` for a pipe, which can be read only once. */
async function readKeyId(file: string): Promise<string | null> {
  if (!(await stat(file)).isFile()) return null;

  const key = await readArchiveKey('--archive-key-file', file);
  return key?.id ?? null;
}
