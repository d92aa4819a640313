import { isSameArtifact, readPin } from '../../protocol/artifact-pin.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Rollout } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { objectionToDisturb, obstacleToDisturb, openDisruption } from '../cluster/disruption.ts';
import { giveUp, takeBack } from '../losses.ts';
import { hidesStatus, objectionByAuthentication } from '../members/etcd-authentication.ts';
import { cannotStart } from '../members/failing-launches.ts';
import { type Membership, memberOf } from '../members/membership.ts';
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
import { isPaused } from '../paused-plans.ts';
import { isEveryVoterHealthy } from '../quorum.ts';
import { getsOtherMinor, lacksFull, rememberFull, requestFull } from '../versions/upgrade-backup.ts';
import { cancelGoingBack, prepareToGoBack, reportLeftDowngrade } from './etcd-downgrades.ts';
import { objectionToTarget } from './update-objections.ts';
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
 * Brings running members to what the options ask for: one after the other, the leader last. The next one follows only
 * after the whole cluster has been well for a while, and none follows after a failure.
 */

/**
 * How long the whole cluster has to be well between two members. For five seconds after a member has returned, etcd
 * does not count on it and refuses changes of the member list.
 */
const STEADY_MS = 6_000;
/** An updated member counts as failed after this many tasks that ended soon after their launch. */
const QUICK_ENDS_MAX = 5;

/** A roll-out that begins now. */
export function newRollout(
  pass: Pass,
  of: Pick<Rollout, 'scope' | 'by' | 'forced' | 'canary'>,
): Draft<Rollout> {
  return {
    id: `rollout-${pass.seen.freshId}`,
    target: structuredClone(targetOf(pass.spec)),
    ...of,
    openedAtMs: pass.seen.wallMs,
    step: null,
    noRoom: [],
    steadyMs: 0,
    failed: null,
  };
}

/** Takes the next step of the roll-out. Runs only when the cluster has formed. */
export function rollOut(pass: Pass, membership: Membership | null): void {
  followOptions(pass);
  const { rollout } = pass.record;
  if (rollout === null) {
    reportLeftDowngrade(pass);
    return;
  }
  finishStep(pass, membership, rollout);
  retryStep(pass, rollout);
  const cancelling = cancelGoingBack(pass, membership, etcdIn(rollout));
  if (cancelling !== null) block(pass, 'update-waits', null, `no member is updated: ${cancelling}`);
  else if (rollout.step === null) beginStep(pass, membership, rollout);
  if (rollout.failed !== null) {
    const { slot, message } = rollout.failed;
    const cure = 'continue the plan update to try again, or put the former options back';
    block(pass, 'update-failed', slot, `the update stopped: ${message}; ${cure}`);
  }
  if (cancelling === null) closeRollout(pass, rollout);
}

/** The version of etcd that the roll-out brings; `null`: none, or it is unknown. */
function etcdIn({ scope, target }: Draft<Rollout>): string | null {
  return scope === 'all' ? readPin(target.artifact).etcd : null;
}

// ---- what the options ask for ----

function followOptions(pass: Pass): void {
  const { record, spec } = pass;
  const target = targetOf(spec);
  if (record.rollout !== null && !isSameTarget(record.rollout.target, target))
    replaceRollout(pass, record.rollout);
  if (record.rollout !== null || spec.updateStrategy !== 'serial') return;
  // It is unknown what the members of an adopted cluster were launched with, so that waits for a command.
  if (record.epoch.source.kind === 'adopted') return;
  if (seatsToUpdate(record, target, 'options').length === 0) return;
  record.rollout = newRollout(pass, {
    scope: 'options',
    by: 'the options of the scheduler',
    forced: false,
    canary: 'none',
  });
}

/**
 * The options have changed during a roll-out. Returning to the version that a member still has needs no command, so
 * that a failed update can be repaired that way. Another artifact waits for its own command.
 */
function replaceRollout(pass: Pass, before: Draft<Rollout>): void {
  const { record, spec } = pass;
  const target = targetOf(spec);
  withdrawStep(pass, before);
  dropForced(pass);
  const isBack = record.seats.some((seat) => seat.lost === null && !isBehind(seat, target, 'all'));
  const isAsked = isSameArtifact(before.target.artifact, target.artifact) || isBack;
  if (spec.updateStrategy === 'canary' && !isBack) {
    record.rollout = null;
    return;
  }
  const scope = before.scope === 'all' && isAsked ? 'all' : 'options';
  record.rollout = newRollout(pass, { scope, by: before.by, forced: before.forced, canary: 'none' });
}

function dropForced({ record }: Pass): void {
  if (record.plans.forced.every(({ plan }) => plan !== 'update')) return;
  record.plans.forced = record.plans.forced.filter(({ plan }) => plan !== 'update');
}

/** Cancels what was planned for a member, if that has not begun. */
export function withdrawStep(pass: Pass, { step }: Draft<Rollout>): void {
  const { disruption, intent } = pass.record;
  if (disruption?.kind === 'update' && !disruption.begun) pass.record.disruption = null;
  const seat = step === null ? undefined : seatById(pass, step.seat);
  const isGoing = intent?.committed === true && intent.remove?.seat === seat?.id;
  if (seat?.lost?.cause === 'moved' && !isGoing) takeBack(seat);
}

// ---- one member ----

function finishStep(pass: Pass, membership: Membership | null, rollout: Draft<Rollout>): void {
  const { step } = rollout;
  if (isWell(pass, membership)) {
    rollout.steadyMs = Math.min(STEADY_MS, rollout.steadyMs + pass.seen.elapsedMs);
  } else if (rollout.steadyMs > 0) rollout.steadyMs = 0;
  if (step === null) return;
  const seat = seatById(pass, step.seat);
  if (ownDisruption(pass, step.seat) !== null) {
    awaitMember(pass, rollout, seat);
    return;
  }
  wakeWithin(pass, BUSY_WAKE_MS);
  if (seatsOf(pass, step.slot).some(({ lost }) => lost !== null)) return;
  if (rollout.steadyMs < STEADY_MS && nextUnstartable(pass, membership, rollout) === undefined) return;
  if (seat !== undefined && differenceOf(seat, rollout.target).share && !rollout.noRoom.includes(seat.id)) {
    if (!isPinnedBehind(seat, rollout)) rollout.noRoom = [...rollout.noRoom, seat.id].slice(-32);
  }
  const isUpdated = seatsOf(pass, step.slot).every((one) => !isBehind(one, rollout.target, rollout.scope));
  if (isUpdated && rollout.canary === 'first') rollout.canary = 'held';
  rollout.step = null;
}

function isPinnedBehind(seat: Seat, { target, scope }: Draft<Rollout>): boolean {
  const { artifact, options } = differenceOf(seat, target);
  return options || (artifact && scope === 'all');
}

/** The disruption of this seat that belongs to the roll-out. */
function ownDisruption(pass: Pass, seatId: string): Pass['record']['disruption'] {
  const { disruption } = pass.record;
  return disruption?.kind === 'update' && disruption.seat === seatId ? disruption : null;
}

function awaitMember(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat | undefined): void {
  const { step } = rollout;
  const disruption = step === null ? null : ownDisruption(pass, step.seat);
  if (step === null || disruption === null || !disruption.begun || rollout.failed !== null) return;
  const status = seat === undefined ? null : freshStatus(pass, seat);
  // It answers, and hides whether it is level with the leader: that is no failure.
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
  const said = seat.taskEnd?.message || seat.taskEnd?.state || status?.problem || 'its etcd does not serve';
  if (seat.task !== oldTask && seat.quickEnds >= QUICK_ENDS_MAX) {
    return `its task ended ${seat.quickEnds} times soon after its launch: ${said}`;
  }
  if (waitedMs < pass.spec.updateStepTimeoutMs) return null;
  return `it did not serve again in ${Math.round(waitedMs / 1000)} s: ${said}`;
}

/** The options have changed while an updated member has not returned: it is updated again. */
function retryStep(pass: Pass, rollout: Draft<Rollout>): void {
  const { disruption } = pass.record;
  // A roll-out that has replaced another one has no step yet.
  if (disruption?.kind !== 'update' || !disruption.begun || rollout.step !== null) return;
  const seat = seatById(pass, disruption.seat);
  if (seat === undefined || isPaused(pass.record, 'update')) return;
  rollout.step = { slot: seat.slot, seat: seat.id, waitedMs: 0 };
  if (seat.task === disruption.task || !isBehind(seat, rollout.target, rollout.scope)) return;
  if (seat.taskEnd === null && isServing(pass, seat)) return;
  pass.record.disruption = null;
  seat.quickEnds = 0;
  openUpdate(pass, rollout, seat);
  // A task that has ended already only has to be launched with the new version.
  const reopened = ownDisruption(pass, seat.id);
  if (reopened !== null && seat.taskEnd !== null) reopened.begun = true;
}

function isServing(pass: Pass, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  return status !== null && servesClients(status);
}

function beginStep(pass: Pass, membership: Membership | null, rollout: Draft<Rollout>): void {
  const unstartable = nextUnstartable(pass, membership, rollout);
  const seat = unstartable ?? nextSeat(pass, membership, rollout);
  if (seat === undefined) return;
  const objection = objectionToTarget(pass, rollout.target);
  if (rollout.scope === 'all' && objection !== null) {
    block(pass, 'update-refused', null, `no member is updated: ${objection}`);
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
      `its update waits until the whole cluster has been well for a while`,
    );
    return;
  }
  if (lacksFull(pass, rollout, seat)) {
    requestFull(pass, rollout, seat);
    return;
  }
  const obstacle =
    prepareToGoBack(pass, membership, seat, etcdIn(rollout)) ??
    (needsMove(seat, rollout) ? objectionByAuthentication(pass) : null) ??
    (rollout.forced ? obstacleToDisturb(pass, seat) : objectionToDisturb(pass, membership, seat));
  if (obstacle !== null) {
    block(pass, 'update-waits', seat.slot, `its update waits: ${obstacle}`);
    return;
  }
  rememberFull(pass, rollout, seat);
  rollout.step = { slot: seat.slot, seat: seat.id, waitedMs: 0 };
  if (needsMove(seat, rollout)) {
    giveUp(seat, { cause: 'moved', message: `${seat.hostname} cannot give it what the update asks for` });
  } else openUpdate(pass, rollout, seat);
}

/** Updates a member immediately, whatever else was planned for it: it serves nobody. */
function updateUnstartable(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): void {
  rollout.step = { slot: seat.slot, seat: seat.id, waitedMs: 0 };
  openUpdate(pass, rollout, seat);
  const { disruption } = pass.record;
  if (disruption !== null) disruption.begun = true;
}

function openUpdate(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): void {
  const { by, forced } = rollout;
  openDisruption(pass, seat, { kind: 'update', by, forced, reason: describeUpdate(seat, rollout) });
}

/** Members that still have to be updated, except those that an operator keeps as they are. */
function seatsLeft(pass: Pass, { target, scope }: Draft<Rollout>): DraftSeat[] {
  return seatsToUpdate(pass.record as ClusterRecord, target, scope)
    .map(({ id }) => seatById(pass, id) as DraftSeat)
    .filter((seat) => forcedStep(pass.record as ClusterRecord, seat.slot) === undefined);
}

/**
 * The next member whose etcd can never start again, and that gets another release of the same minor. It is updated
 * first: the cluster is not well while it is down, so the update would wait forever.
 */
function nextUnstartable(
  pass: Pass,
  membership: Membership | null,
  rollout: Draft<Rollout>,
): DraftSeat | undefined {
  const { intent, disruption } = pass.record;
  const { scope, target } = rollout;
  // Without a quorum a change of the member list cannot continue, and the update does not wait for it.
  if (scope !== 'all' || (membership !== null && intent !== null)) return undefined;
  return seatsLeft(pass, rollout).find(
    (seat) =>
      (disruption === null || disruption.seat === seat.id) &&
      // In a sandbox the data would end with the task.
      seat.storage === 'persistent' &&
      seat.data?.started === true &&
      !isSameArtifact(seat.pinned.artifact, target.artifact) &&
      !getsOtherMinor(pass, seat, target) &&
      cannotStart(pass, seat),
  );
}

/** The leader is last, so that there is only one election. */
function nextSeat(pass: Pass, membership: Membership | null, rollout: Draft<Rollout>): DraftSeat | undefined {
  const leads = (seat: DraftSeat): number =>
    membership !== null && memberOf(membership, seat)?.id === membership.leaderId ? 1 : 0;
  return seatsLeft(pass, rollout).toSorted((one, other) => leads(one) - leads(other))[0];
}

/** Every wanted member serves, and no change is open. */
function isWell(pass: Pass, membership: Membership | null): boolean {
  const { intent, disruption, seats, size } = pass.record;
  if (membership === null || intent !== null || disruption !== null) return false;
  const { voters } = membership.set;
  return (
    seats.every((seat) => seat.lost === null && seat.taskEnd === null && seat.paused === null) &&
    voters.size >= size &&
    membership.members.length === voters.size &&
    isEveryVoterHealthy(membership.set)
  );
}

/** In a sandbox the data ends with the task. */
function needsMove(seat: DraftSeat, rollout: Draft<Rollout>): boolean {
  const { disk } = differenceOf(seat, rollout.target);
  return seat.storage === 'sandbox' || disk || rollout.noRoom.includes(seat.id);
}

function closeRollout(pass: Pass, rollout: Draft<Rollout>): void {
  const left = seatsToUpdate(pass.record as ClusterRecord, rollout.target, rollout.scope);
  const isOver = rollout.step === null && left.length === 0 && pass.record.disruption?.kind !== 'update';
  if (!isOver) return;
  pass.record.rollout = null;
  dropForced(pass);
}
