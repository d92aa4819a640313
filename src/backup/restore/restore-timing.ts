import { formatAge } from '../../base/duration.ts';
import type { RestorePlan } from './restore-plan.ts';
import { parseTarget, whenText } from './restore-target.ts';

/** Where a restored revision lies in time, for reports and previews. */
export interface RestoreTiming extends Pick<RestorePlan, 'atMs' | 'earliestMs'> {
  /** Whether the epoch has no later revision in the archive. */
  readonly isArchiveEnd?: boolean | undefined;
}

export function timingOf({ ancestry, revision, atMs, earliestMs }: RestorePlan): RestoreTiming {
  return { atMs, earliestMs, isArchiveEnd: revision === ancestry.head };
}

/** Follows the revision's number. Is empty if the time is unknown. */
export function writtenText({ atMs, earliestMs }: RestoreTiming): string {
  if (atMs === null) return '';
  return `${earliestMs === undefined ? '' : ', written'} ${whenText('of', { atMs, earliestMs })}`;
}

/** Says how far the revision lies before the target. Returns `null` unless that is a time. */
export function distanceText(
  target: string,
  { atMs, earliestMs, isArchiveEnd }: RestoreTiming,
): string | null {
  const parsed = parseTarget(target);
  if (parsed.kind !== 'time') return null;

  const distance = atMs === null ? 'an unknown time' : formatAge(Math.max(0, parsed.atMs - atMs));
  const rest = isArchiveEnd
    ? 'the archive ends there, so this is its last revision, and any later write is missing'
    : 'no later revision had been archived by then';
  return `${earliestMs === undefined ? '' : 'at least '}${distance} before the chosen time; ${rest}`;
}
