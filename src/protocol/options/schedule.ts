import { Cron } from 'croner';
import { describeError } from '../../base/errors.ts';

/** A cron schedule, evaluated in UTC. */
export interface Schedule {
  /** Returns the next scheduled time after `afterMs`. The argument and the result are Unix times in milliseconds. */
  nextMs(afterMs: number): number;
}

export const NO_SCHEDULE = 'none';

/**
 * Parses a five-field cron expression (minute, hour, day of month, month, day of week) or a shorthand such as `@daily`.
 * The input `none` yields `null`. An expression that never matches is rejected.
 */
export function parseSchedule(
  text: string,
): { readonly value: Schedule | null } | { readonly problem: string } {
  const trimmed = text.trim();
  if (trimmed.toLowerCase() === NO_SCHEDULE) return { value: null };
  const fields = trimmed.split(/\s+/).length;
  const isNamed = /^@[a-z]+$/i.test(trimmed);
  if (fields !== 5 && !isNamed) return { problem: `a cron expression must have 5 fields, not ${fields}` };
  try {
    const cron = new Cron(trimmed, { mode: '5-part', timezone: 'UTC' });
    if (cron.nextRun(new Date(0)) === null) return { problem: 'the schedule never matches any day' };
    return { value: { nextMs: cached((afterMs) => nextOf(cron, afterMs)) } };
  } catch (error) {
    return { problem: describeError(error).replace(/^CronPattern: /, '') };
  }
}

/** Parses an expression that {@link parseSchedule} has already validated. */
export function scheduleOf(text: string): Schedule | null {
  const read = parseSchedule(text);
  if ('problem' in read) throw new Error(`not a schedule: ${text}: ${read.problem}`);
  return read.value;
}

/** Caches the next scheduled time, which is slow to compute. The value is recomputed once that time has passed. */
function cached(next: (afterMs: number) => number): (afterMs: number) => number {
  let fromMs = Number.POSITIVE_INFINITY;
  let untilMs = 0;
  return (afterMs) => {
    if (afterMs < fromMs || afterMs >= untilMs) {
      untilMs = next(afterMs);
      fromMs = afterMs;
    }
    return untilMs;
  };
}

function nextOf(cron: Cron, afterMs: number): number {
  return cron.nextRun(new Date(afterMs))?.getTime() ?? Number.POSITIVE_INFINITY;
}
