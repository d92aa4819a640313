import type { Clock } from '../../base/ports.ts';
import type { Gap, Proof } from '../format/documents.ts';
import type { UpkeepStatus } from '../pass/upkeep-status.ts';

export interface ArchiverStatus extends UpkeepStatus {
  /** `away` means that the archive store is unavailable. */
  readonly state: 'starting' | 'following' | 'no-member' | 'away' | 'ended';
  /** The latest revision that is durably stored in the archive. */
  readonly archivedRevision: bigint;
  /** The last revision that was received from a member. */
  readonly seenRevision: bigint;
  /** How long the oldest pending revision has been waiting to be archived, or 0 if none is pending. */
  readonly lagMs: number;
  /** Until when the log's end at the start is known to have been the cluster's revision, once that has been read. */
  readonly resumedAtMs: number | null;
  /** The size of the revisions that are buffered in memory. */
  readonly waitingBytes: number;
  /** The size of the revisions that are buffered in the on-disk spool. */
  readonly spooledBytes: number;
  /** The last revision in the spool. Absent if the spool is empty. */
  readonly spooledRevision?: bigint | undefined;
  /** The latest log gaps that this archiver has detected. */
  readonly gaps: readonly Gap[];
  readonly lastProof: Proof | null;
  readonly memberUrl: string | null;
  /** A human-readable description of the current problem, or `null` if the archiver is healthy. */
  readonly problem: string | null;
}

type Backlog = Pick<ArchiverStatus, 'waitingBytes' | 'spooledBytes' | 'spooledRevision'>;

/** What waits to be archived. `queue` is `null` until the log is open. */
export function backlogOf(queue: Backlog | null): Backlog {
  const { waitingBytes = 0, spooledBytes = 0, spooledRevision } = queue ?? {};
  return { waitingBytes, spooledBytes, spooledRevision };
}

/**
 * Returns a function that measures the age of the oldest pending revision, even if the wall clock jumps. Call the
 * function periodically with that revision's wall-clock arrival time, or with `null` if no revision is pending.
 */
export function createLagMeter(clock: Clock): (oldestAtMs: number | null) => number {
  /** The last monotonic time at which no revision was waiting to be archived. */
  let idleAtMs = Number.NEGATIVE_INFINITY;
  let oldest: { readonly atMs: number; readonly seenAtMs: number } | null = null;
  return (oldestAtMs) => {
    const nowMs = clock.monotonicMs();
    if (oldestAtMs === null) {
      [idleAtMs, oldest] = [nowMs, null];
      return 0;
    }
    if (oldest?.atMs !== oldestAtMs) oldest = { atMs: oldestAtMs, seenAtMs: nowMs };
    const byWallClock = clock.wallMs() - oldestAtMs;
    return Math.min(nowMs - idleAtMs, Math.max(nowMs - oldest.seenAtMs, byWallClock));
  };
}
