import { compareUint64, highestUint64 } from '../../protocol/identifiers.ts';
import type { Membership } from '../members/membership.ts';
import { order, type Pass } from '../pass.ts';

/** Compacts revisions older than the retention period, but never past the last archived revision. */
export function compactExpired(pass: Pass, membership: Membership): void {
  const { archive, expiredRevision } = pass.seen;
  // Skip periodic compaction while a defragmentation or an alarm is being handled.
  if (expiredRevision === null || pass.record.space !== null) return;
  const bounds = [expiredRevision, archive?.archivedRevision ?? expiredRevision].toSorted(compareUint64);
  const target = bounds[0] ?? '0';
  const { revision } = membership.contact.probe;
  // Do not compact beyond the current revision. A target computed before a restore can exceed that revision.
  if (target === '0' || compareUint64(target, revision) > 0) return;
  // Each compaction reads the whole database. While the archive catches up, wait until one can go at least half the way.
  if (2n * BigInt(target) < BigInt(compactedOf(membership)) + BigInt(expiredRevision)) return;
  compactTo(pass, membership, target, 'compacting revisions older than --auto-compaction-retention');
}

/** Orders one member to compact the cluster up to `revision`. Returns `true` once the compaction is complete. */
export function compactTo(pass: Pass, membership: Membership, revision: string, reason: string): boolean {
  const { set, witnesses, contact, leaderId } = membership;
  if (compareUint64(compactedOf(membership), revision) >= 0) return true;
  // Prefer a follower, because the leader is busier. Choose the same follower in every pass, because only that
  // follower's supervisor knows when the compaction has finished.
  const chosen =
    witnesses.find(
      ({ probe }) =>
        set.voters.has(probe.memberId) && set.healthy.has(probe.memberId) && probe.memberId !== leaderId,
    ) ?? contact;
  order(pass, chosen.seat, { kind: 'compact', args: { revision } }, reason);
  return false;
}

function compactedOf({ witnesses }: Membership): string {
  return highestUint64(witnesses.map(({ status }) => status.space.compacted ?? '0'));
}
