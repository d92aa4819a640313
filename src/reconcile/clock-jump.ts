import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { Outage } from '../protocol/record/recovery.ts';
import type { Seat } from '../protocol/record/seat.ts';

/**
 * Adjusts the record after the wall clock has jumped by `byMs`. Otherwise, timeouts would expire too early or too late,
 * and a recovery could underestimate the lost writes.
 */
export function withShiftedClock(record: ClusterRecord, byMs: number): ClusterRecord {
  const { intent, disruption, outage, recovery } = record;
  return {
    ...record,
    seats: record.seats.map((seat) => shiftedSeat(seat, byMs)),
    intent: intent && { ...intent, openedAtMs: intent.openedAtMs + byMs },
    disruption: disruption && { ...disruption, openedAtMs: disruption.openedAtMs + byMs },
    outage: outage && shiftedOutage(outage, byMs),
    recovery: recovery && { ...recovery, stepStartedAtMs: recovery.stepStartedAtMs + byMs },
    automaticAtMs: record.automaticAtMs.map((atMs) => atMs + byMs),
  };
}

function shiftedSeat(seat: Seat, byMs: number): Seat {
  const { launchedAtMs, taskEnd } = seat;
  return {
    ...seat,
    launchedAtMs: launchedAtMs + byMs,
    taskEnd: taskEnd && { ...taskEnd, atMs: taskEnd.atMs + byMs },
  };
}

export function shiftedOutage(outage: Outage, byMs: number): Outage {
  return {
    ...outage,
    openedAtMs: outage.openedAtMs + byMs,
    servedUntilMs: outage.servedUntilMs + byMs,
    upToDateAtMs: Object.fromEntries(
      Object.entries(outage.upToDateAtMs).map(([seat, atMs]) => [seat, atMs + byMs]),
    ),
    stopped: Object.fromEntries(
      Object.entries(outage.stopped ?? {}).map(([id, stop]) => [id, { ...stop, atMs: stop.atMs + byMs }]),
    ),
    revisions: outage.revisions.map(({ revision, atMs }) => ({ revision, atMs: atMs + byMs })),
  };
}
