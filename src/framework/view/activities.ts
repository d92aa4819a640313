import type { Activity, ViewWarning } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Disruption } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { describeDisruption, HANDOVER_MS_MAX } from '../../reconcile/cluster/disruption.ts';
import type { ClusterHealth, Decision } from '../../reconcile/decision.ts';
import type { Observation, TaskEvidence } from '../../reconcile/observation.ts';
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
    return [
      {
        slot: null,
        text: `resizing the cluster from ${before.size} to ${size} members`,
        reason,
        level: 'notice',
      },
    ];
  }
  if (before.scaling === null || scaling !== null) return [];
  const reason = `requested by ${before.scaling.by}`;
  return [{ slot: null, text: `the cluster has ${size} members now`, reason, level: 'notice' }];
}

function epochChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const { epoch } = after;
  // If a recovery started the epoch, leave the report to `recoveryChanges`.
  if (after.recoveries.at(-1)?.id !== before.recoveries.at(-1)?.id) return [];
  const isAnother = before.epoch.attempt !== epoch.attempt || before.epoch.number !== epoch.number;
  if (isAnother && epoch.phase === 'preparing') {
    return [
      {
        slot: null,
        text: `creating the cluster (epoch ${epoch.number}, attempt ${epoch.attempt})`,
        reason: epoch.source.kind,
      },
    ];
  }
  if (before.epoch.phase === epoch.phase) return [];
  if (epoch.phase === 'go') {
    const slots = epoch.members.map((member) => member.slot).join(', ');
    return [
      { slot: null, text: `starting the cluster with ${slots}`, reason: 'their data directories are ready' },
    ];
  }
  if (epoch.phase === 'adopting') {
    const reason = 'Mesos has reservations for this cluster that are missing from the cluster record';
    return [{ slot: null, text: 'inspecting the cluster’s existing volumes', reason }];
  }
  return [
    {
      slot: null,
      text: `the cluster has formed with ID ${epoch.clusterId ?? 'unknown'}`,
      reason: 'confirmed by a quorum of members',
      level: 'notice',
    },
  ];
}

function seatChanges(before: Seat | undefined, seat: Seat): readonly Activity[] {
  const parts: Activity[] = [];
  if (seat.taskEnd !== null && before?.taskEnd === null && before.task === seat.task) {
    const { state, message } = seat.taskEnd;
    const what = seat.taskEnd.standing === 'asserted' ? 'is reported as lost' : 'has terminated';
    const level = state === 'TASK_KILLED' ? undefined : 'warning';
    parts.push({ slot: seat.slot, text: `its task ${what}`, reason: join(state, message), level });
  }
  if (seat.nameTask === null && before !== undefined && before.nameTask !== null) {
    parts.push({
      slot: seat.slot,
      text: 'its client DNS name was removed',
      reason: 'the task that provided the DNS name has terminated',
    });
  }
  if (seat.paused !== null && before !== undefined && before.paused === null) {
    parts.push({ slot: seat.slot, text: 'etcd is being stopped', reason: `paused by ${seat.paused.by}` });
  }
  if (seat.paused === null && before !== undefined && before.paused !== null) {
    parts.push({ slot: seat.slot, text: 'etcd is being started', reason: 'the member is no longer paused' });
  }
  if (seat.lost !== null && before !== undefined && before.lost === null) {
    parts.push({
      slot: seat.slot,
      text: `its reservation on ${seat.hostname} was abandoned`,
      reason: seat.lost.message,
      level: 'notice',
    });
  }
  if (seat.lost === null && before !== undefined && before.lost !== null) {
    parts.push({
      slot: seat.slot,
      text: `its reservation on ${seat.hostname} is back in use`,
      reason: 'the reason for abandoning it no longer applies',
    });
  }
  return parts;
}

function intentChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const parts: Activity[] = [];
  if (before.intent !== null && before.intent.id !== after.intent?.id) {
    const { slot, reason, committed } = before.intent;
    parts.push({
      slot,
      text: committed ? 'membership change finished' : 'membership change cancelled',
      reason,
    });
  }
  if (after.intent !== null && after.intent.id !== before.intent?.id) {
    const { slot, reason, remove, add } = after.intent;
    const what = add === null ? 'remove its member' : remove === null ? 'add a member' : 'replace its member';
    parts.push({ slot, text: `membership change started: ${what}`, reason });
  }
  return parts;
}

function drillChanges({ drill: before }: ClusterRecord, { drill }: ClusterRecord): readonly Activity[] {
  if (drill === undefined) return [];
  const { name, by, ended } = drill;
  if (before === undefined)
    return [{ slot: null, text: `the drill ${name} begins`, reason: `requested by ${by}`, level: 'notice' }];
  if (ended === null || before.ended !== null) return [];
  return [
    {
      slot: null,
      text: `the drill ${name} has ended`,
      reason: ended.reason,
      level: ended.outcome === 'aborted' ? 'warning' : undefined,
    },
  ];
}

function disruptionChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const parts: Activity[] = [];
  const previous = before.disruption?.id === after.disruption?.id ? null : before.disruption;
  if (previous !== null) {
    const text = `${describeDisruption(previous)} is ${wasDone(previous, after) ? 'done' : 'cancelled'}`;
    parts.push({ slot: previous.slot, text, reason: previous.reason });
  }
  const next = before.disruption?.id === after.disruption?.id ? null : after.disruption;
  if (next !== null) {
    const reason = `${next.reason}, by ${next.by}${next.forced ? ', forced' : ''}`;
    const level = next.kind === 'drill' ? undefined : 'notice';
    parts.push({ slot: next.slot, text: `${describeDisruption(next)} is planned`, reason, level });
  }
  return parts;
}

/** Whether the disruption achieved its goal, such as launching a new task or stopping etcd. */
function wasDone(disruption: Disruption, { seats }: ClusterRecord): boolean {
  const { kind, begun, seat: id, task, handoverMs } = disruption;
  const seat = seats.find((one) => one.id === id);
  if (seat === undefined || seat.lost !== null) return false;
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
      .map(({ seat, reason }) => ({ slot: seat.slot, text: `leaves ${seat.hostname}`, reason })),
    ...before.leaving
      .filter((entry) => !is.has(entry.seat.id))
      .map(({ seat, reason }) => ({
        slot: seat.slot,
        text: `its reservation on ${seat.hostname} was released`,
        reason,
      })),
  ];
}

/** Reports that a task has started, has become unreachable or is running again. */
function taskChanges(
  seat: Seat,
  before: TaskEvidence | undefined,
  after: TaskEvidence | undefined,
): readonly Activity[] {
  if (after === undefined || before?.kind === after.kind) {
    const ran = before?.kind === 'alive' && before.state === 'TASK_RUNNING';
    const runs = after?.kind === 'alive' && after.state === 'TASK_RUNNING';
    return runs && !ran
      ? [{ slot: seat.slot, text: `its task is running on ${seat.hostname}`, reason: after.state }]
      : [];
  }
  if (after.kind === 'unreachable') {
    return [
      {
        slot: seat.slot,
        text: `the master has lost contact with ${seat.hostname}`,
        reason: after.state,
        level: 'warning',
      },
    ];
  }
  if (after.kind === 'alive' && after.state === 'TASK_RUNNING') {
    const text =
      before === undefined
        ? `its task is running on ${seat.hostname}`
        : `its task on ${seat.hostname} is running again`;
    return [{ slot: seat.slot, text, reason: after.state }];
  }
  return [];
}

function healthChanges(before: ClusterHealth | null, after: ClusterHealth): readonly Activity[] {
  if (before?.state === after.state && before.healthyVoters === after.healthyVoters) return [];
  return [
    {
      slot: null,
      text: `cluster is ${after.state}`,
      reason: `${after.healthyVoters} of ${after.voters} voters are healthy`,
    },
  ];
}

function join(...parts: readonly string[]): string {
  return parts.filter((part) => part !== '').join(': ');
}

/** Reports when a majority of the members starts or stops sharing one zone or host. */
function concentrationChanges(before: ClusterRecord, after: ClusterRecord): readonly Activity[] {
  const was = concentrationsOf(before);
  const is = concentrationsOf(after);
  const had = new Set(was.map(keyOf));
  const has = new Set(is.map(keyOf));
  return [
    ...is
      .filter((one) => !had.has(keyOf(one)))
      .map((one) => ({
        slot: null,
        text: 'one zone or host has a majority of the members',
        reason: one.message,
      })),
    ...was
      .filter((one) => !has.has(keyOf(one)))
      .map((one) => ({
        slot: null,
        text: 'a majority of the members no longer share that zone or host',
        reason: `previous warning: ${one.message}`,
      })),
  ];
}

const keyOf = ({ code, message }: ViewWarning): string => `${code} ${message}`;
