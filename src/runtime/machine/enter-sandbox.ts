import { existsSync } from 'node:fs';
import { IMAGE_LAYOUT } from '../../protocol/image-layout.ts';

/**
 * Changes to the Mesos sandbox if this process is a task in the container image. Mesos starts such a task in the
 * image's working directory, but the paths of volumes, secrets and fetched files are relative to the sandbox.
 */
export function enterSandbox(): void {
  const sandbox = process.env['MESOS_SANDBOX'];
  if (sandbox === undefined || !existsSync(IMAGE_LAYOUT.entry)) return;
  if (process.cwd() === IMAGE_LAYOUT.workDirectory && existsSync(sandbox)) process.chdir(sandbox);
}
