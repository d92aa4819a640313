import { openBackend } from '../../src/backup/backend/backend.ts';
import { checkedDatabase } from '../../src/backup/backend/snapshot-file.ts';
import type { Archive } from '../../src/backup/log/archive.ts';
import { planRestore } from '../../src/backup/restore/restore-plan.ts';
import { restoreBySplice } from '../../src/backup/restore/splice-restore.ts';
import { createMemoryWorkDirectory } from './memory-work-directory.ts';
import { never } from './sample-log.ts';

export interface Restorer {
  readonly planRestore: typeof planRestore;
  readonly restoreBySplice: typeof restoreBySplice;
}

/** Restores a revision, and returns the TTL of each lease by its ID. */
export async function restoredLeases(
  archive: Archive,
  revision: bigint,
  restorer: Restorer = { planRestore, restoreBySplice },
): Promise<Readonly<Record<string, bigint>>> {
  const plan = await restorer.planRestore(
    archive,
    { kind: 'revision', revision },
    { nowMs: 0, signal: never },
  );
  const work = createMemoryWorkDirectory();
  const { file } = await restorer.restoreBySplice({ archive, plan, work, signal: never });
  const leases = await Array.fromAsync((await openBackend(await checkedDatabase(file))).leases());
  return Object.fromEntries(leases.map(({ id, ttlSeconds }) => [String(id), ttlSeconds]));
}
