import path from 'node:path';
import { UNIT_STATE_DIR } from '../../protocol/options/follower-options.ts';
import { type PlacePrefix, placeValuesOf } from '../../protocol/stores/place-options.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import { placeOf } from '../../runtime/archive/scheduler-places.ts';
import { defaultFollowerStateDir } from '../../runtime/follower/follower-config.ts';
import type { BackupPlaces } from '../../runtime/restore/backup-places.ts';
import { isDirectory } from '../../runtime/scheduler/config-file.ts';
import { ownPlacesAt, readLocations } from './command-defaults.ts';

/**
 * Lists where a command must look for the cluster's writes.
 * @param given the command's location, with what the directory has added to it
 * @param isTyped whether `--archive` is on the command line. The command then reads no other location.
 */
export async function findBackupPlaces(
  given: ArchiveLocation & { readonly config?: string },
  isTyped: boolean,
): Promise<BackupPlaces> {
  const alone: BackupPlaces = {
    first: given,
    second: null,
    isNamed: true,
    stateDir: null,
    followerStateDirs: [defaultFollowerStateDir(), UNIT_STATE_DIR],
    spoolKeyFile: given.keyFile,
  };
  if (given.config === undefined || !(await isDirectory(given.config))) return alone;

  const options = await readLocations(given.config);
  const stateDir = path.resolve(options.stateDir);
  const isFirst = (await ownPlacesAt(given, options)).includes('archive');
  if (!isFirst) return { ...alone, stateDir, spoolKeyFile: options.archiveKeyFile ?? given.keyFile };
  if (isTyped) return { ...alone, stateDir };
  if (options.archiveCopy === null) return { ...alone, stateDir, isNamed: false };

  // The second location inherits a key or credentials that were typed, as it does those in the directory.
  const second: ArchiveLocation = {
    ...placeOf(options.archiveCopy, options, 'archiveCopy'),
    ...placeValuesOf(options, 'archiveCopy', given),
  };
  // A follower's state knows the first location by this spelling.
  const first: ArchiveLocation = { ...given, archive: placeOf(given.archive, options).archive };
  return { ...alone, first, second, stateDir, isNamed: false };
}

/** Lists the locations in the directory that {@link findBackupPlaces} has left out, because the command names one. */
export async function findUnnamedLocations(
  given: ArchiveLocation & { readonly config?: string },
  { isNamed }: BackupPlaces,
): Promise<readonly ArchiveLocation[]> {
  if (!isNamed || given.config === undefined || !(await isDirectory(given.config))) return [];

  const options = await readLocations(given.config);
  const named = await ownPlacesAt(given, options);
  const all: readonly PlacePrefix[] = ['archive', 'archiveCopy'];

  return all.flatMap((prefix) => {
    const place = options[prefix];
    return place === null || named.includes(prefix) ? [] : placeOf(place, options, prefix);
  });
}
