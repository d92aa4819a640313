import { isFollowed } from '../follow/follower-names.ts';
import type { Archive } from '../log/archive.ts';
import type { Ancestry } from './ancestry.ts';
import { readEpochEnds } from './epoch-ends.ts';
import { timeText } from './restore-target.ts';

/* An epoch without a parent inherits nothing, so a reader sees no earlier one unless it looks for it. */

/** Returns the oldest epoch of the ancestry, if the archive may have other histories from before that. */
export function findFreshStart({
  branches: [oldest],
}: Ancestry): { readonly epoch: number; readonly atMs: number } | null {
  if (oldest === undefined) return null;

  const { epoch, parent, createdAtMs } = oldest.epoch.document;
  return epoch > 1 && parent === null ? { epoch, atMs: createdAtMs } : null;
}

export function describeFreshStart(
  archive: Archive,
  { epoch, atMs }: { readonly epoch: number; readonly atMs: number },
): string {
  const how = isFollowed(archive)
    ? 'when etcd was found emptied, restored or replaced'
    : 'with data of its own';
  return `Epoch ${epoch} began at ${timeText(atMs)}, ${how}.`;
}

/** Names the epoch that has the data from before this ancestry. Resolves with `null` if there is none. */
export async function describeEarlierEpoch(
  archive: Archive,
  ancestry: Ancestry,
  signal: AbortSignal,
): Promise<string | null> {
  const start = findFreshStart(ancestry);
  if (start === null) return null;

  // Every etcd begins at revision 1, with no keys.
  const ends = await readEpochEnds(archive, signal);
  const earlier = ends.filter(({ epoch, revision }) => epoch < start.epoch && revision > 1n);
  if (earlier.length === 0) return null;

  // A restore raises the revision. An emptied etcd counts from 1 again, and Kubernetes writes to it at once.
  const last = earlier.reduce((one, other) => (other.revision >= one.revision ? other : one));
  const setBack = earlier.findLast(({ epoch }) => epoch > last.epoch);
  const remark =
    setBack === undefined
      ? ''
      : ` It reached revision ${last.revision}. Epoch ${setBack.epoch} started lower again, and ended at revision ${setBack.revision}.`;
  return `${describeFreshStart(archive, start)} For the data from before, use --epoch ${last.epoch}.${remark}`;
}

/** Names the ancestor that has this revision, if a restore or a recovery has discarded it. */
export function describeDiscarded({ branches }: Ancestry, revision: bigint | null): string | null {
  const branch = branches.findLast(
    ({ limit, end }) => revision !== null && end !== null && limit < revision && revision <= end.lastRevision,
  );
  if (branch === undefined) return null;

  const { epoch } = branch.epoch.document;
  return `The writes of epoch ${epoch} after revision ${branch.limit} were discarded. For those, use --epoch ${epoch}.`;
}
