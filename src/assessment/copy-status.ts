import { formatAge, MINUTE_MS } from '../base/duration.ts';
import type { PublishedCopy } from '../protocol/api/archive-view.ts';
import { type Highlight, highlight, type Phrase } from './phrase.ts';
import { toneFor } from './problems.ts';

/** The copy waits for each full backup that follows a gap, so it may lag more than the archive. */
export const COPY_LAG_MS_MAX = 5 * MINUTE_MS;

const PROBLEM_STATES: Readonly<Record<Exclude<PublishedCopy['state'], 'following'>, Highlight>> = {
  waiting: { text: 'waiting for the archive', tone: toneFor('archive-copy-unproven') },
  starting: { text: 'catching up', tone: toneFor('archive-copy-unproven') },
  away: { text: 'copying has failed', tone: toneFor('archive-copy-stalled') },
  refused: { text: 'not used', tone: toneFor('archive-copy-stalled') },
};

/** The state of the archive's copy in one line. */
export function copySummary(copy: PublishedCopy): Phrase {
  const { place, state, problem, copiedRevision, lagMs, isFed, lastSurvey } = copy;
  const lag = lagMs === 0 ? '' : `, ${formatAge(lagMs)} behind`;
  const extent = `copied up to revision ${copiedRevision}${isFed ? ' straight from the members' : ''}${lag}`;
  const cause = problem === null ? '' : ` (${problem})`;
  const isKnown = copiedRevision !== '0';
  if (state !== 'following')
    return [`${place}: `, PROBLEM_STATES[state], cause, isKnown ? `; ${extent}` : ''];
  if (!isKnown)
    return [`${place}: `, highlight('waiting for a full backup', toneFor('archive-copy-unproven')), cause];
  if (lastSurvey?.reachesPresent === false)
    return [
      `${place}: `,
      highlight('parts are missing, so it cannot restore the present state', toneFor('archive-copy-damaged')),
      cause,
    ];
  return [
    `${place}: `,
    highlight(extent, lagMs < COPY_LAG_MS_MAX ? 'good' : toneFor('archive-copy-behind')),
    cause,
  ];
}

/** Says that a recovery reads the copy, or returns `null`. */
export function standInText(copy: PublishedCopy | undefined): string | null {
  if (copy?.standsIn === undefined) return null;
  return `a recovery reads the second backup location ${copy.place}, which may end before the archive did, because ${copy.standsIn}`;
}
