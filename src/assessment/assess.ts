import { type MessageFields, withMessageFields } from '../base/message.ts';
import type { TlsView } from '../protocol/api/tls-view.ts';
import type { PublishedView, ViewWarning } from '../protocol/api/view.ts';
import { alarmsOf, conditionsOf, failedDrillsOf, servingVotersOf } from './conditions.ts';
import type { NextStep } from './phrase.ts';
import { type Finding, kindOf, type ProblemKind } from './problems.ts';
import { type Safety, safetyOf } from './safety.ts';
import { type Step, stepFor } from './step.ts';

/* The assessment of a cluster. `status`, the health routes, the metrics, the page and the timeline only render it (E6). */

export interface Problem extends ProblemKind, MessageFields {
  readonly code: string;
  readonly slot: string | null;
  /** The remedy, and its command for this cluster. */
  readonly next: NextStep;
  /** The released JSON has four lists of problems. `defects` sums up the members' `warnings`. `conditions` have none. */
  readonly list: 'blocked' | 'warnings' | 'notices' | 'defects' | 'conditions';
}

export interface Assessment {
  readonly health: PublishedView['health'];
  /** Whether clients are known to be served. */
  readonly isServing: boolean;
  /** The alarms because of which etcd refuses writes. A cluster that has one is not called healthy. */
  readonly alarms: readonly string[];
  /** Whether the members' data differs, or is in doubt. Such a cluster is not called healthy either. */
  readonly mayDiffer: boolean;
  /** Whether the clients' data may be in another cluster, which `--move-from` names. */
  readonly isSplit: boolean;
  /** Why what was observed is out of date, or `null` if it is current. */
  readonly blindness: Problem | null;
  readonly problems: readonly Problem[];
  readonly safety: Safety;
}

export function assess(view: PublishedView): Assessment {
  const problems = problemsIn(view);
  const blindness = problems.find(({ blinds }) => blinds) ?? null;
  const alarms = alarmsOf(view);
  const mayDiffer = problems.some(({ code }) => code === 'corrupt' || code === 'members-differ');
  const isSplit = problems.some(
    ({ code }) => code === 'old-cluster-writable' || code === 'move-from-differs',
  );
  const isSick = alarms.length > 0 || mayDiffer;
  const state = view.health.state === 'healthy' && isSick ? 'degraded' : view.health.state;
  const health: Assessment['health'] =
    blindness === null
      ? { ...view.health, state }
      : { state: 'unknown', voters: view.health.voters, healthyVoters: 0, leader: null };
  // Members whose disks hang still name a leader, so the quorum does not count as lost although none of them serves.
  const isServing =
    ['healthy', 'degraded', 'needs-user'].includes(health.state) && servingVotersOf(health) > 0;
  return { health, isServing, alarms, mayDiffer, isSplit, blindness, problems, safety: safetyOf(problems) };
}

/** Adds the verdict, and takes back what is out of date, so that no reader of the JSON mistakes it for the present. */
export function assessed(view: PublishedView): PublishedView {
  const { health, blindness, safety } = assess(view);
  const warnings = warningsIn(view).map(({ next: _, ...warning }) => warning);
  const judged = { ...view, health, warnings, safety: { verdict: safety.verdict, codes: [...safety.codes] } };
  if (blindness === null) return judged;
  const members = view.members.map((member) => ({
    wasHealthy: member.healthy,
    ...member,
    healthy: false,
    leader: false,
  }));
  return { ...judged, members, recovery: { ...view.recovery, outlook: null } };
}

/** The problems that the JSON has in `list`, or only those of one topic. */
export function problemsAt(
  view: PublishedView,
  list: Problem['list'],
  topic?: Problem['topic'],
): readonly Problem[] {
  return problemsIn(view).filter((one) => one.list === list && (topic === undefined || one.topic === topic));
}

/** A problem that is graver than a notice is also among the warnings. */
export function noticesOf(tls: PublishedView['tls']): TlsView['notices'] {
  return (tls?.notices ?? []).filter(({ code }) => kindOf(code).level === 'notice');
}

/** A status may be assessed twice, so the warnings about drills replace those that it has. */
function warningsIn(view: PublishedView): readonly (ViewWarning & { readonly next?: NextStep })[] {
  return [
    ...view.warnings.filter(({ code }) => code !== 'drill-failed'),
    ...failedDrillsOf(view).map(withMessageFields),
  ];
}

function problemsIn(view: PublishedView): readonly Problem[] {
  const { blocked, warnings, tls, members } = view;
  const isBlind = [...blocked, ...warnings].some(({ code }) => kindOf(code).blinds);
  const at = (
    list: Problem['list'],
    entries: readonly (MessageFields & { code: string; slot?: string | null | undefined; next?: NextStep })[],
  ): Problem[] =>
    entries.map(({ code, message, parts, slot = null, next: own }) => {
      const kind = kindOf(code);
      const next = stepFor(view, slot, kind.remedy ? [kind.remedy] : [], own ?? kind.next ?? lookAt(slot));
      return { ...kind, code, slot, message, parts, list, next };
    });
  return [
    ...at('blocked', blocked),
    ...at('warnings', warningsIn(view)),
    ...at('defects', defectsOf(members).map(withMessageFields)),
    ...at('notices', noticesOf(tls)),
    ...at('conditions', conditionsOf(view, isBlind).map(withMessageFields)),
  ];
}

function lookAt(slot: string | null): Step {
  return slot === null
    ? { advice: 'Once you have dealt with the cause, check again:', command: 'status --warnings' }
    : { advice: 'To see its task:', command: 'member status', argument: 'slot' };
}

function defectsOf(members: PublishedView['members']): readonly Finding[] {
  const slots = members.filter(({ warnings }) => warnings.length > 0).map(({ slot }) => slot);
  const message = `the etcd of ${slots.join(', ')} has known defects, or is untested`;
  return slots.length === 0 ? [] : [{ code: 'etcd-defects', message }];
}
