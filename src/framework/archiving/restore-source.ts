import { type Place, requireArchive } from '../../archiving/places.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { type LocationSource, SILENCE_MS } from '../../backup/reading/locations.ts';
import { type Backups, openBackups } from '../../backup/reading/open-backups.ts';
import { type Moment, meansLatest } from '../../backup/reading/ranking.ts';
import { comparePositions, describePosition, type Position } from '../../backup/restore/epoch-ends.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { CodedError, describeError, hasCode, hintOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';

export interface RestorePlaces {
  /** Opens the first location. */
  open(signal: AbortSignal): Promise<Archive | null>;
  readonly places?: readonly Place[];
  /** Returns `null` if there is no second location, or if that is refused. */
  standIn?(): StandIn | null;
}

/** The second location, for a restore whose first cannot be opened. */
export interface StandIn {
  readonly place: Place;
  /** How far the cluster is known to have come. */
  readonly present: Position;
}

/** Opens the location that gets the cluster's present data. Rejects with the first location's error if none does. */
export async function openPresent(archiving: RestorePlaces, signal: AbortSignal): Promise<Archive> {
  try {
    return await requireArchive(archiving, signal);
  } catch (error) {
    const { place } = standInAfter(error, archiving, signal);
    return await requireArchive(place, signal).catch(() => Promise.reject(error));
  }
}

/** Opens the backups for a restore of the running cluster. That begins by storing the present data, so it reads no spool. */
export async function openRestoreSource(
  archiving: RestorePlaces,
  moment: Moment,
  clock: Clock,
  signal: AbortSignal,
): Promise<Backups> {
  let archive: Archive;
  try {
    archive = await requireArchive(archiving, signal);
  } catch (error) {
    return await openSecondAlone(standInAfter(error, archiving, signal), error, { moment, clock }, signal);
  }

  const first: LocationSource = {
    name: 'first',
    place: archive.store.place,
    silenceMs: null,
    open: async () => archive,
  };
  const others = (archiving.places ?? []).filter(({ name }) => name === 'copy').map(sourceOf);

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

function sourceOf(place: Place): LocationSource {
  const open = (within: AbortSignal): Promise<Archive> => requireArchive(place, within);
  return { name: 'second', place: place.access.location, silenceMs: SILENCE_MS, open };
}

/** Throws the first location's error unless the second may stand in. Another cluster there is for an operator (rule H8). */
function standInAfter(error: unknown, archiving: RestorePlaces, signal: AbortSignal): StandIn {
  const standIn = archiving.standIn?.() ?? null;
  if (standIn === null || signal.aborted || !(error instanceof CodedError) || hasCode(error, 'other-owner'))
    throw error;

  return standIn;
}

async function openSecondAlone(
  { place, present }: StandIn,
  failure: unknown,
  { moment, clock }: { readonly moment: Moment; readonly clock: Clock },
  signal: AbortSignal,
): Promise<Backups> {
  const first: LocationSource = {
    name: 'first',
    place: '',
    silenceMs: null,
    open: () => Promise.reject(failure),
  };
  const backups = await openBackups(
    { locations: [first, sourceOf(place)], spools: [], rememberedIds: [], clock },
    { moments: [moment], prefersFirst: true },
    { onNote: () => undefined, signal },
  );

  // A location that has fallen behind takes every later time for its own end.
  const { positions, ends } = backups.chosen;
  const [position, end] = [positions[0], ends.at(-1)];
  if (position == null || end === undefined || !meansLatest(moment.target)) return backups;
  if (comparePositions(position, end) < 0 || comparePositions(end, present) >= 0) return backups;

  const message = `the second backup location ends at ${describePosition(end)}, before the cluster does, and the first cannot be read: ${describeError(failure)}`;
  throw new RestoreError('unreachable', message, {
    cause: failure,
    hint: `Bring the first location back, or go back to that end with --to ${end.revision}.`,
  });
}
