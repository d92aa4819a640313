import type { Finding } from '../../assessment/problems.ts';
import { option, sentences } from '../../base/message.ts';
import { OWN_USER, SHARED_USER } from '../../protocol/member-user.ts';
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
