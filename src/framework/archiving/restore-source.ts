import { type Place, requireArchive } from '../../archiving/places.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { type LocationSource, SILENCE_MS } from '../../backup/reading/locations.ts';
import { type Backups, openBackups } from '../../backup/reading/open-backups.ts';
import type { Moment } from '../../backup/reading/ranking.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { describeError, hasCode, hintOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';

export interface RestorePlaces {
  /** Opens the first location. */
  open(signal: AbortSignal): Promise<Archive | null>;
  readonly places?: readonly Place[];
}

/**
 * Opens the backups for a restore of the running cluster. That begins by storing the spool and the present data in the
 * first location, so it needs that one, and reads no spool.
 */
export async function openRestoreSource(
  archiving: RestorePlaces,
  moment: Moment,
  clock: Clock,
  signal: AbortSignal,
): Promise<Backups> {
  const archive = await requireArchive(archiving, signal);
  const first: LocationSource = {
    name: 'first',
    place: archive.store.place,
    silenceMs: null,
    open: async () => archive,
  };
  const others = (archiving.places ?? [])
    .filter(({ name }) => name === 'copy')
    .map(
      (place): LocationSource => ({
        name: 'second',
        place: place.access.location,
        silenceMs: SILENCE_MS,
        open: (within) => requireArchive(place, within),
      }),
    );

  const backups = await openBackups(
    { locations: [first, ...others], spools: [], rememberedIds: [], clock },
    { moments: [moment], prefersFirst: true },
    { onNote: () => undefined, signal },
  );

  const { refusal } = backups.chosen;
  for (const { name, error } of backups.failed) {
    if (name === 'first') throw error;
    if (refusal === null || hasCode(error, 'missing')) continue;

    const message = `${describeError(refusal)}, and the second backup location cannot be read: ${describeError(error)}`;
    const hint = hintOf(refusal, 'Try again when the second backup location can be read.');
    throw new RestoreError('unreachable', message, { cause: error, hint });
  }
  return backups;
}
