import { existsSync } from 'node:fs';
import path from 'node:path';

/** Each task has a new sandbox, so a path below it cannot show that an earlier task has used it. */
export function mayHaveBeenUsed(file: string): boolean {
  const sandbox = process.env['MESOS_SANDBOX'];
  const isInSandbox = Boolean(sandbox) && (!path.isAbsolute(file) || file.startsWith(`${sandbox}/`));
  return isInSandbox || existsSync(file);
}
