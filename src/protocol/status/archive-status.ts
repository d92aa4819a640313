import { formatAge } from '../../base/duration.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import { gapsAfterFirstBackup, type PublishedArchive } from '../api/archive-view.ts';
import { type Highlight, highlight, type Phrase, type StatusLine, statusLine, type Tone } from './phrase.ts';

const PROBLEM_STATES: Readonly<Record<Exclude<PublishedArchive['state'], 'following'>, Highlight>> = {
  waiting: { text: 'waiting for the cluster to form', tone: 'warning' },
  starting: { text: 'being opened', tone: 'warning' },
  'no-member': { text: 'no member is available to read from', tone: 'warning' },
  away: { text: 'the storage is not accepting writes', tone: 'bad' },
  refused: { text: 'not used', tone: 'bad' },
};

/** The state of the archive in one line. */
export function archiveSummary(archive: PublishedArchive | null): Phrase {
  if (archive === null) return [highlight('not configured', 'warning')];
  const { place, state, problem, archivedRevision, lagMs } = archive;
  const lag = lagMs === 0 ? '' : `, ${formatAge(lagMs)} behind`;
  const extent = `archived up to revision ${archivedRevision}${lag}`;
  const cause = (tone: Tone): Phrase => (problem === null ? [] : [' (', highlight(problem, tone), ')']);
  if (state === 'following') return [`${place}: `, highlight(extent, 'good'), ...cause('warning')];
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
    ...gapsAfterFirstBackup(archive).map(({ reason, from, to }) =>
      statusLine('missing', `revisions ${from} to ${to} (${reason})`),
    ),
  ].filter(({ phrase }) => phrase[0] !== '');
}

function lastFullOf({ lastFull }: PublishedArchive, atMs: number): string | Highlight {
  if (lastFull === null) return highlight('none', 'bad');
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
