import { REVISION_BUMP } from '../../protocol/recovery/jobs.ts';
import { describePosition, type Position } from './epoch-ends.ts';

/**
 * Returns a warning if a restored etcd would begin below a revision that the cluster has reached, in whichever epoch.
 * Clients that have seen that revision would take stale data for current.
 */
export function describeLowerRevision(restored: bigint, reached: readonly Position[]): string | null {
  const [highest] = reached.toSorted((one, other) => Number(other.revision - one.revision));
  if (highest === undefined || highest.revision <= restored) return null;

  // The cluster may have gone on after the last revision that is known, so this leaves at least half a bump.
  const bumps = (highest.revision + REVISION_BUMP / 2n) / REVISION_BUMP + 1n;
  return (
    `this data is at revision ${restored}, but the cluster has reached ${describePosition(highest)}. ` +
    `If its clients are to use this data, remove it, and restore again with --raise-by ${bumps * REVISION_BUMP}`
  );
}
