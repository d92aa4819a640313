import { againstWhat } from '../../assessment/evidence.ts';
import { describePeriod } from '../../assessment/retention-status.ts';
import {
  describeEndPin,
  describeUncheckedGap,
  isUncheckedGap,
  selectEndPins,
} from '../../backup/follow/follower-names.ts';
import { writeTimeText } from '../../backup/restore/restore-target.ts';
import type { StartCheck } from '../../backup/upkeep/start-check.ts';
import type { ArchiveSurvey, FullSurvey, Problem } from '../../backup/upkeep/survey.ts';
import type { Finding, Verification } from '../../backup/upkeep/verify.ts';
import { command, sentences } from '../../base/message.ts';
import { printableAll } from '../../base/printable-text.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import { formatThinning, isThinning } from '../../protocol/options/thinning.ts';
import type { Paint } from '../common/colours.ts';
import { forReader } from '../common/reader.ts';
import { describeEvidence } from './restore-table.ts';

type EpochSurvey = ArchiveSurvey['epochs'][number];
type VerifiedEpoch = Verification['epochs'][number];

const NOT_READ = sentences`the data was not read: only \`${command('backup verify')}\` finds damage inside a file`;

/** One location in the output of `etcd-mesos backup list`. */
export function renderSurvey(
  found: ArchiveSurvey,
  paint: Paint,
  location: 'first' | 'second' = 'first',
): string {
  const survey = printableAll(found);
  const head = `archive ${paint(survey.archiveId, 'bold')} of ${survey.owner} in ${survey.place}`;
  const { thinning, window, pins = [] } = survey.retention ?? {};
  const kept = [
    ...(window ? [`retention: ${describePeriod(window)}`] : []),
    ...(thinning && isThinning(thinning) ? [`older backups are thinned: ${formatThinning(thinning)}`] : []),
    ...pins.map(
      ({ name, full, epoch }) => `pin ${paint(name, 'bold')}: full backup ${full} of epoch ${epoch}`,
    ),
  ];
  const epochs = survey.epochs.flatMap((epoch) => [
    '',
    ...epochLines(epoch, epoch === survey.epochs.at(-1), paint),
  ]);
  const damaged = survey.damaged.flatMap(({ object, problem }) => [
    '',
    `${object} ${paint(`cannot be used: ${problem}`, 'red')}`,
  ]);
  const lines = [...kept, ...epochs, ...damaged];
  for (const pin of selectEndPins(survey, pins))
    lines.push('', paint(`warning: ${describeEndPin(pin)}`, 'yellow'));

  const heading = location === 'second' ? [paint('second backup location', 'bold'), head] : [head];
  if (lines.length === 0) return linesOf([...heading, '', 'the archive is empty']);

  // The advised command gets the options of the first location.
  const advice = location === 'first' ? [paint(forReader(NOT_READ), 'dim')] : [];
  return linesOf([...heading, ...advice, ...lines]);
}

const linesOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

function epochLines(
  { document, fulls, damaged, holes, log, restorable, listedFrom }: EpochSurvey,
  isNewest: boolean,
  paint: Paint,
): readonly string[] {
  const { epoch, clusterId, parent, createdAtMs } = document;
  const origin =
    parent === null ? '' : `, restored from epoch ${parent.epoch} at revision ${parent.forkRevision}`;
  const head = [
    `${paint(`epoch ${epoch}`, 'bold')}: cluster ${clusterId}, created ${timeOf(createdAtMs)}${origin}`,
    ...fulls.map(
      ({ name, document: full, isThinned }) =>
        `  full backup ${name}  revision ${revisionOf(full)}  ${formatBytes(full.sizeBytes)}  ` +
        `${timeOf(full.startedAtMs)}  ${paint(full.reason, 'dim')}${isThinned ? '  (thinned)' : ''}`,
    ),
    ...damaged.map(
      ({ name, problem }) => `  full backup ${name}  ${paint(`cannot be used: ${problem}`, 'red')}`,
    ),
  ];
  const thinned = fulls.filter(({ isThinned }) => isThinned).length;
  if (thinned > 0)
    head.push(`  can be restored: ${countOf(thinned, 'thinned backup')}, but no time between backups`);
  const isPruned =
    !isNewest && log === null && thinned === fulls.length && restorable.some((one) => one.thinned);
  if (isPruned) return [...head, `  ${paint('the rest of this epoch was pruned', 'dim')}`];
  return [
    ...head,
    ...(fulls.length === 0 ? [`  ${paint('no full backup', 'red')}`] : []),
    log === null ? `  ${paint('no log', 'yellow')}` : `  log: ${revisionsIn(log)}`,
    ...(listedFrom === undefined
      ? []
      : [
          `  ${paint(`segments before revision ${listedFrom} were not listed, and may be missing: add --all`, 'yellow')}`,
        ]),
    ...(log?.uncheckedGaps ?? []).map((gap) => `  ${paint(describeUncheckedGap(gap), 'yellow')}`),
    ...holes.map(({ problem }) => `  ${paint(problem, 'red')}`),
    ...(restorable.length === 0 ? [`  ${paint('nothing can be restored', 'red')}`] : []),
    ...restorable
      .filter((one) => !one.thinned)
      .map(({ from, to, fromMs, toMs, toEarliestMs }) =>
        from === to
          ? `  can be restored: revision ${from}${atTime(fromMs)}`
          : `  can be restored: revision ${from}${atTime(fromMs)} to ${to}${atTime(toMs, toEarliestMs)}`,
      ),
  ];
}

const atTime = (atMs: number | null, earliestMs?: number): string =>
  atMs === null ? '' : ` (${writeTimeText({ atMs, earliestMs })})`;

/** The output of `etcd-mesos backup show`. */
export function renderFull(full: FullSurvey, paint: Paint): string {
  const { name, document } = printableAll(full);
  const { startedAtMs, finishedAtMs } = document;
  return linesOf([
    paint(name, 'bold'),
    `revision   ${revisionOf(document)}`,
    `size       ${formatBytes(document.sizeBytes)} (${document.sizeBytes} bytes)`,
    `taken      ${timeOf(startedAtMs)}, in ${((finishedAtMs - startedAtMs) / 1000).toFixed(1)} s`,
    `reason     ${document.reason}`,
    `source     member ${document.memberId} of cluster ${document.clusterId}, etcd ${document.etcdVersion}`,
    ...(document.madeFrom === null ? [] : [`made from  full backup ${document.madeFrom} and the log`]),
    `sha256     ${document.sha256}`,
  ]);
}

/** Renders one finding. `etcd-mesos backup verify` prints each finding as soon as it is available. */
export function renderFinding(found: Finding, owner: string, paint: Paint): string {
  const finding = printableAll(found);
  return linesOf(
    finding.kind === 'epoch'
      ? verifiedLines(finding.epoch, owner, paint)
      : [problemLine(finding.problem, paint)],
  );
}

/** Renders the summary of `backup verify`. `isComplete` is false if an error interrupted the verification. */
export function renderVerdict(
  { epochs, problems }: Pick<Verification, 'epochs' | 'problems'>,
  startCheck: StartCheck | null,
  isComplete: boolean,
  paint: Paint,
): string {
  const start = printableAll(startCheck);
  const startProblems = (start?.problems ?? []).map((problem) => ({ object: 'the private etcd', problem }));
  const count = problems.length + startProblems.length;
  const result = count === 0 ? 'no problems found' : `${countOf(count, 'problem')} found`;
  const scope = count > 0 ? '' : `: ${describeScope(epochs)}`;
  return linesOf([
    ...(start === null
      ? []
      : [
          `etcd ${start.etcdVersion} was started on revision ${start.revision}: ${start.keys} keys, hash ${start.hash}`,
        ]),
    ...startProblems.map((problem) => problemLine(problem, paint)),
    isComplete
      ? paint(result + scope, count > 0 ? 'red' : 'green')
      : paint(`the verification is incomplete; ${result} so far`, 'red'),
  ]);
}

function describeScope(epochs: Verification['epochs']): string {
  const restores = epochs.flatMap(({ restorable }) => restorable.flatMap(({ proofs }) => proofs ?? []));
  if (restores.length === 0) return 'all data is intact, but nothing was restored';

  const hashes = restores.reduce((sum, { agreeing }) => sum + agreeing, 0);
  const hasGap = epochs.some(({ gaps }) => gaps.some(({ reason }) => reason !== 'begin'));
  const limit = hasGap ? ', except around the gaps' : '';
  return `all data is intact and can be restored${limit}; verified ${againstWhat(hashes)}`;
}

const problemLine = ({ object, problem }: Problem, paint: Paint): string =>
  `${paint(object, 'red')}: ${problem}`;

function verifiedLines(verified: VerifiedEpoch, owner: string, paint: Paint): readonly string[] {
  const { epoch, revisions, events, proofs, gaps, restorable } = verified;
  return [
    `${paint(`epoch ${epoch}`, 'bold')}: ${countOf(revisions, 'revision')}, ${countOf(events, 'event')}, ${countOf(proofs, 'hash', 'hashes')}`,
    ...gaps.map(({ from, to, reason }) =>
      reason === 'begin'
        ? `  the log begins after revision ${to}`
        : `  ${paint(`missing from the log: revisions ${from} to ${to}`, 'yellow')} (${reason}${isUncheckedGap({ owner }, { reason }) ? ', unchecked' : ''})`,
    ),
    ...restorable.map(
      ({ full, fromRevision: from, toRevision: to, proofs: compared, isThinned }) =>
        `  full backup ${full} ${isThinned ? `is thinned, and has revision ${from}` : `and the log cover revisions ${from} to ${to}`}${comparisonText(compared)}`,
    ),
  ];
}

function comparisonText(proofs: VerifiedEpoch['restorable'][number]['proofs']): string {
  if (proofs === null) return '';
  return `; verified ${describeEvidence(proofs)}`;
}

/** Formats a timestamp so that it can be passed to `restore --to`. */
const timeOf = (ms: number): string => new Date(ms).toISOString();

function revisionOf(full: FullSurvey['document']): string {
  return full.revision ?? `${full.revisionAtLeast} or later`;
}

function revisionsIn({ base, lastRevision, segments }: NonNullable<EpochSurvey['log']>): string {
  const first = BigInt(base) + 1n;
  return first > BigInt(lastRevision)
    ? `empty, starts at revision ${first}`
    : `revisions ${first} to ${lastRevision}, up to segment ${segments}`;
}
