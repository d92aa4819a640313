import { formatDuration } from '../../base/duration.ts';
import { sentences } from '../../base/message.ts';
import { type LiveDrill, pauseLimitMs, SILENCE_MS_MAX } from '../../protocol/live-drill.ts';
import { beginDisruption, closeDisruption, isServingAgain } from '../cluster/disruption.ts';
import { reinstateSeat } from '../losses.ts';
import { isServing, type Membership, memberOf } from '../members/membership.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  freshStatus,
  order,
  type Pass,
  seatById,
  seatsOf,
  wakeWithin,
} from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { refusalOfVictim, unfitness } from './drill-conditions.ts';

/*
 * Carries out a drill on the running cluster. A kill is a disruption (invariant S9) that stays open until the member
 * serves again. A replacement is an ordinary move. The drill only breaks: all repairs are the usual ones.
 */

type Drill = Draft<LiveDrill>;
type Victim = NonNullable<Drill['victim']>;

/** How long a kill may take to happen, or a replacement to find an agent. */
const HIT_MS_MAX = 60_000;
/** The limit for a command that stays in contact but never finishes. */
const DRILL_MS_MAX = 3_600_000;
/** The disruption of an ended drill stays open for this long, because its order may still be on its way. */
const ORDER_MS_MAX = 15_000;
/** An ended drill is dropped after this long, even if the history cannot be written. */
const WIND_UP_MS_MAX = 60_000;

export function endDrill(drill: Drill, outcome: 'failed' | 'aborted', reason: string): void {
  drill.ended = { outcome, reason };
  drill.waitedMs = 0;
}

/** Breaks the victim, ends the drill if it has to end, and removes an ended drill from the record. */
export function continueDrill(pass: Pass, membership: Membership | null): void {
  const { record, seen } = pass;
  const { drill } = record;
  if (drill === undefined) return;
  wakeWithin(pass, BUSY_WAKE_MS);
  drill.waitedMs += seen.elapsedMs;
  drill.stalledMs = membership === null ? drill.stalledMs + seen.elapsedMs : 0;
  const { victim } = drill;
  if (victim !== null) victim.isHit ||= showsHit(pass, drill, victim);
  if (drill.ended === null) endIfDue(pass, drill);
  if (victim !== null) tendVictim(pass, membership, drill, victim);
  if (drill.ended === null || record.disruption?.id === drill.id) return;
  const isWoundUp = contactOf(pass, drill)?.isInHistory === true && movedSeat(pass, drill) === undefined;
  if (isWoundUp || drill.waitedMs >= WIND_UP_MS_MAX) delete record.drill;
}

function contactOf({ seen }: Pass, { id }: Drill): Pass['seen']['drill'] {
  return seen.drill?.id === id ? seen.drill : undefined;
}

function showsHit(pass: Pass, { name }: Drill, { slot, seat: id, task, pid }: Victim): boolean {
  if (name === 'replace-member') return seatsOf(pass, slot).some((seat) => seat.id !== id);
  const seat = seatById(pass, id);
  if (seat?.task !== task || seat.taskEnd !== null) return true;
  const status = freshStatus(pass, seat);
  return name !== 'kill-supervisor' && status !== null && status.etcd?.pid !== pid;
}

function endIfDue(pass: Pass, drill: Drill): void {
  const { spec, record } = pass;
  const { victim, waitedMs, stalledMs } = drill;
  const { silentMs = 0, pauseMs = null, isInHistory = false } = contactOf(pass, drill) ?? {};
  const limitMs = pauseLimitMs(spec.etcd.electionTimeoutMs);
  // A drill that has broken nothing says nothing about the cluster's recovery.
  const blame = victim === null ? 'aborted' : 'failed';
  if (isInHistory) endDrill(drill, 'aborted', 'the drill has been reported');
  else if (spec.allowsDrills !== true) endDrill(drill, 'aborted', 'the scheduler no longer allows drills');
  else if (record.recovery !== null) endDrill(drill, blame, 'a recovery has begun');
  else if (Math.max(stalledMs, pauseMs ?? 0) > limitMs) {
    endDrill(drill, blame, `writes stopped for longer than ${formatDuration(limitMs)}`);
  } else if (silentMs > SILENCE_MS_MAX) {
    endDrill(drill, 'aborted', `the drill’s command was silent for ${formatDuration(SILENCE_MS_MAX)}`);
  } else if (victim?.isHit === false && waitedMs > HIT_MS_MAX) {
    const within = `within ${formatDuration(HIT_MS_MAX)}`;
    if (drill.name !== 'replace-member')
      endDrill(drill, 'aborted', `${victim.slot} was not killed ${within}`);
    else endDrill(drill, 'failed', `no agent had room for the replacement of ${victim.slot} ${within}`);
  } else if (waitedMs > DRILL_MS_MAX) {
    endDrill(drill, blame, `the drill did not finish within ${formatDuration(DRILL_MS_MAX)}`);
  }
}

function tendVictim(pass: Pass, membership: Membership | null, drill: Drill, victim: Victim): void {
  const { record } = pass;
  const moved = drill.ended === null ? undefined : movedSeat(pass, drill);
  if (moved !== undefined && membership !== null && mayStay(pass, membership, moved)) reinstateSeat(moved);
  const { disruption } = record;
  const seat = seatById(pass, victim.seat);
  if (disruption?.id !== drill.id || seat === undefined) return;
  const isOver = drill.ended !== null && (!disruption.begun || drill.waitedMs >= ORDER_MS_MAX);
  const isBack = victim.isHit && membership !== null && isServingAgain(pass, membership, seat);
  if (isOver || isBack) closeDisruption(pass);
  else if (drill.ended === null && !victim.isHit) {
    const objection = objectionToKill(pass, membership, drill, seat);
    if (objection !== null) {
      // Once the order has been sent, the cluster looks unhealthy because the kill has worked.
      if (!disruption.begun)
        block(pass, 'disruption-waits', seat.slot, sentences`the drill is delayed: ${objection}`);
      return;
    }
    beginDisruption(pass);
    const target = drill.name === 'kill-supervisor' ? 'supervisor' : 'etcd';
    const reason = `the drill ${drill.name}, by ${drill.by}`;
    order(pass, seat, { kind: 'crash', args: { target, pid: victim.pid } }, reason);
  }
}

/** Repeats all checks each time, because another scheduler may have opened the disruption long ago. */
function objectionToKill(
  pass: Pass,
  membership: Membership | null,
  drill: Drill,
  seat: DraftSeat,
): Objection {
  if ((contactOf(pass, drill)?.pauseMs ?? null) === null) return 'its command has not been heard yet';
  const apart = { ...pass, record: { ...pass.record, disruption: null } };
  return (unfitness(apart, membership) ?? refusalOfVictim(pass, membership, drill.name, seat))?.why ?? null;
}

/** Returns the seat whose replacement the drill has asked for, unless etcd has been told about the replacement. */
function movedSeat(pass: Pass, { name, victim }: Drill): DraftSeat | undefined {
  const seat = name === 'replace-member' && victim !== null ? seatById(pass, victim.seat) : undefined;
  const { intent } = pass.record;
  const isCommitted = intent?.committed === true && intent.slot === victim?.slot;
  return seat?.lost?.cause === 'moved' && !isCommitted ? seat : undefined;
}

function mayStay(pass: Pass, membership: Membership, seat: DraftSeat): boolean {
  const isAlone = seatsOf(pass, seat.slot).every(
    (other) => other.id === seat.id || memberOf(membership, other) === undefined,
  );
  return isAlone && isServing(membership, seat);
}
