import type { Message } from '../base/message.ts';

/** All quorum arithmetic belongs in this file. */

/** Returns the smallest number of voters that form a majority. */
export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

export interface VoterSet {
  readonly voters: ReadonlySet<string>;
  /** The IDs of the healthy members. Learners may be included, but do not count towards the quorum. */
  readonly healthy: ReadonlySet<string>;
}

/** The reason why a change is not allowed, or `null` if the change is safe. */
export type Objection = Message | null;

export function hasQuorum(set: VoterSet): boolean {
  return healthyVoters(set) >= quorumOf(set.voters.size);
}

export function isEveryVoterHealthy({ voters, healthy }: VoterSet): boolean {
  return [...voters].every((id) => healthy.has(id));
}

/**
 * Checks that the cluster has a quorum both before and after a voter's removal (invariant S1). A learner can always be
 * removed.
 */
export function objectionToRemoval(set: VoterSet, memberId: string): Objection {
  if (!set.voters.has(memberId)) return null;
  const voters = new Set([...set.voters].filter((id) => id !== memberId));
  return objectionToChange(set, { voters, healthy: set.healthy });
}

/**
 * Checks that the cluster has a quorum both before and after a learner's promotion (invariant S1). Assumes that the
 * learner is healthy.
 */
export function objectionToPromotion(set: VoterSet, memberId: string): Objection {
  return objectionToChange(set, {
    voters: new Set([...set.voters, memberId]),
    healthy: new Set([...set.healthy, memberId]),
  });
}

/** Checks that the cluster keeps its quorum while this voter is temporarily stopped (invariant S9). */
export function objectionToStoppingVoter(set: VoterSet, memberId: string): Objection {
  const others = { voters: set.voters, healthy: new Set([...set.healthy].filter((id) => id !== memberId)) };
  if (!set.voters.has(memberId) || hasQuorum(others)) return null;
  return (
    `only ${healthyVoters(others)} of ${set.voters.size} voters would be healthy without this member, ` +
    `but a quorum needs ${quorumOf(set.voters.size)}`
  );
}

function objectionToChange(before: VoterSet, after: VoterSet): Objection {
  if (after.voters.size === 0) return 'no voter would be left';
  if (!hasQuorum(before)) {
    return `only ${healthyVoters(before)} of ${before.voters.size} voters are healthy, but a quorum needs ${quorumOf(before.voters.size)}`;
  }
  if (!hasQuorum(after)) {
    return `only ${healthyVoters(after)} of ${after.voters.size} voters would be healthy, but a quorum needs ${quorumOf(after.voters.size)}`;
  }
  return null;
}

function healthyVoters(set: VoterSet): number {
  return [...set.voters].filter((id) => set.healthy.has(id)).length;
}
