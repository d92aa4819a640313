import { peerUrlOf } from '../../protocol/launch.ts';
import type { Membership } from '../members/membership.ts';
import { type DraftSeat, freshStatus, order, type Pass } from '../pass.ts';
import { isDelivered } from '../tls/certificates.ts';
import { hasSetup, wronglyListed } from '../tls/setups.ts';

/**
 * Takes the next step towards an etcd that runs with the seat's setup. The member keeps serving between the steps.
 * `keepMembersRunning` starts etcd again.
 */
export function applySetup(pass: Pass, membership: Membership | null, seat: DraftSeat, reason: string): void {
  const memberId = wronglyListed(membership, seat);
  if (!isDelivered(pass, seat)) return;
  if (membership !== null && memberId !== undefined) {
    if (pass.record.intent !== null) return;
    const args = { memberId, peerUrl: peerUrlOf(seat), voters: [...membership.set.voters].sort() };
    const capable = [membership.contact.seat, seat].find((one) => freshStatus(pass, one)?.tls !== undefined);
    if (capable !== undefined) order(pass, capable, { kind: 'member-update', args }, reason);
  } else if (freshStatus(pass, seat)?.phase === 'running' && !hasSetup(pass, seat)) {
    order(pass, seat, { kind: 'stop', args: { graceMs: pass.spec.killGraceMs } }, reason);
  }
}
