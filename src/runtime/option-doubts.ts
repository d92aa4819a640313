import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Finding } from '../assessment/problems.ts';
import { type Message, option, sentences } from '../base/message.ts';
import type { Doubt } from '../protocol/options/option-reading.ts';
import { throwIfAny } from '../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../protocol/options/options.ts';
import { HOW_TO_ENCRYPT } from '../protocol/options/unchosen.ts';
import { lookForArchive } from './archive/archive-presence.ts';
import { type LocationOptions, placeOf } from './archive/scheduler-places.ts';
import { readFollowerState } from './follower/follower-state.ts';
import { createSystemClock } from './machine/clock.ts';
import { mayHaveBeenUsed } from './machine/used-paths.ts';
import { readRecordIn } from './state/file-state-store.ts';

/* A mistake in the options is refused at a first start, and must not stop a service that may have run with it. */

type ServiceOptions = LocationOptions &
  Pick<
    SchedulerOptions,
    'stateDir' | 'archiveKeyFile' | 'archiveCopy' | 'archiveCopyKeyFile' | 'archiveGivenUp'
  >;

/** Returns the warnings for the service's status. Rejects with an `OptionsError` if the service is new. */
export async function admitDoubts(
  doubts: readonly Doubt[],
  options: ServiceOptions,
): Promise<readonly Finding[]> {
  const unexcused = doubts.filter(({ path }) => path === undefined || !mayHaveBeenUsed(path.value));
  if (unexcused.length > 0 && !(await hasArchive(options))) throwIfAny(unexcused);

  // One location's backups excuse neither the other's path, nor that a new one would lack its key.
  throwIfAny(unexcused.filter(({ path }) => path?.option === 'archive' || path?.option === 'archiveCopy'));
  const ofCopysKey = doubts.filter(({ keyOf }) => keyOf !== undefined && options[`${keyOf}KeyFile`] === null);
  if (ofCopysKey.length > 0 && (await hasNewCopyWithoutKey(options))) throwIfAny(ofCopysKey);

  return doubts.map((doubt) => ({
    code: 'option-mistaken',
    message: sentences`${doubt.message}. ${adviseAfterUse(doubt, options)}`,
  }));
}

async function hasNewCopyWithoutKey(options: ServiceOptions): Promise<boolean> {
  if (options.archiveCopy === null || options.archiveCopyKeyFile !== null) return false;

  const location = placeOf(options.archiveCopy, options, 'archiveCopy');
  return (await lookForArchive(location, createSystemClock())) === 'absent';
}

/** Once backups have been written with a mistake, merely correcting it would stop them or leave them behind. */
function adviseAfterUse({ path, keyOf, hint }: Doubt, options: ServiceOptions): Message {
  if (path !== undefined && existsSync(path.value))
    return sentences`${hint} First stop the service, and move ${resolve(path.value)} to the new path, or its content stays behind.`;

  if (keyOf === undefined || options[keyOf] === null || options[`${keyOf}KeyFile`] !== null) return hint;

  if (keyOf === 'archiveCopy') {
    const state = options.archiveKeyFile === null ? 'is not encrypted' : 'has the key of the first';
    return sentences`The second backup location ${state}, and cannot get another key. Remove that setting. To use the key, set ${option('--archive-copy-key-file')}, and name an empty location in ${option('--archive-copy')}.`;
  }
  return sentences`The archive is not encrypted, and cannot get a key. Remove that setting. ${HOW_TO_ENCRYPT}`;
}

/** The state answers first, because the location may be away. A default state directory may be another archive's. */
export async function hasArchive(options: ServiceOptions): Promise<boolean> {
  const hasState = (await readRecordIn(options.stateDir).catch(() => null)) !== null;
  if (options.archive === null) return hasState;

  const location = placeOf(options.archive, options);
  const state = await readFollowerState(options.stateDir).catch(() => null);
  const known = state?.archive ?? null;
  const isRemembered =
    known === null ? hasState : known.place === location.archive && known.id !== options.archiveGivenUp;
  return isRemembered || (await lookForArchive(location, createSystemClock())) === 'present';
}
