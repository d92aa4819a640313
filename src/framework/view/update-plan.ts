import { command, joinMessages, listParts, type Message, sentences } from '../../base/message.ts';
import type { PlanStatus, PublishedPlan } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Target } from '../../protocol/record/open-changes.ts';
import { isMovedByUpdate } from '../../reconcile/cluster/waiting-moves.ts';
import { cannotStart } from '../../reconcile/members/failing-launches.ts';
import { membershipOf } from '../../reconcile/members/membership.ts';
import type { Observation, Spec } from '../../reconcile/observation.ts';
import { type Pass, slotsOf, startPass, updateNeedsForce } from '../../reconcile/pass.ts';
import { objectionToTarget } from '../../reconcile/updates/update-objections.ts';
import {
  describeUpdate,
  differenceOf,
  forcedStep,
  isBehind,
  seatsToUpdate,
  stepName,
  targetOf,
} from '../../reconcile/updates/update-target.ts';
import {
  changesMemberMinor,
  FULL_STEP,
  fullBackupTimeOf,
  fullBackupWaiver,
} from '../../reconcile/versions/upgrade-backup.ts';
import { phaseOf, planOf, type Step, step } from './plan-parts.ts';

/**
 * Builds the `update` plan, with one step per member. A step is complete when the member runs the target configuration.
 * If the etcd minor version changes, the plan starts with a full backup.
 */
export function updatePlan(record: ClusterRecord, seen: Observation | null, spec: Spec): PublishedPlan {
  const target = targetOf(spec, record);
  const pass = seen === null ? null : startPass(spec, record, seen);
  const wait = waitOf(record, spec, pass);
  const context = { pass, target, waits: wait?.message ?? null };
  const steps = [
    ...backupStep(record, context),
    ...slotsOf(record).map((slot) => stepOf(record, slot, context)),
  ];
  const strategy = spec.updateStrategy === 'canary' ? 'serial-canary' : 'serial';
  const plan = planOf('update', strategy, [phaseOf('etcd', strategy, steps)]);
  const errors = errorsOf(record, pass, target);
  const status = statusOf(plan.status, wait !== null, errors.length > 0);
  const phases = plan.phases.map((phase) => ({ ...phase, status }));
  const published: PublishedPlan = { ...plan, status, phases, errors: errors.map(String) };
  if (errors.some((error) => typeof error !== 'string')) published.errorParts = errors.map(listParts);

  return wait !== null && status === 'WAITING' ? { ...published, command: wait.command } : published;
}

function statusOf(status: PlanStatus, waits: boolean, failed: boolean): PlanStatus {
  if (failed) return 'ERROR';
  return waits && status !== 'COMPLETE' ? 'WAITING' : status;
}

interface Wait {
  readonly message: Message;
  /** The command that ends the wait, without `etcd-mesos`. */
  readonly command: string;
}

/** Explains why the plan is waiting for an operator. Returns `null` if no operator action is needed. */
function waitOf(record: ClusterRecord, spec: Spec, pass: Pass | null): Wait | null {
  const { rollout, epoch } = record;
  const target = targetOf(spec, record);
  if (epoch.phase !== 'formed' || seatsToUpdate(record, target, 'all').length === 0) return null;

  const pause = record.plans.paused.find(({ plan }) => plan === 'update');
  if (pause !== undefined) {
    const message = `paused by ${pause.by} since ${new Date(pause.atMs).toISOString()}`;
    return { message, command: 'update resume' };
  }
  if (rollout?.canary === 'held') {
    const words = 'plan continue update';
    return { message: sentences`to continue, run ${command(words)}`, command: words };
  }

  // Do not prompt the operator if the update is about to start automatically.
  const isDone = seatsToUpdate(record, target, rollout?.scope ?? 'options').length === 0;
  const autoStarts = spec.updateStrategy === 'serial' && epoch.source.kind !== 'adopted';
  const needsStart = rollout === null ? isDone || !autoStarts : isDone && rollout.scope === 'options';
  if (!needsStart && !lacksForce(record, pass)) return null;

  const needsForce = updateNeedsForce(record);
  const words = needsForce ? 'update start --force' : 'update start';
  const cost = needsForce ? 'the cluster takes no writes while a member restarts; ' : '';
  return { message: sentences`${cost}to start, run ${command(words)}`, command: words };
}

/** Consent is needed only to interrupt a cluster that serves. A member that is down gets new options without it. */
function lacksForce(record: ClusterRecord, pass: Pass | null): boolean {
  const { rollout } = record;
  if (!updateNeedsForce(record) || rollout?.forced === true || rollout?.step != null) return false;
  return pass !== null && membershipOf(pass) !== null;
}

interface PlanContext {
  /** The latest pass of the scheduler loop, or `null` if the loop has not run yet. */
  readonly pass: Pass | null;
  readonly target: Target;
  /** Why the plan is waiting for an operator, or `null` if it is not. */
  readonly waits: Message | null;
}

function backupStep(record: ClusterRecord, { pass, target, waits }: PlanContext): Step[] {
  if (pass === null || pass.seen.archive === null) return [];
  if (!pass.record.seats.some((seat) => seat.lost === null && changesMemberMinor(pass, seat, target)))
    return [];
  const waived = fullBackupWaiver(record);
  if (waived !== undefined) {
    const when = new Date(waived.atMs).toISOString();
    return [step(FULL_STEP, 'COMPLETE', `skipped by ${waived.by} at ${when}`)];
  }
  const { rollout } = record;
  const atMs = rollout?.scope === 'all' ? fullBackupTimeOf(pass, rollout) : null;
  if (atMs !== null)
    return [
      step(
        FULL_STEP,
        'COMPLETE',
        `a full backup was taken at ${new Date(atMs).toISOString()} and is being kept`,
      ),
    ];
  if (rollout?.scope === 'all' && waits === null) {
    return [step(FULL_STEP, 'STARTING', 'waiting for a verified full backup')];
  }
  const what = 'a full backup will be taken before the etcd minor version changes';
  return [step(FULL_STEP, 'PENDING', joinMessages([what, ...(waits === null ? [] : [waits])], '; '))];
}

function stepOf(record: ClusterRecord, slot: string, { pass, target, waits }: PlanContext): Step {
  const name = stepName(slot);
  const { rollout, disruption } = record;
  const seats = record.seats.filter((seat) => seat.slot === slot);
  // Only a running update waits for a slot that is being repaired.
  const behind = seats.find(
    (seat) => (rollout !== null || seat.lost === null) && isBehind(seat, target, 'all'),
  );
  const forced = forcedStep(record, slot);
  if (forced !== undefined) {
    const when = new Date(forced.atMs).toISOString();
    return step(name, 'COMPLETE', `skipped by ${forced.by} at ${when}`);
  }
  if (rollout?.failed?.slot === slot) return step(name, 'ERROR', rollout.failed.message);
  if (rollout?.step?.slot === slot) {
    const isBegun = disruption?.kind !== 'update' || disruption.begun;
    const moves = seats.some(isMovedByUpdate);
    const what = moves
      ? 'replacing the member, because it cannot be updated in place'
      : 'updating the member and waiting for it to become healthy';
    return step(name, isBegun ? 'STARTED' : 'STARTING', what);
  }
  const crashing = pass?.record.seats.find((seat) => seat.slot === slot && cannotStart(pass, seat));
  if (behind === undefined && rollout !== null && crashing !== undefined)
    return step(name, 'STARTED', 'the member has the update, but keeps crashing');
  if (behind === undefined)
    return step(name, rollout !== null && seats.length === 0 ? 'PENDING' : 'COMPLETE', slot);
  const what = describeUpdate(pass, behind, { target, scope: 'all' });
  if (waits === null && rollout?.scope === 'options' && differenceOf(behind, target).artifact)
    return step(name, 'PENDING', sentences`${what}; the new version waits for ${command('update start')}`);

  const lacksArchive =
    pass !== null && pass.seen.archive === null && changesMemberMinor(pass, behind, target);
  const full = lacksArchive ? ['no full backup will be taken because no archive is configured'] : [];
  return step(name, 'PENDING', joinMessages([what, ...full, ...(waits === null ? [] : [waits])], '; '));
}

function errorsOf(record: ClusterRecord, pass: Pass | null, target: Target): Message[] {
  const { rollout } = record;
  const failed = rollout?.failed ?? null;
  const errors =
    failed === null
      ? []
      : [
          `${failed.slot}: ${failed.message} (failed at ${new Date(failed.atMs).toISOString()}); ` +
            'no further members will be updated',
        ];
  if (pass === null || record.epoch.phase !== 'formed') return errors;
  const objection = objectionToTarget(pass, target);
  return objection === null ? errors : [...errors, sentences`cannot update any member: ${objection}`];
}

/** Marks a plan that an operator has paused. Any status other than COMPLETE or ERROR becomes WAITING. */
export function withPauseStatus(plan: PublishedPlan, record: ClusterRecord): PublishedPlan {
  const pause = record.plans.paused.find((one) => one.plan === plan.name);
  if (pause === undefined) return plan;
  const { by, atMs } = pause;
  const isIdle = plan.status === 'COMPLETE' || plan.status === 'ERROR';
  return { ...plan, status: isIdle ? plan.status : 'WAITING', paused: { by, atMs } };
}
