import type { OpenDataFile } from './recovery-disk.ts';

const UNSYNCED_BYTES_MAX = 32 * 1024 * 1024;

/**
 * Syncs a file in the background while a job checks or fills it. Otherwise the disk would stay idle until the job's last
 * step. The content that the file already has counts as unsynced.
 */
export function withWriteBehind(file: OpenDataFile): OpenDataFile {
  let unsyncedBytes = 0;
  let syncing = Promise.resolve();
  let isSyncing = false;
  const written = (bytes: number): void => {
    unsyncedBytes += bytes;
    if (isSyncing || unsyncedBytes < UNSYNCED_BYTES_MAX) return;
    [unsyncedBytes, isSyncing] = [0, true];
    // The kernel reports a lost write only once, so a failed sync must stay the last one.
    syncing = file.sync().then(() => {
      isSyncing = false;
    });
    syncing.catch(() => undefined);
  };
  written(file.sizeBytes);
  return {
    get sizeBytes() {
      return file.sizeBytes;
    },
    readAt: (target, offset) => file.readAt(target, offset),
    truncate: (sizeBytes) => file.truncate(sizeBytes),
    close: () => file.close(),
    writeAt: async (bytes, offset) => {
      await file.writeAt(bytes, offset);
      written(bytes.length);
    },
    sync: async () => {
      await syncing;
      await file.sync();
    },
  };
}
