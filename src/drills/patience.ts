import { withDeadline } from '../base/deadline.ts';
import { formatAge } from '../base/duration.ts';
import { describeError } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import { DrillError } from './drill-error.ts';

export interface Patience {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** How long each wait may last. */
  readonly waitMsMax: number;
  /** The pause between attempts. The default suits a condition that costs nothing to check. */
  readonly pollMs?: number;
}

/** How often a drill asks for the scheduler's status. The times that come from it are late by up to this much. */
export const STATUS_POLL_MS = 100;
const RETRY_MS = 200;
const ATTEMPT_MS_MAX = 30_000;

/**
 * Repeats `attempt` until it returns something other than `null` or `false`. An attempt that fails is repeated too,
 * unless its error is a {@link DrillError}.
 */
export async function until<T>(
  { clock, signal, waitMsMax, pollMs = 20 }: Patience,
  what: string,
  attempt: (signal: AbortSignal) => T | null | false | Promise<T | null | false>,
): Promise<T> {
  let cause: unknown = null;
  for (const endMs = clock.monotonicMs() + waitMsMax; clock.monotonicMs() < endMs; ) {
    try {
      const result = await withDeadline(clock, ATTEMPT_MS_MAX, signal, async (limit) => await attempt(limit));
      if (result !== null && result !== false) return result;
      cause = null;
    } catch (error) {
      if (error instanceof DrillError) throw error;
      cause = error;
    }
    await clock.sleep(cause === null ? pollMs : RETRY_MS, signal);
    signal.throwIfAborted();
  }
  const why = cause === null ? '' : `: ${describeError(cause)}`;
  throw new DrillError('timed-out', `timed out after ${formatAge(waitMsMax)} waiting for ${what}${why}`);
}
