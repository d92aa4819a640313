import {
  type Locations,
  locationsShownIn,
  NO_LOCATIONS,
} from '../../protocol/options/forgotten-locations.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { readStoredLocations } from '../check/check-storage.ts';
import type { SchedulerService, Sighting } from './platform.ts';
import type { Waiter } from './waiting.ts';

/** Finds the locations that the cluster is backed up to. A state that cannot be read is the scheduler's to judge. */
export async function findUsedLocations(
  options: SchedulerOptions,
  { hasState, installed }: SchedulerService,
  sighting: Sighting,
  waiter: Waiter,
): Promise<Locations> {
  if (hasState === false) return NO_LOCATIONS;

  const stored =
    hasState === true
      ? await waiter.wait('for the scheduler’s state', readStoredLocations(options)).catch(() => NO_LOCATIONS)
      : NO_LOCATIONS;

  // The values of a scheduler that fails may be the mistake that this start takes back.
  const configured = sighting.state === 'failed' ? null : installed?.options;
  const present = sighting.state === 'answers' ? locationsShownIn(sighting.view) : configured;
  return {
    archive: present?.archive ?? stored.archive,
    archiveCopy: present?.archiveCopy ?? stored.archiveCopy,
  };
}
