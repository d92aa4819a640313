import { formatAge } from '../base/duration.ts';
import { countOf, formatBytes } from '../base/quantities.ts';
import { gapsAfterFirstBackup, type PublishedArchive } from '../protocol/api/archive-view.ts';
import { type Highlight, highlight, type Phrase, type StatusLine, statusLine, type Tone } from './phrase.ts';

const PROBLEM_STATES: Readonly<Record<Exclude<PublishedArchive['state'], 'following'>, Highlight>> = {
  waiting: { text: 'waiting for the cluster to form', tone: 'warning' },
  starting: { text: 'being opened', tone: 'warning' },
  'no-member': { text: 'no member is available to read from', tone: 'warning' },
  away: { text: 'the storage is not accepting writes', tone: 'bad' },
  refused: { text: 'not used', tone: 'bad' },
};

/** An archive that is this far behind the cluster needs attention, whatever the archiver says about itself. */
export const LAG_MS_MAX = 60_000;

/** The state of the archive in one line. */
export function archiveSummary(archive: PublishedArchive | null): Phrase {
  if (archive === null) return [highlight('not configured', 'warning')];
  const { place, state, problem, archivedRevision, lagMs } = archive;
  const lag = lagMs === 0 ? '' : `, ${formatAge(lagMs)} behind`;
  const extent = `archived up to revision ${archivedRevision}${lag}`;
  const cause = (tone: Tone): Phrase => (problem === null ? [] : [' (', highlight(problem, tone), ')']);
  const isSound = lagMs < LAG_MS_MAX && archive.lastFull?.hasUnknownFormat !== true;
  if (state === 'following')
    return [`${place}: `, highlight(extent, isSound ? 'good' : 'bad'), ...cause('warning')];
  const trouble = PROBLEM_STATES[state];
  return [`${place}: `, trouble, ...cause(trouble.tone), archivedRevision === '0' ? '' : `; ${extent}`];
}

/** Returns no lines until the archive has been opened. */
export function archiveDetails(archive: PublishedArchive, atMs: number): readonly StatusLine[] {
  if (archive.id === null) return [];
  const { seenRevision, archivedRevision, waitingBytes, spooledBytes, fullWanted, nextFullAtMs } = archive;
  const buffered = [
    ...(waitingBytes === 0 ? [] : [`${formatBytes(waitingBytes)} in memory`]),
    ...(spooledBytes === 0 ? [] : [`${formatBytes(spooledBytes)} on the scheduler's disk`]),
  ];
  return [
    statusLine('received', seenRevision === archivedRevision ? '' : `up to revision ${seenRevision}`),
    statusLine('buffered', buffered.join(', ')),
    statusLine('last full backup', lastFullOf(archive, atMs)),
    statusLine('full backup due', fullWanted ?? ''),
    statusLine('next full backup', nextFullAtMs === null ? '' : timeOf(nextFullAtMs)),
    statusLine('last hash', lastHashOf(archive, atMs)),
    statusLine('last test restore', ...lastTestOf(archive, atMs)),
    ...gapsAfterFirstBackup(archive).map((gap) => {
      const history = isClosedGap(archive, gap) ? '; a later full backup has closed the gap' : '';
      return statusLine('missing', `revisions ${gap.from} to ${gap.to} (${gap.reason})${history}`);
    }),
  ].filter(({ phrase }) => phrase[0] !== '');
}

/** Whether the cluster's latest state can be restored again. Such a gap is history, and needs no attention. */
export function isClosedGap(
  { lastFull }: PublishedArchive,
  { to }: PublishedArchive['gaps'][number],
): boolean {
  return lastFull !== null && lastFull.hasUnknownFormat !== true && BigInt(lastFull.revision) >= BigInt(to);
}

function lastFullOf({ lastFull, state, fullWanted }: PublishedArchive, atMs: number): string | Highlight {
  if (lastFull === null)
    return state === 'following' || fullWanted !== null ? highlight('none', 'bad') : 'not read yet';
  const { name, revision, startedAtMs, sizeBytes, verifiedAtMs } = lastFull;
  const verified = verifiedAtMs === null ? '' : ', verified';
  return `${name}, revision ${revision}, ${formatBytes(sizeBytes)}, ${ageOf(atMs, startedAtMs)}${verified}`;
}

function lastHashOf({ lastProof }: PublishedArchive, atMs: number): string {
  return lastProof === null ? 'none' : `revision ${lastProof.revision}, ${ageOf(atMs, lastProof.atMs)}`;
}

function lastTestOf({ lastVerification }: PublishedArchive, atMs: number): Phrase {
  if (lastVerification === null) return ['none'];
  const { revision, proofsCompared, problems } = lastVerification;
  const result =
    problems.length === 0
      ? highlight(
          `revision ${revision} restored correctly (${countOf(proofsCompared, 'hash', 'hashes')} compared)`,
          'good',
        )
      : highlight(problems.join('; '), 'bad');
  return [`${ageOf(atMs, lastVerification.atMs)}: `, result];
}

export const timeOf = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;
const ageOf = (atMs: number, ms: number): string => `${formatAge(atMs - ms)} ago`;
