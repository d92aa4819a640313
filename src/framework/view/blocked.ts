import { joinMessages, messageFields, readMessage } from '../../base/message.ts';
import type { OfferSummary } from '../../protocol/api/offer-report.ts';
import { NO_SUCH_USER } from '../../protocol/delivered-keys.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { withoutCredentials } from '../../protocol/uri-credentials.ts';
import type { Blocked, Decision } from '../../reconcile/decision.ts';
import { lacksArtifact } from '../../reconcile/members/failing-launches.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { deadAgentsOf } from '../../reconcile/recovery/dead-agents.ts';
import type { SchedulerConfig } from '../config.ts';
import type { OrderProblemView } from '../members/order-sender.ts';
import type { Ownership } from '../mesos/labels.ts';
import type { Match } from '../placement/match-offers.ts';
import { needOf } from '../placement/new-seat.ts';
import { type QuotaView, withQuotas } from '../placement/role-quotas.ts';
import { explainUnplaced, type Unplaced } from '../placement/unplaced-slots.ts';
import { artifactOf } from '../tasks/member-task.ts';

export interface BlockedInput extends Pick<Unplaced, 'capacity' | 'failures'> {
  readonly decision: Decision;
  readonly match: Match;
  readonly seen: Observation;
  readonly quotas: QuotaView;
  /** The failed orders, keyed by seat ID. */
  readonly problems: ReadonlyMap<string, OrderProblemView>;
  /** Offered seats that are labelled with this framework's name but with a different cluster ID. */
  readonly foreign: readonly Ownership[];
}

const CREATE_USER = '. Create that user on the agent, or correct the option user';

/**
 * Lists the reasons why the scheduler is blocked. The list starts from the reconciler's reasons, and adds unsuitable
 * offers, failed orders and other clusters' reservations.
 */
export function explainBlocked(
  { decision, match, seen, capacity, failures, quotas, problems, foreign }: BlockedInput,
  config: SchedulerConfig,
  summaries: readonly OfferSummary[],
): readonly Blocked[] {
  const wanted = new Set(decision.wants.flatMap((want) => (want.kind === 'seat' ? [want.slot] : [])));
  const causeOf = (seat: Seat | undefined): string =>
    NO_SUCH_USER.test(seat?.taskEnd?.message ?? '') ? CREATE_USER : failedDownloadOf(seat, config);
  const byCore = decision.blocked
    .filter(({ code, slot }) => code !== 'waits-for-offers' || slot === null || !wanted.has(slot))
    .map((one) => {
      if (one.code !== 'launch-backs-off') return one;
      const seat = match.record.seats.findLast(({ slot, taskEnd }) => slot === one.slot && taskEnd !== null);
      return { ...one, ...messageFields(joinMessages([readMessage(one), causeOf(seat)])) };
    });
  const unplaced = match.unmatched.flatMap((want) => (want.kind === 'seat' ? [want.slot] : []));
  const need = needOf(config);
  const byOffers = unplaced.map((slot) => {
    const summary = summaries.find((entry) => entry.slot === slot) ?? null;
    const reason = explainUnplaced({
      slot,
      capacity,
      failures,
      agentsDown: findAgentsDown(match.record, seen),
      causeOf,
      need,
      record: match.record,
      rules: config.placement,
      summary,
      maintenance: seen.mesos.maintenance,
      wallMs: seen.wallMs,
    });
    return withQuotas(reason, quotas, { role: config.framework.role, need });
  });
  return [...byCore, ...byOffers, ...failedOrders(decision, problems), ...foreignReservations(foreign)];
}

function findAgentsDown(record: ClusterRecord, seen: Observation): ReadonlySet<string> {
  const { outage } = record;
  const { mesos } = seen;
  const down = new Set([...mesos.agentsGone, ...deadAgentsOf({ record, seen })]);
  for (const { id, task, agentId } of seatsOf(record)) {
    const isOff = outage?.vouched.some((one) => one.task === task) || outage?.stopped?.[id]?.kind === 'off';
    if (isOff || mesos.tasks.get(task)?.kind === 'unreachable') down.add(agentId);
  }
  return down;
}

/** Mesos names neither the address that it could not fetch nor the reason. */
function failedDownloadOf(seat: Seat | undefined, config: SchedulerConfig): string {
  if (seat?.taskEnd == null || !lacksArtifact(seat.taskEnd)) return '';
  const artifact = artifactOf(seat.pinned.artifact, config);
  const sources = (artifact.kind === 'mixed' ? [artifact.supervisor, artifact.etcd] : [artifact]).flatMap(
    (one) => (one.kind === 'uri' ? [publicPartOf(one.uri)] : one.kind === 'image' ? [one.image] : []),
  );
  if (sources.length === 0) return '';
  return (
    `. ${seat.hostname} must be able to download ${sources.join(' and ')}: check that address, the agent’s ` +
    `http_proxy and firewalls. The reason is in the stderr of the task ${seat.task}. ` +
    'If that says “Permission denied”, the agent may run with --no-switch_user, and can then start tasks only as its own user. Restart it without that flag'
  );
}

/** Anybody can read the status, and a query may hold a signature. */
const publicPartOf = (uri: string): string => withoutCredentials(uri).replace(/\?.*/, '');

/** The failed orders that the scheduler is still retrying. */
function failedOrders(
  { actions }: Decision,
  problems: ReadonlyMap<string, OrderProblemView>,
): readonly Blocked[] {
  return [...problems].flatMap(([seatId, { slot, kind, outcome, message }]) => {
    const isWanted = actions.some(
      (action) => action.kind === 'order' && action.seat.id === seatId && action.body.kind === kind,
    );
    return isWanted ? [{ code: `order-${outcome}`, slot, message: `${kind}: ${message}` }] : [];
  });
}

function foreignReservations(foreign: readonly Ownership[]): readonly Blocked[] {
  const clusters = [...new Set(foreign.map(({ cluster }) => cluster))];
  return clusters.map((cluster) => ({
    code: 'foreign-reservations',
    slot: null,
    message: `ignoring reservations that use this framework's name but belong to another cluster, ${cluster}`,
  }));
}
