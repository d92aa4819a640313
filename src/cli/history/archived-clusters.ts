import { lookAtLocation, SILENCE_MS } from '../../backup/reading/locations.ts';
import { findBackupSources } from '../../install/setup/backup-sources.ts';
import { archiveDefaults } from '../../install/setup/command-defaults.ts';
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

  const { locations, clock } = await findBackupSources(location, false);
  const ids: string[] = [];
  for (const source of locations) {
    // The operator has named the snapshot, so a silent location is not waited for.
    const look = await lookAtLocation({ ...source, silenceMs: SILENCE_MS }, clock, signal);
    if ('archive' in look) ids.push(...(await readClusterIds(look.archive, signal)));
  }
  return ids;
}
