import type { Finding } from '../assessment/problems.ts';
import { sentences } from '../base/message.ts';
import type { Doubt } from '../protocol/options/option-reading.ts';
import { throwIfAny } from '../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../protocol/options/options.ts';
import { showsArchive } from './archive/archive-presence.ts';
import { type LocationOptions, placeOf } from './archive/scheduler-places.ts';
import { readKnownArchive } from './follower/follower-state.ts';
import { createSystemClock } from './machine/clock.ts';
import { mayHaveBeenUsed } from './machine/used-paths.ts';
import { readRecordIn } from './state/file-state-store.ts';

/* A mistake in the options is refused at a first start, and must not stop a service that may have run with it. */

type ServiceOptions = LocationOptions & Pick<SchedulerOptions, 'stateDir'>;

/** Returns the warnings for the service's status. Rejects with an `OptionsError` if the service is new. */
export async function admitDoubts(
  doubts: readonly Doubt[],
  options: ServiceOptions,
): Promise<readonly Finding[]> {
  const unexcused = doubts.filter(({ path }) => path === undefined || !mayHaveBeenUsed(path.value));
  const namesNewArchive = unexcused.some(({ path }) => path?.option === 'archive');
  if (unexcused.length > 0 && (namesNewArchive || !(await hasArchive(options)))) throwIfAny(unexcused);

  return doubts.map(({ message, hint }) => ({
    code: 'option-mistaken',
    message: sentences`${message}. ${hint}`,
  }));
}

/** The state answers first, because the location may be away. A default state directory may be another archive's. */
async function hasArchive(options: ServiceOptions): Promise<boolean> {
  const hasState = (await readRecordIn(options.stateDir).catch(() => null)) !== null;
  if (options.archive === null) return hasState;

  const location = placeOf(options.archive, options);
  const known = await readKnownArchive(options.stateDir).catch(() => null);
  const isRemembered = known === null ? hasState : known.place === location.archive;
  return isRemembered || (await showsArchive(location, createSystemClock()));
}
