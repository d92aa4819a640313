import path from 'node:path';
import type { Finding } from '../../assessment/problems.ts';
import type { Clock } from '../../base/ports.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';
import { disksUnder, MEMORY } from '../machine/disks.ts';
import { nearestExisting } from '../machine/make-directory.ts';
import { followLinks, missingMountOf, readMounts } from '../machine/mounts.ts';
import { isOnNetwork } from '../state/state-file-system.ts';

/* Finds out whether the backups would outlive this host, and each other. */

export interface BackupDisk {
  readonly location: string;
  /** The disks that hold its file system. A bucket has none. */
  readonly disks: readonly string[];
  /** Whether it is in memory, or on a local disk that also has the state or the operating system. */
  readonly isOwn: boolean;
  readonly missingMount: string | null;
}

type DiskOptions = Pick<SchedulerOptions, 'archive' | 'archiveCopy' | 'stateDir' | 'rehearseInto'>;

const LOOK_AGAIN_MS = 10_000;

const overlap = (one: readonly string[], other: readonly string[]): boolean =>
  one.some((disk) => other.includes(disk));

/** Reports again and again, until `signal` aborts. Never rejects, but hangs while a mount does. */
export async function watchBackupDisks(
  options: DiskOptions,
  clock: Clock,
  onDisks: (disks: readonly BackupDisk[]) => void,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    // The archiver reports a location that cannot be read.
    await observeBackupDisks(options).then(onDisks, () => undefined);
    await clock.sleep(LOOK_AGAIN_MS, signal);
  }
}

/** Hangs while a mount does. */
export async function observeBackupDisks(options: DiskOptions): Promise<readonly BackupDisk[]> {
  const { archive, archiveCopy, stateDir, rehearseInto } = options;
  if (rehearseInto !== null) return [];

  const found: BackupDisk[] = [];
  for (const location of [archive, archiveCopy].filter((one) => one !== null)) {
    if (isPath(location)) found.push(await observeFolder(location, stateDir));
    else found.push({ location, disks: [], isOwn: false, missingMount: null });
  }
  return found;
}

/** Hangs while a mount does. */
export async function observeFolder(location: string, stateDir: string): Promise<BackupDisk> {
  const real = await followLinks(path.resolve(location));
  // This look sets off an automount, so it comes before the mounts are read.
  const isLocal = !(await isOnNetwork(await nearestExisting(real)));

  const storage = { mounts: await readMounts(), sysfs: '/sys' };
  const disks = await disksUnder(real, storage);
  const ofState = await disksUnder(await followLinks(path.resolve(stateDir)), storage);
  const own = [MEMORY, ...ofState, ...(await disksUnder('/', storage))];
  return { location, disks, isOwn: isLocal && overlap(disks, own), missingMount: await missingMountOf(real) };
}

export function diskWarningsOf(
  disks: readonly BackupDisk[],
  writer: 'scheduler' | 'follower' = 'scheduler',
): readonly Finding[] {
  const unmounted = disks.filter(({ missingMount }) => missingMount !== null);
  if (unmounted.length > 0) {
    return unmounted.map(({ location, missingMount }) => ({
      code: 'backup-mount-missing',
      message: `${location} lacks its file system: /etc/fstab names ${missingMount}, which is not mounted`,
    }));
  }
  const [archive, copy] = disks;
  const names = disks.map(({ location }) => location).join(' and ');
  if (archive === undefined) return [];
  if (disks.every(({ isOwn }) => isOwn)) {
    const where = disks.every((one) => one.disks.includes(MEMORY))
      ? `in the ${writer}’s memory, and a reboot erases them`
      : `on the ${writer}’s own disk`;
    return [{ code: 'backups-on-own-disk', message: `the backups in ${names} are ${where}` }];
  }
  if (copy !== undefined && overlap(archive.disks, copy.disks)) {
    const message = `${names} are on one file system or disk, so they count as one`;
    return [{ code: 'backups-share-disk', message }];
  }
  return [];
}
