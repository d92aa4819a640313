import { compareUint64 } from '../../protocol/identifiers.ts';
import { isSurplus, order, type Pass } from '../pass.ts';
import type { Membership, Witness } from './membership.ts';

/**
 * Picks the most up-to-date healthy voter as the next leader, so that stopping the current leader does not force an
 * election. Returns `undefined` if `memberId` is not the leader or there is no candidate.
 */
export function nextLeaderOf(pass: Pass, membership: Membership, memberId: string): string | undefined {
  const { healthy } = membership.set;
  const leads = membership.leaderId === memberId && membership.contact.probe.memberId === memberId;
  if (!leads || !healthy.has(memberId)) return undefined;
  return candidatesOf(pass, membership).find((id) => id !== memberId);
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

/** Orders the leader to transfer leadership. Callers repeat the order until the transfer succeeds. */
export function handOver(pass: Pass, membership: Membership, heir: string, reason: string): void {
  order(pass, membership.contact.seat, { kind: 'move-leader', args: { memberId: heir } }, reason);
}
