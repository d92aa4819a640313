import { timeOf } from '../../assessment/archive-status.ts';
import { asDetail, highlight, type StatusLine, statusLine } from '../../assessment/phrase.ts';
import {
  describeKind,
  describeOutcome,
  describeRequester,
  describeStep,
  totalMsOf,
  verdictOfReport,
} from '../../assessment/recovery-status.ts';
import { formatAge } from '../../base/duration.ts';
import { command, joinMessages, readMessage, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import type { OldVolume, RecoveriesAnswer } from '../../protocol/api/recoveries.ts';
import type { MemberEvidence, OldDisk, RecoveryReport } from '../../protocol/record/recovery.ts';
import type { DataFile } from '../../protocol/recovery/jobs.ts';
import { hasRemark } from '../../protocol/released-sentences.ts';
import { details } from '../../runtime/log/details.ts';
import type { Paint } from '../common/colours.ts';
import { alignColumns } from '../common/output.ts';
import { labelledLines, labelledSection, paragraph, textOf, wantedLines } from '../common/text-layout.ts';
import { AFTER_LOSS } from './kubernetes-advice.ts';

/** Everything except `reports` is optional, because an archive contains only the reports. */
export type Recoveries = Partial<Omit<RecoveriesAnswer, 'reports'>> & {
  readonly reports: readonly RecoveryReport[];
};

const STATES: Readonly<Record<RecoveryReport['state'], string>> = {
  starting: 'the new cluster is starting',
  serving: 'the new cluster is serving clients; the old data is still kept',
  finished: 'finished',
  cancelled: 'the members’ data was not changed',
};

const DISK_STATES: Readonly<Record<OldDisk['state'], string>> = {
  unread: 'will be examined if it returns',
  recovered: 'has nothing new, and will be released',
  kept: 'kept, because it may hold writes that were not recovered',
};

const OUTVOTED = 'kept, because the majority that has outvoted it may be wrong';

const FIND_OLD_DISK = sentences`An old disk has returned. To see whether it is still kept, and where: ${command('recovery list')}`;

const HOW_TO_READ = joinMessages([
  'A volume is in volumes/roles/ROLE/ of its agent’s work directory. To read the old keys, run this in it: ',
  command('recovery get DIRECTORY --values'),
]);

/** The output of `etcd-mesos recovery list`. */
export function renderRecoveries(
  { reports, outlook, running, oldDisks = [], keptOldData = [] }: Recoveries,
  paint: Paint,
): string {
  const rows = reports.map((report) => [
    printable(report.id),
    timeOf(report.decidedAtMs),
    report.kind,
    String(report.result?.epoch ?? '-'),
    String(verdictOfReport(report).text),
  ]);
  const now =
    running == null
      ? outlook && readMessage(outlook)
      : `${describeKind(running.kind)}: ${describeStep(running.step)}`;
  const disks = [
    ...oldDisks.flatMap((disk) => diskLines(disk, disk.isOutvoted ? OUTVOTED : DISK_STATES[disk.state])),
    ...keptOldData.flatMap((disk) =>
      diskLines(disk, `in use by ${disk.slot}; its old data is kept, because the recovery did not use it`),
    ),
  ];
  return textOf([
    ...(rows.length === 0
      ? ['there are no recovery reports']
      : alignColumns([['ID', 'TIME', 'KIND', 'EPOCH', 'RESULT'], ...rows])),
    ...(now == null ? [] : ['', ...paragraph(sentences`now: ${now}`)]),
    ...labelledSection('old disks', disks, paint),
    ...(disks.length === 0 ? [] : ['', ...paragraph(HOW_TO_READ)]),
  ]);
}

function diskLines(disk: OldVolume, state: string): readonly StatusLine[] {
  const { slot, formerSlot = slot, seat, hostname, volumeId, epochs = [] } = disk;
  return [
    statusLine(formerSlot, `seat ${seat} on ${hostname}`),
    statusLine(null, state),
    ...(volumeId === undefined ? [] : [statusLine(null, `volume: ${volumeId}`)]),
    ...epochs.map((epoch) => statusLine(null, `directory: epoch-${epoch}`)),
  ];
}

/** Whoever has just approved the recovery knows these. */
const KNOWN_LABELS: readonly (string | null)[] = ['kind', 'began', 'old cluster'];

/** The output of `etcd-mesos recovery show`, and the end of the commands that approve a recovery. */
export function renderReport(report: RecoveryReport, paint: Paint, { followsPreview = false } = {}): string {
  const { id, kind, by, state, openedAtMs, members, times, lateDisks } = report;
  const stateLine = statusLine('state', STATES[state]);
  const summary = [
    statusLine('result', verdictOfReport(report), `: ${describeOutcome(report)}`),
    ...riskLines(report),
    asDetail(statusLine('report', id)),
    statusLine('kind', `${describeKind(kind)} (${describeRequester(by)})`),
    statusLine('began', timeOf(openedAtMs)),
    state === 'serving' || state === 'finished' ? asDetail(stateLine) : stateLine,
    ...epochLines(report),
  ].map((line) => (followsPreview && KNOWN_LABELS.includes(line.label) ? asDetail(line) : line));
  const steps = times.map(({ step, tookMs }) => statusLine(durationText(tookMs), describeStep(step)));
  return textOf([
    ...labelledLines(wantedLines(summary), paint),
    ...details([
      ...labelledSection('evidence', members.flatMap(evidenceLines), paint),
      ...labelledSection(`steps (${durationText(totalMsOf(report))} in total)`, steps, paint),
      ...labelledSection('disks that returned later', lateDisks.flatMap(lateDiskLines), paint),
    ]),
    ...nextLines(report),
  ]);
}

function nextLines({ result, lateDisks }: RecoveryReport): readonly string[] {
  const steps = [
    ...(result?.loss.kind === 'possible' ? [AFTER_LOSS] : []),
    ...(lateDisks.some(({ kept }) => kept) ? [FIND_OLD_DISK] : []),
  ];
  return steps.length === 0 ? [] : ['', ...steps.flatMap((step) => paragraph(step))];
}

const durationText = (ms: number): string => (ms < 60_000 ? `${(ms / 1000).toFixed(2)}s` : formatAge(ms));

/** Tells the operator which period to check in the clients' logs. */
function riskLines({ result }: RecoveryReport): readonly StatusLine[] {
  if (result?.loss.kind !== 'possible' || result.loss.boundMs === null) return [];

  const from = timeOf(result.servedUntilMs - result.loss.boundMs);
  const until = timeOf(Math.ceil(result.servedUntilMs / 1000) * 1000);
  return [statusLine('at risk', `writes from ${from} to ${until}`)];
}

function epochLines(report: RecoveryReport): readonly StatusLine[] {
  const { oldEpoch, reason, result } = report;
  if (result === null) return [];
  const { epoch, clusterId, founders, knownRevision, file } = result;
  // After `move-in continue`, the old cluster is the one at --move-from, and not the previous epoch.
  const previous = hasRemark(report, 'continued') ? 'cut-over' : 'old cluster';
  const old =
    oldEpoch === null
      ? []
      : [
          statusLine(previous, `epoch ${oldEpoch.number}, ID ${oldEpoch.clusterId}`),
          asDetail(statusLine('known', `the old cluster reached at least revision ${knownRevision}`)),
        ];
  return [
    statusLine('source', reason),
    ...old,
    ...fileLines(report, file),
    asDetail(
      statusLine('new cluster', `epoch ${epoch}, ID ${clusterId}, started with ${founders.join(', ')}`),
    ),
  ];
}

function fileLines(report: RecoveryReport, file: DataFile): readonly StatusLine[] {
  const { revision, headRevision, diskRevision, archiveRevision, forkRevision } = file;
  const origins = [
    ...(diskRevision === null ? [] : [`disk up to ${diskRevision}`]),
    ...(archiveRevision === null ? [] : [`archive up to ${archiveRevision}`]),
    formatBytes(file.sizeBytes),
  ];
  const raised = `to revision ${headRevision}; earlier revisions are compacted, so watching clients must read their keys again`;
  const fork = `the disk and the archive disagreed from revision ${forkRevision}, so the archive was used`;
  return [
    statusLine('recovered', `revision ${revision} (${origins.join(', ')})`),
    ...(headRevision === revision ? [] : [statusLine('raised', raised)]),
    ...(forkRevision === null ? [] : [statusLine('fork', fork)]),
    hashLine(report, file),
    ...file.notes.map((note) => statusLine('note', note)),
  ];
}

function hashLine(report: RecoveryReport, { provenRevision }: DataFile): StatusLine {
  if (provenRevision === null) {
    const why =
      report.kind === 'move-in'
        ? 'no majority of the old voters has confirmed it'
        : 'no hash from the old cluster was comparable';
    return statusLine('hash', highlight('unproven', 'warning'), `: ${why}`);
  }
  const what = hasRemark(report, 'onlyVoter')
    ? `the only old voter’s at revision ${provenRevision}. That checks the copy, but would not show damage on that member`
    : `the old cluster’s at revision ${provenRevision}`;
  return statusLine('hash', highlight('matches', 'good'), ` ${what}`);
}

function evidenceLines({ slot, hostname, evidence, log }: MemberEvidence): readonly StatusLine[] {
  return [statusLine(slot, `on ${hostname}: ${evidence}`), statusLine(null, describeLog(log))];
}

function describeLog(log: MemberEvidence['log']): string {
  if (log === null) return 'its log was not read';
  const { last, damage } = log;
  const end =
    last === null ? 'it has no usable log' : `its log ends at term ${last.term}, index ${last.index}`;
  return damage === null ? end : `${end}; ${damage}`;
}

function lateDiskLines(disk: RecoveryReport['lateDisks'][number]): readonly StatusLine[] {
  const { slot, seat, hostname, volumeId, atMs, kept, message, found } = disk;
  const facts = kept ? [`seat: ${seat}`, `volume: ${volumeId}`] : [];
  if (kept && found !== null) {
    facts.push(
      ...(found.snapshot === '' ? [] : [`snapshot on the volume: ${found.snapshot}`]),
      `${countOf(found.changes, 'change')}, up to revision ${found.revision}`,
      ...found.keys.map((key) => `key: ${key}`),
    );
  }
  return [
    statusLine(slot, `on ${hostname}, ${timeOf(atMs)}: ${message}`),
    ...facts.map((text) => statusLine(null, text)),
  ];
}
