import type { RestorePlan } from './restore-plan.ts';
import type { RestoreTarget } from './restore-target.ts';

/**
 * A time after the archive's last write means that write only if the cluster has made no other. Returns the reason why
 * it may have, or `null`.
 * @param knownRevision the highest revision that the cluster has reached in the plan's epoch
 */
export function whyBeyondArchive(
  target: RestoreTarget,
  { ancestry, revision, atMs }: RestorePlan,
  knownRevision: bigint,
): string | null {
  if (target.kind !== 'time' || target.atMs === atMs || revision < ancestry.head || revision >= knownRevision)
    return null;
  return (
    `that time lies in a gap: the archive ends at revision ${revision}, but the cluster reached revision ${knownRevision}, ` +
    `perhaps before that time. Try again once the archive has caught up, or pass --to ${revision}`
  );
}
