import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Rollout } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { waitsForRoom } from '../in-service.ts';
import { abandonSeat } from '../losses.ts';
import type { DraftSeat } from '../pass.ts';

/* Tells a move that only waits for room from work that is under way (rule H13). */

const MOVE_REASON = 'the member cannot be updated in place on ';

export function moveForUpdate(seat: DraftSeat): void {
  abandonSeat(seat, { cause: 'moved', message: MOVE_REASON + seat.hostname });
}

/** An operator's `member replace` has the same cause, and a rollout must not take that back. */
export function isMovedByUpdate({ lost }: Seat): boolean {
  return lost?.cause === 'moved' && lost.message.startsWith(MOVE_REASON);
}

/** Returns the rollout's step, unless it is a move that waits for room. Such a step disturbs nothing. */
export function activeStepOf(record: ClusterRecord): Rollout['step'] {
  const step = record.rollout?.step ?? null;
  const seat = record.seats.find(({ id }) => id === step?.seat);
  return seat !== undefined && isMovedByUpdate(seat) && waitsForRoom(record, seat) ? null : step;
}

/** Whether the slot has an abandoned seat, and more is going on there than a wait for room. */
export function isBeingReplaced(record: ClusterRecord, slot: string): boolean {
  const abandoned = record.seats.filter((seat) => seat.slot === slot && seat.lost !== null);
  return abandoned.length > 0 && !abandoned.some((seat) => waitsForRoom(record, seat));
}
