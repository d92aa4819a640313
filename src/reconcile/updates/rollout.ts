import { sentences } from '../../base/message.ts';
import { isSameArtifact, readPin } from '../../protocol/artifact-pin.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Rollout } from '../../protocol/record/open-changes.ts';
import {
  beginDisruption,
  conflictingOperation,
  objectionToDisruption,
  openDisruption,
  withdrawDisruption,
} from '../cluster/disruption.ts';
import { activeStepOf, isBeingReplaced, isMovedByUpdate, moveForUpdate } from '../cluster/waiting-moves.ts';
import { reinstateSeat } from '../losses.ts';
import { hidesStatus } from '../members/etcd-authentication.ts';
import { cannotStart, forgiveLaunches } from '../members/failing-launches.ts';
import { isBeingRemoved, leaderLast, type Membership } from '../members/membership.ts';
import { servesClients } from '../members/name-tasks.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  freshStatus,
  type Pass,
  seatById,
  seatsOf,
  wakeWithin,
} from '../pass.ts';
import { forgetPlan, isPaused } from '../paused-plans.ts';
import {
  changesMemberMinor,
  needsFullBackup,
  recordFullBackup,
  requestFullBackup,
} from '../versions/upgrade-backup.ts';
import { cancelUnwantedDowngrade, prepareDowngrade, reportLeftDowngrade } from './etcd-downgrades.ts';
import { objectionToNewQuota, objectionToStep } from './update-objections.ts';
import {
  failureByAlarm,
  gainsByRestart,
  isClusterHealthy,
  isPinnedBehind,
  lacksWhatFits,
  newStep,
  nextToLeave,
  obstacleToMove,
} from './update-steps.ts';
import {
  describeUpdate,
  differenceOf,
  forcedStep,
  isBehind,
  isSameTarget,
  seatsToUpdate,
  targetOf,
} from './update-target.ts';

/*
 * Rolls out the configured tarball, options and resources one member at a time, leader last. The entire cluster must be
 * healthy for a short time before each member is updated. The rollout stops after a failure. Every member first gets
 * what it can have where it is, and only then is any member moved.
 */

/**
 * How long the entire cluster must be healthy before the next member is updated. This must exceed five seconds, because
 * etcd rejects membership changes for that long after a member reconnects.
 */
const STEADY_MS = 6_000;
/** The number of failed launches after which a member's update counts as failed. */
const QUICK_ENDS_MAX = 5;

export function newRollout(
  pass: Pass,
  settings: Pick<Rollout, 'scope' | 'by' | 'forced' | 'canary'>,
): Draft<Rollout> {
  return {
    id: `rollout-${pass.seen.freshId}`,
    target: structuredClone(targetOf(pass.spec, pass.record)),
    ...settings,
    openedAtMs: pass.seen.wallMs,
    step: null,
    noRoom: [],
    steadyMs: 0,
    failed: null,
  };
}

/** Advances the rollout. Called only after the cluster has formed. */
export function rollOut(pass: Pass, membership: Membership | null): void {
  followOptions(pass);
  const { rollout } = pass.record;
  if (rollout === null) {
    reportLeftDowngrade(pass);
    return;
  }
  stopAtAlarm(pass, rollout);
  postponeMove(pass, rollout);
  finishStep(pass, membership, rollout);
  retryStep(pass, rollout);
  stopAtRejectedFlag(pass, rollout);
  const cancelling = cancelUnwantedDowngrade(pass, membership, etcdIn(rollout));
  if (cancelling !== null)
    block(pass, 'update-waits', null, sentences`cannot update the members: ${cancelling}`);
  else if (rollout.step === null) beginStep(pass, membership, rollout);
  if (rollout.failed !== null) {
    const { slot, message } = rollout.failed;
    const hint = 'resume the update plan to retry, or restore the previous options';
    block(pass, 'update-failed', slot, `the update stopped: ${message}; ${hint}`);
  }
  if (cancelling === null) closeRollout(pass, rollout);
}

/** A move that has just begun gets a few seconds to find room, before it counts as waiting for that. */
export function delayNextStep({ record: { rollout } }: Pass): void {
  if (rollout !== null) rollout.steadyMs = 0;
}

/** Returns the etcd version being rolled out, or `null` if it is unknown or the rollout changes only options. */
function etcdIn({ scope, target }: Draft<Rollout>): string | null {
  return scope === 'all' ? readPin(target.artifact).etcd : null;
}

// ---- configuration changes ----

function followOptions(pass: Pass): void {
  const { record, spec } = pass;
  const target = targetOf(spec, record);
  if (record.rollout !== null && !isSameTarget(record.rollout.target, target))
    replaceRollout(pass, record.rollout);
  if (record.rollout !== null || spec.updateStrategy !== 'serial') return;
  // Do not automatically update an adopted cluster, because the options of its members are unknown.
  if (record.epoch.source.kind === 'adopted') return;
  if (seatsToUpdate(record, target, 'options').length === 0) return;
  record.rollout = newRollout(pass, {
    scope: 'options',
    by: 'a change to the scheduler’s options',
    forced: false,
    canary: 'none',
  });
}

/**
 * Handles a configuration change during a rollout. Switching to a different tarball normally requires another
 * `update start`. The command is not needed if some member still runs the requested configuration. This makes a failed
 * update easy to undo.
 */
function replaceRollout(pass: Pass, before: Draft<Rollout>): void {
  const { record, spec } = pass;
  const target = targetOf(spec, record);
  withdrawStep(pass, before);
  forgetPlan(pass, 'update', 'forced');
  const isRollback = record.seats.some((seat) => seat.lost === null && !isBehind(seat, target, 'all'));
  const isApproved = isSameArtifact(before.target.artifact, target.artifact) || isRollback;
  if (spec.updateStrategy === 'canary' && !isRollback) {
    record.rollout = null;
    return;
  }
  const scope = before.scope === 'all' && isApproved ? 'all' : 'options';
  record.rollout = newRollout(pass, { scope, by: before.by, forced: before.forced, canary: 'none' });
}

/** Cancels a member's planned update if it has not started yet. */
export function withdrawStep(pass: Pass, { step }: Draft<Rollout>): void {
  withdrawDisruption(pass, 'update');
  const seat = step === null ? undefined : seatById(pass, step.seat);
  if (seat !== undefined && isMovedByUpdate(seat) && !isBeingRemoved(pass, seat)) reinstateSeat(seat);
}

// ---- updating one member ----

/** Takes back a move that waits for room, if something else has to come first, or the data has outgrown the quota. */
function postponeMove(pass: Pass, rollout: Draft<Rollout>): void {
  const seat = seatById(pass, rollout.step?.seat ?? '');
  if (seat === undefined || activeStepOf(pass.record) !== null) return;

  const hasRestarts = seatsLeft(pass, rollout).some((one) => gainsByRestart(one, rollout));
  // Only a seat that is in use is found to be lost, and is then replaced with the resources that it had.
  const isDown = freshStatus(pass, seat) === null;
  const mustWait = hasRestarts || isDown || nextToLeave(pass) !== undefined;
  if (!mustWait && objectionToNewQuota(pass, rollout.target) === null) return;

  withdrawStep(pass, rollout);
  rollout.step = null;
}

function finishStep(pass: Pass, membership: Membership | null, rollout: Draft<Rollout>): void {
  const { step } = rollout;
  if (isClusterHealthy(pass, membership)) {
    rollout.steadyMs = Math.min(STEADY_MS, rollout.steadyMs + pass.seen.elapsedMs);
  } else if (rollout.steadyMs > 0) rollout.steadyMs = 0;
  if (step === null) return;
  const seat = seatById(pass, step.seat);
  if (ownDisruption(pass, step.seat) !== null) {
    awaitMember(pass, rollout, seat);
    return;
  }
  if (activeStepOf(pass.record) === null) return;
  wakeWithin(pass, BUSY_WAKE_MS);
  if (isBeingReplaced(pass.record, step.slot)) return;
  if (rollout.steadyMs < STEADY_MS && nextUnstartable(pass, membership, rollout) === undefined) return;
  if (seat !== undefined && differenceOf(seat, rollout.target).share && !rollout.noRoom.includes(seat.id)) {
    if (!isPinnedBehind(seat, rollout)) rollout.noRoom = [...rollout.noRoom, seat.id].slice(-32);
  }
  const isUpdated = seatsOf(pass, step.slot).every((one) => !lacksWhatFits(one, rollout));
  if (isUpdated && rollout.canary === 'first') rollout.canary = 'held';
  rollout.step = null;
}

function ownDisruption(pass: Pass, seatId: string): Pass['record']['disruption'] {
  const { disruption } = pass.record;
  return disruption?.kind === 'update' && disruption.seat === seatId ? disruption : null;
}

function awaitMember(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat | undefined): void {
  const { step } = rollout;
  const disruption = step === null ? null : ownDisruption(pass, step.seat);
  if (step === null || disruption === null || !disruption.begun || rollout.failed !== null) return;
  const status = seat === undefined ? null : freshStatus(pass, seat);
  // Suspend the update timeout while etcd authentication prevents the supervisor from reading the member's status.
  if (status !== null && hidesStatus(status)) return;
  step.waitedMs += pass.seen.elapsedMs;
  const message = failureOf(pass, step.waitedMs, seat, disruption.task);
  if (message !== null) rollout.failed = { slot: step.slot, message, atMs: pass.seen.wallMs };
}

function failureOf(
  pass: Pass,
  waitedMs: number,
  seat: DraftSeat | undefined,
  oldTask: string,
): string | null {
  if (seat === undefined) return null;
  const status = freshStatus(pass, seat);
  const detail =
    seat.taskEnd?.message || seat.taskEnd?.state || status?.problem || 'etcd is not serving clients';
  if (seat.task !== oldTask && seat.quickEnds >= QUICK_ENDS_MAX) {
    return `the task terminated ${seat.quickEnds} times, each time shortly after launch: ${detail}`;
  }
  if (waitedMs < pass.spec.updateStepTimeoutMs) return null;
  return `the member did not become healthy within ${Math.round(waitedMs / 1000)} s: ${detail}`;
}

function stopAtAlarm(pass: Pass, rollout: Draft<Rollout>): void {
  const { step } = rollout;
  if (step === null) return;

  const message = failureByAlarm(pass, step, rollout);
  if (message !== null) rollout.failed ??= { slot: step.slot, message, atMs: pass.seen.wallMs };
}

/** A member serves without a flag that its etcd rejects, so its health does not show the failure. */
function stopAtRejectedFlag(pass: Pass, rollout: Draft<Rollout>): void {
  for (const seat of pass.record.seats) {
    const message = freshStatus(pass, seat)?.flagProblem;
    if (message != null && !isPinnedBehind(seat, rollout))
      rollout.failed ??= { slot: seat.slot, message, atMs: pass.seen.wallMs };
  }
}

/** Applies the latest configuration to a member that has not become healthy since its last update. */
function retryStep(pass: Pass, rollout: Draft<Rollout>): void {
  const { disruption } = pass.record;
  // Continue only if a previous rollout left a member's update unfinished. In that case, `rollout.step` is `null`.
  if (disruption?.kind !== 'update' || !disruption.begun || rollout.step !== null) return;
  const seat = seatById(pass, disruption.seat);
  if (seat === undefined || isPaused(pass.record, 'update')) return;
  rollout.step = newStep(pass.record, seat);
  if (seat.task === disruption.task || !isBehind(seat, rollout.target, rollout.scope)) return;
  if (seat.taskEnd === null && isServing(pass, seat)) return;
  forgiveLaunches(seat);
  openUpdate(pass, rollout, seat);
  // If the task has already terminated, it only needs to be relaunched with the new version.
  if (seat.taskEnd !== null) beginDisruption(pass);
}

function isServing(pass: Pass, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  return status !== null && servesClients(status);
}

function beginStep(pass: Pass, membership: Membership | null, rollout: Draft<Rollout>): void {
  const unstartable = nextUnstartable(pass, membership, rollout);
  const left = leaderLast(membership, seatsLeft(pass, rollout));
  const seat = unstartable ?? left.find((one) => gainsByRestart(one, rollout)) ?? left[0];
  if (seat === undefined) return;
  const objection = objectionToStep(pass, rollout, unstartable !== undefined);
  if (objection !== null) {
    block(pass, 'update-refused', null, sentences`cannot update the members: ${objection}`);
    return;
  }
  if (rollout.failed !== null) return;
  if (rollout.canary === 'held' || isPaused(pass.record, 'update')) return;
  wakeWithin(pass, 1000);
  if (unstartable !== undefined) {
    updateUnstartable(pass, rollout, unstartable);
    return;
  }
  if (rollout.steadyMs < STEADY_MS) {
    block(
      pass,
      'update-waits',
      seat.slot,
      `waiting for the entire cluster to be healthy and stable before updating this member`,
    );
    return;
  }
  if (needsFullBackup(pass, rollout, seat)) {
    requestFullBackup(pass, rollout, seat);
    return;
  }
  const needsMove = !gainsByRestart(seat, rollout);
  const obstacle =
    prepareDowngrade(pass, membership, seat, etcdIn(rollout)) ??
    (needsMove ? obstacleToMove(pass, membership) : null) ??
    (rollout.forced ? conflictingOperation(pass, seat) : objectionToDisruption(pass, membership, seat));
  if (obstacle !== null) {
    block(pass, 'update-waits', seat.slot, sentences`cannot update this member yet: ${obstacle}`);
    return;
  }
  recordFullBackup(pass, rollout, seat);
  rollout.step = newStep(pass.record, seat);
  if (needsMove) moveForUpdate(seat);
  else openUpdate(pass, rollout, seat);
}

/** Updates a crash-looping member immediately. The update replaces any other disruption planned for the member. */
function updateUnstartable(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): void {
  rollout.step = newStep(pass.record, seat);
  openUpdate(pass, rollout, seat);
  beginDisruption(pass);
}

function openUpdate(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): void {
  const { by, forced } = rollout;
  openDisruption(pass, seat, { kind: 'update', by, forced, reason: describeUpdate(pass, seat, rollout) });
}

/** Returns the seats that still need the update, except those that an operator has skipped. */
function seatsLeft(pass: Pass, { target, scope }: Draft<Rollout>): DraftSeat[] {
  return seatsToUpdate(pass.record as ClusterRecord, target, scope)
    .map(({ id }) => seatById(pass, id) as DraftSeat)
    .filter((seat) => forcedStep(pass.record as ClusterRecord, seat.slot) === undefined);
}

/**
 * Finds a crash-looping member that needs the new tarball and would keep its etcd minor version. Such a member is
 * updated first, because the rollout would otherwise wait forever for a healthy cluster.
 */
function nextUnstartable(
  pass: Pass,
  membership: Membership | null,
  rollout: Draft<Rollout>,
): DraftSeat | undefined {
  const { intent, disruption } = pass.record;
  const { scope, target } = rollout;
  // Let a pending membership change finish first. Without a quorum it cannot finish, so do not wait in that case.
  if (scope !== 'all' || (membership !== null && intent !== null)) return undefined;
  return seatsLeft(pass, rollout).find(
    (seat) =>
      (disruption === null || disruption.seat === seat.id) &&
      // Restarting a task with sandbox storage would destroy its data.
      seat.storage === 'persistent' &&
      seat.data?.started === true &&
      !isSameArtifact(seat.pinned.artifact, target.artifact) &&
      !changesMemberMinor(pass, seat, target) &&
      cannotStart(pass, seat),
  );
}

function closeRollout(pass: Pass, rollout: Draft<Rollout>): void {
  const left = seatsToUpdate(pass.record as ClusterRecord, rollout.target, rollout.scope);
  const isOver = rollout.step === null && left.length === 0 && pass.record.disruption?.kind !== 'update';
  if (!isOver) return;
  pass.record.rollout = null;
  forgetPlan(pass, 'update', 'forced');
}
