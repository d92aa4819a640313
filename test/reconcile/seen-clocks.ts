import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { MemberView, Observation } from '../../src/reconcile/observation.ts';

/** What a scheduler knows of the time, if its members' clocks are ahead by these amounts. */
export function seenWithClocks(
  wallMs: number,
  ...aheadMs: readonly number[]
): Pick<Observation, 'wallMs' | 'members'> {
  const members = aheadMs.map((byMs, at): [string, MemberView] => [
    `seat-${at}`,
    { status: { wallMs: wallMs + byMs } as MemberStatus, ageMs: 0, failingMs: 0, notServingMs: 0 },
  ]);
  return { wallMs, members: new Map(members) };
}
