import { isKeyError } from '../../backup/errors.ts';
import { withDeadline } from '../../base/deadline.ts';
import { hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { type ArchiveLocation, openArchiveToChange } from './archive-place.ts';

const LOOK_MS_MAX = 15_000;

/** Writes nothing. A location that fails or hangs gives its failure. */
export async function lookForArchive(
  location: ArchiveLocation,
  clock: Clock,
): Promise<'present' | 'absent' | { readonly failure: unknown }> {
  const never = new AbortController().signal;
  try {
    await withDeadline(clock, LOOK_MS_MAX, never, (signal) =>
      openArchiveToChange(location, { readOnly: true }, signal),
    );
    return 'present';
  } catch (error) {
    if (isKeyError(error)) return 'present';
    return hasCode(error, 'missing', 'not-found') ? 'absent' : { failure: error };
  }
}
