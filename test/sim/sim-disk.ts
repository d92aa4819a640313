import type { DraftJob, RecoveryDisk } from '../../src/member/recovery/recovery-disk.ts';
import { type MemberVolume, RECOVERY_LAYOUT } from '../../src/member/volume.ts';
import { createMemoryRecoveryDisk } from './memory-recovery-disk.ts';
import { createMemoryDisk, type MemoryDisk } from './memory-volume.ts';
import type { EtcdProcess, ModelEtcd } from './model-etcd.ts';
import { type DataDirectory, hasReceived } from './model-raft.ts';
import { createModelData, type ModelDataOptions } from './recovery/model-data.ts';
import { swapHosts } from './swapped-hosts.ts';

/** The persistent volumes of all hosts, with the files of the supervisors and etcd's data. */
export interface SimDisk {
  /** Creates a volume. Does nothing if it exists. */
  create(host: string, path: string): void;
  /** Destroys every volume at or under this path, with its content. */
  remove(host: string, path: string): void;
  /**
   * Copies everything at or under this path, and returns a function that restores the copy. The volumes must not be in
   * use while they are copied or restored.
   */
  copyOf(host: string, path: string): () => void;
  /** Exchanges the files of two hosts. */
  swap(one: string, other: string): void;
  /** Deletes etcd's data directories at or under this path. The supervisors' files remain. */
  loseData(host: string, path: string): void;
  /** Sets whether the data under this path appears corrupt to supervisors. See {@link MemoryDisk.setSuspect}. */
  setSuspect(host: string, path: string, suspect: boolean): void;
  /** Opens a volume for a new process. If no volume exists at this path, accesses fail with `missing`. */
  open(host: string, path: string): MemberVolume;
  hasRecoveryFiles(host: string, path: string): boolean;
  /** Opens the same volume for recovery jobs. */
  openForJobs(
    host: string,
    path: string,
    user: Pick<ModelDataOptions, 'clock' | 'random' | 'slot'>,
  ): RecoveryDisk;
}

/** Is told what supervisors do to etcd's data. */
export interface DiskObserver {
  drafted(job: DraftJob, data: DataDirectory): void;
  adopted(data: DataDirectory): void;
  /** Called just before the data of an epoch is deleted. */
  deleting(host: string, data: DataDirectory): void;
}

export function createSimDisk(etcd: ModelEtcd, observer?: DiskObserver): SimDisk {
  const disks = new Map<string, MemoryDisk>();
  const keyOf = (host: string, path: string) => `${host}:${path}`;
  const make = (host: string, path: string): MemoryDisk => {
    // The host may get another address.
    const hostNow = (): string => [...disks].find(([, one]) => one === disk)?.[0].split(':')[0] ?? host;
    const disk = createMemoryDisk({
      path,
      dataPresent: (directory) => etcd.hasData(hostNow(), directory),
      hasReceived: (directory) => etcd.dataUnder(hostNow(), directory).some(hasReceived),
      logEndOf: (directory) => {
        const [data] = etcd.dataUnder(hostNow(), directory);
        return data === undefined ? null : `${data.log.at(-1)?.term ?? 0}/${data.log.length}`;
      },
    });
    return disk;
  };
  const diskAt = (host: string, path: string): MemoryDisk => {
    const disk = disks.get(keyOf(host, path)) ?? make(host, path);
    if (!disks.has(keyOf(host, path))) disk.lose();
    return disk;
  };
  const deleteData = (host: string, directory: string) => {
    for (const data of etcd.dataUnder(host, directory)) observer?.deleting(host, data);
    etcd.erase(host, directory);
  };
  return {
    create: (host, path) => {
      const key = keyOf(host, path);
      if (!disks.has(key)) disks.set(key, make(host, path));
    },
    remove: (host, path) => {
      const top = keyOf(host, path);
      for (const [key, disk] of [...disks]) {
        if (key !== top && !key.startsWith(`${top}/`)) continue;
        disk.lose();
        disks.delete(key);
      }
      etcd.erase(host, path);
    },
    copyOf: (host, path) => {
      const top = keyOf(host, path);
      const volumes = [...disks].flatMap(([key, disk]) =>
        key === top || key.startsWith(`${top}/`) ? [{ disk, copy: disk.copy() }] : [],
      );
      const data = etcd.copyOf(host, path);
      return () => {
        for (const { disk, copy } of volumes) disk.restore(copy);
        etcd.erase(host, path);
        etcd.restore(data);
      };
    },
    swap: (one, other) => swapHosts(disks, one, other),
    loseData: etcd.erase,
    setSuspect: (host, path, suspect) => {
      const top = keyOf(host, path);
      for (const [key, disk] of disks) if (key.startsWith(`${top}/`)) disk.setSuspect(suspect);
    },
    open: (host, path) => {
      const volume = diskAt(host, path).connect();
      return {
        ...volume,
        createData: async (identity) => {
          deleteData(host, volume.dataDirectory(identity.epoch));
          etcd.erase(host, draftIn(path));
          await volume.createData(identity);
        },
        adoptDraft: async (identity) => {
          await volume.adoptDraft(identity);
          for (const data of etcd.dataUnder(host, draftIn(path))) {
            observer?.adopted(data);
            etcd.install(host, volume.dataDirectory(identity.epoch), data);
          }
          etcd.erase(host, draftIn(path));
        },
        removeWorkFiles: async () => {
          await volume.removeWorkFiles();
          etcd.erase(host, `${path}/${RECOVERY_LAYOUT.directory}`);
        },
        removeEpochsBefore: async (epoch) => {
          await volume.removeEpochsBefore(epoch);
          for (let old = 1; old < epoch; old += 1) deleteData(host, volume.dataDirectory(old));
        },
      };
    },
    hasRecoveryFiles: (host, path) => {
      const work = disks.get(keyOf(host, path))?.workFiles('read');
      return (
        work !== undefined &&
        (work.dataFile !== null || work.hasDraftData || etcd.dataUnder(host, path).length > 1)
      );
    },
    openForJobs: (host, path, user) => {
      const disk = diskAt(host, path);
      const model = createModelData({
        ...user,
        etcd,
        dataOf: (epoch) => etcd.dataUnder(host, disk.connect().dataDirectory(epoch))[0],
        saveTrial: (data) => {
          etcd.install(host, `${path}/${RECOVERY_LAYOUT.trial}`, data);
          return `${path}/${RECOVERY_LAYOUT.trial}`;
        },
        saveDraft: (job, data) => {
          observer?.drafted(job, data);
          etcd.install(host, draftIn(path), data);
        },
      });
      return createMemoryRecoveryDisk(disk, model);
    },
  };
}

const draftIn = (volumePath: string): string => `${volumePath}/${RECOVERY_LAYOUT.draftData}`;

/** Whether the process belongs to the cluster of a rehearsal, which is no epoch. */
export const isOnTrial = ({ commandLine }: EtcdProcess): boolean =>
  commandLine.dataDirectory.endsWith(RECOVERY_LAYOUT.trial);
