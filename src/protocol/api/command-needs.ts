import { type Access, RESTRICTED_ROUTES, ROLES_FOR, USUAL_ACCESS } from './route-access.ts';

/** What a command needs: this access to the scheduler, the `archive`, or the `members` themselves. */
export type Need = Access | 'archive' | 'members';

const { GET, POST } = USUAL_ACCESS;
/** The first row that matches counts. */
const NEEDS: readonly (readonly [Need, RegExp | null])[] = [
  ['members', /^(status|diagnostics) --direct\b/],
  ...Object.values(RESTRICTED_ROUTES).map(({ access, command }) => [access, command] as const),
  [GET, /^(status|endpoints|debug offers|tls ca|recovery show|drill (run|history|show))\b/],
  [
    GET,
    /^((member|pod) (list|status|info)|(plan|alarm|recovery) list|(plan|update|tls|backup) status|plan show)\b/,
  ],
  [
    POST,
    /^((member|pod|plan|update|tls|leader|alarm|move-in) \w+|scale|defragment|backup now|drill abort|uninstall)\b/,
  ],
  ['archive', /^(backup (?!copy|follow)\w+|restore)\b/],
];

/** @param command the words after `etcd-mesos`, such as `member resume etcd-1` */
export function needOf(command: string): Need | null {
  return NEEDS.find(([, pattern]) => pattern?.test(command))?.[0] ?? null;
}

/**
 * Returns what advice says in place of a token file, if the command needs more than the reader's role.
 * @param role `none` if the reader has no valid token
 */
export function tokenPlaceholder(command: string, role: string): string | null {
  const need = needOf(command);
  if (need === null || need === 'status' || need === 'archive' || need === 'members') return null;
  const roles = ROLES_FOR[need];
  return roles.some((one) => one === role) ? null : `FILE_WITH_${roles[0].toUpperCase()}_TOKEN`;
}
