import type { Clock } from '../../base/ports.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import type { Reading } from '../../undo/history/changes.ts';
import type { Progress } from '../backup/progress.ts';

/** A read that ends sooner, or prints sooner, needs no bar. */
const SILENCE_MS = 1000;

/** Shows how far a long read of the log has come. Call the result with `null` before you print anything. */
export function logProgressOn(
  progress: Progress,
  clock: Pick<Clock, 'monotonicMs'> = createSystemClock(),
): NonNullable<Reading['onLogProgress']> {
  let sinceMs: number | null = null;

  return (reached) => {
    if (reached === null) {
      sinceMs = null;
      progress.end();
      return;
    }

    sinceMs ??= clock.monotonicMs();
    if (clock.monotonicMs() - sinceMs >= SILENCE_MS)
      progress.step({ step: 'reading the log', ...reached, unit: 'revisions' });
  };
}
