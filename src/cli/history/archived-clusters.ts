import { archiveDefaults } from '../../install/setup/command-defaults.ts';
import { findBackupPlaces } from '../../install/setup/configured-places.ts';
import { lookAtPlaces } from '../../runtime/restore/backup-places.ts';
import { isDirectory } from '../../runtime/scheduler/config-file.ts';
import { readClusterIds } from '../../undo/same-cluster.ts';
import type { HistoryFlags } from './history-flags.ts';

/** Reads the cluster IDs in the archive that is configured beside a `--snapshot`. Call `endDespiteHungFiles` afterwards. */
export async function findClusterIds(
  flags: HistoryFlags & { readonly config?: string },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { config } = flags;
  const hasDirectory = config !== undefined && (await isDirectory(config));
  const location: HistoryFlags = { ...(hasDirectory && (await archiveDefaults(config, flags))), ...flags };
  if (location.archive === undefined) return [];

  // The operator has named the snapshot, so a silent location is not waited for.
  const places = { ...(await findBackupPlaces(location, false)), isNamed: false };
  const { open } = await lookAtPlaces(places, (archive) => readClusterIds(archive, signal), signal);
  return open.flatMap(({ found }) => found);
}
