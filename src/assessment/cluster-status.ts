import { formatPeriod } from '../base/duration.ts';
import { command, type Message, sentences } from '../base/message.ts';
import { countOf, formatBytes } from '../base/quantities.ts';
import type { PublishedMember, PublishedView } from '../protocol/api/view.ts';
import { assess, type Problem, problemsAt } from './assess.ts';
import { describePlan, needsAttention } from './conditions.ts';
import { outageLines } from './outage-status.ts';
import {
  asDetail,
  type Highlight,
  highlight,
  type Phrase,
  type StatusLine,
  statusLine,
  type Tone,
} from './phrase.ts';
import { problemLine } from './problem-lines.ts';
import { lastRecoveryLines, runningRecoveryLines } from './recovery-status.ts';
import { tlsLines, urlForTokens } from './tls-status.ts';

/* The text that `etcd-mesos status` and the status page share. The two differ only in layout. */

export const NO_ENDPOINTS = 'none until the cluster has formed';
/** Marathon would restart a scheduler that was only stopped. */
export const REMOVE_SCHEDULER = 'disable the scheduler’s service, or delete its Marathon app';
export const AFTER_UNINSTALL: Message = sentences`Now ${REMOVE_SCHEDULER}. For a new cluster, run ${command('uninstall --forget')}.`;

export const HEALTH_TONES: Readonly<Record<PublishedView['health']['state'], Tone>> = {
  healthy: 'good',
  degraded: 'warning',
  forming: 'warning',
  'quorum-lost': 'bad',
  'needs-user': 'warning',
  unknown: 'bad',
};

const PHASES: Readonly<Record<NonNullable<PublishedView['epoch']>['phase'], string>> = {
  adopting: 'being taken over',
  preparing: 'preparing the members',
  go: 'starting the members',
  formed: 'formed',
};

/** Completes a sentence that begins with the framework name, such as `is healthy: 3 of 3 voters healthy`. */
export function healthPhrase(view: PublishedView): Phrase {
  if (view.uninstall?.done === true) return ['is uninstalled'];
  const { size } = view;
  const { health, alarms, mayDiffer, isSplit, blindness } = assess(view);
  if (blindness !== null) return ['is in an ', highlight('unknown', 'bad'), ' state: the scheduler is stuck'];
  const work = alarms.length > 0 || mayDiffer || isSplit ? null : plannedWorkOf(view);
  const state =
    view.uninstall?.confirmed === true
      ? highlight('being uninstalled', 'warning')
      : highlight(work ?? health.state, HEALTH_TONES[health.state]);
  const voters =
    health.voters === 0
      ? `no voters yet (target size: ${size})`
      : `${health.healthyVoters} of ${health.voters} voters healthy${size === health.voters ? '' : `, ${size} configured`}`;
  if (health.state === 'healthy' && isSplit)
    return [highlight('may lack the old cluster’s writes', 'bad'), `: ${voters}`];
  if (health.state !== 'degraded' || alarms.length === 0)
    return ['is ', state, `: ${voters}${mayDiffer ? ', but their data may differ' : ''}`];
  const missing = health.healthyVoters < size ? `; ${voters}` : '';
  return [
    'is ',
    state,
    ': it ',
    highlight('refuses writes', 'bad'),
    ` (alarm ${alarms.join(', ')})${missing}`,
  ];
}

/** Names the work because of which a cluster that has lost nothing counts as degraded. */
function plannedWorkOf({ health, scaling, size, disruption, members }: PublishedView): string | null {
  const { state, voters, healthyVoters } = health;
  if (state !== 'degraded') return null;

  const isGrowing = scaling !== null && scaling.from <= voters && voters < size;
  if (isGrowing && healthyVoters === voters) return 'growing';

  // While the leader changes, the members' reads fail.
  const allRespond = members.every(({ revision, problem }) => revision !== null && problem === null);
  return disruption?.kind === 'move-leader' && allRespond ? 'changing its leader' : null;
}

function subscriptionOf({ mesos }: PublishedView): string | Highlight {
  return mesos.subscribed
    ? `subscribed to ${mesos.master ?? 'no master'}`
    : highlight(`not subscribed: ${mesos.problem ?? 'no master'}`, 'bad');
}

export function summaryLines(view: PublishedView): readonly StatusLine[] {
  const { framework, epoch, mesos } = view;
  const cluster =
    epoch === null
      ? 'not created yet'
      : `${epoch.clusterId ?? 'no ID yet'}, epoch ${epoch.number}, attempt ${epoch.attempt}, ${PHASES[epoch.phase]}`;
  const clusterLine = statusLine('cluster', cluster);
  const failover = `Mesos kills the members if no scheduler is connected for ${formatPeriod(mesos.failoverTimeoutMs)}`;
  return [
    epoch?.phase === 'formed' ? asDetail(clusterLine) : clusterLine,
    asDetail(statusLine('framework', `${framework.id ?? 'no ID yet'}, generation ${framework.generation}`)),
    asDetail(statusLine('scheduler', describeScheduler(view))),
    asDetail(statusLine('mesos', subscriptionOf(view), `; ${failover}`)),
    ...tlsLines(view.tls),
    ...lockoutLines(view),
    ...moveLines(view),
    ...lastRecoveryLines(view),
  ];
}

function describeScheduler(view: PublishedView): string {
  const { url, elected } = view.scheduler;
  const secureUrl = urlForTokens(view);
  const text = elected ? `${secureUrl} (active; standbys may exist)` : secureUrl;
  return secureUrl === url ? text : `${text}; without a token: ${url}`;
}

/** The short status has only the codes of other warnings, but here every request of a client fails. */
function lockoutLines({ warnings }: PublishedView): readonly StatusLine[] {
  const lockouts = warnings.filter(({ code }) => code === 'proxy-locked-out');
  return lockouts.map(({ message }) => statusLine('clients', highlight(message, 'bad')));
}

function moveLines({ move }: PublishedView): readonly StatusLine[] {
  if (move === undefined) return [];
  const { state, from, old, proxies } = move;
  const source = `${from.join(',')}${old === null ? '' : ` (etcd ${old.version}, revision ${old.revision})`}`;
  const behind = state === 'moved' ? '' : `, behind ${countOf(proxies.length, 'proxy', 'proxies')}`;
  return [statusLine('move', `${state}; the old cluster is ${source}${behind}`)];
}

export const MEMBER_HEADINGS = [
  'SLOT',
  'MEMBER',
  'ROLE',
  'ETCD',
  'REVISION',
  'DB',
  'AGENT',
  'TASK',
  'STATE',
] as const;

export interface MemberRow {
  /** A value for each of the {@link MEMBER_HEADINGS} except the last. */
  readonly cells: readonly string[];
  readonly state: Highlight;
}

export function memberRow(member: PublishedMember): MemberRow {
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
    ],
    state: highlight(stateOf(member), member.problem !== null ? 'bad' : member.healthy ? 'good' : 'warning'),
  };
}

function stateOf(member: PublishedMember): string {
  if (member.seat === null) return 'waiting for an offer';
  if (member.wasHealthy !== undefined) return 'unknown';
  if (member.healthy) return 'healthy';
  if (member.hasLostFiles === true) return 'lost files';
  if (member.memberId === null && member.mesosState === null && member.problem === null) return 'launching';
  // `phase` comes from the supervisor's last report. The task may have been lost since then.
  const isLost = /GONE|UNREACHABLE|LOST|UNKNOWN|DROPPED|FAILED|KILLED|FINISHED/.test(member.mesosState ?? '');
  const isSilent = member.revision === null && (isLost || member.problem !== null);
  if (member.phase === 'running' && isSilent) return 'no response';
  if (member.phase === 'running' && member.revision !== null && member.problem !== null) return 'not serving';
  return member.phase ?? (/STAGING|STARTING/.test(member.mesosState ?? '') ? 'launching' : 'no response');
}

export interface StatusSection {
  readonly title: string;
  readonly lines: readonly StatusLine[];
}

/** What is wrong, what the scheduler is doing, and what it is waiting for. A section may have no lines. */
export function workSections(view: PublishedView): readonly StatusSection[] {
  const graveWarnings = problemsAt(view, 'warnings').filter(({ level }) => level === 'grave');
  return [
    { title: 'no quorum', lines: outageLines(view) },
    {
      title: 'problems',
      lines: [...graveWarnings.map(problemLine), ...view.members.flatMap(memberProblemLines)],
    },
    { title: 'in progress', lines: progressLines(view) },
    {
      title: 'plans',
      lines: view.plans.filter(needsAttention).map((plan) => statusLine(plan.name, describePlan(plan))),
    },
    { title: 'blocked', lines: problemsAt(view, 'blocked').map(problemLine) },
  ];
}

/** Everything that is wrong, waits or lacks a proof. Leaves out what an outage's own lines say. */
export function openProblems(view: PublishedView): readonly Problem[] {
  return assess(view).problems.filter(
    ({ isPartOfOutage }) => view.recovery.outlook === null || !isPartOfOutage,
  );
}

export function safetyLine(view: PublishedView): StatusLine {
  const { verdict, standing, codes } = assess(view).safety;
  const words = verdict.replace('-', ' ');
  const answer = standing === 'unknown' ? words : highlight(words, standing);
  return statusLine('data safe', answer, codes.length === 0 ? '' : ` (${codes.join(', ')})`);
}

function memberProblemLines({ slot, problem, restarts }: PublishedMember): readonly StatusLine[] {
  return [
    ...(problem === null ? [] : [statusLine(slot, highlight(problem, 'bad'))]),
    ...(restarts === 0 ? [] : [statusLine(slot, `etcd was restarted ${countOf(restarts, 'time')}`)]),
  ];
}

export function progressLines(view: PublishedView): readonly StatusLine[] {
  const { intent, scaling, size, disruption, space } = view;
  const { defragment = null, relief = null } = space ?? {};
  const lines = [...runningRecoveryLines(view)];
  if (scaling !== null)
    lines.push(statusLine(null, `scale to ${countOf(size, 'member')} (by ${scaling.by})`));
  if (defragment !== null) {
    const { slots, reason, by } = defragment;
    lines.push(statusLine(null, `defragment ${slots.join(', ')} (${reason}, by ${by})`));
  } else if (relief !== null && relief.stage !== 'fruitless') {
    lines.push(statusLine(null, 'resolve the NOSPACE alarm'));
  }
  if (intent !== null) lines.push(statusLine(intent.slot, `${intent.step} (${intent.reason})`));
  if (disruption !== null) {
    const { slot, kind, step, reason, by } = disruption;
    lines.push(statusLine(slot, `${kind}: ${step} (${reason}, by ${by})`));
  }
  return lines;
}

export function warningCodes(view: PublishedView): readonly string[] {
  const warnings = [...problemsAt(view, 'warnings'), ...problemsAt(view, 'defects')];
  return [...new Set(warnings.map(({ code }) => code))];
}

export function warningLines(view: PublishedView): readonly StatusLine[] {
  return [...problemsAt(view, 'warnings'), ...problemsAt(view, 'conditions')].map(problemLine);
}

/** Lists each known etcd defect once, together with the members that it affects. */
export function defectLines(view: PublishedView): readonly StatusLine[] {
  const slotsOf = new Map<string, Set<string>>();
  for (const member of view.members) {
    for (const warning of member.warnings) {
      slotsOf.set(warning, (slotsOf.get(warning) ?? new Set()).add(member.slot));
    }
  }
  return [...slotsOf].map(([warning, slots]) => statusLine([...slots].join(', '), warning));
}
