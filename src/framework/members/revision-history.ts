import type { Clock } from '../../base/ports.ts';
import { compareUint64 } from '../../protocol/identifiers.ts';
import type { MemberView } from '../../reconcile/observation.ts';

/** Samples the cluster's revision over time, because etcd does not store timestamps for revisions. */
export interface RevisionHistory {
  /**
   * @param members the members and their latest statuses.
   * @returns the newest revision known to be older than the retention period, or `null` if there is no such revision.
   */
  expiredRevision(members: ReadonlyMap<string, MemberView>): string | null;
}

interface Mark {
  readonly revision: string;
  readonly atMs: number;
}

/** The number of samples per retention period. With 10 samples, revisions expire at most 10% late. */
const MARKS = 10;

/**
 * Tracks the age of revisions in memory. After a scheduler restart, the retention period therefore starts over.
 * @param retentionMs the retention period, or 0 if revisions never expire.
 */
export function createRevisionHistory(clock: Clock, retentionMs: number): RevisionHistory {
  /** The revision samples, oldest first. */
  let marks: readonly Mark[] = [];

  const note = (mark: Mark): void => {
    const newest = marks.at(-1);
    // Discard the samples if the revision went backwards, which happens after a restore.
    if (newest !== undefined && compareUint64(mark.revision, newest.revision) < 0) marks = [mark];
    else if (newest === undefined || mark.atMs - newest.atMs >= retentionMs / MARKS) marks = [...marks, mark];
  };

  return {
    expiredRevision(members) {
      if (retentionMs === 0) return null;
      const nowMs = clock.monotonicMs();
      const revision = newestRevision(members);
      if (revision !== null) note({ revision, atMs: nowMs });
      const newestExpired = marks.findLastIndex(({ atMs }) => nowMs - atMs >= retentionMs);
      marks = marks.slice(Math.max(0, newestExpired));
      return newestExpired === -1 ? null : (marks[0]?.revision ?? null);
    },
  };
}

function newestRevision(members: ReadonlyMap<string, MemberView>): string | null {
  const revisions = [...members.values()].flatMap(({ status, failingMs }) =>
    status === null || status.probe === null || failingMs > 0 ? [] : [status.probe.revision],
  );
  return revisions.toSorted(compareUint64).at(-1) ?? null;
}
