import { SCHEMA_5_LOSSES } from '../released-sentences.ts';
import type { ClusterRecord } from './cluster-record.ts';
import { type Seat, unknownOldData } from './seat.ts';

/* Converts the seats from schema 5, which has neither `seat.oldData` nor `seat.lost.proof`. */

/** Schema 5 stored no proof that old data was recovered, so a disk that it called `recovered` is examined again. */
export function seatsFromSchema5(record: ClusterRecord): ClusterRecord {
  const holders = new Set([...record.keptOldData, ...record.oldDisks.map(({ seat }) => seat.id)]);
  const oldDisks = record.oldDisks.map((disk) =>
    disk.state === 'recovered' ? { ...disk, state: 'unread' as const } : disk,
  );
  return withSeats({ ...record, oldDisks }, (seat) => {
    const { lost } = seat;
    const proof = SCHEMA_5_LOSSES.find(
      ([words]) => lost?.cause === 'data' && lost.message.startsWith(words),
    )?.[1];
    return {
      ...seat,
      ...(holders.has(seat.id) ? { oldData: unknownOldData() } : {}),
      lost: lost === null || proof === undefined ? lost : { ...lost, proof },
    };
  });
}

function withSeats(record: ClusterRecord, change: (seat: Seat) => Seat): ClusterRecord {
  const changed = <T extends { seat: Seat }>(entry: T): T => ({ ...entry, seat: change(entry.seat) });
  const { seats, leaving, oldDisks } = record;
  return {
    ...record,
    seats: seats.map(change),
    leaving: leaving.map(changed),
    oldDisks: oldDisks.map(changed),
  };
}
