import { DAY_MS, formatAge } from '../base/duration.ts';
import { command, type Message, sentences } from '../base/message.ts';
import { formatBytes } from '../base/quantities.ts';
import {
  gapsAfterFirstBackup,
  type PublishedArchive,
  type PublishedCopy,
} from '../protocol/api/archive-view.ts';
import { copySummary } from './copy-status.ts';
import { againstWhat } from './evidence.ts';
import {
  asDetail,
  type Highlight,
  highlight,
  type Phrase,
  type Standing,
  type StatusLine,
  statusLine,
  type Tone,
} from './phrase.ts';
import { type ProblemCode, toneFor } from './problems.ts';
import { retentionLines } from './retention-status.ts';
import { storageLines } from './storage-status.ts';

const PROBLEM_STATES: Readonly<Record<Exclude<PublishedArchive['state'], 'following'>, Highlight>> = {
  waiting: { text: 'waiting for the cluster to form', tone: toneFor('archive-unproven') },
  starting: { text: 'being opened', tone: toneFor('archive-unproven') },
  'no-member': { text: 'no member is available to read from', tone: toneFor('archive-unfollowed') },
  away: { text: 'the storage is not accepting writes', tone: toneFor('archive-away') },
  refused: { text: 'not used', tone: toneFor('archive-refused') },
};

/** An archive that is this far behind the cluster needs attention, whatever the archiver says about itself. */
export const LAG_MS_MAX = 60_000;

/** How long a full backup or a test restore may be overdue before it needs attention. */
export const LATE_MS = 3_600_000;
/** An older test says little about today's data. The alert for drills uses the same age. */
export const PROOF_MS_MAX = 30 * DAY_MS;

/** What a check says about the archive now. `status` and the page both show it. */
interface Verdict {
  readonly standing: Standing;
  readonly text: string;
}

/** The state of the archive in one line. */
export function archiveSummary(archive: PublishedArchive | null): Phrase {
  if (archive === null) return [highlight('not configured', 'warning')];
  const { place, state, problem, archivedRevision, lagMs } = archive;
  const lag = lagMs === 0 ? '' : `, ${formatAge(lagMs)} behind`;
  const extent = `archived up to revision ${archivedRevision}${lag}`;
  const cause = (tone: Tone): Phrase => (problem === null ? [] : [' (', highlight(problem, tone), ')']);
  const lagTone = lagMs < LAG_MS_MAX ? 'good' : toneFor('archive-behind');
  const extentTone =
    archive.lastFull?.hasUnknownFormat === true ? toneFor('archive-format-unknown') : lagTone;
  if (state === 'following')
    return [`${place}: `, highlight(extent, extentTone), ...cause(toneFor('archive-upkeep-fails'))];
  const trouble = PROBLEM_STATES[state];
  return [`${place}: `, trouble, ...cause(trouble.tone), archivedRevision === '0' ? '' : `; ${extent}`];
}

/** Says where the backups of an uninstalled cluster end. */
export function archiveEndsOf(archive: PublishedArchive | null): readonly Message[] {
  const endOf = ({ place, lagMs }: PublishedArchive | PublishedCopy, revision: string): Message =>
    revision === '0'
      ? sentences`the backups in ${place} may lack the last writes; ${command('backup list')} shows where they end`
      : `the backups in ${place} end at revision ${revision}${lagMs === 0 ? '' : ', and lack the last writes'}`;
  if (archive === null) return [];
  const { archivedRevision, copy } = archive;
  return [endOf(archive, archivedRevision), ...(copy ? [endOf(copy, copy.copiedRevision)] : [])];
}

/** Says nothing about the archive itself until it has been opened. */
export function archiveDetails(archive: PublishedArchive, atMs: number): readonly StatusLine[] {
  const { copy } = archive;
  const copyLines =
    copy === undefined
      ? []
      : [
          statusLine('second location', ...copySummary(copy)),
          ...storageLines('its storage', copy.storage),
          ...retentionLines('its retention', copy.retention, '--archive-copy-keep'),
          verdictLine('its test restore', lastTestOf(copy, atMs), copy.lastVerification, atMs),
          ...listingLines('its listing', copy, atMs),
        ];
  if (archive.id === null) return copyLines;
  const { seenRevision, archivedRevision, waitingBytes, spooledBytes, fullWanted, nextFullAtMs } = archive;
  const buffered = [
    ...(waitingBytes === 0 ? [] : [`${formatBytes(waitingBytes)} in memory`]),
    ...(spooledBytes === 0 ? [] : [`${formatBytes(spooledBytes)} in the spool`]),
  ];
  const backlog = [
    statusLine('received', seenRevision === archivedRevision ? '' : `up to revision ${seenRevision}`),
    statusLine('buffered', buffered.join(', ')),
  ];
  return [
    ...(archive.state === 'following' ? backlog.map(asDetail) : backlog),
    statusLine('last full backup', lastFullOf(archive, atMs)),
    statusLine('full backup due', fullWanted ?? ''),
    statusLine('next full backup', nextFullAtMs === null ? '' : timeOf(nextFullAtMs)),
    asDetail(statusLine('last hash', lastHashOf(archive, atMs))),
    verdictLine('last test restore', lastTestOf(archive, atMs), archive.lastVerification, atMs),
    ...listingLines('last listing', archive, atMs),
    ...storageLines('storage', archive.storage),
    ...retentionLines('retention', archive.retention, '--archive-keep'),
    ...gapsAfterFirstBackup(archive).map((gap) => {
      const history = isClosedGap(archive, gap) ? '; a later full backup has closed the gap' : '';
      return statusLine('missing', `revisions ${gap.from} to ${gap.to} (${gap.reason})${history}`);
    }),
    ...copyLines,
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
    return state === 'following' || fullWanted !== null
      ? highlight('none', toneFor('archive-full-old'))
      : 'not read yet';
  const { name, revision, startedAtMs, sizeBytes, verifiedAtMs } = lastFull;
  const verified = verifiedAtMs === null ? '' : ', verified';
  return `${name}, revision ${revision}, ${formatBytes(sizeBytes)}, ${ageOf(atMs, startedAtMs)}${verified}`;
}

function lastHashOf({ lastProof }: PublishedArchive, atMs: number): string {
  return lastProof === null ? 'none' : `revision ${lastProof.revision}, ${ageOf(atMs, lastProof.atMs)}`;
}

/** An older scheduler does not say what it has found. */
function listingLines(
  label: string,
  place: PublishedArchive | PublishedCopy,
  atMs: number,
): readonly StatusLine[] {
  const last = place.lastSurvey;
  if (last === undefined) return [];

  const { standing, text } = surveyOf(place);
  const later =
    last?.presentAtMs === undefined ? '' : `; the present was whole ${ageOf(atMs, last.presentAtMs)}`;
  return [asDetail(verdictLine(label, { standing, text: `${text}${later}` }, last, atMs))];
}

function verdictLine(
  label: string,
  { standing, text }: Verdict,
  check: { readonly atMs: number } | null,
  atMs: number,
): StatusLine {
  const result = standing === 'unknown' ? text : highlight(text, standing);
  return statusLine(label, ...(check === null ? [] : [`${ageOf(atMs, check.atMs)}: `]), result);
}

const damageTone = (place: PublishedArchive | PublishedCopy, ofArchive: ProblemCode): Tone =>
  toneFor('lastFull' in place ? ofArchive : 'archive-copy-damaged');

export function lastTestOf(archive: PublishedArchive | PublishedCopy, atMs: number): Verdict {
  const { lastVerification: last, state } = archive;
  const isRead = state === 'following' || ('lastFull' in archive && archive.lastFull !== null);
  if (last !== null && last.problems.length > 0)
    return { standing: damageTone(archive, 'archive-verification-failed'), text: last.problems.join('; ') };
  const none = isRead ? 'none' : 'not read yet';
  const text =
    last === null ? none : `revision ${last.revision} verified ${againstWhat(last.proofsCompared)}`;
  const delay = testDelayOf(archive, atMs);
  if (delay !== null) return { standing: toneFor('archive-untested'), text: `${text}; ${delay}` };
  if (last === null) return { standing: 'unknown', text };
  if (atMs - last.atMs < PROOF_MS_MAX) return { standing: 'good', text };
  return { standing: 'unknown', text: `${text}, which is too long ago to prove anything` };
}

/** Says why the test restore that is due has no result, or returns `null` if none is missing. */
export function testDelayOf(
  { testObstacle, nextTestAtMs }: PublishedArchive | PublishedCopy,
  atMs: number,
): string | null {
  if (testObstacle != null) return `the scheduled test restore cannot run: ${testObstacle}`;
  if (nextTestAtMs == null || atMs - nextTestAtMs < LATE_MS) return null;
  return `the test restore that was due at ${timeOf(nextTestAtMs)} has not run`;
}

export function surveyOf(place: PublishedArchive | PublishedCopy): Verdict {
  const last = place.lastSurvey;
  if (last?.problem != null)
    return { standing: toneFor('archive-unread'), text: 'the archive cannot be read' };
  if (last?.reachesPresent === false)
    return {
      standing: damageTone(place, 'archive-incomplete'),
      text: 'parts are missing, so the present state cannot be restored',
    };
  if (last?.damage.length)
    return { standing: damageTone(place, 'archive-damaged'), text: 'parts were found damaged or missing' };
  if (last?.reachesPresent && last.isPartial)
    return {
      standing: 'good',
      text: 'nothing is missing since the last full backup; older segments are listed in turn',
    };
  if (last?.reachesPresent)
    return { standing: 'good', text: 'nothing is missing since the oldest full backup' };
  return { standing: 'unknown', text: 'what can be restored is not known yet' };
}

export const timeOf = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;
const ageOf = (atMs: number, ms: number): string => `${formatAge(atMs - ms)} ago`;
