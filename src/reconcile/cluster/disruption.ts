import { sentences } from '../../base/message.ts';
import { extraScanMs } from '../../protocol/long-scans.ts';
import type { Probe } from '../../protocol/member-status.ts';
import { DEFRAGMENT_MS_MAX } from '../../protocol/orders.ts';
import type { Disruption } from '../../protocol/record/open-changes.ts';
import { isInService, isMoving, waitsForRoom } from '../in-service.ts';
import { whyMembersUnknown } from '../members/etcd-authentication.ts';
import { cannotStart } from '../members/failing-launches.ts';
import { handOver, stepDown } from '../members/handover.ts';
import { runsWithoutFiles, whyUnrestartable } from '../members/lost-files.ts';
import { hasCaughtUp, isDefragmented, type Membership, memberOf } from '../members/membership.ts';
import { scanningSeatOf } from '../members/scans.ts';
import { hasTimedOut as hasBeenAwayTooLong } from '../members/timeouts.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  evidenceOf,
  freshStatus,
  kill,
  order,
  type Pass,
  seatById,
  wakeWithin,
} from '../pass.ts';
import { type Objection, objectionToStoppingVoter } from '../quorum.ts';
import { isSettled } from '../tls/setups.ts';
import { changeSetup } from '../tls/wanted-state.ts';
import { applySetup } from './tls-restart.ts';

/*
 * A disruption is a planned stop, restart or defragmentation of a member. Only one member is disrupted at a time, and
 * only while the other members form a quorum (invariant S9). The cluster record stores the kind of disruption and
 * whether it has started. The next step is derived from the observed state.
 */

/** Returns the reason why it is unsafe to stop the seat's member, or `null` if it is safe (invariant S9). */
export function objectionToDisruption(pass: Pass, membership: Membership | null, seat: DraftSeat): Objection {
  return conflictingOperation(pass, seat) ?? riskToQuorum(pass, membership, seat);
}

/** Checks the conditions that `--force` cannot override, such as another change being in progress. */
export function conflictingOperation(pass: Pass, seat: DraftSeat): Objection {
  if (pass.record.epoch.phase !== 'formed') return 'the cluster has not formed yet';
  const unrestartable = whyUnrestartable(freshStatus(pass, seat));
  if (unrestartable !== null) return unrestartable;
  const change = changeInProgress(pass);
  if (change !== null) return change;
  if (seat.lost !== null && !isInService(pass, seat))
    return `${seat.slot} is being replaced: ${seat.lost.message}`;
  return seat.data?.started === true ? null : `${seat.slot} has not started etcd yet`;
}

export function changeInProgress({ record: { intent, disruption } }: Pass): Objection {
  if (intent !== null) return `a membership change for ${intent.slot} is in progress: ${intent.reason}`;
  return disruption && `${describeDisruption(disruption)} is in progress`;
}

/** Checks whether stopping the member could break quorum. An operator can override this with `--force`. */
export function riskToQuorum(pass: Pass, membership: Membership | null, seat: DraftSeat): Objection {
  if (cannotStart(pass, seat)) return null;
  if (membership === null) {
    return sentences`cannot verify that the other members form a quorum: ${whyMembersUnknown(pass)}`;
  }
  const paused = pass.record.seats.find((other) => other.id !== seat.id && other.paused !== null);
  if (paused !== undefined) return `${paused.slot} is paused`;
  const busy = pass.record.seats.find(
    (other) => other.id !== seat.id && (freshStatus(pass, other)?.busy ?? null) !== null,
  );
  if (busy !== undefined) return `${busy.slot} is defragmenting`;
  const frail = pass.record.seats.find((other) => runsWithoutFiles(pass, other));
  if (frail !== undefined) return `${frail.slot} has lost files, and must be replaced first`;
  const member = memberOf(membership, seat);
  return member === undefined ? null : objectionToStoppingVoter(membership.set, member.id);
}

/** Schedules a disruption for the next pass. The caller must first check that the disruption is allowed. */
export function openDisruption(
  pass: Pass,
  seat: DraftSeat,
  what: Pick<Disruption, 'kind' | 'by' | 'reason' | 'forced'> &
    Partial<Pick<Disruption, 'heir' | 'id' | 'change'>>,
): void {
  pass.record.disruption = {
    id: `disruption-${pass.seen.freshId}`,
    heir: null,
    ...what,
    slot: seat.slot,
    seat: seat.id,
    task: seat.task,
    openedAtMs: pass.seen.wallMs,
    handoverMs: 0,
    begun: false,
  };
}

/** From now on the member counts as unhealthy, whatever it reports. */
export function beginDisruption({ record: { disruption } }: Pass): void {
  if (disruption !== null) disruption.begun = true;
}

export function closeDisruption({ record }: Pass): void {
  record.disruption = null;
}

/** One that has begun must finish, because the member may be down for it. */
export function withdrawDisruption({ record }: Pass, kind: Disruption['kind']): void {
  if (record.disruption?.kind === kind && !record.disruption.begun) record.disruption = null;
}

/** Returns a description for messages, such as `the restart of etcd-1`. */
export function describeDisruption({ kind, slot }: Pick<Disruption, 'kind' | 'slot'>): string {
  return `the ${NOUNS[kind]} ${slot}`;
}

const NOUNS: Readonly<Record<Disruption['kind'], string>> = {
  restart: 'restart of',
  update: 'update of',
  pause: 'pause of',
  defragment: 'defragmentation of',
  'move-leader': 'leadership transfer from',
  drill: 'drill on',
  reconfigure: 'TLS restart of',
};

/** Advances the disruption in progress, and clears it when it is complete. */
export function continueDisruption(pass: Pass, membership: Membership | null): void {
  const { disruption } = pass.record;
  if (disruption === null) return;
  const seat = seatById(pass, disruption.seat);
  // Cancel the disruption. If the member's task was already killed, `keepMembersRunning` takes care of the relaunch.
  if (seat === undefined || isOvertaken(pass, disruption, seat) || pass.record.epoch.phase !== 'formed') {
    pass.record.disruption = null;
    return;
  }
  wakeWithin(pass, BUSY_WAKE_MS);
  // See `continueDrill`.
  if (disruption.kind === 'drill') return;
  if (disruption.kind === 'move-leader') {
    moveLeader(pass, membership, disruption, seat);
  } else if (disruption.kind === 'pause') {
    if (seat.paused === null) stopMember(pass, membership, disruption, seat);
    else if (isDown(pass, seat)) pass.record.disruption = null;
    else if (hasTimedOut(pass, disruption)) {
      seat.paused = null;
      pass.record.disruption = null;
    }
  } else if (disruption.kind === 'reconfigure') {
    if (!disruption.begun || !isSettled(pass, membership, seat))
      stopMember(pass, membership, disruption, seat);
    else if (isServingAgain(pass, membership, seat)) pass.record.disruption = null;
  } else if (seat.task === disruption.task && seat.taskEnd === null) {
    if (disruption.kind === 'defragment') defragment(pass, membership, disruption, seat);
    else stopMember(pass, membership, disruption, seat);
  } else if (isBack(pass, membership, seat)) pass.record.disruption = null;
}

/** Whether the member's replacement makes its disruption pointless. */
function isOvertaken(pass: Pass, { begun }: Disruption, seat: DraftSeat): boolean {
  if (seat.lost === null) return false;
  if (waitsForRoom(pass.record, seat))
    return hasBeenAwayTooLong(pass, seat) || pass.seen.mesos.agentsGone.has(seat.agentId);

  // A member that is about to stop would otherwise count as healthy.
  return !(begun && isMoving(seat) && freshStatus(pass, seat)?.phase === 'running');
}

/** Returns the reason why it is unsafe to pause the seat's member, or `null` if it is safe (invariant S9). */
export function objectionToPausing(pass: Pass, membership: Membership | null, seat: DraftSeat): Objection {
  const { disruption } = pass.record;
  if (disruption?.seat === seat.id && disruption.forced) return null;
  if (membership === null) return whyMembersUnknown(pass);
  const member = memberOf(membership, seat);
  return member === undefined ? null : objectionToStoppingVoter(membership.set, member.id);
}

export function isDown(pass: Pass, seat: DraftSeat): boolean {
  const phase = freshStatus(pass, seat)?.phase;
  return seat.taskEnd !== null || (phase !== undefined && phase !== 'running' && phase !== 'backing-off');
}

/** Defragments the member, and clears the disruption once the member is serving again. */
function defragment(
  pass: Pass,
  membership: Membership | null,
  disruption: Draft<Disruption>,
  seat: DraftSeat,
): void {
  if (!isDefragmented(pass, seat)) stopMember(pass, membership, disruption, seat);
  else if (isServingAgain(pass, membership, seat)) pass.record.disruption = null;
}

/** Whether the seat has a new task and its member has caught up with the leader. */
function isBack(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  if (seat.taskEnd !== null || seat.task === pass.record.disruption?.task) return false;
  return isServingAgain(pass, membership, seat);
}

export function isServingAgain(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  // Without a quorum, no member can become healthy. In that case, only check that etcd is running.
  if (membership === null) return freshStatus(pass, seat)?.phase === 'running';
  const member = memberOf(membership, seat);
  if (member === undefined) return freshStatus(pass, seat) !== null;
  return membership.set.healthy.has(member.id) && hasCaughtUp(membership, seat);
}

function stopMember(
  pass: Pass,
  membership: Membership | null,
  disruption: Draft<Disruption>,
  seat: DraftSeat,
): void {
  const what = describeDisruption(disruption);
  // Do not time out while the supervisor is executing an order, because the order has its own timeout.
  const isBusy = (freshStatus(pass, seat)?.busy ?? null) !== null;
  if (!isBusy && evidenceOf(pass, seat.task)?.kind === 'alive' && hasTimedOut(pass, disruption)) {
    pass.record.disruption = null;
    block(pass, 'disruption-given-up', seat.slot, `${what} timed out after ${GIVE_UP_MS / 60_000} minutes`);
    return;
  }
  const objection = objectionNow(pass, membership, disruption, seat);
  if (objection !== null) {
    block(pass, 'disruption-waits', seat.slot, sentences`${what} is delayed: ${objection}`);
    return;
  }
  if (!disruption.begun && waitsForHandover(pass, membership, disruption, seat)) return;
  if (!disruption.begun && waitsForDrain(pass, disruption)) return;
  disruption.begun = true;
  const { by, reason } = disruption;
  if (disruption.kind === 'pause') {
    // From now on, `keepMembersRunning` keeps etcd stopped.
    seat.paused = { by, atMs: pass.seen.wallMs };
  } else if (disruption.kind === 'reconfigure') {
    changeSetup(seat, disruption.change?.to);
    applySetup(pass, membership, seat, `${what}: ${reason}`);
  } else if (disruption.kind === 'defragment') {
    const limitMs = defragmentLimitMs(freshStatus(pass, seat)?.probe);
    const args = { run: disruption.id, limitMs };
    order(pass, seat, { kind: 'defragment', args }, `${what}: ${reason}`);
  } else if (evidenceOf(pass, seat.task)?.kind === 'alive') kill(pass, seat, `${what}: ${reason}`);
}

/** Proxies learn within half a second that a member is about to be disrupted, and then move their clients away. */
const DRAIN_MS = 1_000;

/** An etcd that is stopped asks its clients to leave by itself, but with TLS it does not wait for them. */
function waitsForDrain(pass: Pass, { kind, openedAtMs }: Draft<Disruption>): boolean {
  const waitedMs = pass.seen.wallMs - openedAtMs;
  const isAbrupt = kind === 'defragment' || (pass.record.tls !== undefined && kind !== 'pause');
  if (!isAbrupt || pass.record.size === 1 || waitedMs < 0 || waitedMs >= DRAIN_MS) return false;
  wakeWithin(pass, DRAIN_MS - waitedMs);
  return true;
}

/** Transfers leadership, and clears the disruption when the leader changes or the transfer times out. */
function moveLeader(
  pass: Pass,
  membership: Membership | null,
  disruption: Draft<Disruption>,
  seat: DraftSeat,
): void {
  const leaderId = membership?.leaderId ?? null;
  const member = membership === null ? undefined : memberOf(membership, seat);
  const isOver = leaderId !== null && leaderId !== member?.id;
  if (isOver || disruption.handoverMs >= HANDOVER_MS_MAX) {
    pass.record.disruption = null;
    return;
  }
  if (scanningSeatOf(pass) !== undefined) return;
  disruption.handoverMs += pass.seen.elapsedMs;
  const { heir, by, reason } = disruption;
  if (membership === null || leaderId === null || pass.record.intent !== null) return;
  if (heir === null || !membership.set.healthy.has(heir) || !membership.set.voters.has(heir)) return;
  if (handOver(pass, membership, heir, `${reason}, by ${by}`)) disruption.begun = true;
}

/** Returns the defragmentation timeout, which is long enough to read the database and to write it at 20 MB/s. */
function defragmentLimitMs(probe: Probe | null | undefined): number {
  return Math.min(
    DEFRAGMENT_MS_MAX,
    60_000 + Math.ceil((probe?.dbSizeBytes ?? 0) / 20_000) + extraScanMs(probe),
  );
}

/** A disruption is cancelled after waiting this long, because an operator would not expect a restart so much later. */
const GIVE_UP_MS = 600_000;

/** Whether the disruption has timed out. A wall-clock jump shortens or extends the timeout, which is harmless. */
function hasTimedOut({ seen }: Pass, { openedAtMs }: Draft<Disruption>): boolean {
  return seen.wallMs - openedAtMs >= GIVE_UP_MS;
}

/** Repeats the safety checks before each step, because the cluster may have changed in the meantime. */
function objectionNow(
  pass: Pass,
  membership: Membership | null,
  { begun, forced, kind }: Draft<Disruption>,
  seat: DraftSeat,
): Objection {
  if (!begun && pass.record.intent !== null) return changeInProgress(pass);
  if (!begun && kind === 'defragment') {
    // Do not defragment a lagging member, because it may be receiving a snapshot from the leader.
    const isCaughtUp = membership !== null && hasCaughtUp(membership, seat);
    if (!isCaughtUp) return `${seat.slot} has not caught up with the leader`;
  }
  if (forced) return begun ? null : whyUnrestartable(freshStatus(pass, seat));
  // A scan ends by itself, so it delays a disruption but does not refuse one.
  const scanning = scanningSeatOf(pass);
  if (scanning !== undefined && scanning.id !== seat.id && !cannotStart(pass, seat))
    return `${scanning.slot} is hashing its database`;
  return riskToQuorum(pass, membership, seat);
}

/** Moves leadership off a member that is about to be stopped. Returns `true` while the transfer is pending. */
function waitsForHandover(
  pass: Pass,
  membership: Membership | null,
  disruption: Draft<Disruption>,
  seat: DraftSeat,
): boolean {
  const member = membership === null ? undefined : memberOf(membership, seat);
  if (membership === null || member === undefined || disruption.handoverMs >= HANDOVER_MS_MAX) return false;
  const step = stepDown(
    pass,
    membership,
    member.id,
    `before ${describeDisruption(disruption)}: ${disruption.reason}`,
  );
  if (step === 'ordered') disruption.handoverMs += pass.seen.elapsedMs;
  return step !== null;
}

/** The total timeout for a leadership transfer. It allows one retry, because an attempt takes at most 10 s. */
export const HANDOVER_MS_MAX = 15_000;
