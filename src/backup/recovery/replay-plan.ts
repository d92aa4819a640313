import { openBackend } from '../backend/backend.ts';
import type { ReadableFile } from '../bolt/file-port.ts';
import { type OpenFiles, readWal, type WalEntry } from '../wal/reader.ts';
import { SalvageError } from './salvage-error.ts';
import { DATABASE_NAME, planSalvage, type SalvagePlan } from './salvage-plan.ts';

/*
 * A full backup is a member's database at some Raft index. If the log of a member with a damaged database reaches back
 * to that index, a replay of the log on the backup gives all that the member had stored.
 */

/** The list of this many entries fits into the smallest heap of a supervisor. */
const ENTRIES_MAX = 200_000;
/** etcd holds all entries of a batch in memory, and the volume holds a copy of them. */
const BATCH_BYTES_MAX = 32 * 1024 * 1024;

/** Rejects with a {@link SalvageError} unless the log has every entry from the backup to its end. */
export async function planReplay(
  wal: OpenFiles,
  backup: ReadableFile,
  upToIndex: number,
  signal: AbortSignal,
): Promise<SalvagePlan> {
  const backend = await openBackend(backup);
  // A recovery drops the members from the files that it builds, and their index is not that of the cluster's log.
  if ((await backend.members()).length === 0)
    throw new SalvageError('damaged', 'the backup is not the snapshot of a member');

  const { log } = await readWal(wal, Number.POSITIVE_INFINITY, signal);
  if ((log.last?.index ?? 0) - Number(backend.consistentIndex) > ENTRIES_MAX)
    throw new SalvageError('damaged', `the log has more than ${ENTRIES_MAX} entries after the backup`);

  // The scheduler has not been told of damage in these older segments, and would take a part of the log for all of it.
  const plan = await planSalvage({ wal, snap: new Map([[DATABASE_NAME, backup]]) }, upToIndex, signal);
  if (plan.logDamage !== null) throw new SalvageError('damaged', plan.logDamage);
  return plan;
}

/** Splits a plan into parts that are applied one after the other. None has both committed and uncommitted entries. */
export function batchesOf(plan: SalvagePlan): readonly SalvagePlan[] {
  const batches: WalEntry[][] = [];
  let sizeBytes = 0;
  for (const entry of plan.entries) {
    const batch = batches.at(-1) ?? [];
    const previousIndex = batch.at(-1)?.index ?? 0;
    const beginsTail = previousIndex <= plan.committedIndex && entry.index > plan.committedIndex;

    if (batch.length === 0 || beginsTail || sizeBytes + entry.sizeBytes > BATCH_BYTES_MAX) {
      batches.push([entry]);
      sizeBytes = entry.sizeBytes;
    } else {
      batch.push(entry);
      sizeBytes += entry.sizeBytes;
    }
  }
  return batches.map((entries) => ({ ...plan, entries }));
}
