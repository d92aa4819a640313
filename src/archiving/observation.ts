import type { ArchiverStatus } from '../backup/archiver/archiver-status.ts';
import type { SpoolerStatus } from '../backup/archiver/spooler.ts';
import type { UpkeepStatus } from '../backup/pass/upkeep-status.ts';
import type { Message } from '../base/message.ts';
import type { PublishedCopy } from '../protocol/api/archive-view.ts';

/** All that is known at one moment. `decide` chooses the writers by it, and `viewOf` makes the status from it. */
export interface Observation {
  readonly lock: Lock;
  readonly cluster: SeenCluster;
  readonly first: SeenFirst;
  /** `null` without `--archive-copy`. */
  readonly second: SeenSecond | null;
  readonly spool: SeenSpool;
}

/** The right to write the first location. */
export type Lock =
  | 'held'
  /** A follower has started while the first location is away (rule F11). */
  | 'absent'
  /** Another writer has fenced this one, or the host stops. */
  | 'lost';

export interface SeenCluster {
  /** Whether the epoch has data to archive. */
  readonly hasData: boolean;
  readonly hasMembers: boolean;
  /** Whether all is known that a spool file needs: the archive, the cluster's ID, and its revision. */
  readonly isIdentified: boolean;
}

/** Why nothing is written to a location. Only an operator can end `refused`. */
export interface Halt {
  readonly state: 'waiting' | 'starting' | 'away' | 'refused';
  readonly problem: Message | null;
}

/** What the chores have found in a location. */
export interface Findings extends Pick<PublishedCopy, 'storage' | 'retention' | 'lastSurvey'> {
  /** Describes another cluster's epoch, and what to do. */
  readonly takeover: Message | null;
}

export interface SeenLocation {
  readonly location: string;
  readonly problem: Message | null;
  /** For how long the cluster has had a revision that the location lacks. */
  readonly lagMs: number;
  readonly findings: Findings;
}

export interface SeenFirst extends SeenLocation {
  readonly state: Halt['state'] | 'following' | 'no-member';
  /** Whether `state` is a halt's, and not the archiver's. */
  readonly isHalted: boolean;
  /** Whether the last refusal may only be a mount that is missing or wrong. */
  readonly isUnmounted: boolean;
  /** For how long it has taken nothing, although the epoch has data. */
  readonly outOfUseMs: number;
  /** Whether it lacks writes from before a follower began to write. */
  readonly isCatchingUp: boolean;
  /** The time for gathering a segment, which is part of any lag. */
  readonly segmentMs: number;
  /** `null` until it has been opened in this epoch. */
  readonly opened: { readonly id: string; readonly format: number } | null;
  /** `null` until the epoch has had an archiver. */
  readonly numbers: ArchiverStatus | null;
}

export type SecondJob =
  | 'none'
  /** From the first location. */
  | 'copy'
  /** From the spool, once no other writer is seen there. */
  | 'append'
  /** From a member. */
  | 'feed';

export interface SeenSecond extends SeenLocation {
  readonly state: Halt['state'] | 'following';
  readonly job: SecondJob;
  /** `false` in the pause after a failure. */
  readonly isRunning: boolean;
  /** Whether the job `append` is done. */
  readonly isAppended: boolean;
  /** Whether the job `feed` has an archiver. */
  readonly isFed: boolean;
  /** The newest revision of this epoch that it restores, or 0 if none is known. */
  readonly revision: bigint;
  readonly tests: UpkeepStatus | undefined;
}

export interface SeenSpool {
  /** Whether an archiver has opened the first location's log, and has not ended. */
  readonly isClaimed: boolean;
  /** Whether the job `fill` runs. */
  readonly isFilling: boolean;
  /** `false` while the epoch has begun in this process, and has no log that a spool could continue. */
  readonly hasLog: boolean;
  /** What that job has spooled. Its oldest revision has waited for `ageMs`. */
  readonly filled: (SpoolerStatus & { readonly ageMs: number }) | null;
  /** Why it has files that are not on their way to the first location. */
  readonly whyKept: string | null;
  readonly isInSandbox: boolean;
}
