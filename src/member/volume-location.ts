import { constants } from 'node:fs';
import { access, mkdir, readFile, realpath, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { describeError, hasCode } from '../base/errors.ts';
import { VolumeError } from './volume.ts';

/**
 * The information needed to check that a volume will outlive its task. Mesos either links the volume into the sandbox
 * (posix isolation) or mounts it there (linux isolation). If the path is neither a link nor a mount, it is a plain
 * directory and will be deleted with the sandbox.
 */
export interface VolumeLocation {
  /** The absolute path of the task's sandbox. */
  readonly sandbox: string;
  /** If set to `sandbox`, the data is stored in a plain directory that the supervisor creates in the sandbox. */
  readonly storage: 'persistent' | 'sandbox';
  /** Lists the mount points. By default, they are read from `/proc`. */
  readonly mountPoints?: () => Promise<ReadonlySet<string>>;
}

/**
 * Returns the real path of the volume. Rejects with a {@link VolumeError}. The code is `missing` if the volume does not
 * exist. It is `io` if permission is denied, or if the disk or network file system is failing.
 * @param location `null` to skip the check that the path is a persistent volume.
 */
export async function locateVolume(path: string, location: VolumeLocation | null): Promise<string> {
  const hint = 'The task was started without its volume, or the volume’s disk is not mounted.';
  let real: string;
  try {
    if (location?.storage === 'sandbox') await mkdir(path, { recursive: true, mode: 0o700 });
    real = await realpath(path);
    if (!(await stat(real)).isDirectory())
      throw new VolumeError('missing', `${path} is not a directory`, { hint });
    await access(real, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (cause) {
    if (cause instanceof VolumeError) throw cause;
    if (hasCode(cause, 'ENOENT', 'ENOTDIR')) {
      throw new VolumeError('missing', `the volume was not found at ${path}`, { cause, hint });
    }
    throw new VolumeError('io', `the volume at ${path} cannot be used: ${describeError(cause)}`, {
      cause,
      hint: 'The user that runs the members needs read and write access to the volume.',
    });
  }
  if (location?.storage === 'persistent' && (await endsWithTask(real, path, location))) {
    throw new VolumeError('missing', `${path} is a plain sandbox directory, not a volume`, {
      hint: 'The agent did not mount the volume. Pod tasks need the volume/sandbox_path or filesystem/linux isolator.',
    });
  }
  return real;
}

async function endsWithTask(real: string, path: string, location: VolumeLocation): Promise<boolean> {
  const root = executorSandbox(await realpath(location.sandbox));
  if (real !== root && !real.startsWith(`${root}/`)) return false;
  const mounts = await (location.mountPoints ?? readMountPoints)();
  return !mounts.has(real) && !mounts.has(resolve(location.sandbox, path));
}

/** Returns the executor's sandbox. In a Mesos pod, it contains the task's sandbox, and the two are deleted together. */
function executorSandbox(sandbox: string): string {
  return /^.*\/executors\/[^/]+\/runs\/[^/]+(?=\/|$)/.exec(sandbox)?.[0] ?? sandbox;
}

/** Reads the mount points from the fifth field of each mountinfo line. Whitespace is octal-escaped in that field. */
async function readMountPoints(): Promise<ReadonlySet<string>> {
  const text = await readFile(join('/proc', 'self', 'mountinfo'), 'utf8');
  return new Set(
    text.split('\n').flatMap((line) => {
      const point = line.split(' ')[4];
      return point === undefined
        ? []
        : [
            point.replace(/\\([0-7]{3})/g, (_, octal: string) =>
              String.fromCharCode(Number.parseInt(octal, 8)),
            ),
          ];
    }),
  );
}
