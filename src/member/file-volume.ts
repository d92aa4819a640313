import { mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { describeError, hasCode } from '../base/errors.ts';
import { logPosition, slotName } from '../protocol/identifiers.ts';
import { TARBALL_LAYOUT } from '../protocol/tarball-layout.ts';
import { DRAFT_SUFFIX, replaceFile, syncDirectory } from './durable-file.ts';
import {
  fenceSchema,
  identitySchema,
  type MemberVolume,
  type StoredIdentity,
  VolumeError,
} from './volume.ts';
import { locateVolume, type VolumeLocation } from './volume-location.ts';

/** The size above which a volume's metadata file counts as corrupt. Valid files have a few hundred bytes. */
const FILE_BYTES_MAX = 16 * 1024;

const ownerSchema = z.strictObject({
  volumeId: z.string(),
  cluster: z.string(),
  slot: slotName,
  /** The ID of the member's WAL volume. Set only in the data volume's metadata. */
  walVolumeId: z.string().optional(),
  /** The ID of the member's data volume. Set only in the WAL volume's metadata. */
  dataVolumeId: z.string().optional(),
});
type StoredOwner = z.infer<typeof ownerSchema>;
const logSchema = z.strictObject({ attempt: z.number().int().min(1), token: z.string().min(1) });

/**
 * Implements a member's volume on a file system. Each metadata file holds one line of JSON and is replaced atomically,
 * so a crash leaves either the old or the new content. Reads reject incomplete files.
 * @param path the absolute path at which Mesos mounts or links the volume into the sandbox.
 */
export function createFileVolume(path: string, options: FileVolumeOptions = {}): MemberVolume {
  const { walPath = null, location = null } = options;
  let root = path;
  let walRoot = walPath;
  const directoryOf = (epoch: number) => join(root, `epoch-${epoch}`);
  const dataOf = (epoch: number) => join(directoryOf(epoch), 'data');
  const identityOf = (epoch: number) => join(directoryOf(epoch), 'identity.json');
  const readIdentityOf = async (epoch: number) => await readJson(identityOf(epoch), identitySchema);
  const createLog = async ({ epoch, attempt, token }: StoredIdentity): Promise<void> => {
    if (walRoot === null) return;
    const directory = logHome(walRoot, epoch);
    await emptyDirectory(directory);
    await writeJson(directory, 'log.json', logSchema.parse({ attempt, token }));
    await syncDirectory(walRoot);
  };
  return {
    open: async ({ volumeId, walVolumeId, cluster, slot }) => {
      root = await locateVolume(path, location);
      // Write the WAL volume's `volume.json` first, because the data volume's metadata refers to the WAL volume.
      if (walPath !== null && walVolumeId !== null) {
        walRoot = await locateVolume(walPath, location);
        await claim(walRoot, { volumeId: walVolumeId, cluster, slot, dataVolumeId: volumeId });
      }
      await claim(root, { volumeId, cluster, slot, ...(walVolumeId === null ? {} : { walVolumeId }) });
    },
    readFence: async () => await readJson(join(root, 'fence.json'), fenceSchema),
    writeFence: async (fence) => await writeJson(root, 'fence.json', fenceSchema.parse(fence)),
    readIdentity: async () => {
      for (const epoch of await epochsIn(root)) {
        const identity = await readIdentityOf(epoch);
        if (identity === null) continue;
        if (identity.epoch === epoch) return identity;
        throw new VolumeError('corrupt', `${identityOf(epoch)} refers to epoch ${identity.epoch}`);
      }
      return null;
    },
    createData: async (identity) => {
      const directory = directoryOf(identity.epoch);
      await io(directory, async () => {
        // Remove the identity file first, so that leftover data is ignored if this operation is interrupted.
        await rm(identityOf(identity.epoch), { force: true });
        if (await exists(directory)) await syncDirectory(directory);
        await createLog(identity);
        await emptyDirectory(directory);
        await mkdir(dataOf(identity.epoch), { mode: 0o700 });
        await syncDirectory(directory);
        await syncDirectory(root);
      });
      await writeIdentity(directory, identity);
    },
    writeIdentity: async (identity) => await writeIdentity(directoryOf(identity.epoch), identity),
    readFloor: async (epoch) => await readJson(join(directoryOf(epoch), 'floor.json'), logPosition),
    writeFloor: async (epoch, floor) =>
      await writeJson(directoryOf(epoch), 'floor.json', logPosition.parse(floor)),
    dataState: async (epoch) =>
      await io(dataOf(epoch), async () => {
        if (!(await exists(dataOf(epoch)))) return 'absent';
        if (walRoot === null)
          return (await holdsLog(join(dataOf(epoch), 'member', 'wal'))) ? 'present' : 'empty';
        if (!(await isLogOf(walRoot, epoch, await readIdentityOf(epoch)))) return 'absent';
        return (await holdsLog(logOf(walRoot, epoch))) ? 'present' : 'empty';
      }),
    dataDirectory: (epoch) => dataOf(epoch),
    logDirectory: (epoch) => (walRoot === null ? null : logOf(walRoot, epoch)),
  };
}

export interface FileVolumeOptions {
  /** The absolute path of the WAL volume. By default, the WAL is stored in the data directory. */
  readonly walPath?: string;
  /** Used to validate the location of the volumes. By default, any location is accepted. */
  readonly location?: VolumeLocation;
}

const logHome = (walRoot: string, epoch: number): string => join(walRoot, `epoch-${epoch}`);
const logOf = (walRoot: string, epoch: number): string => join(logHome(walRoot, epoch), 'wal');

/** Whether the WAL directory belongs to the data directory that `identity` describes. */
async function isLogOf(walRoot: string, epoch: number, identity: StoredIdentity | null): Promise<boolean> {
  const mark = await readJson(join(logHome(walRoot, epoch), 'log.json'), logSchema);
  return mark !== null && mark.attempt === identity?.attempt && mark.token === identity.token;
}

/**
 * Whether the directory contains a `.wal` file, which is how etcd itself detects a WAL. Other files are ignored,
 * because a crash can leave harmless temporary files behind (`.touch`, `wal.tmp`, `wal.broken.…`, `db.tmp.…`).
 * Validating the WAL's contents is left to etcd.
 */
async function holdsLog(directory: string): Promise<boolean> {
  try {
    return (await readdir(directory)).some((name) => name.endsWith('.wal'));
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return false;
    throw error;
  }
}

async function emptyDirectory(directory: string): Promise<void> {
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { mode: 0o700 });
}

async function claim(root: string, owner: StoredOwner): Promise<void> {
  const file = join(root, 'volume.json');
  const known = await readJson(file, ownerSchema);
  if (known === null) {
    const names = (await io(root, async () => await readdir(root))).filter((name) => !isAllowedOnBlank(name));
    if (names.length > 0) {
      throw new VolumeError('foreign', `the volume contains unknown files: ${names.slice(0, 5).join(', ')}`, {
        hint: 'Check where these files came from. A new Mesos volume should be empty.',
      });
    }
    await writeJson(root, 'volume.json', ownerSchema.parse(owner));
    return;
  }
  for (const key of ['volumeId', 'cluster', 'slot', 'walVolumeId', 'dataVolumeId'] as const) {
    if (known[key] !== owner[key]) {
      const [actual, expected] = [known[key] ?? 'none', owner[key] ?? 'none'];
      throw new VolumeError('foreign', `the volume belongs to ${key} ${actual}, not to ${expected}`);
    }
  }
}

/**
 * Whether to ignore this file when checking that a volume is empty. The check ignores file system entries such as
 * `lost+found`, the member's program, and temporary files left behind by a crashed supervisor.
 */
function isAllowedOnBlank(name: string): boolean {
  return FILE_SYSTEM_NAMES.test(name) || name === TARBALL_LAYOUT.onVolume || name.endsWith(DRAFT_SUFFIX);
}
const FILE_SYSTEM_NAMES =
  /^(lost\+found|a?quota\.(user|group|project)|\.snapshots?|\.zfs|\.nfs[0-9a-f]+|\.Trash-\d+)$/;

/** Lists the epochs that have a directory under `root`, newest first. */
async function epochsIn(root: string): Promise<readonly number[]> {
  const names = await io(root, async () => await readdir(root));
  return names
    .flatMap((name) => /^epoch-([1-9]\d{0,8})$/.exec(name)?.[1] ?? [])
    .map(Number)
    .toSorted((left, right) => right - left);
}

async function writeIdentity(directory: string, identity: StoredIdentity): Promise<void> {
  await writeJson(directory, 'identity.json', identitySchema.parse(identity));
}

async function readJson<T>(file: string, schema: z.ZodType<T>): Promise<T | null> {
  const bytes = await io(file, async () => {
    if (!(await exists(file))) return null;
    if ((await stat(file)).size > FILE_BYTES_MAX) throw new VolumeError('corrupt', `${file} is too large`);
    return await readFile(file);
  });
  if (bytes === null) return null;
  let json: unknown;
  try {
    json = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new VolumeError('corrupt', `${file} is not JSON`, { cause });
  }
  const parsed = schema.safeParse(json);
  if (parsed.success) return parsed.data;
  if (parsed.error.issues.every(({ code }) => code === 'unrecognized_keys')) {
    throw new VolumeError('newer', `${file} was written by a later release of etcd-mesos`, {
      hint: 'Use the etcd-mesos release that wrote the file, or a newer release.',
    });
  }
  throw new VolumeError('corrupt', `${file} is malformed: ${z.prettifyError(parsed.error)}`);
}

async function writeJson(directory: string, name: string, value: unknown): Promise<void> {
  const file = join(directory, name);
  await io(file, async () => await replaceFile(file, `${JSON.stringify(value)}\n`));
}

async function exists(path: string): Promise<boolean> {
  try {
    await stat(path);
    return true;
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return false;
    throw error;
  }
}

async function io<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof VolumeError) throw error;
    if (hasCode(error, 'ENOSPC', 'EDQUOT')) {
      throw new VolumeError('full', `no space left for ${path}`, {
        cause: error,
        hint: 'Free up space on the agent’s disk, or configure a larger disk for members.',
      });
    }
    if (hasCode(error, 'ENOENT'))
      throw new VolumeError('missing', `${path} no longer exists`, { cause: error });
    throw new VolumeError('io', `${path}: ${describeError(error)}`, { cause: error });
  }
}
