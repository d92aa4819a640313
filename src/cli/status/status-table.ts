import { archiveDetails, archiveSummary } from '../../assessment/archive-status.ts';
import { assess } from '../../assessment/assess.ts';
import {
  AFTER_UNINSTALL,
  defectLines,
  healthPhrase,
  MEMBER_HEADINGS,
  type MemberRow,
  memberRow,
  NO_ENDPOINTS,
  openProblems,
  type StatusSection,
  safetyLine,
  summaryLines,
  warningCodes,
  warningLines,
  workSections,
} from '../../assessment/cluster-status.ts';
import { nextStepOf } from '../../assessment/outage-status.ts';
import { asDetail, type NextStep, statusLine, withoutTones } from '../../assessment/phrase.ts';
import { printableAll } from '../../base/printable-text.ts';
import type { ActivityLine, PublishedView } from '../../protocol/api/view.ts';
import { details, wantsDetails } from '../../runtime/log/details.ts';
import type { Paint } from '../common/colours.ts';
import { dcosMode, howToRemoveService } from '../common/dcos-mode.ts';
import { applyLines, forReader } from '../common/reader.ts';
import { SCREEN_COLUMNS, wantedLines } from '../common/text-layout.ts';
import { archiveLines } from './archive-lines.ts';
import { renderOutage } from './outage-screen.ts';
import { paintLine, paintPhrase } from './paint-phrase.ts';

const SUMMARY_LABEL_WIDTH = 9;

export interface StatusOptions {
  /** Prints only the health, the members and the operations in progress. Default: false. */
  readonly brief?: boolean;
  /** Explains the warnings instead of listing their codes. Default: false. */
  readonly explainsWarnings?: boolean;
  /** Completes a command for the scheduler that was asked. */
  readonly commandLine?: (command: string) => string;
  /** The terminal width. The member table omits columns that do not fit. Default: 100, or no limit with details. */
  readonly columns?: number;
}

/** The output of `etcd-mesos status`. */
export function renderStatus(published: PublishedView, paint: Paint, options: StatusOptions = {}): string {
  const { brief = false, explainsWarnings = false } = options;
  const { columns = wantsDetails() ? Number.POSITIVE_INFINITY : SCREEN_COLUMNS } = options;
  const { commandLine = (command: string) => `etcd-mesos ${command}` } = options;
  const view = printableAll(published);
  const headline = `${paint(view.framework.name, 'bold')} ${paintPhrase(healthPhrase(view), paint)}`;
  if (view.uninstall?.done === true) {
    const skipped = view.uninstall.skipped.map((entry) => `  ${entry}`);
    const next =
      dcosMode() === null ? forReader(AFTER_UNINSTALL) : `Now ${howToRemoveService(view.framework.name)}.`;
    return linesOf([headline, next, ...section('not released', skipped)]);
  }
  const { outlook } = view.recovery;
  if (outlook !== null && !brief && !explainsWarnings) return renderOutage(view, outlook, paint, commandLine);
  const work = workSections(view);
  const membersAndWork = [
    '',
    ...memberTable(view.members.map(memberRow), paint, columns),
    ...work.flatMap((one) => paintSection(one, paint)),
  ];
  if (brief) return linesOf([headline, ...membersAndWork]);
  const summary = [
    ...summaryLines(view),
    statusLine('archive', ...archiveSummary(view.archive)),
    safetyLine(view),
  ];
  const warnings = explainsWarnings ? [...warningLines(view), ...defectLines(view)] : [];
  const ofArchive = view.archive === null ? [] : archiveDetails(view.archive, view.atMs).map(asDetail);
  const report = [
    headline,
    ...wantedLines(summary).map((line) => paintLine(line, paint, SUMMARY_LABEL_WIDTH)),
    ...membersAndWork,
    ...section(
      'output of failed programs',
      (view.programOutputs ?? []).map(
        ({ option, hostname, output }) => `  ${option} for ${hostname}: ${output}`,
      ),
    ),
    ...details(['', endpointsLine(view)]),
    ...section('archive', archiveLines(ofArchive, paint)),
    ...(explainsWarnings
      ? paintSection({ title: 'warnings', lines: warnings }, paint)
      : warningCodeLines(view, commandLine('status --warnings'))),
  ];

  const steps = explainsWarnings ? allSteps(view) : firstSteps(view);
  const stepLines = new Set(
    steps.map(({ advice, command }) => `${forReader(advice)} ${commandLine(command)}`),
  );
  const shown = [...work.flatMap(({ lines }) => lines), ...warnings].map(({ phrase }) =>
    withoutTones(phrase),
  );
  const applying = applyLines([...shown, ...steps.map(({ advice }) => advice)]);
  const next = [...stepLines, ...applying].map((line) => `  ${line}`);
  return linesOf([...report, ...section('next', next)]);
}

function allSteps(view: PublishedView): readonly NextStep[] {
  const { outlook } = view.recovery;
  const steps = openProblems(view).map(({ next }) => next);
  return outlook === null ? steps : [nextStepOf(view, outlook), ...steps];
}

/** The steps that cannot wait. Otherwise those that unblock the scheduler, and otherwise the way to all steps. */
function firstSteps(view: PublishedView): readonly NextStep[] {
  const { isServing, problems, safety } = assess(view);
  const blocking = problems.filter(({ level, list }) => level === 'warning' && list === 'blocked');
  const urgent = problems.filter((one) => one.level === 'grave' || (!isServing && blocking.includes(one)));

  const first = urgent.length > 0 ? urgent : blocking;
  if (first.length > 0) return first.map(({ next }) => next);

  const needsExplaining = safety.verdict === 'not-fully' && listedWarnings(view).length === 0;
  return needsExplaining ? [{ advice: 'To see what to do:', command: 'status --warnings' }] : [];
}

const linesOf = (lines: readonly string[]): string => `${lines.join('\n')}\n`;

export function renderActivityLine(activity: Omit<ActivityLine, 'sequence'>, paint: Paint): string {
  const line = printableAll(activity);
  const time = new Date(line.atMs).toISOString().slice(11);
  const slot = (line.slot ?? '-').padEnd(7);
  return `${paint(time, 'dim')} ${slot} ${line.text} ${paint(`(${line.reason})`, 'dim')}`;
}

/** If the table is too wide, these columns are dropped in this order. */
const OPTIONAL_HEADINGS: readonly (typeof MEMBER_HEADINGS)[number][] = [
  'TASK',
  'ETCD',
  'DB',
  'REVISION',
  'MEMBER',
  'AGENT',
];

/** Aligns the columns, and colours the last one. */
function memberTable(rows: readonly MemberRow[], paint: Paint, columns: number): readonly string[] {
  const widths = MEMBER_HEADINGS.map((heading, column) =>
    Math.max(heading.length, ...rows.map((row) => (row.cells[column] ?? String(row.state.text)).length)),
  );
  const shown = new Set<string>(MEMBER_HEADINGS);
  if (!wantsDetails()) shown.delete('MEMBER');
  const lineWidth = (): number =>
    widths.reduce(
      (sum, width, column) => sum + (shown.has(MEMBER_HEADINGS[column] ?? '') ? width + 2 : 0),
      -2,
    );
  for (const heading of OPTIONAL_HEADINGS) if (lineWidth() > columns) shown.delete(heading);
  const align = (cells: readonly string[]): readonly string[] =>
    cells
      .map((cell, column) => (column === cells.length - 1 ? cell : cell.padEnd(widths[column] ?? 0)))
      .filter((_, column) => shown.has(MEMBER_HEADINGS[column] ?? ''));
  return [
    paint(align(MEMBER_HEADINGS).join('  '), 'dim'),
    ...rows.map(({ cells, state }) => align([...cells, paintPhrase([state], paint)]).join('  ')),
  ];
}

/** The line `data safe` has most of the codes already. */
function listedWarnings(view: PublishedView): readonly string[] {
  const { codes } = assess(view).safety;
  return warningCodes(view).filter((code) => wantsDetails() || !codes.includes(code));
}

function warningCodeLines(view: PublishedView, command: string): readonly string[] {
  const codes = listedWarnings(view);
  return codes.length === 0 ? [] : ['', `warnings: ${codes.join(', ')}; see ${command}`];
}

function paintSection({ title, lines }: StatusSection, paint: Paint): readonly string[] {
  return section(
    title,
    lines.map((line) => `  ${paintLine(line, paint)}`),
  );
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : ['', `${title}:`, ...lines];
}

function endpointsLine({ endpoints: { client } }: PublishedView): string {
  return `endpoints: ${client.length === 0 ? NO_ENDPOINTS : client.join(',')}`;
}
