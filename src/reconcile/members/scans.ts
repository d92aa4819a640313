import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';

/** Returns a seat whose member is stopped for the hash of a large database. That is a disruption (invariant S9). */
export function scanningSeatOf(pass: Pass): DraftSeat | undefined {
  const { seats, disruption } = pass.record;
  const defragmenting = disruption?.kind === 'defragment' ? disruption.seat : null;
  return seats.find((seat) => {
    const status = freshStatus(pass, seat);
    const isPausing = status?.isPausing === true && status.busy === null && seat.id !== defragmenting;
    return isPausing || (status !== null && seat.id === pass.seen.scanning);
  });
}
