import { realpath, stat } from 'node:fs/promises';
import path from 'node:path';
import type { Finding } from '../../assessment/problems.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';
import { nearestExisting } from '../machine/make-directory.ts';
import { missingMountOf } from '../machine/mounts.ts';
import { isOnNetwork } from '../state/state-file-system.ts';

/* Finds out whether the backups would outlive this host, and each other. */

export interface BackupDisk {
  readonly location: string;
  /** The file system, or `null` for a bucket. */
  readonly device: bigint | null;
  /** Whether it is a local one that also has the state or the operating system. */
  readonly isOwn: boolean;
  readonly missingMount: string | null;
}

/** Hangs while a mount does. */
export async function observeBackupDisks(options: SchedulerOptions): Promise<readonly BackupDisk[]> {
  const { archive, archiveCopy, stateDir, rehearseInto } = options;
  if (rehearseInto !== null) return [];
  const deviceOf = async (name: string): Promise<bigint> => (await stat(name, { bigint: true })).dev;
  const own = [await deviceOf('/'), await deviceOf(await nearestExisting(stateDir))];
  const disks: BackupDisk[] = [];
  for (const location of [archive, archiveCopy].filter((one) => one !== null)) {
    if (!isPath(location)) {
      disks.push({ location, device: null, isOwn: false, missingMount: null });
      continue;
    }
    const existing = await nearestExisting(location);
    const device = await deviceOf(existing);
    const real = path.join(await realpath(existing), path.relative(existing, location));
    const isOwn = own.includes(device) && !(await isOnNetwork(existing));
    disks.push({ location, device, isOwn, missingMount: await missingMountOf(real) });
  }
  return disks;
}

export function diskWarningsOf(disks: readonly BackupDisk[]): readonly Finding[] {
  const unmounted = disks.filter(({ missingMount }) => missingMount !== null);
  if (unmounted.length > 0) {
    return unmounted.map(({ location, missingMount }) => ({
      code: 'backup-mount-missing',
      message: `${location} lacks its file system: /etc/fstab names ${missingMount}, which is not mounted`,
    }));
  }
  const [archive, copy] = disks;
  const names = disks.map(({ location }) => location).join(' and ');
  if (archive?.device == null) return [];
  if (disks.every(({ isOwn }) => isOwn))
    return [
      { code: 'backups-on-own-disk', message: `the backups in ${names} are on the scheduler’s own disk` },
    ];
  if (archive.device === copy?.device)
    return [{ code: 'backups-share-disk', message: `${names} are on one file system, so they count as one` }];
  return [];
}
