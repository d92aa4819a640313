import type { Role } from './api-tokens.ts';

/** The roles that operators have, from the smallest to the largest. */
const OPERATOR_ROLES = ['read', 'operate', 'destroy'] as const satisfies readonly Role[];
type OperatorRole = (typeof OPERATOR_ROLES)[number];

/** What a command needs: a token with this role, only the `scheduler`, the `archive`, or the `members` themselves. */
export type Need = OperatorRole | 'scheduler' | 'archive' | 'members';

/** The first row that matches counts. */
const NEEDS: readonly (readonly [Need, RegExp])[] = [
  ['members', /^(status|diagnostics) --direct\b/],
  ['operate', /^uninstall --cancel\b/],
  ['destroy', /^(recover|restore .*--into-cluster|recovery discard|uninstall|backup undo)\b/],
  ['destroy', /^tls (issue|readmit|disable)\b/],
  ['read', /^(space|diagnostics)\b/],
  ['scheduler', /^(status|endpoints|debug offers|tls ca|recovery show|drill (run|history|show))\b/],
  ['scheduler', /^(pod|plan|alarm|recovery) list\b|^(pod|plan|update|tls|backup) status\b/],
  ['scheduler', /^(pod info|plan show)\b/],
  ['operate', /^((pod|plan|update|tls|leader|alarm) \w+|scale|defragment|backup now|drill abort)\b/],
  ['archive', /^(backup (?!copy)\w+|restore)\b/],
];

/** @param command the words after `etcd-mesos`, such as `pod resume etcd-1` */
export function needOf(command: string): Need | null {
  return NEEDS.find(([, pattern]) => pattern.test(command))?.[0] ?? null;
}

/**
 * Returns what advice says in place of a token file, if the command needs more than the reader's role.
 * @param role `none` if the reader has no valid token
 */
export function tokenPlaceholder(command: string, role: string): string | null {
  const need = needOf(command);
  const rank = (name: string | null): number => (OPERATOR_ROLES as readonly unknown[]).indexOf(name);
  return rank(need) > rank(role) ? `FILE_WITH_${need?.toUpperCase()}_TOKEN` : null;
}
