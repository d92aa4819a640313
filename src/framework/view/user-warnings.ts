import type { Finding } from '../../assessment/problems.ts';
import { option, sentences } from '../../base/message.ts';
import { OWN_USER, SHARED_USER } from '../../protocol/member-user.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { lacksUser } from '../../reconcile/members/failing-launches.ts';
import type { ClusterUsers } from '../adoption/cluster-user.ts';

/**
 * Typing root accepts it (rule D2). The name of the shared user proves no such choice, because the `init` of release
 * 0.10 has written it unasked.
 */
export function userWarningsOf(
  { seats, firstUser, user }: ClusterUsers,
  typed: string | undefined,
): Finding[] {
  const isOpen = (name: string | undefined): boolean =>
    name === SHARED_USER || (name === 'root' && typed !== name);
  const open = seats.map((seat) => seat.user ?? firstUser).find(isOpen);
  if (open === undefined) return [];

  const risk =
    open === SHARED_USER
      ? `members run as ${open}, so every task of that user can take their keys and data`
      : 'members run as root';
  const message = isOpen(user ?? firstUser)
    ? sentences`${risk}; set ${option('--user', OWN_USER)}`
    : `${risk}, until the update has replaced them`;
  return [{ code: 'open-by-default', message }];
}

/** Names the agents that would fail when a member needs them, as long as no member has started there since. */
export function unfitAgentsOf(failedSeats: readonly Seat[], { seats }: ClusterUsers): Finding[] {
  const hasRecovered = (failed: Seat): boolean =>
    seats.some(
      ({ agentId, data, launchedAtMs }) =>
        agentId === failed.agentId && data !== null && launchedAtMs > failed.launchedAtMs,
    );

  return failedSeats.flatMap((failed) => {
    const { hostname, taskEnd } = failed;
    if (taskEnd === null || !lacksUser(taskEnd) || hasRecovered(failed)) return [];

    return { code: 'agent-lacks-user', message: `${hostname} cannot take a member: ${taskEnd.message}` };
  });
}
