import { jsonOf } from '../../base/body.ts';
import type { StateStore } from '../../base/ports.ts';
import { type Locations, locationsSchema, NO_LOCATIONS } from '../../protocol/options/forgotten-locations.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';

/* The record names only the first backup location, and an earlier release must still read it. So a log names both. */

export async function readUsedLocations(
  record: ClusterRecord | null,
  store: Pick<StateStore, 'read'>,
): Promise<Locations> {
  if (record === null) return NO_LOCATIONS;

  const entries = await store.read('locations');
  const noted = locationsSchema.safeParse(jsonOf(entries.at(-1) ?? '')).data ?? NO_LOCATIONS;
  return { ...noted, archive: record.archive?.place ?? noted.archive };
}

export async function noteLocations(
  record: ClusterRecord,
  store: Pick<StateStore, 'read' | 'append'>,
  locations: Locations,
): Promise<void> {
  // The entry could outlive the state that an uninstall removes.
  if (isUninstalling(record)) return;

  const entry = JSON.stringify(locations);
  const last = (await store.read('locations')).at(-1) ?? JSON.stringify(NO_LOCATIONS);
  if (entry !== last) await store.append('locations', entry);
}
