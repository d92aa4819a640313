import { describeJob, describeStep } from '../../assessment/recovery-status.ts';
import { readMessage } from '../../base/message.ts';
import type { PlanStatus } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { RecoveryOutlook } from '../../protocol/recovery/outlook.ts';
import { slotsOf } from '../../reconcile/pass.ts';
import { isPaused } from '../../reconcile/paused-plans.ts';
import { rulesOf } from '../../reconcile/recovery-kinds.ts';
import { type Phase, phaseOf, type Step, step } from './plan-parts.ts';
import { runningRecoveryOf } from './published-recovery.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

type Known = Pick<SchedulerSnapshot, 'observation' | 'decision'>;

/**
 * Builds the DC/OS `recovery` plan. The plan has a phase for each slot whose member has failed. While the cluster as a
 * whole needs recovery, the plan also has a phase named `cluster`.
 */
export function recoveryPhases(record: ClusterRecord, known: Known): Phase[] {
  const whole = clusterSteps(record, known);
  const cluster = whole.length === 0 ? [] : [phaseOf('cluster', 'serial', whole)];
  // A recovery stops the members on purpose, so do not list them as failed.
  if (record.epoch.phase !== 'formed' || record.recovery !== null) return cluster;
  const members = slotsOf(record)
    .map((slot) => ({ slot, steps: stepsOf(record, known, slot) }))
    .filter(({ steps }) => steps.length > 0)
    .map(({ slot, steps }) => phaseOf(slot, 'serial', steps));
  return [...cluster, ...members];
}

const OUTAGE_STATUSES: Readonly<Record<RecoveryOutlook['state'], PlanStatus>> = {
  waiting: 'PENDING',
  asking: 'WAITING',
  recovering: 'STARTED',
  stuck: 'ERROR',
};

function clusterSteps(record: ClusterRecord, { observation, decision }: Known): Step[] {
  const running = runningRecoveryOf(record, observation);
  if (running !== null && record.recovery !== null) {
    const details = running.jobs.map((job) => `${job.slot}: ${describeJob(job)}`);
    return newEpochSteps(record.recovery, running.step, details);
  }
  const outlook = decision?.outlook ?? null;
  if (outlook !== null) return [step('detect', OUTAGE_STATUSES[outlook.state], readMessage(outlook))];
  const last = record.recoveries.at(-1);
  return last?.state === 'starting' ? newEpochSteps(last, 'start', []) : [];
}

/** @param details the progress of the current step */
function newEpochSteps(
  recovery: Pick<Recovery, 'kind'>,
  current: string,
  details: readonly string[],
): Step[] {
  const names = [...new Set<string>([...rulesOf(recovery).steps, 'start'])];
  return names.map((name, at) =>
    name === current
      ? step(name, 'STARTED', [describeStep(name), ...details].join('; '))
      : step(name, at < names.indexOf(current) ? 'COMPLETE' : 'PENDING', describeStep(name)),
  );
}

function stepsOf(record: ClusterRecord, known: Known, slot: string): Step[] {
  const { intent, rollout } = record;
  const seats = record.seats.filter((seat) => seat.slot === slot);
  const lost = seats.find((seat) => seat.lost !== null);
  if (lost?.lost != null) {
    if (lost.lost.cause === 'moved' && rollout?.step?.seat === lost.id) return [];
    const successor = seats.find((seat) => seat.lost === null);
    return replacement(record, known, { reason: lost.lost.message, slot, successor });
  }
  if (intent?.slot === slot && intent.remove !== null) {
    return [step(`${slot}:[server]`, 'STARTED', intent.reason)];
  }
  const [seat] = seats;
  return seat === undefined ? [] : inPlace(record, known, seat);
}

/** The steps for replacing a member. The slot gets a new seat and a new member, and the old seat is released. */
function replacement(
  record: ClusterRecord,
  known: Known,
  lost: { readonly slot: string; readonly reason: string; readonly successor: Seat | undefined },
): Step[] {
  const { slot, reason, successor } = lost;
  const notBegun: PlanStatus = isPaused(record, 'recovery') ? 'WAITING' : 'PENDING';
  const isOpen = successor !== undefined && record.intent?.add?.seat === successor.id;
  const joined = successor !== undefined && votes(known, successor);
  const joining = isOpen ? 'STARTED' : notBegun;
  return [
    step(
      `${slot}:[place]`,
      successor === undefined ? notBegun : 'COMPLETE',
      `${reason}: reserve resources for a replacement`,
    ),
    step(
      `${slot}:[server]`,
      successor === undefined ? 'PENDING' : joined ? 'COMPLETE' : joining,
      'add a new member and promote it once it has caught up',
    ),
    step(
      `${slot}:[retire]`,
      joined ? 'STARTED' : 'PENDING',
      'remove the old member and release its reservation',
    ),
  ];
}

/** The steps for recovering a member on its existing seat, by restarting etcd or relaunching the task. */
function inPlace({ disruption }: ClusterRecord, known: Known, seat: Seat): Step[] {
  const { slot, taskEnd, task, hostname } = seat;
  if (seat.paused !== null || seat.data?.started !== true || disruption?.seat === seat.id) return [];
  const name = `${slot}:[server]`;
  if (taskEnd !== null) {
    return [
      step(
        name,
        'PENDING',
        `the task terminated with ${taskEnd.state} and will be relaunched on ${hostname}`,
      ),
    ];
  }
  if (known.observation?.mesos.tasks.get(task)?.kind === 'unreachable') {
    const seconds = Math.round(seat.absentMs / 1000);
    return [step(name, 'PENDING', `the master has had no contact with ${hostname} for ${seconds} s`)];
  }
  if (known.decision === null || votes(known, seat)) return [];
  return [step(name, 'STARTING', 'the member is not a healthy voter yet')];
}

/** Only a voter is ever healthy. */
function votes({ decision }: Known, seat: Seat): boolean {
  return decision?.members.some((one) => one.seat === seat.id && one.healthy) === true;
}
