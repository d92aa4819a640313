import { isClosedGap, LAG_MS_MAX } from '../../assessment/archive-status.ts';
import type { Finding } from '../../assessment/problems.ts';
import { formatAge } from '../../base/duration.ts';
import { gapsAfterFirstBackup, type PublishedArchive } from '../../protocol/api/archive-view.ts';

/** How long a full backup may be overdue before a warning is raised. */
const LATE_MS = 3_600_000;

/** Returns warnings about archive problems that could cause data loss or prevent a restore. */
export function archiveWarningsOf(archive: PublishedArchive | null, nowMs: number): readonly Finding[] {
  if (archive === null) {
    const message =
      'no archive is configured (--archive), so there are no backups to restore if data is lost or deleted';
    return [{ code: 'no-archive', message }];
  }
  const failedTest = archive.lastFull?.failedTest;
  return [
    ...stateWarnings(archive),
    ...gapsAfterFirstBackup(archive)
      .filter((gap) => !isClosedGap(archive, gap))
      .slice(-1)
      .map(
        ({ reason, from, to }): Finding => ({
          code: 'archive-gap',
          message: `revisions ${from} to ${to} are missing from the archive's log (${reason}). You cannot restore to any point from revision ${from} until the next full backup`,
        }),
      ),
    ...verificationWarnings(archive),
    ...(failedTest === undefined
      ? []
      : [{ code: 'archive-full-unverified', message: failedTest.problem } as const]),
    ...fullWarnings(archive, nowMs),
  ];
}

function stateWarnings({ state, place, problem, lagMs }: PublishedArchive): readonly Finding[] {
  const why = problem === null ? '' : `: ${problem}`;
  if (state === 'refused') {
    const message = `writes to the archive ${place} are suspended until an operator fixes this problem${why}`;
    return [{ code: 'archive-refused', message }];
  }
  if (state === 'away') {
    const message = `the archive ${place} is not accepting writes; new revisions have been waiting for ${formatAge(lagMs)}${why}`;
    return [{ code: 'archive-away', message }];
  }
  if (state === 'no-member' && problem !== null) {
    const message = `archiving has stalled because revisions cannot be read from any member: ${problem}`;
    return [{ code: 'archive-unfollowed', message }];
  }
  if (lagMs < LAG_MS_MAX) return [];
  return [{ code: 'archive-behind', message: `the archive is ${formatAge(lagMs)} behind the cluster${why}` }];
}

function verificationWarnings({ lastVerification }: PublishedArchive): readonly Finding[] {
  const [first, ...others] = lastVerification?.problems ?? [];
  if (lastVerification === null || first === undefined) return [];
  const more = others.length === 0 ? '' : `, and ${others.length} more`;
  const when = new Date(lastVerification.atMs).toISOString();
  const message = `the verification of the archive at ${when} found problems: ${first}${more}`;
  return [{ code: 'archive-verification-failed', message }];
}

function fullWarnings(archive: PublishedArchive, nowMs: number): readonly Finding[] {
  const { lastFull, nextFullAtMs, fullWanted } = archive;
  if (lastFull === null) {
    if (fullWanted === null) return [];
    const message = 'the archive has no full backup yet, so nothing can be restored from it';
    return [{ code: 'archive-full-old', message }];
  }
  if (nextFullAtMs === null || nowMs - nextFullAtMs < LATE_MS) return [];
  const age = formatAge(nowMs - lastFull.startedAtMs);
  const message = `a full backup is overdue (due at ${new Date(nextFullAtMs).toISOString()}); the latest full backup is ${age} old`;
  return [{ code: 'archive-full-old', message }];
}
