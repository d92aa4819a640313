import { isClosedGap, LAG_MS_MAX, LATE_MS, testDelayOf } from '../assessment/archive-status.ts';
import { COPY_LAG_MS_MAX, standInText } from '../assessment/copy-status.ts';
import type { Finding } from '../assessment/problems.ts';
import { formatAge } from '../base/duration.ts';
import { command, option, readMessage, sentences } from '../base/message.ts';
import { firstOf } from '../base/printable-text.ts';
import {
  gapsAfterFirstBackup,
  isInUse,
  type PublishedArchive,
  type PublishedCopy,
} from '../protocol/api/archive-view.ts';
import type { PlaceName } from '../protocol/record/recovery.ts';
import { PLACE_WORDS } from '../reconcile/places/sight.ts';

/** Returns warnings about archive problems that could cause data loss or prevent a restore. */
export function archiveWarningsOf(archive: PublishedArchive | null, nowMs: number): readonly Finding[] {
  if (archive === null) {
    const message =
      'no archive is configured (--archive), so there are no backups to restore if data is lost or deleted';
    return [{ code: 'no-archive', message }];
  }
  const gaps = gapsAfterFirstBackup(archive).filter((gap) => !isClosedGap(archive, gap));
  return [
    ...stateWarnings(archive),
    ...gaps.slice(-1).map(
      ({ reason, from, to }): Finding => ({
        code: 'archive-gap',
        message: `revisions ${from} to ${to} are missing from the archive's log (${reason}). You cannot restore to any point from revision ${from} until the next full backup`,
      }),
    ),
    ...surveyWarnings('archive', archive, gaps.length > 0 || archive.lastFull?.hasUnknownFormat === true),
    ...(archive.keptSpool === undefined
      ? []
      : [{ code: 'archive-spool-kept', message: archive.keptSpool } as const]),
    ...testWarnings(archive, nowMs),
    ...fullWarnings(archive, nowMs),
    ...(archive.copy === undefined ? [] : copyWarningsOf(archive.copy, nowMs)),
  ];
}

function stateWarnings({
  state,
  place,
  problem,
  problemParts,
  lagMs,
  copy,
  isSpoolInSandbox,
}: PublishedArchive): readonly Finding[] {
  const why = problem === null ? '' : sentences`: ${readMessage({ message: problem, parts: problemParts })}`;
  if (state === 'refused') {
    const way =
      copy === undefined || copy.state === 'refused'
        ? ''
        : sentences` To go on with the second backup location instead, set ${option('--archive')} to ${copy.place}, and ${option('--archive-copy')} to an empty location.`;
    const message = sentences`writes to the archive ${place} are suspended until an operator fixes this problem${why}${way}`;
    return [{ code: 'archive-refused', message }];
  }
  if (state === 'away') {
    const risk = isSpoolInSandbox
      ? ' (a restart or an update of the scheduler loses its buffer of them)'
      : '';
    const message = sentences`the archive ${place} is not accepting writes; new revisions have been waiting for ${formatAge(lagMs)}${risk}${why}`;
    return [{ code: 'archive-away', message }];
  }
  if (state === 'no-member' && problem !== null) {
    const message = `archiving has stalled because revisions cannot be read from any member: ${problem}`;
    return [{ code: 'archive-unfollowed', message }];
  }
  if (lagMs < LAG_MS_MAX) return [];
  return [
    {
      code: 'archive-behind',
      message: sentences`the archive is ${formatAge(lagMs)} behind the cluster${why}`,
    },
  ];
}

/** @param isExplained whether another warning says why the present state cannot be restored */
function surveyWarnings(
  name: PlaceName,
  archive: PublishedArchive | PublishedCopy,
  isExplained: boolean,
): readonly Finding[] {
  const { lastSurvey, place } = archive;
  const ofCopy = name === 'copy' ? 'archive-copy-damaged' : null;
  if (lastSurvey == null) return [];
  const { problem, damage, reachesPresent } = lastSurvey;
  const found: Finding[] = [];
  if (problem !== null && isInUse(archive)) {
    const message = `${PLACE_WORDS[name]} ${place} cannot be read, so it is not known what it can restore: ${problem}`;
    found.push({ code: 'archive-unread', message });
  }
  if (reachesPresent === false && !isExplained) {
    const fact = `parts of ${PLACE_WORDS[name]} are missing, so it cannot restore the present state`;
    const message = ofCopy === null ? sentences`${fact}. Run ${command('backup now')}` : fact;
    found.push({ code: ofCopy ?? 'archive-incomplete', message });
  }
  if (damage.length > 0)
    found.push({
      code: ofCopy ?? 'archive-damaged',
      message: `${PLACE_WORDS[name]} is damaged: ${firstOf(damage)}`,
    });
  return found;
}

function testWarnings(archive: PublishedArchive, nowMs: number): readonly Finding[] {
  const { lastVerification: last, lastFull } = archive;
  const failedTest = lastFull?.failedTest;
  const delay = testDelayOf(archive, nowMs);
  const found: Finding[] = [];
  if (last !== null && last.problems.length > 0 && last.problems[0] !== failedTest?.problem) {
    const when = new Date(last.atMs).toISOString();
    const message = `the verification of the archive at ${when} found problems: ${firstOf(last.problems)}`;
    found.push({ code: 'archive-verification-failed', message });
  }
  if (failedTest !== undefined) found.push({ code: 'archive-full-unverified', message: failedTest.problem });
  if (delay !== null) found.push({ code: 'archive-untested', message: delay });
  return found;
}

function fullWarnings(archive: PublishedArchive, nowMs: number): readonly Finding[] {
  const { lastFull, nextFullAtMs, fullWanted } = archive;
  if (lastFull === null) {
    if (fullWanted === null) return [];
    // Earlier epochs may have theirs.
    const message = 'the archive has no full backup yet of the current data, so that data cannot be restored';
    return [{ code: 'archive-full-old', message }];
  }
  if (nextFullAtMs === null || nowMs - nextFullAtMs < LATE_MS) return [];
  const age = formatAge(nowMs - lastFull.startedAtMs);
  const message = `a full backup is overdue (due at ${new Date(nextFullAtMs).toISOString()}); the latest full backup is ${age} old`;
  return [{ code: 'archive-full-old', message }];
}

function copyWarningsOf(copy: PublishedCopy, nowMs: number): readonly Finding[] {
  const { place, state, problem, lagMs, lastVerification } = copy;
  const [failure = null] = lastVerification?.problems ?? [];
  const [delay, used] = [testDelayOf(copy, nowMs), standInText(copy)];
  const found: Finding[] = used === null ? [] : [{ code: 'archive-copy-used', message: used }];
  const behind = `the second backup location ${place} is ${formatAge(lagMs)} behind the cluster`;
  if (state === 'away' || state === 'refused')
    found.push({
      code: 'archive-copy-stalled',
      message: sentences`the archive is not copied to ${place}: ${readMessage({ message: problem ?? state, parts: copy.problemParts })}`,
    });
  else if (lagMs >= COPY_LAG_MS_MAX) found.push({ code: 'archive-copy-behind', message: behind });
  if (failure !== null)
    found.push({
      code: 'archive-copy-damaged',
      message: `a test restore of the second backup location ${place} has failed: ${failure}`,
    });
  if (delay !== null)
    found.push({ code: 'archive-untested', message: `in the second backup location ${place}, ${delay}` });
  return [...found, ...surveyWarnings('copy', copy, false)];
}
