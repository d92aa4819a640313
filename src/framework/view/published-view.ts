import { assessed } from '../../assessment/assess.ts';
import type { Finding } from '../../assessment/problems.ts';
import { withMessageFields } from '../../base/message.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import { urlOf } from '../../protocol/launch.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Disruption, Intent, SpaceRecord } from '../../protocol/record/open-changes.ts';
import { clusterOriginOf } from '../../protocol/record/origin.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { BY_BOOTSTRAP_RESTORE } from '../../reconcile/recovery/new-recovery.ts';
import type { SchedulerConfig } from '../config.ts';
import { plansOf } from './plans.ts';
import { endpointsOf } from './published-endpoints.ts';
import { membersOf } from './published-members.ts';
import { moveOf } from './published-move.ts';
import { recoveryOf } from './published-recovery.ts';
import { openByDefaultWarnings, tlsViewOf } from './published-tls.ts';
import type { SchedulerSnapshot } from './snapshot.ts';
import { userWarningsOf } from './user-warnings.ts';
import { warningsOf } from './warnings.ts';
import type { NodeEndpoints } from './zookeeper-publisher.ts';

/** Describes the scheduler process that reports the cluster status. */
export interface Publisher {
  readonly build: string;
  readonly scheduler: PublishedView['scheduler'];
  /** The problems that the process has found outside the scheduler's loop. */
  readonly findings?: readonly Finding[];
  readonly drills?: PublishedView['drills'];
}

/** Converts a scheduler snapshot into the cluster status that the API, the metrics and the CLI report. */
export function publishedViewOf(
  snapshot: SchedulerSnapshot,
  config: SchedulerConfig,
  by: Publisher,
): PublishedView {
  const { record, decision, mesos } = snapshot;
  const members = record === null ? [] : membersOf(record, snapshot);
  const urls = { scheduler: by.scheduler.url, master: masterUrlOf(mesos) };
  const earlierClusterIds = record === null ? [] : earlierClusterIdsOf(record, config);
  return assessed({
    atMs: snapshot.atMs,
    build: by.build,
    scheduler: by.scheduler,
    framework: {
      name: config.framework.name,
      id: record?.framework.id ?? null,
      generation: record?.generation ?? 0,
    },
    cluster: record?.cluster ?? null,
    size: record?.size ?? config.spec.size ?? DEFAULT_CLUSTER_SIZE,
    scaling: record?.scaling == null ? null : scalingOf(record.scaling),
    epoch: record === null ? null : epochOf(record),
    ...(earlierClusterIds.length > 0 && { earlierClusterIds }),
    health: decision?.health ?? { state: 'forming', voters: 0, healthyVoters: 0, leader: null },
    members,
    endpoints: servedEndpointsOf(snapshot, members) ?? { client: [], peer: [] },
    endpointView: snapshot.endpointView,
    intent: record?.intent == null ? null : intentOf(record.intent, decision?.listed?.members ?? null),
    disruption: record?.disruption == null ? null : disruptionOf(record, record.disruption),
    space: record?.space == null ? null : spaceWorkOf(record.space),
    archive: snapshot.archive,
    comparison: snapshot.comparison,
    recovery: recoveryOf(snapshot, config.spec),
    ...(record?.move && { move: moveOf(snapshot) }),
    tls: tlsViewOf(snapshot, config.spec),
    authentication: record?.authentication ?? false,
    ...(by.drills && { drills: by.drills }),
    blocked: [...snapshot.blocked],
    warnings: [
      ...warningsOf(snapshot, members, urls),
      ...openByDefaultWarnings(snapshot, config.spec),
      ...(snapshot.record === null ? [] : userWarningsOf(snapshot.record, config.spec.user)),
      ...(by.findings ?? []),
    ].map(withMessageFields),
    plans: plansOf(snapshot, config.spec),
    uninstall: uninstallOf(snapshot),
    mesos: {
      master: urls.master,
      subscribed: mesos.subscribed,
      frameworkId: mesos.frameworkId,
      failoverTimeoutMs: config.framework.failoverTimeoutMs,
      suppressed: mesos.suppressed,
      offersHeld: mesos.offersHeld,
      problem: mesos.problem,
    },
    story: [...snapshot.story],
    counters: snapshot.counters,
  });
}

function uninstallOf({
  record,
  uninstalled,
  notReleased = [],
}: SchedulerSnapshot): PublishedView['uninstall'] {
  if (uninstalled)
    return { confirmed: true, done: true, skipped: record?.uninstall?.skipped ?? [...notReleased] };
  if (record?.uninstall == null) return null;
  const { confirmed, skipped } = record.uninstall;
  return { confirmed, ...(confirmed && !isUninstalling(record) && { waits: true }), done: false, skipped };
}

/** The content of the ZooKeeper node `endpoints`, or `null` if the cluster has not formed yet. */
export function publishedEndpointsOf(
  snapshot: Pick<SchedulerSnapshot, 'record' | 'observation' | 'decision' | 'endpointView'>,
): NodeEndpoints | null {
  const { record, endpointView: view } = snapshot;
  const endpoints = record && servedEndpointsOf(snapshot, membersOf(record, snapshot));
  return endpoints && { ...endpoints, view };
}

function servedEndpointsOf(
  { record, endpointView }: Pick<SchedulerSnapshot, 'record' | 'endpointView'>,
  members: PublishedView['members'],
): PublishedView['endpoints'] | null {
  if (endpointView?.old !== undefined) return { client: endpointView.old.clients, peer: [] };
  return record?.epoch.phase === 'formed' ? endpointsOf(record, members) : null;
}

function epochOf(record: ClusterRecord): PublishedView['epoch'] {
  const { number, attempt, phase, clusterId } = record.epoch;
  return { number, attempt, phase, clusterId };
}

/** A rehearsal begins with a recovery from the real cluster's epoch, and yet is another cluster (rule H8). */
function earlierClusterIdsOf(record: ClusterRecord, { isRehearsal }: SchedulerConfig): string[] {
  const own = record.recoveries.filter(({ by }) => isRehearsal !== true || by !== BY_BOOTSTRAP_RESTORE);
  const ids = [clusterOriginOf(record)?.movedFrom, ...own.map(({ oldEpoch }) => oldEpoch?.clusterId)];
  return [...new Set(ids)].flatMap((id) => (id == null || id === record.epoch.clusterId ? [] : id));
}

function spaceWorkOf({ round, relief, disarm }: SpaceRecord): PublishedView['space'] {
  return {
    defragment:
      round === null
        ? null
        : {
            by: round.by,
            reason: round.reason,
            atMs: round.atMs,
            forced: round.forced,
            slots: [...round.slots],
          },
    relief:
      relief === null ? null : { sinceMs: relief.sinceMs, stage: relief.stage, compactTo: relief.compactTo },
    disarm: disarm === null ? null : { alarm: disarm.alarm, by: disarm.by },
  };
}

function scalingOf({ from, by, atMs }: NonNullable<ClusterRecord['scaling']>): PublishedView['scaling'] {
  return { from, by, atMs };
}

function intentOf(intent: Intent, listed: readonly EtcdMember[] | null): PublishedView['intent'] {
  const { slot, reason, remove, add } = intent;
  return { slot, reason, step: stepOf(remove?.memberId ?? null, add?.peerUrl ?? null, listed) };
}

/** Describes the current step of a membership change. `listed` is etcd's member list (`null` if quorum is lost). */
function stepOf(removes: string | null, adds: string | null, listed: readonly EtcdMember[] | null): string {
  if (listed === null) return 'waiting for a quorum';
  const removing = listed.some((member) => member.id === removes);
  const added = adds === null ? undefined : listed.find((member) => member.peerUrls.includes(adds));
  if (added?.isLearner === true) return removing ? 'the learner is catching up' : 'promoting the learner';
  if (removing) return 'removing the old member';
  return adds !== null && added === undefined ? 'adding a learner' : 'done';
}

function disruptionOf(record: ClusterRecord, disruption: Disruption): PublishedView['disruption'] {
  const { id, kind, slot, by, reason, openedAtMs, forced } = disruption;
  const seat = record.seats.find((one) => one.id === disruption.seat);
  return { id, kind, slot, by, reason, openedAtMs, forced, step: disruptionStepOf(disruption, seat) };
}

function disruptionStepOf({ begun, kind, task }: Disruption, seat: Seat | undefined): string {
  if (!begun) return 'about to start';
  if (kind === 'defragment') return 'defragmenting the database';
  if (kind === 'move-leader') return 'transferring leadership';
  if (kind === 'reconfigure') return 'restarting etcd with its new TLS setup';
  if (kind === 'pause') return 'stopping etcd';
  if (kind === 'drill') return 'waiting for the member to serve again';
  if (seat?.task !== task) return 'the member is starting and catching up';
  return seat.taskEnd === null ? 'stopping the task' : 'relaunching the task';
}

function masterUrlOf({ master, masterUrl }: SchedulerSnapshot['mesos']): string | null {
  // Keep an HTTPS URL as is. The address that a master reports has no scheme, and may be missing from its certificate.
  if (masterUrl?.startsWith('https:') === true) return masterUrl;
  const host = master?.address?.ip ?? master?.address?.hostname ?? master?.hostname;
  const port = master?.address?.port ?? master?.port;
  if (host === undefined || port === undefined) return null;
  return urlOf({ host, port });
}
