import { ARCHIVE_SERIES } from '../../archiving/archive-metrics.ts';
import { assess, type Problem, problemsAt } from '../../assessment/assess.ts';
import { servingVotersOf } from '../../assessment/conditions.ts';
import { VERDICTS } from '../../assessment/safety.ts';
import {
  countByCode,
  createRegistry,
  labelled,
  type MetricRegistry,
  type MetricSeries,
  one,
  type Sample,
  secondsOf,
} from '../../protocol/api/metric-series.ts';
import {
  CLUSTER_HEALTH_STATES,
  isBeingRemoved,
  type PublishedMember,
  type PublishedView,
} from '../../protocol/api/view.ts';
import { outlookSchema } from '../../protocol/recovery/outlook.ts';
import { quorumOf } from '../../reconcile/quorum.ts';
import { DRILL_SERIES } from '../drills/drill-metrics.ts';
import { TLS_SERIES } from './tls-metrics.ts';

/** The scheduler's metrics. Every scrape computes them from the latest published cluster status. */
export type Metrics = MetricRegistry<PublishedView>;
type Series = MetricSeries<PublishedView>;
type Counters = PublishedView['counters'];
type CounterOf<Value> = {
  [Key in keyof Counters]: Counters[Key] extends Value ? Key : never;
}[keyof Counters];

/** The metric definitions. `docs/reference/metrics.md` is generated from this list. */
export const SERIES: readonly Series[] = [
  one(
    'gauge',
    'scheduler_generation',
    'Number of times a scheduler has taken over this cluster.',
    (view) => view.framework.generation,
  ),
  one('gauge', 'scheduler_elected', '1 if scheduler election (high availability) is enabled.', (view) =>
    Number(view.scheduler.elected),
  ),
  one(
    'counter',
    'scheduler_terms_total',
    'Number of times the currently active scheduler process has been elected.',
    (view) => view.scheduler.terms,
  ),
  counter('scheduler_passes_total', 'Iterations of the scheduler loop.', 'passes'),
  counter('scheduler_pass_failures_total', 'Iterations of the scheduler loop that failed.', 'passFailures'),
  one(
    'counter',
    'scheduler_pass_seconds_total',
    'Total time spent in iterations of the scheduler loop.',
    (view) => view.counters.passMsSum / 1000,
  ),
  counter('scheduler_record_saves_total', 'Number of times the cluster record was saved.', 'recordSaves'),
  one('gauge', 'mesos_subscribed', '1 while the scheduler is subscribed to a Mesos master.', (view) =>
    Number(view.mesos.subscribed),
  ),
  counter('mesos_subscriptions_total', 'Successful subscriptions to a Mesos master.', 'subscriptions'),
  one(
    'gauge',
    'mesos_failover_timeout_seconds',
    'How long Mesos keeps the members running without a scheduler.',
    (view) => view.mesos.failoverTimeoutMs / 1000,
  ),
  one('gauge', 'mesos_suppressed', '1 while the scheduler is suppressing offers.', (view) =>
    Number(view.mesos.suppressed),
  ),
  one('gauge', 'offers_held', 'Offers currently held by the scheduler.', (view) => view.mesos.offersHeld),
  counter('offers_received_total', 'Offers received.', 'offersReceived'),
  counter('offers_declined_total', 'Offers declined.', 'offersDeclined'),
  counterBy(
    'requirement',
    'offers_rejected_total',
    'Offers that were unsuitable for a new member, by failed requirement.',
    'offersRejected',
  ),
  counter('operations_failed_total', 'Offer operations that failed.', 'operationsFailed'),
  counter('tasks_launched_total', 'Member tasks launched.', 'launches'),
  counter('tasks_failed_total', 'Member tasks that terminated unexpectedly.', 'tasksFailed'),
  counterBy('state', 'task_updates_total', 'Status updates by task state.', 'taskUpdates'),
  counterBy('outcome', 'orders_total', 'Orders (signed requests) sent to supervisors, by outcome.', 'orders'),
  labelled(
    'gauge',
    'cluster_health',
    '1 for the current health state, 0 for all other states.',
    ['state'],
    (view) => CLUSTER_HEALTH_STATES.map((state) => [{ state }, Number(view.health.state === state)]),
  ),
  labelled(
    'gauge',
    'cluster_installed',
    '1 once the scheduler has read the cluster record, and 0 once an uninstall stops the members. Its labels name the cluster.',
    ['framework', 'cluster_uuid'],
    ({ cluster, framework, uninstall }) =>
      cluster === null && uninstall === null
        ? []
        : [
            [
              { framework: framework.name, cluster_uuid: cluster ?? '' },
              Number(!isBeingRemoved({ uninstall })),
            ],
          ],
  ),
  labelled(
    'gauge',
    'cluster_spare_voters',
    'How many more voters can fail. Negative while no quorum is known to serve. Omitted until the cluster has formed.',
    [],
    (view) => (shouldServe(view) ? [[{}, servingVotersOf(view.health) - quorumOf(view.health.voters)]] : []),
  ),
  labelled(
    'gauge',
    'slot_down',
    '1 while the slot has no healthy voter, unless a planned restart or update has stopped it.',
    ['slot'],
    (view) =>
      [...Map.groupBy(shouldServe(view) ? view.members : [], ({ slot }) => slot)].map(([slot, members]) => {
        const isServed = members.some(({ healthy, role }) => healthy && role !== 'learner');
        return [{ slot }, Number(!isServed && view.disruption?.slot !== slot)];
      }),
  ),
  one('gauge', 'cluster_size', 'The target number of members.', (view) => view.size),
  one('gauge', 'cluster_voters', 'Voting members.', (view) => view.health.voters),
  one(
    'gauge',
    'cluster_healthy_voters',
    'Voting members that are healthy.',
    (view) => view.health.healthyVoters,
  ),
  one('gauge', 'cluster_has_leader', '1 while etcd has a known leader.', (view) =>
    Number(view.health.leader !== null),
  ),
  one(
    'gauge',
    'cluster_epoch',
    'Current epoch, which increases each time the cluster is re-created. 0 if there is no epoch yet.',
    (view) => view.epoch?.number ?? 0,
  ),
  counter('cluster_quorum_losses_total', 'Number of times the cluster lost quorum.', 'quorumLosses'),
  one(
    'gauge',
    'recovery_running',
    '1 while a recovery or restore is preparing or starting a new epoch.',
    ({ recovery }) => Number(recovery.running !== null || recovery.last?.state === 'starting'),
  ),
  labelled(
    'gauge',
    'recovery_outage',
    '1 for the state of the current outage. The states `asking` and `stuck` need an operator.',
    ['state'],
    ({ recovery }) =>
      outlookSchema.shape.state.options.map((state) => [
        { state },
        Number(recovery.outlook?.state === state),
      ]),
  ),
  one(
    'gauge',
    'recovery_last_timestamp_seconds',
    'Unix time at which the last recovery started its epoch or was cancelled, or 0 if there was none.',
    ({ recovery }) => secondsOf(recovery.last?.decidedAtMs),
  ),
  one('gauge', 'recovery_last_duration_seconds', 'Duration of the last recovery.', ({ recovery }) =>
    secondsOf(recovery.last?.tookMs),
  ),
  one(
    'gauge',
    'recovery_last_loss_bound_seconds',
    'Period of writes that the last recovery may have lost, or -1 if no bound is known.',
    ({ recovery: { last } }) => {
      if (last?.loss?.kind !== 'possible') return 0;
      return last.loss.boundMs === null ? -1 : last.loss.boundMs / 1000;
    },
  ),
  one(
    'gauge',
    'recovery_old_disks',
    'Volumes of earlier epochs that are still reserved.',
    ({ recovery }) => recovery.oldDisks.length,
  ),
  one('gauge', 'intent_open', '1 while a membership change is in progress.', (view) =>
    Number(view.intent !== null),
  ),
  counter('intents_closed_total', 'Membership changes that were completed or cancelled.', 'intentsClosed'),
  labelled(
    'gauge',
    'disruption_open',
    '1 while a planned restart, update, pause, defragmentation, leadership transfer or drill is in progress.',
    ['kind'],
    (view) => (view.disruption === null ? [] : [[{ kind: view.disruption.kind }, 1]]),
  ),
  one(
    'gauge',
    'members_paused',
    'Members paused by an operator.',
    (view) => view.members.filter(({ paused }) => paused !== null).length,
  ),
  byCode('blocked', 'Scheduler actions that are currently blocked, by reason.'),
  byCode('warnings', 'Active warnings, by code.'),
  byCode('notices', 'Notices about TLS, by code.'),
  byCode('conditions', 'The other problems and the missing proofs, by code.'),
  labelled(
    'gauge',
    'data_safe',
    '1 for the current answer to whether the data is safe.',
    ['verdict'],
    (view) => {
      const { safety } = assess(view);
      return VERDICTS.map(({ verdict }) => [{ verdict }, Number(safety.verdict === verdict)]);
    },
  ),
  one(
    'gauge',
    'members_compared_timestamp_seconds',
    'Unix time of the last data consistency check between members, or 0 if no check has run.',
    (view) => (view.comparison?.atMs ?? 0) / 1000,
  ),
  one(
    'gauge',
    'members_differing',
    'Members whose data differed from the majority in the last consistency check.',
    (view) => view.comparison?.differing.length ?? 0,
  ),
  member('member_up', '1 while the member is healthy.', (entry) => Number(entry.healthy)),
  member('member_is_leader', '1 if the member is the leader.', (entry) => Number(entry.leader)),
  member('member_is_learner', '1 if the member is a learner.', (entry) => Number(entry.role === 'learner')),
  member('member_revision', 'Revision of the key-value store.', (entry) => numberOf(entry.revision)),
  member('member_raft_term', 'Raft term.', (entry) => numberOf(entry.raftTerm)),
  member('member_raft_index', 'Raft index.', (entry) => numberOf(entry.raftIndex)),
  member('member_db_size_bytes', 'Size of the database file.', (entry) => entry.dbSizeBytes),
  member(
    'member_db_size_in_use_bytes',
    'Bytes in use in the database file.',
    (entry) => entry.dbSizeInUseBytes,
  ),
  member(
    'member_db_quota_bytes',
    'Database size at which etcd starts rejecting writes.',
    (entry) => entry.quotaBytes,
  ),
  member('member_disk_free_bytes', 'Free space on the data volume’s disk.', (entry) => entry.diskFreeBytes),
  member('member_wal_free_bytes', 'Free space on the disk of --wal-disk.', (entry) => entry.walFreeBytes),
  labelled('gauge', 'etcd_alarms', 'Active etcd alarms, by kind.', ['alarm'], (view) => {
    const active = view.members.find(({ alarms }) => alarms.length > 0)?.alarms ?? [];
    return [...Map.groupBy(active, ({ alarm }) => alarm)].map(([alarm, entries]) => [
      { alarm },
      entries.length,
    ]);
  }),
  member(
    'member_etcd_restarts',
    'Number of times the supervisor has restarted etcd in the current task.',
    (entry) => entry.restarts,
  ),
  ...ARCHIVE_SERIES,
  ...DRILL_SERIES,
  ...TLS_SERIES,
];

export const createMetrics = (): Metrics => createRegistry(SERIES);

function counter(name: string, help: string, key: CounterOf<number>): Series {
  return one('counter', name, help, (view) => view.counters[key]);
}

function counterBy(label: string, name: string, help: string, key: CounterOf<object>): Series {
  return labelled('counter', name, help, [label], (view) =>
    Object.entries(view.counters[key]).map(([value, count]) => [{ [label]: value }, count]),
  );
}

function byCode(list: Problem['list'], help: string): Series {
  return labelled('gauge', list, help, ['code'], (view) => countByCode(problemsAt(view, list)));
}

/** Whether the cluster has ever formed and is not being uninstalled. */
function shouldServe({ epoch, uninstall }: PublishedView): boolean {
  if (epoch === null || isBeingRemoved({ uninstall })) return false;
  return epoch.number > 1 || epoch.phase === 'formed' || epoch.phase === 'adopting';
}

/** Defines a gauge with one sample per seat. Seats whose value is unknown are omitted. */
function member(
  name: string,
  help: string,
  value: (entry: PublishedMember) => number | null | undefined,
): Series {
  const samples = (view: PublishedView): readonly Sample[] =>
    view.members.flatMap((entry) => {
      const known = value(entry);
      if (known == null || entry.seat === null) return [];
      return [[{ slot: entry.slot, seat: entry.seat, member: entry.memberId ?? '' }, known] as const];
    });
  return { name, help, type: 'gauge', labels: ['slot', 'seat', 'member'], samples };
}

/** Prometheus values are floats, so revisions above 2^53 are rounded. */
const numberOf = (text: string | null): number | null => (text === null ? null : Number(text));
