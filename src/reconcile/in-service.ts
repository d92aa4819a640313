import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { Seat } from '../protocol/record/seat.ts';
import { isDisabled } from './members/failing-launches.ts';
import { type Facts, freshStatus } from './pass.ts';

/*
 * A planned move can wait for room for months. Until its successor has a seat, the member is updated, defragmented and
 * restarted like any other (rule H13).
 */

/** Whether the member leaves its agent by plan, and not because it has failed. */
export function isMoving({ lost }: Seat): boolean {
  return lost?.cause === 'moved' || lost?.cause === 'maintenance';
}

/** Whether the seat's member is a voter that is to move, and has nowhere to go yet. */
export function waitsForRoom({ seats, intent, epoch }: ClusterRecord, seat: Seat): boolean {
  if (!isMoving(seat) || epoch.voters?.includes(seat.id) !== true || intent?.slot === seat.slot) return false;
  return seats.every(({ slot, lost }) => slot !== seat.slot || lost !== null);
}

/** Whether planned work includes the seat. It leaves out a member that is being replaced, or that is down and will be. */
export function isInService(facts: Facts, seat: Seat): boolean {
  if (seat.lost === null) return true;

  const status = freshStatus(facts, seat);
  return (
    waitsForRoom(facts.record, seat) &&
    status !== null &&
    !isDisabled(status) &&
    status.lostFiles === undefined
  );
}
