import { compareUint64 } from '../../protocol/identifiers.ts';
import { isSurplus, order, type Pass, viewOf } from '../pass.ts';
import type { Membership, Witness } from './membership.ts';
import { seatOfMember } from './membership.ts';

/** How long a leader that the others still name is waited for, if its supervisor or its etcd does not respond. */
const SILENT_LEADER_MS = 30_000;

/**
 * Moves the leadership to the most up-to-date healthy voter, so that stopping the member does not force an election.
 * Returns `null` if the member may be stopped now.
 */
export function stepDown(
  pass: Pass,
  membership: Membership,
  memberId: string,
  reason: string,
): 'ordered' | 'awaited' | null {
  const heir = candidatesOf(pass, membership).find((id) => id !== memberId);
  if (membership.leaderId !== memberId || heir === undefined) return null;
  const isHealthy = membership.set.healthy.has(memberId);
  if (isHealthy && handOver(pass, membership, heir, reason)) return 'ordered';
  const seat = seatOfMember(pass, membership, memberId);
  const view = seat && viewOf(pass, seat);
  const isFaulty = !isHealthy && membership.witnesses.some((one) => one.seat === seat);
  if (view === undefined || seat?.taskEnd !== null || isFaulty) return null;
  return Math.max(view.failingMs, view.notServingMs) < SILENT_LEADER_MS ? 'awaited' : null;
}

/** Returns the healthy voters, most up-to-date first. Voters that are about to be removed come last. */
export function candidatesOf(pass: Pass, { set, witnesses }: Membership): string[] {
  const stays = ({ seat }: Witness): number => (seat.lost === null && !isSurplus(pass, seat.slot) ? 0 : 1);
  return witnesses
    .filter(({ probe }) => set.voters.has(probe.memberId) && set.healthy.has(probe.memberId))
    .toSorted(
      (one, other) =>
        stays(one) - stays(other) ||
        compareUint64(other.probe.raftIndex, one.probe.raftIndex) ||
        (one.probe.memberId < other.probe.memberId ? -1 : 1),
    )
    .map(({ probe }) => probe.memberId);
}

/**
 * Orders the leader to transfer leadership. Callers repeat the order until the transfer succeeds.
 * Returns `false`, and orders nothing, while the leader's status or its last read is late.
 */
export function handOver(pass: Pass, membership: Membership, heir: string, reason: string): boolean {
  const { contact, leaderId } = membership;
  if (contact.probe.memberId !== leaderId) return false;
  order(pass, contact.seat, { kind: 'move-leader', args: { memberId: heir } }, reason);
  return true;
}
