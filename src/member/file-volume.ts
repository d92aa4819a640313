import { mkdir, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { logPosition, slotName } from '../protocol/identifiers.ts';
import { TARBALL_LAYOUT } from '../protocol/tarball-layout.ts';
import { DRAFT_SUFFIX, syncDirectory, writeSynced } from './durable-file.ts';
import { readLogEnd } from './log-end.ts';
import { isDataEmpty } from './received-data.ts';
import {
  adoptDraft,
  markDraft,
  readRecoveryFiles,
  removeEpochsBefore,
  removeWorkFiles,
} from './recovery/draft-files.ts';
import { shrinkOldLogs } from './recovery/old-logs.ts';
import {
  type Fence,
  fenceSchema,
  identitySchema,
  type MemberVolume,
  type StoredIdentity,
  VolumeError,
} from './volume.ts';
import {
  createLogHome,
  emptyDirectory,
  epochDirectory,
  epochsIn,
  exists,
  holdsLog,
  io,
  isLogOf,
  listDataFiles,
  logOf,
  readJson,
  type VolumeRoots,
  writeJson,
} from './volume-files.ts';
import { locateVolume, type VolumeLocation } from './volume-location.ts';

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

export interface FileVolume extends MemberVolume {
  /** Valid once the volume has been opened. */
  roots(): VolumeRoots;
}

/**
 * Implements a member's volume on a file system. Each metadata file holds one line of JSON and is replaced atomically,
 * so a crash leaves either the old or the new content. Reads reject incomplete files.
 * @param path the absolute path at which Mesos mounts or links the volume into the sandbox.
 */
export function createFileVolume(path: string, options: FileVolumeOptions = {}): FileVolume {
  const { walPath = null, location = null } = options;
  let root = path;
  let walRoot = walPath;
  const directoryOf = (epoch: number) => epochDirectory(root, epoch);
  const dataOf = (epoch: number) => join(directoryOf(epoch), 'data');
  const walOf = (epoch: number): string =>
    walRoot === null ? join(dataOf(epoch), 'member', 'wal') : logOf(walRoot, epoch);
  const identityOf = (epoch: number) => join(directoryOf(epoch), 'identity.json');
  const markOf = (epoch: number): string => join(directoryOf(epoch), 'outvoted');
  const readIdentityOf = async (epoch: number) => await readJson(identityOf(epoch), identitySchema);
  const roots = (): VolumeRoots => ({ data: root, wal: walRoot });
  return {
    roots,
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
    writeFence: async (fence) => await writeFence(root, fenceSchema.parse(fence)),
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
        await removeWorkFiles(roots());
        await shrinkOldLogs(roots(), identity.epoch);
        if (walRoot !== null) await createLogHome(walRoot, identity);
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
    isOutvoted: async (epoch) => await io(markOf(epoch), async () => await exists(markOf(epoch))),
    markOutvoted: async (epoch) =>
      await io(markOf(epoch), async () => {
        // An empty file needs no block, so it fits on a full disk.
        await writeSynced(markOf(epoch), 'w', '');
        await syncDirectory(directoryOf(epoch));
      }),
    dataState: async (epoch) =>
      await io(dataOf(epoch), async () => {
        if (!(await exists(dataOf(epoch)))) return 'absent';
        if (walRoot !== null && !(await isLogOf(walRoot, epoch, await readIdentityOf(epoch))))
          return 'absent';
        return (await holdsLog(walOf(epoch))) ? 'present' : 'empty';
      }),
    isEmpty: async (epoch) =>
      await io(dataOf(epoch), async () => await isDataEmpty(dataOf(epoch), walOf(epoch))),
    readLogEnd: async (epoch, signal) =>
      await io(walOf(epoch), async () => await readLogEnd(walOf(epoch), signal)),
    listFiles: async (epoch) => await io(dataOf(epoch), async () => await listDataFiles(roots(), epoch)),
    readRecoveryFiles: async (epoch) => await io(root, async () => await readRecoveryFiles(roots(), epoch)),
    markDraft: async (draft) => await io(root, async () => await markDraft(roots(), draft)),
    adoptDraft: async (identity) => await io(root, async () => await adoptDraft(roots(), identity)),
    removeWorkFiles: async () => await io(root, async () => await removeWorkFiles(roots())),
    removeEpochsBefore: async (epoch) => await io(root, async () => await removeEpochsBefore(roots(), epoch)),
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
  for (const key of ['volumeId', 'cluster', 'walVolumeId', 'dataVolumeId'] as const) {
    if (known[key] !== owner[key]) {
      const [actual, expected] = [known[key] ?? 'none', owner[key] ?? 'none'];
      throw new VolumeError('foreign', `the volume belongs to ${key} ${actual}, not to ${expected}`);
    }
  }
  // The scheduler may give an old disk to another slot.
  if (known.slot !== owner.slot) await writeJson(root, 'volume.json', ownerSchema.parse(owner));
}

/**
 * Whether to ignore this file when checking that a volume is empty. The check ignores the member's program, the
 * temporary files of a crashed supervisor, and the file system's own entries, such as `lost+found`.
 */
function isAllowedOnBlank(name: string): boolean {
  return FILE_SYSTEM_NAMES.test(name) || name === TARBALL_LAYOUT.onVolume || name.endsWith(DRAFT_SUFFIX);
}
const FILE_SYSTEM_NAMES =
  /^(lost\+found|a?quota\.(user|group|project)|\.snapshots?|\.zfs|\.nfs[0-9a-f]+|\.Trash-\d+)$/;

async function writeIdentity(directory: string, identity: StoredIdentity): Promise<void> {
  await writeJson(directory, 'identity.json', identitySchema.parse(identity));
}

/**
 * Stores the fence (the epoch and scheduler generation), even on a full disk. Otherwise, a new scheduler could neither
 * read the log nor free up space. On a full disk, the file is overwritten in place, which needs no new block and is
 * atomic within one sector. Only the final newline may extend beyond the old file size. The JSON therefore stays valid
 * even if a power loss restores the old size.
 */
async function writeFence(root: string, fence: Fence): Promise<void> {
  try {
    await writeJson(root, 'fence.json', fence);
  } catch (error) {
    if (!(error instanceof VolumeError && error.code === 'full')) throw error;
    const file = join(root, 'fence.json');
    const text = JSON.stringify(fence);
    await io(file, async () => {
      const sizeBytes = (await exists(file)) ? (await stat(file)).size : 0;
      if (text.length > sizeBytes) throw error;
      await writeSynced(file, 'r+', `${text.padEnd(sizeBytes - 1)}\n`);
    });
  }
}
