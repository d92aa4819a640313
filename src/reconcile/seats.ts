import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import { OLD_DISKS_MAX } from '../protocol/record/recovery.ts';
import { outvotedDataOf, type Seat } from '../protocol/record/seat.ts';
import { BUSY_WAKE_MS, type DraftSeat, type Pass, wakeWithin } from './pass.ts';

/*
 * A seat is in exactly one of `record.seats`, `leaving` and `oldDisks`, and only this file moves it. The functions that
 * return a record serve the matching of offers, which follows a decision.
 */

/** A new seat, without the fields that `seatPlaced` initializes. */
export type PlacedSeat = Omit<
  Seat,
  'nameTask' | 'taskEnd' | 'launches' | 'launchedAtMs' | 'quickEnds' | 'data' | 'absentMs' | 'lost' | 'paused'
>;

/** Adds a seat whose task is about to be launched for the first time. */
export function seatPlaced(record: ClusterRecord, placed: PlacedSeat, atMs: number): ClusterRecord {
  const seat: Seat = {
    ...placed,
    nameTask: null,
    taskEnd: null,
    launches: 1,
    launchedAtMs: atMs,
    quickEnds: 0,
    data: null,
    absentMs: 0,
    lost: null,
    paused: null,
  };
  return { ...record, seats: [...record.seats, seat] };
}

/** Records a new task for the seat. The reservation, volume and ports stay the same. */
export function seatRelaunched(
  record: ClusterRecord,
  seatId: string,
  {
    task,
    run,
    resources,
    atMs,
  }: {
    readonly task: string;
    readonly run: Seat['pinned'];
    /** The seat's new resources. If omitted, the seat keeps its current resources. */
    readonly resources?: Seat['resources'] | undefined;
    readonly atMs: number;
  },
): ClusterRecord {
  const relaunched = (seat: Seat): Seat =>
    seat.id === seatId
      ? {
          ...seat,
          task,
          taskEnd: null,
          launches: seat.launches + 1,
          launchedAtMs: atMs,
          absentMs: 0,
          pinned: run,
          resources: resources ?? seat.resources,
        }
      : seat;
  return {
    ...record,
    seats: record.seats.map(relaunched),
    oldDisks: record.oldDisks.map((disk) => ({ ...disk, seat: relaunched(disk.seat) })),
  };
}

/** Returns the seat on the agent that has its volumes now. That agent has lost its tasks with its ID or its address. */
export function seatOnAgent(
  seat: Seat,
  { id, address, hostname, host }: Readonly<Record<'id' | 'address' | 'hostname' | 'host', string>>,
): Seat {
  const next: Seat = { ...seat, agentId: id, agentAddress: address, hostname, host, nameTask: null };
  if (host === seat.host) return next;
  if (seat.data?.started === true) {
    const { formerHost = seat.host, ...data } = seat.data;
    next.data = formerHost === host ? data : { ...data, formerHost };
  }
  // The certificates name the old address. This makes them due for renewal, and keeps the key pinned.
  if (seat.tls?.grant != null) next.tls = { ...seat.tls, grant: { ...seat.tls.grant, issuedAtMs: 0 } };
  return next;
}

/** Gives an old disk's seat to a slot. The old data stays on the volume, and the slot's member will join next to it. */
export function seatTakenOver(record: ClusterRecord, seat: Seat): ClusterRecord {
  return {
    ...record,
    seats: [...record.seats, { ...seat, data: null, lost: null, nameTask: null }],
    oldDisks: record.oldDisks.filter((disk) => disk.seat.id !== seat.id),
  };
}

export function nameLaunched(
  record: ClusterRecord,
  seatId: string,
  task: string,
  atMs: number,
): ClusterRecord {
  const nameTask = { task, launchedAtMs: atMs };
  return {
    ...record,
    seats: record.seats.map((seat) => (seat.id === seatId ? { ...seat, nameTask } : seat)),
  };
}

/** Removes a seat from `record.leaving` once its reservation has been released or its agent is gone. */
export function seatReleased(record: ClusterRecord, seatId: string): ClusterRecord {
  const leaving = record.leaving.filter((entry) => entry.seat.id !== seatId);
  return leaving.length === record.leaving.length ? record : { ...record, leaving };
}

/** Takes a seat out of service and queues it for release. Whether its data may be destroyed is decided then. */
export function retire(pass: Pass, seat: DraftSeat, reason: string): void {
  removeSeat(pass, seat);
  pass.record.leaving.push({ seat, reason, sinceMs: pass.seen.wallMs });
  wakeWithin(pass, BUSY_WAKE_MS);
}

/**
 * Moves a seat with old data to `record.oldDisks`. If that list is full, drops the oldest disk that is not `kept`, or
 * else the oldest one. The volume of a dropped disk is kept.
 * @param recovery the ID of the recovery that leaves the seat behind
 */
export function setAside(pass: Pass, seat: DraftSeat, recovery: string | null): void {
  const { record, seen } = pass;
  removeSeat(pass, seat);
  const dropped = Math.max(
    0,
    record.oldDisks.findIndex(({ state }) => state !== 'kept'),
  );
  if (record.oldDisks.length >= OLD_DISKS_MAX) record.oldDisks.splice(dropped, 1);
  // An examination reads only the newest data on a volume.
  const isUnread =
    seat.data === null && seat.oldData?.at(-1)?.containedIn === null && outvotedDataOf(seat) === undefined;
  record.oldDisks.push({ seat, recovery, sinceMs: seen.wallMs, state: isUnread ? 'unread' : 'kept' });
}

export function removeSeat({ record }: Pass, { id }: DraftSeat): void {
  record.seats = record.seats.filter((seat) => seat.id !== id);
  record.leaving = record.leaving.filter(({ seat }) => seat.id !== id);
  record.oldDisks = record.oldDisks.filter(({ seat }) => seat.id !== id);
}

export function putInService(pass: Pass, seat: DraftSeat): void {
  removeSeat(pass, seat);
  pass.record.seats.push(seat);
}
