import { DEFRAGMENT_MS_MAX } from '../../protocol/orders.ts';
import type { Disruption } from '../../protocol/record/open-changes.ts';
import { whyMembersUnknown } from '../members/etcd-authentication.ts';
import { cannotStart } from '../members/failing-launches.ts';
import { handOver, heirOf } from '../members/handover.ts';
import { isDefragmented, isLevelWithLeader, type Membership, memberOf } from '../members/membership.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  evidenceOf,
  freshStatus,
  order,
  type Pass,
  seatById,
  wakeWithin,
} from '../pass.ts';
import { type Objection, objectionToDisruption } from '../quorum.ts';

/*
 * What we do to a member that serves (S9): to one at a time, and only while the others are a quorum. The next step
 * follows from what is observed; the record only says what is wanted and whether it has begun.
 */

/** S9: may the member of this seat be stopped for a while? `null`: it may. */
export function objectionToDisturb(pass: Pass, membership: Membership | null, seat: DraftSeat): Objection {
  return obstacleToDisturb(pass, seat) ?? riskOfDisturbing(pass, membership, seat);
}

/** What prevents it whatever an operator says: something else is in progress, or there is no member. */
export function obstacleToDisturb({ record }: Pass, seat: DraftSeat): Objection {
  const { epoch, intent, disruption } = record;
  if (epoch.phase !== 'formed') return 'the cluster has not formed yet';
  if (intent !== null) return `the member of ${intent.slot} is being changed: ${intent.reason}`;
  if (disruption !== null) return `${describeDisruption(disruption)} is under way`;
  if (seat.lost !== null) return `${seat.slot} is being replaced: ${seat.lost.message}`;
  return seat.data?.started === true ? null : `${seat.slot} holds no member yet`;
}

/** The risk that an operator may accept: the others are no quorum without it, or might not be. */
export function riskOfDisturbing(pass: Pass, membership: Membership | null, seat: DraftSeat): Objection {
  if (cannotStart(pass, seat)) return null;
  if (membership === null) {
    return `${whyMembersUnknown(pass)}: whether the others are a quorum is not known`;
  }
  const paused = pass.record.seats.find((other) => other.id !== seat.id && other.paused !== null);
  if (paused !== undefined) return `${paused.slot} is paused`;
  const busy = pass.record.seats.find(
    (other) => other.id !== seat.id && (freshStatus(pass, other)?.busy ?? null) !== null,
  );
  if (busy !== undefined) return `${busy.slot} is defragmenting`;
  const member = memberOf(membership, seat);
  return member === undefined ? null : objectionToDisruption(membership.set, member.id);
}

/** Opens a disruption on a seat to which there is no objection. It takes effect in the pass after this was stored. */
export function openDisruption(
  pass: Pass,
  seat: DraftSeat,
  what: Pick<Disruption, 'kind' | 'by' | 'reason' | 'forced'> & Partial<Pick<Disruption, 'heir' | 'id'>>,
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

/** For people: `the restart of etcd-1`. */
export function describeDisruption({ kind, slot }: Pick<Disruption, 'kind' | 'slot'>): string {
  return `the ${NOUNS[kind]} ${slot}`;
}

const NOUNS: Readonly<Record<Disruption['kind'], string>> = {
  restart: 'restart of',
  update: 'update of',
  pause: 'pause of',
  defragment: 'defragmentation of',
  'move-leader': 'handover of leadership by',
};

/** Takes the next step of the open disruption, or closes it. */
export function continueDisruption(pass: Pass, membership: Membership | null): void {
  const { disruption } = pass.record;
  if (disruption === null) return;
  const seat = seatById(pass, disruption.seat);
  // What has begun is finished by `keepMembersRunning`, which launches ended tasks again. What has not begun is
  // dropped.
  if (seat === undefined || seat.lost !== null || pass.record.epoch.phase !== 'formed') {
    pass.record.disruption = null;
    return;
  }
  wakeWithin(pass, BUSY_WAKE_MS);
  if (disruption.kind === 'move-leader') {
    moveLeader(pass, membership, disruption, seat);
  } else if (disruption.kind === 'pause') {
    if (seat.paused === null) stopMember(pass, membership, disruption, seat);
    else if (isDown(pass, seat)) pass.record.disruption = null;
    else if (isTooLate(pass, disruption)) {
      seat.paused = null;
      pass.record.disruption = null;
    }
  } else if (seat.task === disruption.task && seat.taskEnd === null) {
    if (disruption.kind === 'defragment') defragment(pass, membership, disruption, seat);
    else stopMember(pass, membership, disruption, seat);
  } else if (isBack(pass, membership, seat)) pass.record.disruption = null;
}

/** S9 is checked each time before the etcd of a paused member is stopped. */
export function objectionToStop(pass: Pass, membership: Membership | null, seat: DraftSeat): Objection {
  const { disruption } = pass.record;
  if (disruption?.seat === seat.id && disruption.forced) return null;
  if (membership === null) return whyMembersUnknown(pass);
  const member = memberOf(membership, seat);
  return member === undefined ? null : objectionToDisruption(membership.set, member.id);
}

/** Its supervisor reports that its etcd does not run, or its task has ended. */
export function isDown(pass: Pass, seat: DraftSeat): boolean {
  const phase = freshStatus(pass, seat)?.phase;
  return seat.taskEnd !== null || (phase !== undefined && phase !== 'running' && phase !== 'backing-off');
}

/**
 * Closed when the database was rewritten and the member serves again. If its task ended meanwhile, that is launched
 * again.
 */
function defragment(
  pass: Pass,
  membership: Membership | null,
  disruption: Draft<Disruption>,
  seat: DraftSeat,
): void {
  if (!isDefragmented(pass, seat)) stopMember(pass, membership, disruption, seat);
  else if (isServingAgain(pass, membership, seat)) pass.record.disruption = null;
}

/** Its new task runs a member that is level with the leader. */
function isBack(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  if (seat.taskEnd !== null || seat.task === pass.record.disruption?.task) return false;
  return isServingAgain(pass, membership, seat);
}

function isServingAgain(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  // Without a quorum no member serves. It is enough that this one runs, so that the next one can be updated.
  if (membership === null) return freshStatus(pass, seat)?.phase === 'running';
  const member = memberOf(membership, seat);
  if (member === undefined) return freshStatus(pass, seat) !== null;
  return membership.set.healthy.has(member.id) && isLevelWithLeader(membership, seat);
}

function stopMember(
  pass: Pass,
  membership: Membership | null,
  disruption: Draft<Disruption>,
  seat: DraftSeat,
): void {
  const what = describeDisruption(disruption);
  // The order sets a limit to what it is busy with.
  const isBusy = (freshStatus(pass, seat)?.busy ?? null) !== null;
  if (!isBusy && evidenceOf(pass, seat.task)?.kind === 'alive' && isTooLate(pass, disruption)) {
    pass.record.disruption = null;
    block(
      pass,
      'disruption-given-up',
      seat.slot,
      `${what} could not be done in ${GIVE_UP_MS / 60_000} minutes`,
    );
    return;
  }
  const objection = objectionNow(pass, membership, disruption, seat);
  if (objection !== null) {
    block(pass, 'disruption-waits', seat.slot, `${what} waits: ${objection}`);
    return;
  }
  if (!disruption.begun && waitsForHandover(pass, membership, disruption, seat)) return;
  disruption.begun = true;
  const { by, reason } = disruption;
  if (disruption.kind === 'pause') {
    // `keepMembersRunning` keeps it stopped from now on.
    seat.paused = { by, atMs: pass.seen.wallMs };
  } else if (disruption.kind === 'defragment') {
    const limitMs = defragmentLimitMs(freshStatus(pass, seat)?.probe?.dbSizeBytes ?? 0);
    const args = { run: disruption.id, limitMs };
    order(pass, seat, { kind: 'defragment', args }, `${what}: ${reason}`);
  } else if (evidenceOf(pass, seat.task)?.kind === 'alive') {
    const { killGraceMs: graceMs } = pass.spec;
    const why = `${what}: ${reason}`;
    pass.actions.push({ kind: 'kill', task: seat.task, agentId: seat.agentId, graceMs, reason: why });
  }
}

/** Closed when another member leads, or when the handover did not succeed in time. */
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
  disruption.handoverMs += pass.seen.elapsedMs;
  const { heir, by, reason } = disruption;
  if (membership === null || leaderId === null || pass.record.intent !== null) return;
  if (heir === null || !membership.set.healthy.has(heir) || !membership.set.voters.has(heir)) return;
  disruption.begun = true;
  handOver(pass, membership, heir, `${reason}, by ${by}`);
}

/** It reads and writes the whole database: a slow disk takes a second for each 20 MB. */
function defragmentLimitMs(dbSizeBytes: number): number {
  return Math.min(DEFRAGMENT_MS_MAX, 60_000 + Math.ceil(dbSizeBytes / 20_000));
}

/** What could not begin in this time, or a task that does not end, is given up: by then nobody expects it. */
const GIVE_UP_MS = 600_000;

/**
 * By wall time. If the clock jumps, it is given up too early, or waits longer for something that is safe at any time.
 */
function isTooLate({ seen }: Pass, { openedAtMs }: Draft<Disruption>): boolean {
  return seen.wallMs - openedAtMs >= GIVE_UP_MS;
}

/** Checked again before each step, as the cluster may have changed since the disruption was opened. */
function objectionNow(
  pass: Pass,
  membership: Membership | null,
  { begun, forced, kind }: Draft<Disruption>,
  seat: DraftSeat,
): Objection {
  const { intent } = pass.record;
  if (!begun && intent !== null) return `the member of ${intent.slot} is being changed: ${intent.reason}`;
  if (!begun && kind === 'defragment') {
    // The member may be receiving its database from the leader.
    const isLevel = membership !== null && isLevelWithLeader(membership, seat);
    if (!isLevel) return `${seat.slot} is not level with the leader`;
  }
  return forced ? null : riskOfDisturbing(pass, membership, seat);
}

/** A leader hands over first. If it does not, it is stopped while it leads: etcd then hands over by itself. */
function waitsForHandover(
  pass: Pass,
  membership: Membership | null,
  disruption: Draft<Disruption>,
  seat: DraftSeat,
): boolean {
  const member = membership === null ? undefined : memberOf(membership, seat);
  if (membership === null || member === undefined || disruption.handoverMs >= HANDOVER_MS_MAX) return false;
  const heir = heirOf(pass, membership, member.id);
  if (heir === undefined) return false;
  disruption.handoverMs += pass.seen.elapsedMs;
  handOver(pass, membership, heir, `before ${describeDisruption(disruption)}: ${disruption.reason}`);
  return true;
}

/** An order takes at most 10 s, so there is time for one and perhaps a second one. */
export const HANDOVER_MS_MAX = 15_000;
