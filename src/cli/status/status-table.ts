import { formatDuration } from '../../base/duration.ts';
import { printableAll } from '../../base/printable-text.ts';
import type { ActivityLine, PublishedMember, PublishedPlan, PublishedView } from '../../protocol/api/view.ts';
import type { Colour, Paint } from '../common/colours.ts';
import { countOf, formatBytes } from '../common/output.ts';
import { archiveLine, archiveLines } from './archive-lines.ts';

export interface StatusOptions {
  /** Prints only the health, the members and the operations in progress. Default: false. */
  readonly brief?: boolean;
  /** Explains the warnings instead of listing their codes. Default: false. */
  readonly explainsWarnings?: boolean;
  /** The command that explains the warnings. */
  readonly warningsCommand?: string;
  /** The terminal width. Member table columns that do not fit are omitted. Default: no limit. */
  readonly columns?: number;
}

/** The output of `etcd-mesos status`. */
export function renderStatus(published: PublishedView, paint: Paint, options: StatusOptions = {}): string {
  const { brief = false, explainsWarnings = false, columns = Number.POSITIVE_INFINITY } = options;
  const { warningsCommand = 'etcd-mesos status --warnings' } = options;
  const view = printableAll(published);
  if (view.uninstall?.done === true) return linesOf(uninstalledLines(view, view.uninstall, paint));
  return linesOf([
    headline(view, paint),
    ...(brief ? [] : summaryLines(view, paint)),
    '',
    ...memberTable(view.members.map(memberRow), paint, columns),
    ...problemLines(view, paint),
    ...progressLines(view),
    ...(brief
      ? []
      : ['', endpointsLine(view), ...warningLines(view, explainsWarnings ? null : warningsCommand)]),
    ...(view.archive === null || brief
      ? []
      : section('archive', archiveLines(view.archive, view.atMs, paint))),
  ]);
}

const linesOf = (lines: readonly string[]): string => `${lines.join('\n')}\n`;

export function renderActivityLine(activity: Omit<ActivityLine, 'sequence'>, paint: Paint): string {
  const line = printableAll(activity);
  const time = new Date(line.atMs).toISOString().slice(11);
  const slot = (line.slot ?? '-').padEnd(7);
  return `${paint(time, 'dim')} ${slot} ${line.text} ${paint(`(${line.reason})`, 'dim')}`;
}

const HEALTH_COLOURS: Readonly<Record<PublishedView['health']['state'], Colour>> = {
  healthy: 'green',
  degraded: 'yellow',
  forming: 'yellow',
  'quorum-lost': 'red',
  'needs-user': 'yellow',
  unknown: 'red',
};

const PHASES: Readonly<Record<NonNullable<PublishedView['epoch']>['phase'], string>> = {
  adopting: 'being taken over',
  preparing: 'preparing the members',
  go: 'starting the members',
  formed: 'formed',
};

function headline(view: PublishedView, paint: Paint): string {
  const { framework, health, size } = view;
  const state =
    view.uninstall?.confirmed === true
      ? paint('being uninstalled', 'yellow')
      : paint(health.state, HEALTH_COLOURS[health.state]);
  const voters =
    health.voters === 0
      ? `no voters yet (target size: ${size})`
      : `${health.healthyVoters} of ${health.voters} voters healthy${size === health.voters ? '' : `, ${size} configured`}`;
  return `${paint(framework.name, 'bold')} is ${state}: ${voters}`;
}

function summaryLines(view: PublishedView, paint: Paint): readonly string[] {
  const { framework, epoch, mesos, scheduler } = view;
  const cluster =
    epoch === null
      ? 'not created yet'
      : `${epoch.clusterId ?? 'no ID yet'}, epoch ${epoch.number}, attempt ${epoch.attempt}, ${PHASES[epoch.phase]}`;
  const master = mesos.master ?? 'no master';
  const subscription = mesos.subscribed
    ? `subscribed to ${master}`
    : paint(`not subscribed: ${mesos.problem ?? 'no master'}`, 'red');
  const timeout = formatDuration(mesos.failoverTimeoutMs);
  return [
    `cluster    ${cluster}`,
    `framework  ${framework.id ?? 'no ID yet'}, generation ${framework.generation}`,
    `scheduler  ${scheduler.url}${scheduler.elected ? ' (active; standbys may exist)' : ''}`,
    `mesos      ${subscription}; Mesos kills the members if no scheduler is connected for ${timeout}`,
    `archive    ${archiveLine(view.archive, paint)}`,
  ];
}

function uninstalledLines(
  { framework }: PublishedView,
  { skipped }: NonNullable<PublishedView['uninstall']>,
  paint: Paint,
): readonly string[] {
  return [
    `${paint(framework.name, 'bold')} is uninstalled`,
    'Stop the scheduler now.',
    ...section(
      'not released',
      skipped.map((entry) => `  ${entry}`),
    ),
  ];
}

const HEADINGS = ['SLOT', 'MEMBER', 'ROLE', 'ETCD', 'REVISION', 'DB', 'AGENT', 'TASK', 'STATE'] as const;
/** If the table is too wide, these columns are dropped in this order. */
const OPTIONAL_HEADINGS: readonly (typeof HEADINGS)[number][] = [
  'TASK',
  'ETCD',
  'DB',
  'REVISION',
  'MEMBER',
  'AGENT',
];

interface Row {
  readonly cells: readonly string[];
  readonly colour: Colour | null;
}

function memberRow(member: PublishedMember): Row {
  return {
    cells: [
      member.slot,
      member.memberId ?? '-',
      member.leader ? 'leader' : member.role === 'none' ? '-' : member.role,
      member.etcdVersion ?? '-',
      member.revision ?? '-',
      member.dbSizeBytes === null ? '-' : formatBytes(member.dbSizeBytes),
      member.hostname ?? '-',
      member.mesosState?.replace(/^TASK_/, '').toLowerCase() ?? '-',
      stateOf(member),
    ],
    colour: member.problem !== null ? 'red' : member.healthy ? 'green' : 'yellow',
  };
}

function stateOf(member: PublishedMember): string {
  if (member.seat === null) return 'waiting for an offer';
  if (member.healthy) return 'healthy';
  return member.phase ?? 'no response';
}

/** Aligns the columns, and colours the last one. */
function memberTable(rows: readonly Row[], paint: Paint, columns: number): readonly string[] {
  const widths = HEADINGS.map((heading, column) =>
    Math.max(heading.length, ...rows.map((row) => row.cells[column]?.length ?? 0)),
  );
  const shown = new Set<string>(HEADINGS);
  const lineWidth = (): number =>
    widths.reduce((sum, width, column) => sum + (shown.has(HEADINGS[column] ?? '') ? width + 2 : 0), -2);
  for (const heading of OPTIONAL_HEADINGS) if (lineWidth() > columns) shown.delete(heading);
  const align = (cells: readonly string[]): readonly string[] =>
    cells
      .map((cell, column) => (column === cells.length - 1 ? cell : cell.padEnd(widths[column] ?? 0)))
      .filter((_, column) => shown.has(HEADINGS[column] ?? ''));
  return [
    paint(align(HEADINGS).join('  '), 'dim'),
    ...rows.map(({ cells, colour }) => {
      const aligned = align(cells);
      const last = aligned.at(-1) ?? '';
      return [...aligned.slice(0, -1), colour === null ? last : paint(last, colour)].join('  ');
    }),
  ];
}

function problemLines(view: PublishedView, paint: Paint): readonly string[] {
  const lines = view.members.flatMap(({ slot, problem, restarts }) => [
    ...(problem === null ? [] : [`  ${slot}  ${paint(problem, 'red')}`]),
    ...(restarts === 0 ? [] : [`  ${slot}  etcd was restarted ${countOf(restarts, 'time')}`]),
  ]);
  return section('problems', lines);
}

/**
 * Renders the warnings, either as a list of codes or with full explanations. Each known etcd defect is printed only
 * once, together with the members that it affects.
 * @param command the command to suggest for details, or `null` to print the full explanations
 */
function warningLines(view: PublishedView, command: string | null): readonly string[] {
  const slotsOf = new Map<string, Set<string>>();
  for (const member of view.members) {
    for (const warning of member.warnings) {
      slotsOf.set(warning, (slotsOf.get(warning) ?? new Set()).add(member.slot));
    }
  }
  if (command !== null) {
    const codes = [...view.warnings.map(({ code }) => code), ...(slotsOf.size > 0 ? ['etcd-defects'] : [])];
    return codes.length === 0 ? [] : [`warnings: ${[...new Set(codes)].join(', ')}; see ${command}`];
  }
  const defects = [...slotsOf].map(([warning, slots]) => `  ${[...slots].join(', ')}  ${warning}`);
  return section('warnings', [
    ...view.warnings.map(({ code, message }) => `  -  ${code}: ${message}`),
    ...defects,
  ]);
}

function progressLines(view: PublishedView): readonly string[] {
  const { intent, scaling, size, disruption, space, blocked } = view;
  const { defragment = null, relief = null } = space ?? {};
  return [
    ...section('in progress', [
      ...(scaling === null ? [] : [`  -  scale to ${countOf(size, 'member')} (by ${scaling.by})`]),
      ...(defragment === null
        ? []
        : [`  -  defragment ${defragment.slots.join(', ')} (${defragment.reason}, by ${defragment.by})`]),
      ...(relief === null ? [] : [`  -  resolve the NOSPACE alarm: ${relief.stage}`]),
      ...(intent === null ? [] : [`  ${intent.slot}  ${intent.step} (${intent.reason})`]),
      ...(disruption === null
        ? []
        : [
            `  ${disruption.slot}  ${disruption.kind}: ${disruption.step} (${disruption.reason}, by ${disruption.by})`,
          ]),
    ]),
    ...section('plans', view.plans.filter(needsAttention).map(planLine)),
    ...section(
      'blocked',
      blocked.map((entry) => `  ${entry.slot ?? '-'}  ${entry.code}: ${entry.message}`),
    ),
  ];
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : ['', `${title}:`, ...lines];
}

function endpointsLine({ endpoints: { client } }: PublishedView): string {
  return `endpoints: ${client.length === 0 ? 'none until the cluster has formed' : client.join(',')}`;
}

/** Whether a plan is paused, has failed or may need confirmation. Only these plans are listed in the status. */
function needsAttention({ name, status, paused }: PublishedPlan): boolean {
  return paused !== undefined || (name === 'update' && status !== 'COMPLETE') || status === 'ERROR';
}

function planLine({ name, status, phases, paused, errors }: PublishedPlan): string {
  const steps = phases.flatMap((phase) => phase.steps);
  const done = steps.filter((step) => step.status === 'COMPLETE').length;
  const reason =
    errors[0] ??
    (paused === undefined
      ? steps.find((step) => step.status !== 'COMPLETE')?.message
      : `paused by ${paused.by} since ${new Date(paused.atMs).toISOString()}`);
  const count = steps.length === 0 ? '' : `, ${done} of ${steps.length} steps complete`;
  return `  ${name}  ${status}${count}${reason === undefined ? '' : `: ${reason}`}`;
}
