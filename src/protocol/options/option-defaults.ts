import { flattenFrameworkName } from '../identifiers.ts';
import { capabilitiesAt } from '../stores/store-kinds.ts';
import type { Declined } from './declined.ts';
import { defaultQuotaBytes } from './disk-and-memory.ts';
import type { GivenOptions, SchedulerOptions } from './options.ts';

/** Has a state directory for each cluster. */
export const STATE_FOLDERS = '/var/lib/etcd-mesos';

/** Fills in the defaults that depend on other options. */
export function withDefaults(given: GivenOptions & Declined): SchedulerOptions {
  const folded = flattenFrameworkName(given.frameworkName ?? 'etcd');
  const stateDir = given.stateDir ?? `${STATE_FOLDERS}/${folded}`;
  return {
    ...(given as SchedulerOptions),
    masterUrls: given.masterUrls ?? [],
    ...roleAndPrincipalOf(given),
    stateDir,
    orderKeyFile: given.orderKeyFile ?? (given.zkState === null ? orderKeyFileIn(stateDir) : null),
    archiveSegmentIntervalMs:
      given.archiveSegmentIntervalMs ?? (capabilitiesAt(given.archive).isBilled ? 1000 : 25),
    walDiskType: given.walDiskType ?? given.diskType ?? 'root',
    quotaBytes:
      given.quotaBytes ??
      defaultQuotaBytes({
        diskMb: given.diskMb ?? 0,
        walDiskMb: given.walDiskMb,
        memMb: given.memMb ?? 0,
      }),
  };
}

/**
 * The default path of the file with the key that signs orders. If the key is kept in ZooKeeper, this file holds a copy.
 */
export function orderKeyFileIn(stateDir: string): string {
  return `${stateDir.replace(/\/+$/, '')}/order-key.pem`;
}

export function roleAndPrincipalOf(
  given: Partial<GivenOptions>,
): Pick<SchedulerOptions, 'role' | 'principal'> {
  const folded = flattenFrameworkName(given.frameworkName ?? 'etcd');
  // A service account needs no default principal, because its credentials specify the principal.
  const principal = given.principal ?? (given.serviceAccount == null ? `${folded}-principal` : null);
  return { role: roleOf(given, folded), principal };
}

function roleOf(given: Partial<GivenOptions>, folded: string): string {
  const role = given.role ?? groupRoleOf(given) ?? `${folded}-role`;
  const parent = given.preReservedRole ?? null;
  return parent === null || role.startsWith(`${parent}/`) ? role : `${parent}/${role}`;
}

/** Generic roles that belong to no Marathon group. `slave_public` is the role of public agents in DC/OS. */
const NO_GROUP: ReadonlySet<string> = new Set(['*', 'slave_public']);

/** Returns the role of the scheduler's Marathon group on DC/OS, or `null` if reservations should not use that role. */
export function groupRoleOf({
  groupRole = null,
  enforceGroupRole,
}: Partial<Pick<GivenOptions, 'groupRole' | 'enforceGroupRole'>>): string | null {
  if (groupRole === null || groupRole === '*') return null;
  return enforceGroupRole === 'true' || !NO_GROUP.has(groupRole) ? groupRole : null;
}
