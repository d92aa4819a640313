import { compareUint64, highestUint64 } from '../../protocol/identifiers.ts';
import { verdictOf } from '../members/comparison.ts';
import type { Membership } from '../members/membership.ts';
import { order, type Pass } from '../pass.ts';
import { isLarge, usagesOf } from './usage.ts';

/** How long a compaction that the quota calls for waits for the archiver. After that, serving wins (rule H5). */
export const ARCHIVE_MS_MAX = 10_000;

/** Returns `revision`, or the last one that the archive or the spool holds if that is lower. */
export function heldRevisionOf({ seen: { archive } }: Pass, revision: string): string {
  if (archive === null) return revision;
  // Rule F11: the archive has yet to catch up, and may belong to another writer by now.
  if (archive.isUnlocked === true) return '0';

  const held = highestUint64([archive.archivedRevision, archive.spooledRevision ?? '0']);
  return compareUint64(held, revision) < 0 ? held : revision;
}

/** Compacts revisions older than the retention period. Those that are not archived are kept while the quota allows. */
export function compactExpired(pass: Pass, membership: Membership): void {
  const { archive, expiredRevision } = pass.seen;
  const { space, disruption, fencedBy } = pass.record;
  // A defragmentation that only waits must not stop the compaction, because it may wait for days.
  // A compaction would spoil a comparison, and etcd refuses it under the alarm.
  const isComparing =
    space?.doubt !== undefined &&
    (space.doubt.alarms.length > 0 || verdictOf(pass, membership.set.voters) === null);
  const isBusy = space?.relief != null || isComparing || disruption?.kind === 'defragment';
  if (expiredRevision === null || isBusy || fencedBy !== undefined) return;
  const isUrgent = usagesOf(membership).some(isLarge) && (archive?.lagMs ?? 0) >= ARCHIVE_MS_MAX;
  const target = isUrgent ? expiredRevision : heldRevisionOf(pass, expiredRevision);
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
