import type { MemberVolume } from '../../src/member/volume.ts';
import { createMemoryDisk, type MemoryDisk } from './memory-volume.ts';
import type { ModelEtcd } from './model-etcd.ts';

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
  /** Deletes etcd's data directories at or under this path. The supervisors' files remain. */
  loseData(host: string, path: string): void;
  /** Sets whether the data under this path appears corrupt to supervisors. See {@link MemoryDisk.setSuspect}. */
  setSuspect(host: string, path: string, suspect: boolean): void;
  /** Opens a volume for a new process. If no volume exists at this path, accesses fail with `missing`. */
  open(host: string, path: string): MemberVolume;
}

export function createSimDisk(etcd: ModelEtcd): SimDisk {
  const disks = new Map<string, MemoryDisk>();
  const keyOf = (host: string, path: string) => `${host}:${path}`;
  const make = (host: string, path: string) =>
    createMemoryDisk({ path, dataPresent: (directory) => etcd.hasData(host, directory) });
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
    loseData: etcd.erase,
    setSuspect: (host, path, suspect) => {
      const top = keyOf(host, path);
      for (const [key, disk] of disks) if (key.startsWith(`${top}/`)) disk.setSuspect(suspect);
    },
    open: (host, path) => {
      const disk = disks.get(keyOf(host, path));
      if (disk === undefined) {
        const missing = make(host, path);
        missing.lose();
        return missing.connect();
      }
      const volume = disk.connect();
      return {
        ...volume,
        createData: async (identity) => {
          etcd.erase(host, volume.dataDirectory(identity.epoch));
          await volume.createData(identity);
        },
      };
    },
  };
}
