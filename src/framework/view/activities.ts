import { withMessageFields } from '../../base/message.ts';
import type { Activity, ViewWarning } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Disruption } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { describeDisruption, HANDOVER_MS_MAX } from '../../reconcile/cluster/disruption.ts';
import type { ClusterHealth, Decision } from '../../reconcile/decision.ts';
import { waitsForRoom } from '../../reconcile/in-service.ts';
import type { Observation, TaskEvidence } from '../../reconcile/observation.ts';
import { activity, onlyIn } from './activity-parts.ts';
import { recoveryChanges } from './recovery-activities.ts';
import { concentrationsOf } from './warnings.ts';

/** Pure functions that turn the changes between two scheduler passes into activity log entries. */

interface ChangedPass {
  /** The cluster record at the start of the pass. */
  readonly before: ClusterRecord;
  readonly match: { readonly record: ClusterRecord };
  readonly seen: Observation;
  readonly decision: Decision;
}
/** The previous pass, or `null` during the first pass. */
export type PreviousPass = Pick<ChangedPass, 'seen' | 'decision'> | null;

export function changesInPass(pass: ChangedPass, last: PreviousPass): readonly Activity[] {
  const { before, match, seen, decision } = pass;
  return [
    ...before.seats.flatMap((seat) =>
      taskChanges(seat, last?.seen.mesos.tasks.get(seat.task), seen.mesos.tasks.get(seat.task)),
    ),
    ...recordChanges(before, match.record),
    ...healthChanges(last?.decision.health ?? null, decision.health),
  ];
}

export function recordChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  return [
    ...epochChanges(before, after),
    ...recoveryChanges(before, after),
    ...sizeChanges(before, after),
    ...after.seats.flatMap((seat) =>
      seatChanges(
        before.seats.find((old) => old.id === seat.id),
        seat,
      ),
    ),
    ...intentChanges(before, after),
    ...drillChanges(before, after),
    ...disruptionChanges(before, after),
    ...leavingChanges(before, after),
    ...concentrationChanges(before, after),
  ];
}

function sizeChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const { size, scaling } = after;
  if (size !== before.size) {
    const reason = `requested by ${scaling?.by ?? 'the option --cluster-size'}`;
    return [activity(null, `resizing the cluster from ${before.size} to ${size} members`, reason, 'notice')];
  }
  if (before.scaling === null || scaling !== null) return [];
  const reason = `requested by ${before.scaling.by}`;
  return [activity(null, `the cluster has ${size} members now`, reason, 'notice')];
}

function epochChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const { epoch } = after;
  // If a recovery started the epoch, leave the report to `recoveryChanges`.
  if (after.recoveries.at(-1)?.id !== before.recoveries.at(-1)?.id) return [];
  const isAnother = before.epoch.attempt !== epoch.attempt || before.epoch.number !== epoch.number;
  if (isAnother && epoch.phase === 'preparing') {
    return [
      activity(
        null,
        `creating the cluster (epoch ${epoch.number}, attempt ${epoch.attempt})`,
        epoch.source.kind,
      ),
    ];
  }
  if (before.epoch.phase === epoch.phase) return [];
  if (epoch.phase === 'go') {
    const slots = epoch.members.map((member) => member.slot).join(', ');
    return [activity(null, `starting the cluster with ${slots}`, 'their data directories are ready')];
  }
  if (epoch.phase === 'adopting') {
    const reason = 'Mesos has reservations for this cluster that are missing from the cluster record';
    return [activity(null, 'inspecting the cluster’s existing volumes', reason)];
  }
  return [
    activity(
      null,
      `the cluster has formed with ID ${epoch.clusterId ?? 'unknown'}`,
      'confirmed by a quorum of members',
      'notice',
    ),
  ];
}

function seatChanges(before: Seat | undefined, seat: Seat): readonly Activity[] {
  const parts: Activity[] = [];
  if (seat.taskEnd !== null && before?.taskEnd === null && before.task === seat.task) {
    const { state, message } = seat.taskEnd;
    const what = seat.taskEnd.standing === 'asserted' ? 'is reported as lost' : 'has terminated';
    const level = state === 'TASK_KILLED' ? undefined : 'warning';
    parts.push(activity(seat.slot, `its task ${what}`, join(state, message), level));
  }
  if (seat.nameTask === null && before !== undefined && before.nameTask !== null) {
    parts.push(
      activity(
        seat.slot,
        'its client DNS name was removed',
        'the task that provided the DNS name has terminated',
      ),
    );
  }
  if (seat.paused !== null && before !== undefined && before.paused === null) {
    parts.push(activity(seat.slot, 'etcd is being stopped', `paused by ${seat.paused.by}`));
  }
  if (seat.paused === null && before !== undefined && before.paused !== null) {
    parts.push(activity(seat.slot, 'etcd is being started', 'the member is no longer paused'));
  }
  if (seat.lost !== null && before !== undefined && before.lost === null) {
    parts.push(
      activity(seat.slot, `its reservation on ${seat.hostname} was abandoned`, seat.lost.message, 'notice'),
    );
  }
  if (seat.lost === null && before !== undefined && before.lost !== null) {
    parts.push(
      activity(
        seat.slot,
        `its reservation on ${seat.hostname} is back in use`,
        'the reason for abandoning it no longer applies',
      ),
    );
  }
  return parts;
}

function intentChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const parts: Activity[] = [];
  if (before.intent !== null && before.intent.id !== after.intent?.id) {
    const { slot, reason, committed } = before.intent;
    parts.push(
      activity(slot, committed ? 'membership change finished' : 'membership change cancelled', reason),
    );
  }
  if (after.intent !== null && after.intent.id !== before.intent?.id) {
    const { slot, reason, remove, add } = after.intent;
    const what = add === null ? 'remove its member' : remove === null ? 'add a member' : 'replace its member';
    parts.push(activity(slot, `membership change started: ${what}`, reason));
  }
  return parts;
}

function drillChanges({ drill: before }: ClusterRecord, { drill }: ClusterRecord): readonly Activity[] {
  if (drill === undefined) return [];
  const { name, by, ended } = drill;
  if (before === undefined)
    return [activity(null, `the drill ${name} begins`, `requested by ${by}`, 'notice')];
  if (ended === null || before.ended !== null) return [];
  return [
    activity(
      null,
      `the drill ${name} has ended`,
      ended.reason,
      ended.outcome === 'aborted' ? 'warning' : undefined,
    ),
  ];
}

function disruptionChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const parts: Activity[] = [];
  const previous = before.disruption?.id === after.disruption?.id ? null : before.disruption;
  if (previous !== null) {
    const text = `${describeDisruption(previous)} is ${wasDone(previous, after) ? 'done' : 'cancelled'}`;
    parts.push(activity(previous.slot, text, previous.reason));
  }
  const next = before.disruption?.id === after.disruption?.id ? null : after.disruption;
  if (next !== null) {
    const reason = `${next.reason}, by ${next.by}${next.forced ? ', forced' : ''}`;
    const level = next.kind === 'drill' ? undefined : 'notice';
    parts.push(activity(next.slot, `${describeDisruption(next)} is planned`, reason, level));
  }
  return parts;
}

/** Whether the disruption achieved its goal, such as launching a new task or stopping etcd. */
function wasDone(disruption: Disruption, record: ClusterRecord): boolean {
  const { kind, begun, seat: id, task, handoverMs } = disruption;
  const seat = record.seats.find((one) => one.id === id);
  if (seat === undefined || (seat.lost !== null && !waitsForRoom(record, seat))) return false;
  switch (kind) {
    case 'restart':
    case 'update':
      return seat.task !== task;
    case 'pause':
      return seat.paused !== null;
    case 'move-leader':
      return begun && handoverMs < HANDOVER_MS_MAX;
    default:
      return begun;
  }
}

function leavingChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const was = new Set(before.leaving.map((entry) => entry.seat.id));
  const is = new Set([...after.leaving, ...after.oldDisks].map((entry) => entry.seat.id));
  return [
    ...after.leaving
      .filter((entry) => !was.has(entry.seat.id))
      .map(({ seat, reason }) => activity(seat.slot, `leaves ${seat.hostname}`, reason)),
    ...before.leaving
      .filter((entry) => !is.has(entry.seat.id))
      .map(({ seat, reason }) =>
        activity(seat.slot, `its reservation on ${seat.hostname} was released`, reason),
      ),
  ];
}

/** Reports that a task has started, has become unreachable or is running again. */
function taskChanges(
  seat: Seat,
  before: TaskEvidence | undefined,
  after: TaskEvidence | undefined,
): readonly Activity[] {
  const { slot, hostname } = seat;
  if (after?.kind === 'unreachable' && before?.kind !== 'unreachable')
    return [activity(slot, `the master has lost contact with ${hostname}`, after.state, 'warning')];
  const ran = before?.kind === 'alive' && before.state === 'TASK_RUNNING';
  if (ran || after?.kind !== 'alive' || after.state !== 'TASK_RUNNING') return [];
  const isBack = before !== undefined && before.kind !== 'alive';
  const text = isBack ? `its task on ${hostname} is running again` : `its task is running on ${hostname}`;
  return [activity(slot, text, after.state)];
}

export function healthChanges(before: ClusterHealth | null, after: ClusterHealth): readonly Activity[] {
  if (before?.state === after.state && before.healthyVoters === after.healthyVoters) return [];

  // No voter counts as healthy during an election, or before its first answer to a scheduler that has just started.
  const reason =
    after.leader === null
      ? 'no member has reported a leader'
      : `${after.healthyVoters} of ${after.voters} voters are healthy`;
  return [activity(null, `cluster is ${after.state}`, reason)];
}

function join(...parts: readonly string[]): string {
  return parts.filter((part) => part !== '').join(': ');
}

/** Reports when a majority of the members starts or stops sharing one zone or host. */
function concentrationChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const was = concentrationsOf(before).map(withMessageFields);
  const is = concentrationsOf(after).map(withMessageFields);
  return [
    ...onlyIn(is, was, keyOf).map(({ message }) =>
      activity(null, 'one zone or host has a majority of the members', message),
    ),
    ...onlyIn(was, is, keyOf).map(({ message }) =>
      activity(
        null,
        'a majority of the members no longer share that zone or host',
        `previous warning: ${message}`,
      ),
    ),
  ];
}

const keyOf = ({ code, message }: ViewWarning): string => `${code} ${message}`;
