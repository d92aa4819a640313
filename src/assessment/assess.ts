import { quote } from '../base/shell-quote.ts';
import type { TlsView } from '../protocol/api/tls-view.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import type { NextStep } from './phrase.ts';
import { type Finding, kindOf, type ProblemKind } from './problems.ts';

/* The assessment of a cluster. `status`, the health routes, the metrics, the page and the timeline only render it (E6). */

export interface Problem extends ProblemKind {
  readonly code: string;
  readonly slot: string | null;
  readonly message: string;
  /** The remedy, and its command for this cluster. */
  readonly next: NextStep;
  /** The released JSON has four places for problems. `defects` sums up the members' `warnings`. */
  readonly place: 'blocked' | 'warnings' | 'notices' | 'defects';
}

export interface Assessment {
  readonly health: PublishedView['health'];
  /** Whether clients are known to be served. */
  readonly isServing: boolean;
  /** The alarms because of which etcd refuses writes. A cluster that has one is not called healthy. */
  readonly alarms: readonly string[];
  /** Why what was observed is out of date, or `null` if it is current. */
  readonly blindness: Problem | null;
  readonly problems: readonly Problem[];
}

export function assess(view: PublishedView): Assessment {
  const problems = problemsIn(view);
  const blindness = problems.find(({ blinds }) => blinds) ?? null;
  const alarms = [...new Set(view.members.flatMap((member) => member.alarms.map(({ alarm }) => alarm)))];
  const state = view.health.state === 'healthy' && alarms.length > 0 ? 'degraded' : view.health.state;
  const health: Assessment['health'] =
    blindness === null
      ? { ...view.health, state }
      : { ...view.health, state: 'unknown', healthyVoters: 0, leader: null };
  // Members whose disks hang still name a leader, so the quorum does not count as lost although none of them serves.
  const isServing = ['healthy', 'degraded', 'needs-user'].includes(health.state) && health.healthyVoters > 0;
  return { health, isServing, alarms, blindness, problems };
}

/** Takes back what is out of date, so that no reader of the JSON mistakes it for the present. */
export function assessed(view: PublishedView): PublishedView {
  const { health, blindness } = assess(view);
  if (blindness === null) return { ...view, health };
  const members = view.members.map((member) => ({
    wasHealthy: member.healthy,
    ...member,
    healthy: false,
    leader: false,
  }));
  return { ...view, health, members, recovery: { ...view.recovery, outlook: null } };
}

/** The problems that the JSON has in `place`, or only those of one topic. */
export function problemsAt(
  view: PublishedView,
  place: Problem['place'],
  topic?: Problem['topic'],
): readonly Problem[] {
  return problemsIn(view).filter(
    (one) => one.place === place && (topic === undefined || one.topic === topic),
  );
}

/** A problem that is graver than a notice is also among the warnings. */
export function noticesOf(tls: PublishedView['tls']): TlsView['notices'] {
  return (tls?.notices ?? []).filter(({ code }) => kindOf(code).level === 'notice');
}

function problemsIn({ blocked, warnings, tls, members, mesos }: PublishedView): readonly Problem[] {
  const master = mesos.master === null ? '' : ` --master ${quote(mesos.master)}`;
  const at = (
    place: Problem['place'],
    entries: readonly { code: string; message: string; slot?: string | null | undefined }[],
  ): Problem[] =>
    entries.map(({ code, message, slot = null }) => {
      const kind = kindOf(code);
      const { advice, command } = kind.next ?? lookAt(slot);
      const next = {
        advice: kind.remedy === undefined ? advice : `${kind.remedy} ${advice}`,
        command: command.replace(/SLOT| --master URL/, (word) =>
          word === 'SLOT' ? quote(slot ?? '') : master,
        ),
      };
      return { ...kind, code, slot, message, place, next };
    });
  return [
    ...at('blocked', blocked),
    ...at('warnings', warnings),
    ...at('defects', defectsOf(members)),
    ...at('notices', noticesOf(tls)),
  ];
}

export function lookAt(slot: string | null): NextStep {
  return slot === null
    ? { advice: 'Once you have dealt with the cause, check again:', command: 'status --warnings' }
    : { advice: 'To see its task:', command: `pod status ${slot}` };
}

function defectsOf(members: PublishedView['members']): readonly Finding[] {
  const slots = members.filter(({ warnings }) => warnings.length > 0).map(({ slot }) => slot);
  const message = `the etcd of ${slots.join(', ')} has known defects, or is untested`;
  return slots.length === 0 ? [] : [{ code: 'etcd-defects', message }];
}
