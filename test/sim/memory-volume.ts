import {
  type Fence,
  type MemberVolume,
  type StoredIdentity,
  VolumeError,
  type VolumeOwner,
} from '../../src/member/volume.ts';
import type { LogPosition } from '../../src/protocol/member-status.ts';
import type { DataDraft } from '../../src/protocol/recovery/jobs.ts';

/** An in-memory disk that survives supervisor restarts. Each supervisor opens it with {@link connect}. */
export interface MemoryDisk {
  connect(): MemberVolume;
  /** Returns the files of recovery jobs. Throws like any other access if the disk is lost, unreadable or full. */
  workFiles(access: 'read' | 'write'): WorkFiles;
  /** Makes the volume disappear, as if its disk were not mounted. */
  lose(): void;
  /** Returns a copy for {@link restore}. */
  copy(): DiskCopy;
  /** Restores an old copy, like a disk that is restored from a backup. */
  restore(copy: DiskCopy): void;
  /** Sets whether writes fail because the disk is full. */
  setFull(full: boolean): void;
  /** Sets whether every access fails with an I/O error. */
  setUnreadable(unreadable: boolean): void;
  /** Sets whether checks report etcd's data as corrupt. The data itself stays intact. */
  setSuspect(suspect: boolean): void;
  /** Sets the state of etcd's data directory. */
  setData(epoch: number, state: 'empty' | 'present'): void;
  /** Makes the fence file unreadable. */
  corrupt(): void;
}
export type DiskCopy = Readonly<Record<'memory disk', unknown>>;

export interface WorkFiles {
  dataFile: { bytes: Uint8Array } | null;
  hasDraftData: boolean;
  draft: DataDraft | null;
}

interface Contents {
  work: WorkFiles;
  owner: VolumeOwner | null;
  fence: Fence | null;
  readonly identities: Map<number, StoredIdentity>;
  readonly floors: Map<number, LogPosition>;
  readonly outvoted: Set<number>;
  readonly data: Map<number, 'empty' | 'present'>;
}

export interface MemoryDiskOptions {
  readonly path?: string;
  /** Reports whether a directory contains a raft log, e.g. by asking the etcd model. */
  readonly dataPresent?: (directory: string) => boolean;
  /** Reports whether that log has an entry, or a snapshot is arriving. */
  readonly hasReceived?: (directory: string) => boolean;
  readonly logEndOf?: (directory: string) => string | null;
}

export function createMemoryDisk(options: MemoryDiskOptions = {}): MemoryDisk {
  const path = options.path ?? '/volume';
  let contents: Contents | null = emptyContents();
  let full = false;
  let corrupt = false;
  let unreadable = false;
  let suspect = false;

  const read = (): Contents => {
    if (unreadable) throw new VolumeError('io', `${path}: EIO: i/o error`);
    if (contents === null) throw new VolumeError('missing', `the volume was not found at ${path}`);
    return contents;
  };
  const write = (): Contents => {
    if (full) throw new VolumeError('full', `no space left on ${path}`);
    return read();
  };
  const dataDirectory = (epoch: number) => `${path}/epoch-${epoch}/data`;

  const connect = (): MemberVolume => ({
    open: async (owner) => claim(read, write, owner),
    readFence: async () => {
      if (corrupt) throw new VolumeError('corrupt', `${path}/fence.json is not JSON`);
      return read().fence;
    },
    writeFence: async (fence) => {
      (read().fence === null ? write() : read()).fence = fence;
    },
    readIdentity: async () => {
      const { identities } = read();
      return identities.get(Math.max(...identities.keys())) ?? null;
    },
    createData: async (identity) => {
      const { identities, floors, data } = write();
      identities.set(identity.epoch, identity);
      floors.delete(identity.epoch);
      data.set(identity.epoch, 'empty');
      read().work = noWorkFiles();
    },
    writeIdentity: async (identity) => void write().identities.set(identity.epoch, identity),
    readFloor: async (epoch) => read().floors.get(epoch) ?? null,
    writeFloor: async (epoch, floor) => void write().floors.set(epoch, floor),
    isOutvoted: async (epoch) => read().outvoted.has(epoch),
    markOutvoted: async (epoch) => void read().outvoted.add(epoch),
    dataState: async (epoch) => {
      if (suspect) throw new VolumeError('corrupt', `${dataDirectory(epoch)} holds .touch`);
      const state = read().data.get(epoch) ?? 'absent';
      if (options.dataPresent === undefined) return state;
      if (options.dataPresent(dataDirectory(epoch))) return 'present';
      return state === 'absent' ? 'absent' : 'empty';
    },
    isEmpty: async (epoch) => {
      const hasLog = read().data.get(epoch) === 'present';
      return !(options.hasReceived?.(dataDirectory(epoch)) ?? hasLog);
    },
    readLogEnd: async (epoch) => {
      const hasLog = read().data.get(epoch) === 'present';
      if (options.logEndOf !== undefined) return options.logEndOf(dataDirectory(epoch));
      return hasLog ? '1/1' : null;
    },
    listFiles: async (epoch) => {
      const hasLog = options.dataPresent?.(dataDirectory(epoch)) ?? read().data.get(epoch) === 'present';
      const segment = { name: 'first.wal', sequence: 0, firstIndex: 0, inode: 1n };
      const missing = read().identities.has(epoch) ? [] : ['identity.json'];
      return { missing, segments: hasLog ? [segment] : [], snapshotIndex: 0 };
    },
    ...recoveryMethods(read, write),
    dataDirectory,
    logDirectory: () => null,
  });

  return {
    connect,
    workFiles: (access) => (access === 'read' ? read() : write()).work,
    lose: () => {
      contents = null;
    },
    copy: () => ({ 'memory disk': structuredClone(contents) }),
    restore: (copy) => {
      contents = structuredClone(copy['memory disk']) as Contents | null;
    },
    setFull: (value) => {
      full = value;
    },
    setUnreadable: (value) => {
      unreadable = value;
    },
    setSuspect: (value) => {
      suspect = value;
    },
    setData: (epoch, state) => void read().data.set(epoch, state),
    corrupt: () => {
      corrupt = true;
    },
  };
}

function recoveryMethods(
  read: () => Contents,
  write: () => Contents,
): Pick<
  MemberVolume,
  'readRecoveryFiles' | 'markDraft' | 'adoptDraft' | 'removeWorkFiles' | 'removeEpochsBefore'
> {
  const epochsBefore = (epoch: number) => [...read().identities.keys()].filter((old) => old < epoch);
  return {
    readRecoveryFiles: async (epoch) => {
      const { draft, dataFile, hasDraftData } = read().work;
      return {
        draft,
        hasWorkFiles: dataFile !== null || hasDraftData,
        hasOldEpochs: epochsBefore(epoch).length > 0,
      };
    },
    markDraft: async (draft) => {
      write().work.draft = draft;
    },
    adoptDraft: async (identity) => {
      const { identities, floors, data, work } = write();
      if (identities.get(identity.epoch)?.started === true)
        throw new VolumeError('foreign', 'already started');
      if (work.draft === null) throw new VolumeError('missing', 'there is no draft');
      identities.set(identity.epoch, identity);
      floors.delete(identity.epoch);
      data.set(identity.epoch, 'present');
      read().work = noWorkFiles();
    },
    removeWorkFiles: async () => {
      read().work = noWorkFiles();
    },
    removeEpochsBefore: async (epoch) => {
      const { identities, floors, data } = read();
      for (const old of epochsBefore(epoch))
        for (const files of [identities, floors, data]) files.delete(old);
    },
  };
}

function noWorkFiles(): WorkFiles {
  return { dataFile: null, hasDraftData: false, draft: null };
}

function claim(read: () => Contents, write: () => Contents, owner: VolumeOwner): void {
  const known = read().owner;
  if (known === null) {
    write().owner = owner;
    return;
  }
  for (const key of ['volumeId', 'cluster'] as const) {
    if (known[key] !== owner[key]) {
      throw new VolumeError('foreign', `the volume belongs to ${key} ${known[key]}, not to ${owner[key]}`);
    }
  }
}

function emptyContents(): Contents {
  return {
    work: noWorkFiles(),
    owner: null,
    fence: null,
    identities: new Map(),
    floors: new Map(),
    outvoted: new Set(),
    data: new Map(),
  };
}
