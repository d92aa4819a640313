import { existsSync } from 'node:fs';
import { access, chmod, constants, lstat, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import { ownerOf, writeOwner } from '../../local/containers/process-table.ts';
import { freeBytesAt, sizeText } from '../machine/free-space.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { LocalTrialError } from './local-trial-error.ts';

/** The disk space that an empty member needs. etcd preallocates two WAL files of 64 MB each. */
const MEMBER_BYTES = 150 * 1024 ** 2;
/** This file identifies the process that is using the directory. */
const OWNER_FILE = 'trial.json';
export const KEYS_FOLDER = 'keys';

/** The working directory of a trial cluster, for exclusive use by this process. */
export interface TrialDirectory {
  readonly path: string;
  /** The path of the scheduler's config file. */
  readonly configFile: string;
  readonly stateDir: string;
  /** Only this user can enter these two. The executors' sockets in `mesos` start any command. */
  readonly keys: string;
  readonly mesos: string;
  readonly isTemporary: boolean;
  /** Releases the directory, and removes it if it is temporary. */
  release(): Promise<void>;
}

/**
 * Opens the working directory of a trial cluster. Rejects with a {@link LocalTrialError} if the directory is unusable.
 * @param options.directory the directory to use, or `null` to create a temporary directory
 * @param options.keep whether to keep a temporary directory after it is released
 */
export async function openTrialDirectory(options: {
  readonly directory: string | null;
  readonly keep: boolean;
  readonly members: number;
}): Promise<TrialDirectory> {
  const { directory, firstMade } = await findDirectory(options.directory);
  const configFile = path.join(directory, 'scheduler.json');
  const owner = path.join(directory, OWNER_FILE);
  const keys = path.join(directory, KEYS_FOLDER);
  const mesos = path.join(directory, 'mesos');
  try {
    // Skip the free space check when reusing a directory, because the members' files already exist.
    if (!existsSync(configFile)) await assertRoomFor(options.members, directory);
    assertUnused(owner, directory);
    for (const folder of [keys, mesos]) await makePrivate(folder);
  } catch (error) {
    if (firstMade !== null) await removeTree(firstMade);
    throw error;
  }
  writeOwner(owner);
  const isTemporary = options.directory === null && !options.keep;
  return {
    path: directory,
    configFile,
    stateDir: path.join(directory, 'state'),
    keys,
    mesos,
    isTemporary,
    release: async () => {
      if (isTemporary) await removeTree(directory);
      else await rm(owner, { force: true });
    },
  };
}

/** Creates the working directory if needed. `firstMade` is the topmost directory that was created, if any. */
async function findDirectory(
  directory: string | null,
): Promise<{ readonly directory: string; readonly firstMade: string | null }> {
  try {
    if (directory === null) {
      const made = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-local-'));
      return { directory: made, firstMade: made };
    }
    const firstMade = (await makeDirectory(directory)) ?? null;
    await access(directory, constants.W_OK);
    return { directory: path.resolve(directory), firstMade };
  } catch (cause) {
    const place = directory === null ? 'the temporary directory' : `--dir ${directory}`;
    throw new LocalTrialError('directory-unusable', `${place} cannot be used: ${describeError(cause)}`, {
      cause,
      hint: 'Set --dir to a directory that this user can write to or create.',
    });
  }
}

/** Another user may have prepared the folder, if `--dir` is in a place such as /tmp. */
async function makePrivate(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 });

  if ((await lstat(folder)).uid !== process.getuid?.()) {
    throw new LocalTrialError('directory-unusable', `${folder} belongs to another user`, {
      hint: 'Run the trial as that user, or set --dir to another directory.',
    });
  }

  await chmod(folder, 0o700);
}

function assertUnused(ownerFile: string, directory: string): void {
  const owner = ownerOf(ownerFile);
  if (owner === null) return;
  const message = `a local cluster is already running in ${directory} (pid ${owner.pid})`;
  throw new LocalTrialError('directory-in-use', message, {
    hint: 'Stop that cluster, or set --dir to another directory.',
  });
}

async function assertRoomFor(members: number, directory: string): Promise<void> {
  const [free, needed] = [await freeBytesAt(directory), members * MEMBER_BYTES];
  if (free >= needed) return;
  throw new LocalTrialError(
    'no-room',
    `the disk containing ${directory} has ${sizeText(free)} free, but ${members} etcd members need ${sizeText(needed)}`,
    { hint: 'Free some space, or set --dir to a directory on another disk.' },
  );
}

/** Removes a directory. Retries on failure, because exiting processes may still be writing logs there. */
async function removeTree(directory: string): Promise<void> {
  await rm(directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
}
