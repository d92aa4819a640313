import { command, type Message, messageFields } from '../base/message.ts';
import type { MemberStatus } from '../protocol/member-status.ts';
import type { OrderBody } from '../protocol/orders.ts';
import { type ClusterRecord, seatsOf as seatsOfRecord } from '../protocol/record/cluster-record.ts';
import type { Seat } from '../protocol/record/seat.ts';
import type { Action, Blocked, Decision, Delivery, Want } from './decision.ts';
import { FRESH_MS, type MemberView, type Observation, type Spec, type TaskEvidence } from './observation.ts';
import { NO_REQUESTS } from './recovery/requests.ts';

/** The inputs and results of one call to `decide`. The pass works on its own mutable copy of the cluster record. */
export interface Pass {
  readonly spec: Spec;
  readonly seen: Observation;
  readonly record: Draft<ClusterRecord>;
  readonly wants: Want[];
  readonly actions: Action[];
  readonly deliveries: Delivery[];
  readonly blocked: Blocked[];
  /** The job that this pass wants of each seat, by seat ID. */
  readonly jobs: Map<string, string>;
  fullWanted: Decision['fullWanted'];
  requests: Decision['requests'];
  outlook: Decision['outlook'];
  /** The next pass is due after this many milliseconds. */
  wakeMs: number;
}

/** The part of a pass that is enough to judge evidence. */
export interface Facts {
  readonly seen: Observation;
  readonly record: ClusterRecord;
}

export type Draft<T> = T extends readonly (infer U)[]
  ? Draft<U>[]
  : T extends Seat
    ? DraftSeat
    : T extends object
      ? { -readonly [K in keyof T]: Draft<T[K]> }
      : T;
/** A mutable seat, except for `lost`. To change `lost`, use `abandonSeat` or `reinstateSeat` from losses.ts. */
export type DraftSeat = Draft<Omit<Seat, 'lost'>> & { readonly lost: Seat['lost'] };

/** The interval between passes while the scheduler is idle. */
const IDLE_WAKE_MS = 5_000;
/** The interval between passes while work is in progress. Polling catches changes that trigger no event. */
export const BUSY_WAKE_MS = 250;

export function startPass(spec: Spec, record: ClusterRecord, seen: Observation): Pass {
  return {
    spec,
    seen,
    record: copyJson(record) as Draft<ClusterRecord>,
    wants: [],
    actions: [],
    deliveries: [],
    blocked: [],
    jobs: new Map(),
    fullWanted: null,
    requests: NO_REQUESTS,
    outlook: null,
    wakeMs: IDLE_WAKE_MS,
  };
}

/** Makes a deep copy of JSON data, several times faster than `structuredClone`. */
function copyJson(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copyJson);
  const copy: Record<string, unknown> = { ...value };
  for (const key in copy) if (typeof copy[key] === 'object') copy[key] = copyJson(copy[key]);
  return copy;
}

export function wakeWithin(pass: Pass, durationMs: number): void {
  pass.wakeMs = Math.min(pass.wakeMs, durationMs);
}

export function block(pass: Pass, code: Blocked['code'], slot: string | null, message: Message): void {
  pass.blocked.push({ code, slot, ...messageFields(message) });
}

/** Queues an order for the seat's supervisor. */
export function order(
  pass: Pass,
  seat: DraftSeat,
  body: OrderBody,
  reason: string,
  attempt: number = pass.record.epoch.attempt,
): void {
  const epoch = pass.record.epoch.number;
  pass.actions.push({ kind: 'order', seat: structuredClone(seat), body, epoch, attempt, reason });
  wakeWithin(pass, BUSY_WAKE_MS);
}

export function kill(
  pass: Pass,
  { task, agentId }: Pick<Seat, 'task' | 'agentId'>,
  reason: string,
  graceMs: number = pass.spec.killGraceMs,
): void {
  pass.actions.push({ kind: 'kill', task, agentId, graceMs, reason });
}

/** Fewer than three members lose their quorum in a restart. */
export function updateNeedsForce({ size, seats }: ClusterRecord): boolean {
  return Math.max(size, seats.length) < 3;
}

/** Advice must work in the state in which it is printed (rule H7). */
export function updateCommandOf(record: ClusterRecord): Message {
  return updateNeedsForce(record) ? command('update start --force') : command('update start');
}

export function viewOf(pass: Facts, seat: Seat): MemberView | undefined {
  return pass.seen.members.get(seat.id);
}

/** Returns the status of the seat's current task, or `null` if the status is missing or stale. */
export function freshStatus(pass: Facts, seat: Seat): MemberStatus | null {
  const view = viewOf(pass, seat);
  // Treat the status as stale if a later request to the supervisor failed, because the supervisor may have died.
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

/** Includes the old disks and the seats that are queued for release. */
export function everySeatOf({ record }: Pass): readonly DraftSeat[] {
  return seatsOfRecord(record);
}

export function nameOf({ slot, hostname }: Pick<Seat, 'slot' | 'hostname'>): string {
  return `${slot} on ${hostname}`;
}

/** Returns the names of the slots. Members keep their names in a scale-down, so the numbers may have gaps. */
export function slotsOf({ size, slots }: Pick<ClusterRecord, 'size' | 'slots'>): readonly string[] {
  return slots ?? Array.from({ length: size }, (_, index) => `etcd-${index}`);
}

/** Returns the slots that may have members. During a resize, these include the ones from before it. */
export function slotsInUseOf(record: ClusterRecord): readonly string[] {
  const { scaling } = record;
  const former = scaling === null ? [] : slotsOf({ size: scaling.from, slots: scaling.slots });
  return [...new Set([...slotsOf(record), ...former])];
}

export function slotIndexOf(slot: string): number {
  return Number(slot.replace(/^etcd-/, ''));
}

/** Whether the slot is not one of those that the cluster is to have. */
export function isSurplus({ record }: Pick<Facts, 'record'>, slot: string): boolean {
  return !slotsOf(record).includes(slot);
}
