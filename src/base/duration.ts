export const SECOND_MS = 1000;
export const MINUTE_MS = 60 * SECOND_MS;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;
const WEEK_MS = 7 * DAY_MS;
export const YEAR_MS = 365 * DAY_MS;

const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: SECOND_MS,
  m: MINUTE_MS,
  min: MINUTE_MS,
  h: HOUR_MS,
  d: DAY_MS,
  w: WEEK_MS,
};

/** The largest accepted duration, one year. Longer ones are probably mistakes. */
export const DURATION_MS_MAX = 366 * DAY_MS;

/**
 * Parses a duration such as `1500ms`, `240s`, `20m`, `1h30m` or `4w`. A number without a unit means seconds, for
 * compatibility with the original etcd-mesos.
 * @returns the milliseconds as an integer from 0 to {@link DURATION_MS_MAX}, or `null` if the text is invalid
 */
export function parseDurationMs(text: string): number | null {
  const trimmed = text.trim();
  if (/^\d+(\.\d+)?$/.test(trimmed)) return bounded(Number(trimmed) * 1000);
  const parts = [...trimmed.matchAll(/(\d+(?:\.\d+)?)(ms|min|s|m|h|d|w)/g)];
  if (parts.length === 0 || parts.map((part) => part[0]).join('') !== trimmed) return null;
  return bounded(
    parts.reduce((sum, part) => sum + Number(part[1]) * (UNIT_MS[part[2] ?? ''] ?? Number.NaN), 0),
  );
}

const ROUND_MS = [DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS] as const;

/** Formats a duration using its two largest units, rounded down (`3d4h`). From a week on, it has only the days. */
export function formatAge(durationMs: number): string {
  if (durationMs >= WEEK_MS) return formatPeriod(durationMs - (durationMs % DAY_MS));
  if (durationMs < 1000) return formatDuration(Math.max(0, Math.round(durationMs)));
  const largest = ROUND_MS.findIndex((unitMs) => durationMs >= unitMs);
  const leastMs = ROUND_MS[largest + 1] ?? 1000;
  return formatDuration(Math.floor(durationMs / leastMs) * leastMs);
}

/** Formats a duration exactly, for a sentence. Nobody recognizes their 30 days in `4w2d`. */
export function formatPeriod(durationMs: number): string {
  const days = durationMs / DAY_MS;
  return Number.isInteger(days) && days > 1 ? `${days} days` : formatDuration(durationMs);
}

/** Formats a duration exactly, in a form that {@link parseDurationMs} accepts, such as `1h30m` or `1500ms`. */
export function formatDuration(durationMs: number): string {
  if (durationMs === 0) return '0s';
  if (durationMs % 1000 !== 0) return `${Math.round(durationMs)}ms`;
  let rest = durationMs;
  let text = '';
  for (const unit of ['w', 'd', 'h', 'm', 's'] as const) {
    const size = UNIT_MS[unit] ?? 1;
    const count = Math.floor(rest / size);
    if (count > 0) text += `${count}${unit}`;
    rest -= count * size;
  }
  return text;
}

function bounded(durationMs: number): number | null {
  const rounded = Math.round(durationMs);
  return Number.isFinite(rounded) && rounded <= DURATION_MS_MAX ? rounded : null;
}
