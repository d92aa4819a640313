import { crc32 } from 'node:zlib';
import type { SalvageBase, SalvageExtent } from '../../src/backup/recovery/build-ports.ts';
import type {
  DraftJob,
  JobWatch,
  OpenDataFile,
  RecoveryDisk,
} from '../../src/member/recovery/recovery-disk.ts';
import type { TrialJob } from '../../src/protocol/recovery/jobs.ts';
import type { MemoryDisk } from './memory-volume.ts';

/** The parts of a {@link RecoveryDisk} that depend on how etcd's data is modelled. */
export interface ModelData extends Pick<RecoveryDisk, 'readLog'> {
  /** Returns the bytes of a backend file. */
  salvage(
    epoch: number,
    extent: SalvageExtent,
    base: SalvageBase,
    watch: JobWatch,
  ): Promise<{ readonly bytes: Uint8Array; readonly committedRevision: bigint }>;
  /** @param snapshot the bytes of the data file, including its trailing hash */
  writeDraft(job: DraftJob, snapshot: Uint8Array): ReturnType<RecoveryDisk['writeDraft']>;
  writeTrial(job: TrialJob, snapshot: Uint8Array, alarm: string): Promise<string>;
}

/** Keeps the data file of recovery jobs on a {@link MemoryDisk}. */
export function createMemoryRecoveryDisk(disk: MemoryDisk, model: ModelData): RecoveryDisk {
  return {
    readLog: async (epoch, signal) => {
      disk.workFiles('read');
      return await model.readLog(epoch, signal);
    },
    salvage: async (epoch, extent, base, watch) => {
      const file = { bytes: new Uint8Array() };
      disk.workFiles('write').dataFile = file;
      const { bytes, committedRevision } = await model.salvage(epoch, extent, base, watch);
      file.bytes = Uint8Array.from(bytes);
      return { committedRevision };
    },
    createFile: async () => {
      const file = { bytes: new Uint8Array() };
      disk.workFiles('write').dataFile = file;
      return opened(disk, file);
    },
    openFile: async () => {
      const { dataFile } = disk.workFiles('read');
      return dataFile === null ? null : opened(disk, dataFile);
    },
    stampOfFile: async () => {
      const { dataFile } = disk.workFiles('read');
      return dataFile === null ? null : `${dataFile.bytes.length} ${crc32(dataFile.bytes)}`;
    },
    writeDraft: async (job) => await model.writeDraft(job, takeDataFile(disk)),
    writeTrial: async (job, alarm) => await model.writeTrial(job, takeDataFile(disk), alarm),
    freeBytes: async () => Number.POSITIVE_INFINITY,
  };
}

function takeDataFile(disk: MemoryDisk): Uint8Array {
  const work = disk.workFiles('write');
  const { dataFile } = work;
  if (dataFile === null) throw new Error('there is no data file');
  Object.assign(work, { dataFile: null, hasDraftData: true, draft: null });
  return dataFile.bytes;
}

function opened(disk: MemoryDisk, file: { bytes: Uint8Array }): OpenDataFile {
  return {
    get sizeBytes() {
      return file.bytes.length;
    },
    readAt: async (target, offset) => {
      disk.workFiles('read');
      const part = file.bytes.subarray(offset, offset + target.length);
      target.set(part);
      return part.length;
    },
    writeAt: async (bytes, offset) => {
      disk.workFiles('write');
      const end = offset + bytes.length;
      if (end > file.bytes.length) file.bytes = Buffer.concat([file.bytes], end);
      file.bytes.set(bytes, offset);
    },
    truncate: async (sizeBytes) => {
      file.bytes = file.bytes.subarray(0, sizeBytes);
    },
    sync: async () => {},
    close: async () => {},
  };
}
