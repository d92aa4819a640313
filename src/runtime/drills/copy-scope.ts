import { readFileSync } from 'node:fs';
import { readFile, readlink, stat, utimes, writeFile } from 'node:fs/promises';
import path from 'node:path';

/*
 * A PID means something only in its own PID namespace, until the machine boots again. That is a copy's scope. Another
 * machine or container that shares the directory cannot look up the copy's owner, so it goes by the age of this file.
 */

const SCOPE_FILE = 'scope';
const TOUCH_MS = 5_000;
const ABANDONED_MS = 60_000;

/** Keeps the file fresh until the returned function is called. */
export async function keepScope(directory: string): Promise<() => void> {
  const file = path.join(directory, SCOPE_FILE);
  await writeFile(file, await readOwnScope());

  const touch = (): void => void utimes(file, new Date(), new Date()).catch(() => undefined);
  const timer = setInterval(touch, TOUCH_MS).unref();
  return () => clearInterval(timer);
}

export async function isUsedInOtherScope(directory: string): Promise<boolean> {
  const file = path.join(directory, SCOPE_FILE);
  const found = await Promise.all([readFile(file, 'utf8'), stat(file)]).catch(() => null);
  if (found === null) return false;

  const [scope, { mtimeMs }] = found;
  return scope !== (await readOwnScope()) && Date.now() - mtimeMs < ABANDONED_MS;
}

async function readOwnScope(): Promise<string> {
  const namespace = await readlink('/proc/self/ns/pid').catch(() => '');
  return `${bootId()} ${namespace}`;
}

/** All containers on a machine share it. */
function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
  } catch {
    return '';
  }
}
