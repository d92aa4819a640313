import { access, constants, realpath, stat } from 'node:fs/promises';
import path from 'node:path';

/**
 * Finds a program by its path, or by its name in PATH. Returns the path with symlinks resolved, or `null` if not found.
 * @param mode the required permissions
 */
export async function findExecutable(given: string, mode: number = constants.X_OK): Promise<string | null> {
  const folders = given.includes('/') ? [''] : (process.env['PATH'] ?? '').split(':');
  for (const folder of folders) {
    const candidate = path.resolve(folder, given);
    try {
      await access(candidate, mode);
      if ((await stat(candidate)).isFile()) return await realpath(candidate);
    } catch {
      // Try the next directory.
    }
  }
  return null;
}

/** Returns the error message for a program that {@link findExecutable} did not find. */
export function describeMissing(given: string): string {
  return given.includes('/')
    ? `${given} does not exist or is not executable`
    : `there is no ${given} in PATH`;
}
