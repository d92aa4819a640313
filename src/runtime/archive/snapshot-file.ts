import { rm } from 'node:fs/promises';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { WorkFile } from '../../backup/restore/work-directory.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { freeBytesAt, sizeText } from '../machine/free-space.ts';
import { createWorkDirectory } from '../machine/local-work-directory.ts';

/** With any rest, a work file is synced and freed in small steps. etcd may have its log on the same disk. */
const NO_REST = (): Promise<void> => Promise.resolve();

/**
 * Creates a file without a name in the state directory. It may stay for minutes while the spool grows, so it leaves as
 * much free as it takes, or all that the spool may need. Rejects with a {@link RestoreError} otherwise.
 */
export async function createSnapshotFile(
  { stateDir, archiveSpoolBytes }: Pick<SchedulerOptions, 'stateDir' | 'archiveSpoolBytes'>,
  sizeBytes: number,
): Promise<WorkFile> {
  const neededBytes = sizeBytes + Math.min(sizeBytes, archiveSpoolBytes);
  const freeBytes = await freeBytesAt(stateDir);
  if (freeBytes < neededBytes) {
    const message = `it needs ${sizeText(neededBytes)} in ${stateDir}, but only ${sizeText(freeBytes)} are free`;
    throw new RestoreError('no-room', message);
  }

  const file = await createWorkDirectory(stateDir, NO_REST).newFile('full');
  await rm(file.path);
  return file;
}
