import { existsSync } from 'node:fs';
import { readdir, readFile, realpath } from 'node:fs/promises';
import path from 'node:path';
import { followLinks, type Mount, mountAt } from './mounts.ts';
import { unlessAbsent } from './unless-absent.ts';

/* Follows a file system down to the disks that hold it, through partitions, volumes, arrays and loop devices. */

/** Stands for the disk of a file system that a reboot empties. */
export const MEMORY = 'memory';
const DEPTH_MAX = 16;

export interface Storage {
  readonly mounts: readonly Mount[];
  /** Where sysfs is mounted. */
  readonly sysfs: string;
}

/**
 * Returns names that are equal for the same disk. Where the kernel shows no disk, as for a network file system, the
 * name stands for the file system itself.
 * @param folder after its links
 */
export async function disksUnder(folder: string, storage: Storage, depth = 0): Promise<readonly string[]> {
  const mount = mountAt(folder, storage.mounts);
  if (mount === undefined) return [];
  const { type, source, device } = mount;
  if (type === 'tmpfs' || type === 'ramfs' || type === 'devtmpfs') return [MEMORY];
  if (type === 'zfs') return [`pool ${source.split('/')[0]}`];

  const candidates = [path.join(storage.sysfs, 'dev/block', device)];
  // The numbers of btrfs belong to no device.
  if (source.startsWith('/dev/'))
    candidates.push(path.join(storage.sysfs, 'class/block', path.basename(await followLinks(source))));
  const block = candidates.find((candidate) => existsSync(candidate));
  return block === undefined ? [`file system ${device}`] : await disksOfDevice(block, storage, depth);
}

async function disksOfDevice(link: string, storage: Storage, depth: number): Promise<readonly string[]> {
  const folder = await realpath(link);
  const name = path.basename(folder);
  if (/^z?ram\d+$/.test(name)) return [MEMORY];
  if (depth >= DEPTH_MAX) return [name];
  if (existsSync(path.join(folder, 'partition')))
    return await disksOfDevice(path.dirname(folder), storage, depth + 1);

  const image = await unlessAbsent(readFile(path.join(folder, 'loop/backing_file'), 'utf8'));
  if (image !== null) return await disksUnder(image.trimEnd(), storage, depth + 1);

  const disks: string[] = [];
  for (const part of (await unlessAbsent(readdir(path.join(folder, 'slaves')))) ?? [])
    disks.push(...(await disksOfDevice(path.join(folder, 'slaves', part), storage, depth + 1)));
  return disks.length > 0 ? disks : [name];
}
