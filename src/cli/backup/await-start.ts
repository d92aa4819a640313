import { formatAge } from '../../base/duration.ts';
import { hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import { printNote } from '../common/output.ts';

/** A follower may first watch the archive for 45 seconds, in case another writes. */
const START_MS_MAX = 90_000;
const POLL_MS = 200;

/** Waits for a scheduler or follower that has yet to open its archive. Whatever else is wrong, the next request says. */
export async function awaitStart(read: () => Promise<PublishedArchive>, clock: Clock): Promise<void> {
  const look = async (): Promise<boolean> => {
    try {
      return isStarting(await read());
    } catch (error) {
      // The next request would wait as long again.
      if (hasCode(error, 'unreachable')) throw error;
      return hasCode(error, 'not-ready');
    }
  };
  if (!(await look())) return;

  printNote(`the service has just started; waiting up to ${formatAge(START_MS_MAX)} until it is ready`);

  const endMs = clock.monotonicMs() + START_MS_MAX;
  do await clock.sleep(POLL_MS);
  while (clock.monotonicMs() < endMs && (await look()));
}

/** A standby waits too, but says for whom. */
function isStarting({ state, problem, copy }: PublishedArchive): boolean {
  return copy?.isFed !== true && (state === 'starting' || (state === 'waiting' && problem === null));
}
