import { existsSync } from 'node:fs';
import { IMAGE_LAYOUT } from '../../protocol/image-layout.ts';

/**
 * Sets the working directory to the Mesos sandbox if this process runs as a Mesos task from the container image. Mesos
 * starts such a task in the image's working directory, but the paths of volumes, secrets and fetched files are relative
 * to the sandbox.
 */
export function enterSandbox(): void {
  const sandbox = process.env['MESOS_SANDBOX'];
  if (sandbox === undefined || !existsSync(IMAGE_LAYOUT.entry)) return;
  if (process.cwd() === IMAGE_LAYOUT.workDirectory && existsSync(sandbox)) process.chdir(sandbox);
}
