import { assert } from '../../base/assert.ts';
import { command as cliCommand, type Message, sentences } from '../../base/message.ts';
import type { ClusterRecord, PlanName } from '../../protocol/record/cluster-record.ts';
import { conflictingOperation, objectionToDisruption } from '../cluster/disruption.ts';
import {
  type AppliedCommand,
  already,
  answerCommand,
  type CommandAnswer,
  type CommandContext,
  done,
  refused,
} from '../command-answers.ts';
import { forgiveLaunches } from '../members/failing-launches.ts';
import { leaderLast, membershipOf } from '../members/membership.ts';
import { type Pass, seatById, slotsOf } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import { pendingRequest } from '../seats/uninstall.ts';
import { newRollout, withdrawStep } from '../updates/rollout.ts';
import { objectionToTarget } from '../updates/update-objections.ts';
import { forcedStep, seatsToUpdate, stepName, targetOf } from '../updates/update-target.ts';
import { FULL_STEP, fullBackupWaiver, needsFullBackup } from '../versions/upgrade-backup.ts';

/** The operations on a plan, named as in DC/OS. */
export const PLAN_VERBS = ['start', 'interrupt', 'continue', 'restart', 'forceComplete'] as const;
export type PlanVerb = (typeof PLAN_VERBS)[number];

export interface PlanCommand {
  readonly kind: 'plan';
  readonly plan: PlanName;
  readonly verb: PlanVerb;
  /** The step name, or `null` for the entire plan. */
  readonly step: string | null;
  /** Whether to restart members even if the cluster briefly loses its quorum, which invariant S9 normally forbids. */
  readonly force: boolean;
  readonly by: string;
}

/** Maximum number of force-completed steps kept in the cluster record. */
const FORCED_MAX = 32;

export function applyPlanCommand(
  record: ClusterRecord,
  command: PlanCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass) => answerPlanCommand(pass, command));
}

function answerPlanCommand(pass: Pass, command: PlanCommand): CommandAnswer {
  const { plan, verb } = command;
  const { record } = pass;
  if (verb === 'interrupt') return pausePlan(pass, command);
  if (verb === 'continue' && isPaused(record, plan)) return resumePlan(pass, command);
  if (plan === 'update') return answerUpdateCommand(pass, command);
  const request = pendingRequest(record);
  if (plan === 'deploy' && request !== null) {
    return refused('an uninstall cannot be confirmed with a plan command', request);
  }
  if (verb === 'continue') return already(`the ${plan} plan is not paused`);
  if (verb === 'start') {
    return refused(
      `the ${plan} plan cannot be started manually`,
      'The plan starts automatically when needed.',
    );
  }
  return refused(
    `cannot force or restart steps of the ${plan} plan; only the update plan supports this`,
    sentences`To keep new steps from starting, pause the plan. To move a member, run \`${cliCommand('member replace SLOT')}\`.`,
  );
}

function answerUpdateCommand(pass: Pass, command: PlanCommand): CommandAnswer {
  switch (command.verb) {
    case 'forceComplete':
      return forceComplete(pass, command);
    case 'restart':
      return restartStep(pass, command);
    case 'start':
      return startUpdate(pass, command);
    case 'continue':
      return pass.record.rollout === null ? startUpdate(pass, command) : continueUpdate(pass, command);
    case 'interrupt':
      return pausePlan(pass, command);
  }
}

function pausePlan(pass: Pass, { plan, by }: PlanCommand): CommandAnswer {
  if (isPaused(pass.record, plan)) return already(`the ${plan} plan is already paused`);
  if (plan === 'deploy' && pass.record.epoch.phase !== 'formed') {
    const hint = 'If the deployment was a mistake, scale or uninstall the cluster.';
    return refused('cannot pause the deploy plan before the cluster has formed', hint);
  }
  const { record } = pass;
  record.plans.paused.push({ plan, by, atMs: pass.seen.wallMs });
  const { rollout, disruption } = record;
  if (plan === 'update' && rollout !== null) {
    const hasStarted = disruption?.kind === 'update' && disruption.begun;
    withdrawStep(pass, rollout);
    const seat = rollout.step === null ? undefined : seatById(pass, rollout.step.seat);
    if (!hasStarted && seat?.lost == null) rollout.step = null;
  }
  const message = `"${plan}" plan has been paused: steps in progress will finish, but no new steps will start`;
  return done(message);
}

function resumePlan(pass: Pass, { plan }: PlanCommand): CommandAnswer {
  const { plans } = pass.record;
  plans.paused = plans.paused.filter((one) => one.plan !== plan);
  return done(`"${plan}" plan has been resumed`);
}

/** Handles `update start`. Operators must run this command to roll out a new tarball or to start a canary update. */
function startUpdate(pass: Pass, { by, force }: PlanCommand): CommandAnswer {
  const { record, spec } = pass;
  const target = targetOf(spec, record);
  const left = seatsToUpdate(record, target, 'all');
  if (left.length === 0) return already('all members are up to date');
  if (record.epoch.phase !== 'formed') return refused('the cluster has not formed yet');
  const objection = objectionToTarget(pass, target);
  if (objection !== null) return refused(sentences`cannot update the members: ${objection}`);
  const { rollout } = record;
  if (rollout?.scope === 'all' && (rollout.forced || !force)) {
    return already('the update has already been started');
  }
  const risk = riskOf(pass, force);
  if (risk !== null) return refused(risk.message, risk.hint);
  const canary = spec.updateStrategy === 'canary' ? ('first' as const) : ('none' as const);
  record.rollout =
    rollout === null
      ? newRollout(pass, { scope: 'all', by, forced: force, canary })
      : { ...rollout, scope: 'all', by, forced: rollout.forced || force };
  const slots = leaderLast(membershipOf(pass), left)
    .map(({ slot }) => slot)
    .join(', ');
  const message = `the update has been started: ${slots} (one at a time, leader last)`;
  const { rollout: begun } = record;
  const isFullDue = begun !== null && record.seats.some((seat) => needsFullBackup(pass, begun, seat));
  const full = isFullDue ? '; a full backup is taken first' : '';
  const held = isPaused(record, 'update') ? '; the plan is paused and must be resumed first' : '';
  return done(message + full + held);
}

/**
 * Returns an error message if restarting a member would break the quorum of a small cluster. `force` skips this check.
 */
function riskOf(pass: Pass, force: boolean): { readonly message: Message; readonly hint: string } | null {
  if (force) return null;
  const membership = membershipOf(pass);
  const [seat] = pass.record.seats.filter(({ lost }) => lost === null);
  if (seat === undefined || membership === null || membership.set.voters.size > 2) return null;
  if (conflictingOperation(pass, seat) !== null) return null;
  const message = objectionToDisruption(pass, membership, seat);
  if (message === null) return null;
  const hint = 'Use --force to update anyway. The cluster will not accept writes while a member restarts.';
  return { message: sentences`cannot update the members: ${message}`, hint };
}

/** Resumes an update that paused after the first (canary) member or after a failure. */
function continueUpdate(pass: Pass, command: PlanCommand): CommandAnswer {
  const { rollout } = pass.record;
  if (rollout === null) return already('the update plan is not paused');
  if (rollout.failed !== null) return tryAgain(pass);
  if (rollout.canary === 'held') {
    rollout.canary = 'none';
    rollout.by = command.by;
    return done('continuing the update with the remaining members');
  }
  // A rollout of a new tarball may be waiting for the operator to start it, so treat `continue` as `start`.
  return startUpdate(pass, command);
}

function tryAgain(pass: Pass): CommandAnswer {
  const { rollout } = pass.record;
  const failed = rollout?.failed ?? null;
  assert(rollout !== null && failed !== null, 'nothing failed');
  rollout.failed = null;
  if (rollout.step !== null) {
    rollout.step.waitedMs = 0;
    const seat = seatById(pass, rollout.step.seat);
    if (seat !== undefined) forgiveLaunches(seat);
  }
  return done(`retrying the update of ${failed.slot}`);
}

function restartStep(pass: Pass, { step }: PlanCommand): CommandAnswer {
  const { record } = pass;
  const { rollout } = record;
  if (rollout === null) return already('no member is being updated');
  const forced = record.plans.forced.filter(
    (one) => one.plan === 'update' && (step === null || one.step === step),
  );
  record.plans.forced = record.plans.forced.filter((one) => !forced.includes(one));
  const isFailed = rollout.failed !== null && (step === null || stepName(rollout.failed.slot) === step);
  if (isFailed) return tryAgain(pass);
  if (forced.length > 0) {
    const names = forced.map((one) => one.step).join(', ');
    return done(`${names}: no longer skipped`);
  }
  return already('nothing to restart: only failed or skipped update steps can be restarted');
}

/** Marks an update step as complete without updating the member. */
function forceComplete(pass: Pass, command: PlanCommand): CommandAnswer {
  const { step, by } = command;
  const { record } = pass;
  const { rollout } = record;
  if (step === FULL_STEP && rollout !== null) return skipFullBackup(pass, command);
  const slot = slotsOf(record).find((one) => stepName(one) === step);
  if (rollout === null) {
    return refused(
      'no update is in progress',
      sentences`Run \`${cliCommand('plan show update')}\` to see the plan.`,
    );
  }
  if (slot === undefined)
    return refused('cannot force-complete the entire plan', 'Specify the phase and the step.');
  const isBehind = seatsToUpdate(record, rollout.target, rollout.scope).some((seat) => seat.slot === slot);
  const isCurrentStep = rollout.step?.slot === slot || rollout.failed?.slot === slot;
  if (forcedStep(record, slot) !== undefined || (!isBehind && !isCurrentStep)) {
    return already(`${slot} is already complete`);
  }
  const { disruption } = record;
  if (isBehind) {
    rememberForced(pass, stepName(slot), by);
    if (rollout.step?.slot === slot) withdrawStep(pass, rollout);
  }
  const hasStarted = disruption?.kind === 'update' && disruption.begun && disruption.slot === slot;
  if (rollout.failed?.slot === slot) rollout.failed = null;
  if (rollout.step?.slot === slot && !hasStarted) rollout.step = null;
  const then = hasStarted ? '; the update continues when this member is healthy again' : '';
  return done(`skipping the update of ${slot}, as requested by ${by}${then}`);
}

/** Skips the full backup that normally precedes a change of etcd's minor version. */
function skipFullBackup(pass: Pass, { by }: PlanCommand): CommandAnswer {
  if (fullBackupWaiver(pass.record) !== undefined) return already(`${FULL_STEP} has already been skipped`);
  rememberForced(pass, FULL_STEP, by);
  const message = `continuing the upgrade without a full backup, as requested by ${by}`;
  return done(message);
}

function rememberForced({ record, seen }: Pass, step: string, by: string): void {
  const entry = { plan: 'update' as const, step, by, atMs: seen.wallMs };
  record.plans.forced = [...record.plans.forced, entry].slice(-FORCED_MAX);
}
