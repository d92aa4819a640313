import { findBackupPlaces } from '../../install/setup/configured-places.ts';
import { lookAtPlaces } from '../../runtime/restore/backup-places.ts';
import { readClusterIds } from '../../undo/same-cluster.ts';
import type { HistoryFlags } from './history-flags.ts';

/** Reads the cluster IDs in the archive that is configured beside a `--snapshot`. Call `endDespiteHungFiles` afterwards. */
export async function findClusterIds(flags: HistoryFlags, signal: AbortSignal): Promise<readonly string[]> {
  if (flags.archive === undefined) return [];

  // The operator has named the snapshot, so a silent location is not waited for.
  const places = { ...(await findBackupPlaces(flags, false)), isNamed: false };
  const { open } = await lookAtPlaces(places, (archive) => readClusterIds(archive, signal), signal);
  return open.flatMap(({ found }) => found);
}
