import { isKeyError } from '../../backup/errors.ts';
import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { type ArchiveLocation, openArchiveToRead } from './archive-place.ts';

const LOOK_MS_MAX = 15_000;

/** Writes nothing. A location that fails or hangs shows no archive, so `false` does not prove that it is empty. */
export async function showsArchive(location: ArchiveLocation, clock: Clock): Promise<boolean> {
  const never = new AbortController().signal;
  try {
    await withDeadline(clock, LOOK_MS_MAX, never, (signal) => openArchiveToRead(location, signal));
    return true;
  } catch (error) {
    return isKeyError(error);
  }
}
