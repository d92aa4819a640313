import { randomBytes } from 'node:crypto';
import { closeSync, openSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Writes a secret into a file without a name, and returns its descriptor. No path leads to it, so no file API, mount or
 * cleaner finds it, and it is gone with the last process that holds it, even after a SIGKILL.
 * @param directories tried in turn, because any local user can fill a shared one. Throws the error of the last.
 */
export function writeUnnamedFile(content: string, directories: readonly string[]): number {
  let failure: unknown;

  for (const directory of directories) {
    try {
      return writeIn(directory, content);
    } catch (error) {
      failure = error;
    }
  }

  throw failure;
}

function writeIn(directory: string, content: string): number {
  const file: string = join(directory, `etcd-mesos-${randomBytes(16).toString('hex')}`);
  const descriptor: number = openSync(file, 'wx', 0o600);

  try {
    unlinkSync(file);
    writeFileSync(descriptor, content);
    return descriptor;
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}
