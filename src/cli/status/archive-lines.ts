import { formatAge } from '../../base/duration.ts';
import { gapsAfterFirstBackup, type PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { Colour, Paint } from '../common/colours.ts';
import { countOf, formatBytes } from '../common/output.ts';

type ArchiveState = PublishedArchive['state'];

const PROBLEM_STATES: Readonly<
  Record<Exclude<ArchiveState, 'following'>, { readonly text: string; readonly colour: Colour }>
> = {
  waiting: { text: 'waiting for the cluster to form', colour: 'yellow' },
  starting: { text: 'being opened', colour: 'yellow' },
  'no-member': { text: 'no member is available to read from', colour: 'yellow' },
  away: { text: 'the storage is not accepting writes', colour: 'red' },
  refused: { text: 'not used', colour: 'red' },
};

/** The state of the archive in one line. */
export function archiveLine(archive: PublishedArchive | null, paint: Paint): string {
  if (archive === null) return paint('not configured', 'yellow');
  const { place, state, problem, archivedRevision, lagMs } = archive;
  const lag = lagMs === 0 ? '' : `, ${formatAge(lagMs)} behind`;
  const extent = `archived up to revision ${archivedRevision}${lag}`;
  if (state === 'following') {
    return `${place}: ${paint(extent, 'green')}${problem === null ? '' : ` (${paint(problem, 'yellow')})`}`;
  }
  const { text, colour } = PROBLEM_STATES[state];
  const cause = problem === null ? '' : ` (${paint(problem, colour)})`;
  return `${place}: ${paint(text, colour)}${cause}${archivedRevision === '0' ? '' : `; ${extent}`}`;
}

/** Renders the archive details. Returns no lines until the archive has been opened. */
export function archiveLines(archive: PublishedArchive, atMs: number, paint: Paint): readonly string[] {
  if (archive.id === null) return [];
  const { seenRevision, archivedRevision, waitingBytes, spooledBytes, fullWanted, nextFullAtMs } = archive;
  const buffered = [
    ...(waitingBytes === 0 ? [] : [`${formatBytes(waitingBytes)} in memory`]),
    ...(spooledBytes === 0 ? [] : [`${formatBytes(spooledBytes)} on the scheduler's disk`]),
  ];
  const lines: readonly (readonly [string, string])[] = [
    ['received', seenRevision === archivedRevision ? '' : `up to revision ${seenRevision}`],
    ['buffered', buffered.join(', ')],
    ['last full backup', lastFullOf(archive, atMs, paint)],
    ['full backup due', fullWanted ?? ''],
    ['next full backup', nextFullAtMs === null ? '' : timeOf(nextFullAtMs)],
    ['last hash', lastHashOf(archive, atMs)],
    ['last test restore', lastTestOf(archive, atMs, paint)],
    ...gapsAfterFirstBackup(archive).map(
      ({ reason, from, to }) => ['missing', `revisions ${from} to ${to} (${reason})`] as const,
    ),
  ];
  return lines.filter(([, text]) => text !== '').map(([name, text]) => `  ${name.padEnd(17)}  ${text}`);
}

function lastFullOf({ lastFull }: PublishedArchive, atMs: number, paint: Paint): string {
  if (lastFull === null) return paint('none', 'red');
  const { name, revision, startedAtMs, sizeBytes, verifiedAtMs } = lastFull;
  const verified = verifiedAtMs === null ? '' : ', verified';
  return `${name}, revision ${revision}, ${formatBytes(sizeBytes)}, ${ageOf(atMs, startedAtMs)}${verified}`;
}

function lastHashOf({ lastProof }: PublishedArchive, atMs: number): string {
  return lastProof === null ? 'none' : `revision ${lastProof.revision}, ${ageOf(atMs, lastProof.atMs)}`;
}

function lastTestOf({ lastVerification }: PublishedArchive, atMs: number, paint: Paint): string {
  if (lastVerification === null) return 'none';
  const { revision, proofsCompared, problems } = lastVerification;
  const result =
    problems.length === 0
      ? paint(
          `revision ${revision} restored correctly (${countOf(proofsCompared, 'hash', 'hashes')} compared)`,
          'green',
        )
      : paint(problems.join('; '), 'red');
  return `${ageOf(atMs, lastVerification.atMs)}: ${result}`;
}

const timeOf = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;
const ageOf = (atMs: number, ms: number): string => `${formatAge(atMs - ms)} ago`;
