import { formatAge, formatDuration } from '../base/duration.ts';
import { command, sentences } from '../base/message.ts';
import { countOf, formatBytes } from '../base/quantities.ts';
import type { RunningRecovery } from '../protocol/api/recoveries.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import type { RecoveryReport, WriteLoss } from '../protocol/record/recovery.ts';
import { REVISION_BUMP } from '../protocol/recovery/jobs.ts';
import type { RecoveryChoice } from '../protocol/recovery/outlook.ts';
import { hasRemark, MOVE_REMARKS } from '../protocol/released-sentences.ts';
import { timeOf } from './archive-status.ts';
import { type Highlight, highlight, type StatusLine, statusLine } from './phrase.ts';

/* Describes recoveries for the status, the plan, the activity log and the reports. */

const STEPS: Readonly<Record<string, string>> = {
  detect: 'confirm that the quorum is lost',
  'read-logs': 'stop the members and read their logs',
  'archive-disks': 'archive the current data',
  build: 'build the new database',
  fetch: 'launch the other members and copy the database',
  'write-drafts': 'write the data directories',
  hold: 'hold the clients’ requests',
  quiet: 'watch for clients that bypass the proxies',
  fence: 'fence the old cluster',
  compare: 'compare the data with the old cluster',
  start: 'start the new cluster',
} satisfies Record<RecoveryReport['times'][number]['step'], string>;

const KINDS: Readonly<Record<string, string>> = {
  'quorum-loss': 'recovery from a lost quorum',
  restore: 'restore',
  'initial-snapshot': 'start from --initial-snapshot',
  'move-in': 'cut-over from the old cluster',
  'move-rehearsal': 'rehearsal of the cut-over',
} satisfies Record<RecoveryReport['kind'], string>;

export const describeStep = (step: string): string => STEPS[step] ?? step;
export const describeKind = (kind: string): string => KINDS[kind] ?? kind;
export const describeRequester = (by: string | null): string => (by === null ? 'automatic' : `by ${by}`);

export function totalMsOf({ times }: RecoveryReport): number {
  return times.reduce((sum, { tookMs }) => sum + tookMs, 0);
}

/**
 * The result of a recovery in a few words.
 * @param loss `null` if the recovery was cancelled
 * @param isLossFound see {@link isLossCertain}
 * @param hasCaveat see {@link caveatOf}
 */
export function verdictOf(loss: WriteLoss | null, isLossFound = false, hasCaveat = false): Highlight {
  if (loss === null) return highlight('cancelled', 'warning');
  if (loss.kind === 'possible') return highlight(isLossFound ? 'writes lost' : 'loss possible', 'bad');
  if (hasCaveat) return highlight('moved', 'warning');
  return highlight(loss.kind === 'complete' ? 'complete' : 'restored', 'good');
}

export function verdictOfReport(report: RecoveryReport): Highlight {
  return verdictOf(report.result?.loss ?? null, isLossCertain(report), caveatOf(report) !== null);
}

/** Describes a move that has the old cluster's last revision, but cannot vouch for all of its data. Otherwise `null`. */
export function caveatOf(report: RecoveryReport): string | null {
  const { kind, result } = report;
  if (kind !== 'move-in' || result?.loss.kind !== 'complete') return null;
  const caveats = [
    ...(result.file.provenRevision === null ? ['it was not compared with a majority of the old voters'] : []),
    ...(hasRemark(report, 'v2Left') ? [MOVE_REMARKS.v2Left] : []),
    ...(hasRemark(report, 'v2Unread') ? [MOVE_REMARKS.v2Unread] : []),
  ];
  if (caveats.length === 0) return null;
  return `the data of the v3 API is here up to revision ${result.file.revision}, but ${caveats.join(', and ')}`;
}

/** Gives the proven bound first, and the estimate with its assumption after it (invariant E1). */
export function describeLoss({ loss, estimateMs }: Pick<RecoveryChoice, 'loss' | 'estimateMs'>): string {
  if (loss.kind === 'complete') return 'no acknowledged write is lost';
  if (loss.kind === 'requested') return 'the cluster has the data that the operator chose';
  const proven =
    loss.boundMs === null
      ? 'an unknown number of acknowledged writes may be lost'
      : `at most the last ${roundedUp(loss.boundMs)} of writes may be lost`;
  if (estimateMs === undefined) return proven;
  return `${proven} (an estimated ${roundedUp(estimateMs)}, assuming that the hosts stopped when they fell silent)`;
}

function roundedUp(durationMs: number): string {
  const unitMs = durationMs < 1000 ? 1 : 1000;
  return formatDuration(Math.ceil(durationMs / unitMs) * unitMs);
}

/** Returns the old disk that has the most changes which a recovery has lost, if any has some. */
export function diskWithLostChanges({ result, lateDisks }: RecoveryReport): LateDisk | undefined {
  const changesOn = ({ kept, found }: LateDisk): number => (kept ? (found?.changes ?? 0) : 0);
  if (result?.loss.kind !== 'possible') return undefined;

  const isAhead = ({ found }: LateDisk): boolean =>
    BigInt(found?.revision ?? 0) > BigInt(result.file.revision);
  const disks = lateDisks.filter((disk) => changesOn(disk) > 0 && isAhead(disk));
  return disks.toSorted((left, right) => changesOn(right) - changesOn(left))[0];
}

/** Returns the revisions that the old cluster had committed and the new one lacks, or `null` if none is known. */
function lostRevisionsOf({ result }: RecoveryReport): string | null {
  if (result?.loss.kind !== 'possible') return null;
  const [known, recovered] = [BigInt(result.knownRevision), BigInt(result.file.revision)];
  // A larger step may be no write, but only the raise of an earlier recovery.
  return known > recovered && known - recovered < REVISION_BUMP
    ? `revisions ${recovered + 1n} to ${known}`
    : null;
}

export function isLossCertain(report: RecoveryReport): boolean {
  return lostRevisionsOf(report) !== null || diskWithLostChanges(report) !== undefined;
}

type LateDisk = RecoveryReport['lateDisks'][number];

/** Describes a recovery's result. What an old disk has shown since then takes the place of what was only possible. */
export function describeOutcome(report: RecoveryReport): string {
  const { result, reason } = report;
  if (result === null) return reason;
  const caveat = caveatOf(report);
  if (caveat !== null) return caveat;
  const disk = diskWithLostChanges(report);
  const overlap = describeOverlap(report);
  const revisions = lostRevisionsOf(report);
  const certain = revisions === null ? '' : `${revisions} are lost; in all, `;
  if (disk?.found == null)
    return [certain + describeLoss(result), ...(overlap === null ? [] : [overlap])].join('. ');
  const { slot, hostname, found } = disk;
  const lost = `the old disk of ${slot} on ${hostname} has ${countOf(found.changes, 'change')}, up to revision ${found.revision}, that the new cluster lacks`;
  // The end of the recovered log was not known to be committed, so the disk may have other changes in its place.
  const { revision, committedRevision } = result.file;
  const doubt = revision === committedRevision ? '' : `, except perhaps any up to revision ${revision}`;
  const verdict = hadStopped(report) ? 'Two clusters did not run' : 'It is unknown whether two clusters ran';
  return `${lost}${doubt}. ${overlap ?? verdict}`;
}

/** Returns `null` unless an old member is known to have had a quorum after the new epoch began. */
function describeOverlap({ lateDisks, decidedAtMs }: RecoveryReport): string | null {
  const untilMs = Math.max(...lateDisks.flatMap(({ quorumAtMs }) => quorumAtMs ?? []));
  if (untilMs <= decidedAtMs) return null;
  return `Two clusters ran: the old one kept its quorum from ${timeOf(decidedAtMs)} until at least ${timeOf(untilMs)}`;
}

/** Whether more than half of the old members are known to have had no quorum after the new epoch began. */
function hadStopped({ members, lateDisks }: RecoveryReport): boolean {
  const stopped = members.filter(
    ({ seat, log }) =>
      log !== null || lateDisks.some((disk) => disk.seat === seat && disk.quorumAtMs !== undefined),
  );
  return 2 * stopped.length > members.length;
}

export function describeJob({ state, progress, problem }: RunningRecovery['jobs'][number]): string {
  if (state !== 'running') return `failed: ${problem ?? 'no reason was reported'}`;
  const retry = problem === null ? '' : ` (retrying after: ${problem})`;
  if (progress === null) return `working${retry}`;
  const { step, doneBytes, totalBytes } = progress;
  const total = totalBytes === null ? '' : ` of ${formatBytes(totalBytes)}`;
  return `${step}${doneBytes === 0 && total === '' ? '' : `, ${formatBytes(doneBytes)}${total}`}${retry}`;
}

export function lastRecoveryLines({ recovery, move, atMs }: PublishedView): readonly StatusLine[] {
  const { last, whyNeverAutomatic: why } = recovery;
  const notice =
    why === undefined
      ? []
      : [statusLine('notice', `a majority of dead hosts is never recovered automatically: ${why}`)];
  if (last === null) return notice;
  const isRehearsal = last.kind === 'move-rehearsal';
  // A rehearsal that passes leaves no report, so the report of a failed one would stay the latest.
  if (isRehearsal && (move?.rehearsal != null || recovery.running !== null)) return notice;
  const when = sentences` (${formatAge(atMs - last.decidedAtMs)} ago); see ${command('recovery show')}`;
  return [
    statusLine(
      isRehearsal ? 'rehearsal' : 'recovery',
      verdictOf(last.loss, last.isLossFound, last.hasCaveat),
      when,
    ),
    ...notice,
  ];
}

export function runningRecoveryLines({ recovery: { running, last } }: PublishedView): readonly StatusLine[] {
  if (running === null) {
    if (last?.state !== 'starting') return [];
    return [statusLine(null, `${describeKind(last.kind)}: ${describeStep('start')}`)];
  }
  const { kind, step, by, jobs } = running;
  return [
    statusLine(null, `${describeKind(kind)}: ${describeStep(step)} (${describeRequester(by)})`),
    ...jobs.map((job) => statusLine(job.slot, describeJob(job))),
  ];
}
