import { statusLine } from '../../assessment/phrase.ts';
import { formatAge } from '../../base/duration.ts';
import { command, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import type { DrillReport } from '../../protocol/api/drill-report.ts';
import { type Paint, plain } from '../common/colours.ts';
import { alignColumns } from '../common/output.ts';
import { labelledSection, paragraph } from '../common/text-layout.ts';
import { OUTCOMES } from './drill-report.ts';

type Column = readonly [title: string, cell: (report: DrillReport) => string, isNumber?: true];

const time = (title: string, of: (report: DrillReport) => number | null): Column => [
  title,
  (report) => {
    const durationMs = of(report);
    return durationMs === null ? '-' : (durationMs / 1000).toFixed(1);
  },
  true,
];
const DRILL: Column = ['DRILL', ({ name }) => name];
const RESULT: Column = ['RESULT', ({ outcome }) => OUTCOMES[outcome][0]];
const FULL = time('FULL', ({ times }) => times.fullStrengthMs);
const PAUSE = time('PAUSE', ({ longestPauseMs }) => longestPauseMs);
const MISSING: Column = ['MISSING', ({ writes }) => String(writes?.missing ?? '-'), true];
const WATCHER: Column = [
  'WATCHER',
  ({ watcher }) => {
    if (watcher === null) return '-';
    if (watcher.missed > 0 || watcher.revisionWentBack) return 'WRONG';
    return watcher.relists > 0 ? 'relist' : 'all';
  },
];

export function renderCatalog(
  drills: readonly { readonly name: string; readonly breaks: string; readonly live: boolean }[],
): readonly string[] {
  const width = Math.max(...drills.map(({ name }) => name.length));
  const lines = (isLive: boolean) =>
    drills
      .filter(({ live }) => live === isLive)
      .map(({ name, breaks }) => statusLine(name.padEnd(width), breaks));
  return [
    ...labelledSection('On a drill cluster, or with --live on the running cluster', lines(true), plain).slice(
      1,
    ),
    ...labelledSection('Only on a drill cluster', lines(false), plain),
    '',
    ...paragraph(
      sentences`Run one with ${command('drill run NAME')}, or all with ${command('drill run all')}.`,
    ),
  ];
}

/** One row for each drill. If the etcd versions differ, each has a heading. */
export function renderSummary(reports: readonly DrillReport[], paint: Paint): readonly string[] {
  const [head = '', ...rows] = tableOf(reports, paint, [
    DRILL,
    RESULT,
    time('DETECT', ({ times }) => times.detectMs),
    time('ACT', ({ times }) => times.actMs),
    time('WRITE', ({ times }) => times.firstWriteMs),
    FULL,
    PAUSE,
    MISSING,
    WATCHER,
  ]);
  const versions = reports.map(({ etcdVersion }) => etcdVersion);
  const hasHeadings = new Set(versions.filter((version) => version !== null)).size > 1;
  const isFirstOfVersion = (at: number): boolean =>
    versions[at] !== null && versions[at] !== versions[at - 1];
  const passed = reports.filter(({ outcome }) => outcome === 'passed').length;
  const acknowledged = reports.reduce((sum, { writes }) => sum + (writes?.acknowledged ?? 0), 0);
  const unaccounted = reports.reduce((sum, { writes }) => sum + (writes?.unaccounted ?? 0), 0);
  return [
    head,
    ...rows.flatMap((row, at) =>
      hasHeadings && isFirstOfVersion(at)
        ? [paint(`etcd ${printable(versions[at] ?? '')}:`, 'bold'), row]
        : [row],
    ),
    '',
    'Times are in seconds: from the fault to each step, and the longest pause.',
    ...paragraph(
      `${passed} of ${countOf(reports.length, 'drill')} passed. Of ${countOf(acknowledged, 'acknowledged write')}, ${unaccounted} went missing unaccounted for.`,
    ),
  ];
}

export function renderHistory(
  reports: readonly DrillReport[],
  nowMs: number,
  paint: Paint,
): readonly string[] {
  return [
    ...tableOf(reports, paint, [
      ['ID', ({ id }) => id],
      ['AGE', ({ startedAtMs }) => formatAge(nowMs - startedAtMs), true],
      DRILL,
      ['PLACE', ({ place }) => place],
      RESULT,
      PAUSE,
      FULL,
      MISSING,
    ]),
    '',
    'PAUSE is the longest pause, and FULL the time to full strength, in seconds.',
  ];
}

function tableOf(
  reports: readonly DrillReport[],
  paint: Paint,
  columns: readonly Column[],
): readonly string[] {
  const cells = columns.map(([title, cell, isNumber]) => {
    const texts = [title, ...reports.map(cell)];
    const width = Math.max(...texts.map(({ length }) => length));
    return texts.map((text) => (isNumber ? text.padStart(width) : text));
  });
  const lines = alignColumns([null, ...reports].map((_, row) => cells.map((column) => column[row] ?? '')));
  return lines.map((line, row) => {
    const report = reports[row - 1];
    if (report === undefined) return line;
    const [word, colour] = OUTCOMES[report.outcome];
    return line.replace(`  ${word}`, `  ${paint(word, colour)}`);
  });
}
