import { existsSync } from 'node:fs';
import { IMAGE_LAYOUT } from '../../protocol/image-layout.ts';

/**
 * Sets the working directory to the Mesos sandbox if this process runs as a Mesos task from the container image. Mesos
 * starts such a task in the image's working directory, but the paths of volumes, secrets and fetched files are relative
 * to the sandbox. In any other directory, only a supervisor moves, because a user may have chosen that directory.
 */
export function enterSandbox(): void {
  const sandbox = process.env['MESOS_SANDBOX'];
  if (sandbox === undefined || !existsSync(IMAGE_LAYOUT.entry)) return;
  const isMisplaced = process.cwd() === IMAGE_LAYOUT.workDirectory || process.argv[2] === 'run-member';
  if (isMisplaced && existsSync(sandbox)) process.chdir(sandbox);
}
