import path from 'node:path';
import { ArchiveError } from '../../backup/errors.ts';
import { openArchive } from '../../backup/log/archive.ts';
import { type Located, type LocationSource, SILENCE_MS } from '../../backup/reading/locations.ts';
import { passingOver } from '../../backup/store/unreadable-parts.ts';
import { option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { drillSettingsSchema } from '../../protocol/api/drill-routes.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { SERVER_OPTIONS } from '../../protocol/stores/place-options.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import type { ArchiveLocation } from './archive-place.ts';
import { type ServedPlace, schedulerStore } from './scheduler-store.ts';

/* Finds the scheduler's way to a backup location. Each function rejects with a `CodedError`. */

type Served = readonly [ServedPlace, ...ServedPlace[]];

/** For a command that names no location. */
export async function findServedLocations(
  api: SchedulerClient,
  clock: Clock,
): Promise<readonly [LocationSource, ...LocationSource[]]> {
  const [first, second] = servedPlacesOf(await api.view());
  const sourceOf = (name: Located['name'], served: ServedPlace): LocationSource => ({
    name,
    place: served.place,
    silenceMs: second === undefined ? null : SILENCE_MS,
    isServed: true,
    open: openerOf(api, served, clock),
  });

  const others = second === undefined ? [] : [sourceOf('second', second)];
  return [sourceOf('first', first), ...others];
}

/** The scheduler stands in only for a location that is its own (rule D4). */
export async function findDetour(
  api: SchedulerClient,
  name: Located['name'],
  location: ArchiveLocation,
  clock: Clock,
): Promise<LocationSource['open']> {
  const served = servedPlacesOf(await api.view());

  // Both buckets may have one name.
  for (const candidate of name === 'first' ? served : served.toReversed()) {
    if (normalize(candidate.place) !== normalize(location.archive)) continue;
    if (candidate.name === 'copy' || (await isOnArchiveServer(api, location)))
      return openerOf(api, candidate, clock);
  }

  const places = served.map(({ place }) => place).join(' and ');
  throw new ArchiveError(
    'other-archive',
    `it has other backups, in ${places}. To read those, omit --archive`,
  );
}

function servedPlacesOf({ archive }: PublishedView): Served {
  if (archive === null) {
    throw new ArchiveError('missing', 'the cluster has no backups', {
      hint: sentences`Set ${option('--archive')}.`,
    });
  }

  const copies: readonly ServedPlace[] = archive.copy ? [{ name: 'copy', place: archive.copy.place }] : [];
  return [{ name: 'archive', place: archive.place }, ...copies];
}

async function isOnArchiveServer(api: SchedulerClient, location: ArchiveLocation): Promise<boolean> {
  const named = SERVER_OPTIONS.map(({ key }) => key).filter((key) => location[key] !== undefined);
  if (named.length === 0) return true;

  const { archive } = await api.read('/v1/state/drill-settings', drillSettingsSchema);
  return named.every((key) => withoutSlash(Reflect.get(archive ?? {}, key)) === withoutSlash(location[key]));
}

const withoutSlash = (value: unknown): string => String(value).replace(/\/+$/, '');

const normalize = (place: string): string => (isPath(place) ? path.resolve(place) : withoutSlash(place));

function openerOf(api: SchedulerClient, served: ServedPlace, clock: Clock): LocationSource['open'] {
  return (signal) =>
    openArchive(passingOver(schedulerStore(api, served, clock)), { archiveId: null, owner: null }, signal);
}
