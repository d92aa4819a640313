import { backoffMs } from '../base/backoff.ts';
import type { MemberStatus } from '../protocol/member-status.ts';
import { type OrderBody, type OrderKind, protocolOf } from '../protocol/orders.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { Seat } from '../protocol/record/seat.ts';
import type { Action, Blocked, Decision, Want } from './decision.ts';
import { FRESH_MS, type MemberView, type Observation, type Spec, type TaskEvidence } from './observation.ts';
import type { Objection } from './quorum.ts';

/**
 * One run of `decide`: its input, and what it has concluded so far. The steps write to `record`, which is a copy.
 * Nothing else outlives the run than what `decide` returns.
 */
export interface Pass {
  readonly spec: Spec;
  readonly seen: Observation;
  readonly record: Draft<ClusterRecord>;
  readonly wants: Want[];
  readonly actions: Action[];
  readonly blocked: Blocked[];
  /** See {@link Decision}. */
  fullWanted: Decision['fullWanted'];
  /** The next pass is due after this many milliseconds. */
  wakeMs: number;
}

export type Draft<T> = T extends readonly (infer U)[]
  ? Draft<U>[]
  : T extends Seat
    ? DraftSeat
    : T extends object
      ? { -readonly [K in keyof T]: Draft<T[K]> }
      : T;
/** Only `giveUp` and `takeBack` in losses.ts change `lost`. */
export type DraftSeat = Draft<Omit<Seat, 'lost'>> & { readonly lost: Seat['lost'] };

/** The time between two passes if nothing is waited for. */
const IDLE_WAKE_MS = 5_000;
/** The same while something is in progress. Events start a pass earlier; this is for changes that cause no event. */
export const BUSY_WAKE_MS = 250;

export function startPass(spec: Spec, record: ClusterRecord, seen: Observation): Pass {
  return {
    spec,
    seen,
    record: structuredClone(record) as Draft<ClusterRecord>,
    wants: [],
    actions: [],
    blocked: [],
    fullWanted: null,
    wakeMs: IDLE_WAKE_MS,
  };
}

export function wakeWithin(pass: Pass, durationMs: number): void {
  pass.wakeMs = Math.min(pass.wakeMs, durationMs);
}

export function block(pass: Pass, code: string, slot: string | null, message: string): void {
  pass.blocked.push({ code, slot, message });
}

/**
 * Adds an order to a seat's supervisor, for the present epoch. If the supervisor is of an older build that does not
 * know the order, that is reported instead.
 */
export function order(pass: Pass, seat: DraftSeat, body: OrderBody, reason: string): void {
  const objection = objectionToOrder(pass, seat, body.kind);
  if (objection !== null) {
    block(pass, 'older-supervisor', seat.slot, objection);
    return;
  }
  const { number: epoch, attempt } = pass.record.epoch;
  pass.actions.push({ kind: 'order', seat: structuredClone(seat), body, epoch, attempt, reason });
  wakeWithin(pass, BUSY_WAKE_MS);
}

/** Why a supervisor does not know orders of that kind; `null`: it does, or that is not known yet. */
export function objectionToOrder(pass: Pass, seat: DraftSeat, kind: OrderKind): Objection {
  const status = freshStatus(pass, seat);
  if (status === null || status.protocol >= protocolOf(kind)) return null;
  const rollOut = 'roll this release out to it first (etcd-mesos pod restart, or an update)';
  return `the supervisor of ${seat.slot} is of an older build (${status.build}) that does not know the order ${kind}: ${rollOut}`;
}

export function viewOf(pass: Pass, seat: DraftSeat): MemberView | undefined {
  return pass.seen.members.get(seat.id);
}

/** The status of the seat's present task, if it is recent enough to act on. */
export function freshStatus(pass: Pass, seat: DraftSeat): MemberStatus | null {
  const view = viewOf(pass, seat);
  // A request failed after the last answer, so the process may just have died.
  if (view === undefined || view.status === null || view.ageMs > FRESH_MS || view.failingMs > 0) return null;
  if (view.status.task !== seat.task || view.status.cluster !== pass.record.cluster) return null;
  return view.status;
}

export function evidenceOf(pass: Pass, task: string): TaskEvidence | undefined {
  return pass.seen.mesos.tasks.get(task);
}

export function seatById(pass: Pass, id: string): DraftSeat | undefined {
  return pass.record.seats.find((seat) => seat.id === id);
}

export function seatsOf(pass: Pass, slot: string): DraftSeat[] {
  return pass.record.seats.filter((seat) => seat.slot === slot);
}

/** Its task has been away for longer than `--unreachable-timeout` or `--volume-timeout`. */
export function isAwayTooLong({ spec }: Pass, { taskEnd, absentMs }: DraftSeat): boolean {
  const isOver = taskEnd?.standing === 'ended' || taskEnd?.standing === 'never-ran';
  return absentMs >= (isOver ? spec.volumeTimeoutMs : spec.unreachableTimeoutMs);
}

/** Its supervisor answers, or is expected to: the seat was not given up, and has not been away for too long. */
export function isAwaited(pass: Pass, seat: DraftSeat): boolean {
  return freshStatus(pass, seat) !== null || (seat.lost === null && !isAwayTooLong(pass, seat));
}

/** The longest pause between two launches of a member that its cluster needs, and of one that it does not. */
const NEEDED_RELAUNCH_MS_MAX = 60_000;
const SPARE_RELAUNCH_MS_MAX = 600_000;

/** Milliseconds until an ended task is launched again; 0: now. */
export function relaunchWaitMs(pass: Pass, seat: DraftSeat, hasQuorum: boolean): number {
  if (seat.taskEnd === null) return 0;
  const longestMs = hasQuorum ? SPARE_RELAUNCH_MS_MAX : NEEDED_RELAUNCH_MS_MAX;
  const delayMs = relaunchDelayMs(seat.quickEnds, longestMs);
  const waitedMs = pass.seen.wallMs - seat.taskEnd.atMs;
  // Wall time only spaces the launches: after a jump back the wait at most begins again.
  return waitedMs >= 0 && waitedMs < delayMs ? delayMs - waitedMs : 0;
}

/** The first two launches follow at once, then 1 s doubling to the longest. */
function relaunchDelayMs(quickEnds: number, longestMs: number): number {
  return backoffMs(quickEnds - 1, 1000, longestMs);
}

/** The slots that a cluster of this size has. */
export function slotsOf(size: number): string[] {
  return Array.from({ length: size }, (_, index) => `etcd-${index}`);
}

export function slotIndexOf(slot: string): number {
  return Number(slot.replace(/^etcd-/, ''));
}

/** The slot is beyond the size that is wanted. */
export function isSurplus({ record }: Pass, slot: string): boolean {
  return slotIndexOf(slot) >= record.size;
}

/** Takes a seat out of service: its task is killed, its volume is destroyed and its reservation is released. */
export function retire(pass: Pass, seat: DraftSeat, reason: string): void {
  pass.record.seats = pass.record.seats.filter((other) => other.id !== seat.id);
  pass.record.leaving.push({ seat, reason, sinceMs: pass.seen.wallMs });
  wakeWithin(pass, BUSY_WAKE_MS);
}
