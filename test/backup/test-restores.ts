import { verifyFull } from '../../src/backup/log/full.ts';
import { testRestore } from '../../src/backup/restore/recovery-restore.ts';
import type { FlatOptions } from '../archive/archiving.ts';
import { createMemoryWorkDirectory } from './memory-work-directory.ts';

type TestRestore = FlatOptions['testRestore'];

export const testRestoreInMemory: TestRestore = async (archive, full, signal) =>
  await testRestore(archive, full, { work: createMemoryWorkDirectory(), signal });

/** Stands in for a test restore if the member is a fake, whose hashes do not belong to its snapshots. */
export const readBackOnly: TestRestore = async (archive, full, signal) => {
  await verifyFull(archive, full, signal);
  return null;
};
