import { laterOf } from '../../backup/backend/revision-key.ts';
import type { Ancestry } from '../../backup/restore/ancestry.ts';

/* A recovery or a restore skips a billion revisions, so a distance counts only those that the log has. */

/** Returns the revision that the last `count` revisions of the log follow, or 1 if it has fewer. */
export function findStartOfEnd({ runs }: Ancestry, count: bigint): bigint {
  let left = count;
  for (const { after, last } of runs.toReversed()) {
    if (last - after >= left) return last - left;
    left -= last - after;
  }
  return 1n;
}

/** Returns the last of the `count` revisions of the log that follow `from`, or the head if it has fewer. */
export function findRevisionAfter({ runs, head }: Ancestry, from: bigint, count: bigint): bigint {
  let left = count;
  for (const run of runs.filter(({ last }) => last > from)) {
    const after = laterOf(run.after, from);
    if (run.last - after >= left) return after + left;
    left -= run.last - after;
  }
  return head;
}
