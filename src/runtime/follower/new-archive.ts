import type { Clock } from '../../base/ports.ts';
import { knownArchiveOf } from '../../follower/followed-archive.ts';
import type { FollowOptions } from '../../protocol/options/follower-options.ts';
import { isKeyUnchosen, newArchiveRefusal } from '../../protocol/options/unchosen.ts';
import { lookForArchive } from '../archive/archive-presence.ts';
import { findAbsentKeyFiles } from '../archive/new-archive-key.ts';
import { placeOf } from '../archive/scheduler-places.ts';
import { readRecordIn } from '../state/file-state-store.ts';
import { readFollowerState } from './follower-state.ts';

/** A new archive needs a choice about its key (rule D1). Returns the key files that it has yet to get. */
export async function admitArchive(options: FollowOptions, clock: Clock): Promise<readonly string[]> {
  const absent = await findAbsentKeyFiles(options);
  if (absent.length === 0 && !isKeyUnchosen(options)) return [];
  if (await hasArchive(options, clock)) return [];

  if (isKeyUnchosen(options)) throw newArchiveRefusal(options.archive);
  return absent;
}

/** The state answers first, because the location may be away. A default state directory may be another archive's. */
async function hasArchive(options: FollowOptions, clock: Clock): Promise<boolean> {
  const hasState = (await readRecordIn(options.stateDir).catch(() => null)) !== null;
  const location = placeOf(options.archive, options);
  const state = await readFollowerState(options.stateDir).catch(() => null);
  const used = state?.archive ?? null;

  const wanted = { location: location.archive, givenUp: options.archiveGivenUp };
  const isRemembered = used === null ? hasState : knownArchiveOf(used, wanted) !== null;
  return isRemembered || (await lookForArchive(location, clock)) === 'present';
}
