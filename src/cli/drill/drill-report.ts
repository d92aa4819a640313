import { highlight, type Phrase, type StatusLine, statusLine } from '../../assessment/phrase.ts';
import { formatAge, formatDuration } from '../../base/duration.ts';
import { printable } from '../../base/printable-text.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import type {
  DrillOrigin,
  DrillRecovery,
  DrillReport,
  DrillTimeout,
  DrillWatcher,
  DrillWrites,
} from '../../protocol/api/drill-report.ts';
import { details } from '../../runtime/log/details.ts';
import type { Colour, Paint } from '../common/colours.ts';
import { labelledLines, paragraph } from '../common/text-layout.ts';

export const OUTCOMES: Readonly<Record<DrillReport['outcome'], readonly [string, Colour]>> = {
  passed: ['passed', 'green'],
  failed: ['FAILED', 'red'],
  aborted: ['aborted', 'yellow'],
};

const BAR_COLUMNS = 50;
const EIGHTHS = ' ▏▎▍▌▋▊▉';
/** The width of the longest label. */
const LABEL_COLUMNS = 'recovery point'.length;

export const seconds = (durationMs: number): string => `${(durationMs / 1000).toFixed(1)} s`;
const precisely = (durationMs: number): string =>
  durationMs < 1000 ? `${Math.round(durationMs)} ms` : seconds(durationMs);

/** @param previous an earlier result of the same drill, to show the trend */
export function renderDrillReport(
  report: DrillReport,
  previous: DrillReport | null,
  paint: Paint,
): readonly string[] {
  const { name, outcome, place, size, etcdVersion, id, startedAtMs, problems } = report;
  const where = place === 'copy' ? 'a drill cluster' : 'the running cluster';
  const about = `${countOf(size, 'member')}${etcdVersion === null ? '' : `, etcd ${etcdVersion}`}`;
  const labelled = (lines: readonly StatusLine[]): readonly string[] =>
    labelledLines(
      lines.map(({ label, phrase }) => ({ label: (label ?? '').padEnd(LABEL_COLUMNS), phrase })),
      paint,
      '  ',
    );
  const sections = [
    details(barsOf(report)),
    labelled([...findings(report), ...details(trend(report, previous))]),
    labelled([
      ...problems.map((text) =>
        statusLine(outcome === 'aborted' ? 'reason' : 'PROBLEM', highlight(text, 'bad')),
      ),
      ...namedWrites(report.writes),
    ]),
    place === 'copy' && report.times.fullStrengthMs !== null ? labelled(caveats(report)) : [],
  ];
  return [
    `${paint(name, 'bold')}: ${paint(...OUTCOMES[outcome])} on ${where}`,
    ...[
      `${about}, ${timeOf(startedAtMs)}, ID ${id}`,
      ...(report.origin === undefined ? [] : [describeOrigin(report.origin)]),
      ...(report.source === null ? [] : [`from ${report.source}`]),
    ]
      .flatMap((text) => paragraph(text, 2))
      .map((line) => `  ${paint(line, 'dim')}`),
    ...sections.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])),
  ];
}

function describeOrigin({ cluster, release, operator }: DrillOrigin): string {
  const subject = cluster === null ? 'no cluster was named' : `for the cluster ${cluster}`;
  return `${subject}; run by ${operator} with etcd-mesos ${release}`;
}

function timeOf(atMs: number): string {
  return `${new Date(atMs).toJSON()?.slice(0, 16).replace('T', ' ')} UTC`;
}

/** All bars start at the fault. */
function barsOf({ times, fault }: DrillReport): readonly string[] {
  const steps = [
    ['detect', times.detectMs],
    ['act', times.actMs],
    ['first write', times.firstWriteMs],
    ['full strength', times.fullStrengthMs],
  ] as const;
  if (fault === null) return [];
  const longestMs = Math.max(1, ...steps.map(([, durationMs]) => durationMs ?? 0));
  return steps.map(([label, durationMs]) => {
    const eighths =
      durationMs === null ? 0 : Math.max(1, Math.round((8 * BAR_COLUMNS * durationMs) / longestMs));
    const bar = '█'.repeat(Math.floor(eighths / 8)) + EIGHTHS.charAt(eighths % 8);
    const time = durationMs === null ? '-' : seconds(durationMs);
    return `  ${label.padEnd(LABEL_COLUMNS)} ${time.padStart(7)}  ${bar}`.trimEnd();
  });
}

function findings({
  fault,
  longestPauseMs,
  writes,
  recovery,
  watcher,
  data,
}: DrillReport): readonly StatusLine[] {
  const lines: readonly (readonly [string, Phrase | null])[] = [
    ['fault', fault === null ? null : [fault]],
    [
      'recovery time',
      longestPauseMs === null ? null : [`${precisely(longestPauseMs)}, the longest pause of writes`],
    ],
    ['recovery point', writes && [describeRecoveryPoint(writes)]],
    ['writes', writes && describeWrites(writes)],
    ['recovery', recovery && describeRecovery(recovery)],
    ['watcher', watcher && describeWatcher(watcher)],
    [
      'revisions',
      watcher && [watcher.revisionWentBack ? highlight('went BACKWARDS', 'bad') : 'never went backwards'],
    ],
    ['your data', data && describeData(data)],
  ];
  return lines.flatMap(([label, phrase]) => (phrase === null ? [] : [{ label, phrase }]));
}

function describeRecoveryPoint({ missing, lossMs }: DrillWrites): string {
  return missing === 0 ? '0 s' : `${precisely(lossMs)}, the period of the missing writes`;
}

function describeData({ keys, bytes, intact }: NonNullable<DrillReport['data']>): Phrase {
  if (intact && keys === 0)
    return [highlight('none', 'warning'), ': this drill proves nothing about your keys'];

  const amount = `: ${countOf(keys, 'key')}, ${formatBytes(bytes)}`;
  return [intact ? 'unchanged' : highlight('CHANGED', 'bad'), amount];
}

function describeWrites({ acknowledged, missing, unaccounted }: DrillWrites): Phrase {
  if (missing === 0) return [`${acknowledged} acknowledged, none missing`];
  const lost = `${missing} of ${acknowledged} missing`;
  return unaccounted > 0
    ? [highlight(lost, 'bad'), `, ${unaccounted} of them unaccounted for`]
    : [highlight(lost, 'warning')];
}

function describeRecovery({ loss, boundMs, revision, truthful }: DrillRecovery): Phrase {
  const period = boundMs === null ? '' : ` within ${precisely(boundMs)}`;
  const claim = {
    complete: 'that nothing is lost',
    possible: `a possible loss${period}, after revision ${revision}`,
    requested: `a return to revision ${revision}`,
  }[loss];
  return [truthful ? 'told the truth' : highlight('did NOT tell the truth', 'bad'), `: it reported ${claim}`];
}

function describeWatcher({ events, relists, missed }: DrillWatcher): Phrase {
  if (missed > 0) return [highlight(`was wrong about ${countOf(missed, 'write')}`, 'bad')];
  if (relists === 0) return [`saw all ${events} events`];
  return [
    `was told to list again${relists > 1 ? ` ${relists} times` : ''}, and missed nothing (${events} events)`,
  ];
}

function namedWrites(writes: DrillWrites | null): readonly StatusLine[] {
  if (writes === null || writes.unaccounted === 0) return [];
  const named = writes.named.slice(0, writes.unaccounted);
  const more = writes.unaccounted - named.length;
  const lines = [
    ...named.map(({ key, revision }) => `${printable(key)} at ${revision}`),
    ...(more > 0 ? [`and ${more} more`] : []),
  ];
  return lines.map((text, at) => statusLine(at === 0 ? 'missing' : null, text));
}

function trend({ startedAtMs }: DrillReport, previous: DrillReport | null): readonly StatusLine[] {
  if (previous === null) return [];
  const { outcome, longestPauseMs, times, writes } = previous;
  const parts = [
    `${OUTCOMES[outcome][0]} ${formatAge(startedAtMs - previous.startedAtMs)} earlier`,
    ...(longestPauseMs === null ? [] : [`pause ${precisely(longestPauseMs)}`]),
    ...(times.fullStrengthMs === null ? [] : [`full strength ${seconds(times.fullStrengthMs)}`]),
    ...(writes === null || writes.missing === 0 ? [] : [`${writes.missing} missing`]),
  ];
  return [statusLine('last time', parts.join(', '))];
}

/** What the times of a copy depend on. */
function caveats({ timeouts, notes }: DrillReport): readonly StatusLine[] {
  const texts = [...timeouts.map(describeTimeout), ...notes];
  const machine =
    'depend on this machine: all members share its processors and its disk, and no network lies between them.';
  return [
    ...details([statusLine('these times', machine)]),
    statusLine('in production', texts.join(' ') || 'No shortened timeout played a part.'),
  ];
}

function describeTimeout({ option, drillMs, productionMs }: DrillTimeout): string {
  const added = formatDuration(Math.max(0, productionMs - drillMs));
  const values =
    drillMs === 0
      ? 'the drill skips it'
      : `${formatDuration(productionMs)}, but ${formatDuration(drillMs)} here`;
  return `--${option} adds ${added} before the scheduler acts (${values}).`;
}
