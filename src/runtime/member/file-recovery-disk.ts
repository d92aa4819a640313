import { mkdir, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import type { Founder } from '../../backup/recovery/data-directory.ts';
import type { Clock, Processes } from '../../base/ports.ts';
import type { FileVolume } from '../../member/file-volume.ts';
import { requireRoom } from '../../member/recovery/data-file.ts';
import type { RecoveryDisk } from '../../member/recovery/recovery-disk.ts';
import { RECOVERY_LAYOUT } from '../../member/volume.ts';
import { exists } from '../../member/volume-files.ts';
import { freeBytesAt } from '../machine/free-space.ts';
import { createLocalFile, editLocalFile } from '../machine/local-file.ts';
import { type DiskPaths, databaseOf, readDiskLog } from '../recovery/member-disk.ts';
import { replayOnBackup, type SalvageOptions, salvageDisk } from '../recovery/salvage-disk.ts';
import { writeDataDirectory } from '../recovery/write-data-directory.ts';

export interface FileRecoveryDiskOptions {
  readonly volume: FileVolume;
  readonly slot: string;
  /**
   * The etcd that a salvage runs. It must get the same environment variables as the member's etcd, because a later
   * supervisor uses them to recognize an orphaned process.
   */
  readonly etcd: SalvageOptions['etcd'];
  readonly etcdMinor: number;
  readonly processes: Processes;
  readonly clock: Clock;
}

/** Implements {@link RecoveryDisk} on the member's volumes. */
export function createFileRecoveryDisk(options: FileRecoveryDiskOptions): RecoveryDisk {
  const { volume, slot, etcd, etcdMinor, processes, clock } = options;
  const pathOf = (name: keyof typeof RECOVERY_LAYOUT): string =>
    path.join(volume.roots().data, RECOVERY_LAYOUT[name]);
  const freeBytes = async (): Promise<number> => await freeBytesAt(volume.roots().data);
  const diskOf = (epoch: number): DiskPaths => ({
    dataDirectory: volume.dataDirectory(epoch),
    logDirectory: volume.logDirectory(epoch),
  });
  const clearDataFile = async (): Promise<void> => {
    await rm(pathOf('dataFile'), { force: true });
    if (!(await exists(pathOf('directory')))) await mkdir(pathOf('directory'), { mode: 0o700 });
  };
  const write = async (
    place: 'draftData' | 'trial',
    founder: Omit<Founder, 'name' | 'etcdMinor'>,
  ): ReturnType<typeof writeDataDirectory> => {
    const target = { dataDirectory: pathOf(place), logDirectory: null };
    return await writeDataDirectory({
      ...founder,
      database: pathOf('dataFile'),
      target,
      name: slot,
      etcdMinor,
    });
  };
  return {
    freeBytes,
    readLog: async (epoch, signal) => await readDiskLog(diskOf(epoch), signal),
    async salvage(epoch, extent, base, { signal, onProgress }) {
      const disk = diskOf(epoch);
      const limit =
        extent === 'committed' ? { upToIndex: (await readDiskLog(disk, signal)).commitIndex } : {};
      const paths = { disk, output: pathOf('dataFile'), scratchDirectory: pathOf('salvage') };
      const salvage = { ...paths, ...limit, etcd, processes, clock, signal, onProgress };
      if (base === 'backup') return await replayOnBackup(salvage);

      await clearDataFile();
      if (await exists(databaseOf(disk))) requireRoom((await stat(databaseOf(disk))).size, await freeBytes());
      return await salvageDisk(salvage);
    },
    async createFile() {
      await clearDataFile();
      return await createLocalFile(pathOf('dataFile'));
    },
    openFile: async () =>
      (await exists(pathOf('dataFile'))) ? await editLocalFile(pathOf('dataFile')) : null,
    async stampOfFile() {
      if (!(await exists(pathOf('dataFile')))) return null;

      const { ino, size, ctimeNs } = await stat(pathOf('dataFile'), { bigint: true });
      return `${ino} ${size} ${ctimeNs}`;
    },
    writeDraft: async ({ token, members, firstIndex }) =>
      await write('draftData', { token, members, firstIndex }),
    async writeTrial({ token, members }, alarm) {
      await write('trial', { token, members, alarm });
      return pathOf('trial');
    },
  };
}
