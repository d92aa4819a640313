import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { Seat } from '../protocol/record/seat.ts';

/** Pure functions that update the cluster record when a seat is created, relaunched or released. */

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
