import { abandonSeat, reinstateSeat } from '../losses.ts';
import { isBeingRemoved, type Membership, memberOf } from '../members/membership.ts';
import { type DraftSeat, isSurplus, type Pass, seatsOf } from '../pass.ts';
import { isPaused } from '../paused-plans.ts';
import type { Objection } from '../quorum.ts';
import { changeInProgress } from './disruption.ts';

/**
 * Moves members off agents that have maintenance scheduled. A moving member's seat is abandoned, but the member remains
 * a voter until its replacement is ready. Members move one at a time, and only while all members are healthy. A move
 * can be cancelled until the old member's removal starts.
 * @returns whether a move has begun
 */
export function moveFromMaintenance(pass: Pass, membership: Membership | null): boolean {
  for (const seat of pass.record.seats) {
    if (seat.lost?.cause === 'maintenance' && mayStay(pass, membership, seat)) reinstateSeat(seat);
  }
  // Moving members for maintenance is part of the recovery plan, so do nothing while that plan is paused.
  if (isPaused(pass.record, 'recovery')) return false;
  if (membership === null || objectionToMove(pass, membership) !== null) return false;
  const next = candidates(pass, membership)[0];
  if (next === undefined) return false;
  const { startMs, seat } = next;
  const when = startMs <= pass.seen.wallMs ? 'since' : 'from';
  const message = `${seat.hostname} is under maintenance ${when} ${new Date(startMs).toISOString()}`;
  abandonSeat(seat, { cause: 'maintenance', message });
  return true;
}

/** Whether to cancel a move. The reasons are cancelled maintenance, a more urgent repair, or a task that has exited. */
function mayStay(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  if (isBeingRemoved(pass, seat)) return false;
  const worse = pass.record.seats.some(
    (other) => other.id !== seat.id && other.lost !== null && other.data?.started === true,
  );
  const startMs = pass.seen.mesos.maintenance.get(seat.agentId);
  if (membership === null || worse || seat.taskEnd !== null || startMs === undefined) return true;

  // A move may wait for hours. It must not keep a member whose window has become the first from an agent that it can use.
  const isWaiting = seatsOf(pass, seat.slot).every(({ lost }) => lost !== null);
  return isWaiting && candidates(pass, membership).some((other) => other.startMs < startMs);
}

/**
 * Returns why a healthy member cannot be moved now, or `null` if it can. A move requires that the cluster is at full
 * size, all voters are healthy, and no other change is in progress.
 */
export function objectionToMove(pass: Pass, { set }: Membership): Objection {
  const { seats, size } = pass.record;
  const change = changeInProgress(pass);
  if (change !== null) return change;
  const lost = seats.find((seat) => seat.lost !== null);
  if (lost !== undefined) return `${lost.slot} is being replaced: ${lost.lost?.message ?? ''}`;
  const healthy = [...set.voters].filter((id) => set.healthy.has(id)).length;
  if (set.voters.size >= size && healthy === set.voters.size) return null;
  return `all voters must be healthy, but only ${healthy} of ${Math.max(size, set.voters.size)} are`;
}

/** Returns the members to move, earliest maintenance first. In a tie, the leader goes last to minimize elections. */
function candidates(pass: Pass, membership: Membership): { seat: DraftSeat; startMs: number }[] {
  const found = pass.record.seats.flatMap((seat) => {
    const startMs = pass.seen.mesos.maintenance.get(seat.agentId);
    const member = memberOf(membership, seat);
    if (startMs === undefined || member === undefined || member.isLearner || seat.taskEnd !== null) return [];
    if (isSurplus(pass, seat.slot)) return [];
    return [{ seat, startMs, leads: member.id === membership.leaderId ? 1 : 0 }];
  });
  return found.sort((a, b) => a.startMs - b.startMs || a.leads - b.leads);
}
