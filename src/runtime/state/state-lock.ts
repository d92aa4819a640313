import { spawn } from 'node:child_process';
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  openSync,
  readFileSync,
  statSync,
  writeSync,
} from 'node:fs';
import { unlink } from 'node:fs/promises';
import { hostname } from 'node:os';
import { option, sentences } from '../../base/message.ts';
import { StateStoreError } from '../../base/ports.ts';

/**
 * Uses flock(2) to ensure that only one scheduler uses a state directory. The kernel releases the lock when the process
 * exits or crashes. The lock works across containers that share the directory. Child processes do not inherit the lock.
 *
 * The lock file identifies the process that holds the lock, so that error messages can name that process.
 */
export interface StateLock {
  release(): Promise<void>;
}

/** The content of the lock file. */
interface LockHolder {
  readonly pid: number;
  readonly host: string;
}

/** The maximum number of lock attempts. A retry is needed if the file is replaced between `open` and `flock`. */
const TRIES_MAX = 5;

/** If another process holds the lock, rejects with a {@link StateStoreError} (`unavailable`) naming that process. */
export async function takeStateLock(path: string): Promise<StateLock> {
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    // Use a raw descriptor, because the garbage collector could close a `FileHandle` and so release the lock.
    const file = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
    try {
      const isLocked = await lockFile(file, path);
      if (!isLocked) throw inUse(path, parseHolder(readFileSync(file, 'utf8')));
      if (isStillAt(path, file)) {
        writeHolder(file);
        return { release: async () => await release(path, file) };
      }
    } catch (error) {
      closeSync(file);
      throw error;
    }
    closeSync(file);
  }
  throw new StateStoreError('unavailable', `another process keeps replacing the lock file ${path}`, {
    hint: 'Several processes are starting with the same state directory. Start only one.',
  });
}

/** The exit code of flock(1) when another process holds the lock. */
const HELD_CODE = 1;

/**
 * Node.js does not expose flock(2), so this function runs the `flock` command on an inherited file descriptor. The lock
 * lasts until the scheduler closes the file.
 */
async function lockFile(file: number, path: string): Promise<boolean> {
  const child = spawn('flock', ['-x', '-n', '3'], { stdio: ['ignore', 'ignore', 'pipe', file] });
  let problem = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    problem += chunk.toString();
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once('error', (cause) => reject(withoutFlock(path, cause)));
    child.once('close', resolve);
  });
  if (code === 0) return true;
  if (code === HELD_CODE && problem === '') return false;
  throw new StateStoreError(
    'unavailable',
    `${path} cannot be locked: ${problem.trim() || `flock exited with code ${code}`}`,
    {
      hint: sentences`Use a ${option('--state-dir')} on a file system that supports locks, or keep the state in ZooKeeper (${option('--zk-framework-persist')}).`,
    },
  );
}

function withoutFlock(path: string, cause: Error): StateStoreError {
  return new StateStoreError(
    'unavailable',
    `${path} cannot be locked because the flock command failed to start`,
    {
      cause,
      hint: 'Install flock. It is part of util-linux and of BusyBox.',
    },
  );
}

/** Whether `path` still refers to the open file. A lock on a file that has since been removed protects nothing. */
function isStillAt(path: string, file: number): boolean {
  const opened = fstatSync(file);
  const named = statSync(path, { throwIfNoEntry: false });
  return named?.ino === opened.ino && named.dev === opened.dev;
}

function writeHolder(file: number): void {
  const holder: LockHolder = { pid: process.pid, host: hostname() };
  try {
    ftruncateSync(file);
    writeSync(file, `${JSON.stringify(holder)}\n`, 0);
  } catch {
    // Ignore write errors, such as a full disk. The lock works even if the file is empty.
  }
}

function parseHolder(text: string): LockHolder | null {
  try {
    const { pid, host } = JSON.parse(text) as Partial<Record<keyof LockHolder, unknown>>;
    return typeof pid === 'number' ? { pid, host: String(host) } : null;
  } catch {
    return null;
  }
}

async function release(path: string, file: number): Promise<void> {
  if (isStillAt(path, file)) await unlink(path).catch(() => undefined);
  closeSync(file);
}

function inUse(path: string, holder: LockHolder | null): StateStoreError {
  const who = holder === null ? 'another process' : `process ${holder.pid} on ${holder.host}`;
  return new StateStoreError('unavailable', `the state directory is in use by ${who} (lock ${path})`, {
    hint: 'Stop that process to release the lock. Do not delete any files.',
  });
}
