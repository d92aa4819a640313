import type { MemberState } from '../../reconcile/decision.ts';

/** Returns the healthy voters, with the leader last. If no voter is healthy, returns all voters that respond. */
export function votersToRead(members: readonly MemberState[]): readonly MemberState[] {
  const voters = members.filter(({ role, status }) => role === 'voter' && status?.probe != null);
  const healthy = voters.filter((voter) => voter.healthy);
  return (healthy.length > 0 ? healthy : voters).toSorted((one, other) => leads(one) - leads(other));
}

function leads({ status }: MemberState): number {
  const probe = status?.probe ?? null;
  return Number(probe !== null && probe.leaderId === probe.memberId);
}
