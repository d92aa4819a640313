import {
  addResources,
  allocateTo,
  containsResources,
  type Resources,
  reservationRole,
  scalarMilli,
  subtractResources,
} from '../../resources/resources.ts';

/** A recipient of offers: a framework together with one of its roles. */
export interface Recipient {
  readonly frameworkId: string;
  readonly role: string;
  /** The resources that the framework is using or has been offered in this role, across all agents. */
  readonly allocated: Resources;
  /** Whether the framework's current offer filters exclude the given resources on the given agent. */
  refuses(agentId: string, resources: Resources): boolean;
}

export interface Supply {
  readonly agentId: string;
  /** The agent's resources that are neither used nor offered. */
  readonly available: Resources;
}

export interface Allocation {
  readonly frameworkId: string;
  readonly role: string;
  readonly agentId: string;
  readonly resources: Resources;
}

/** The minimum offer size. Matches Mesos's default `min_allocatable_resources` of `cpus:0.01|mem:32`. */
const CPUS_MILLI_MIN = 10;
const MEM_MILLI_MIN = 32_000;

/**
 * Allocates each agent's free resources using dominant resource fairness (DRF). Roles are sorted by dominant share, and
 * so are the frameworks within each role. Reserved resources are offered only to their role. As in Mesos, the
 * frameworks take turns. Each is offered everything that is left on the agent and usable by the framework's role.
 */
export function allocate(
  supplies: readonly Supply[],
  recipients: readonly Recipient[],
  cluster: Resources,
): readonly Allocation[] {
  const allocations: Allocation[] = [];
  const allocated = new Map(recipients.map((recipient) => [recipient, recipient.allocated]));
  for (const supply of supplies) {
    let free = supply.available;
    for (const recipient of byShare(allocated, cluster)) {
      const offered = offerable(free, recipient.role);
      if (!isWorthwhile(offered) || recipient.refuses(supply.agentId, offered)) continue;
      free = subtractResources(free, offered);
      const resources = allocateTo(offered, recipient.role);
      allocated.set(recipient, addResources(allocated.get(recipient) ?? [], resources));
      const { frameworkId, role } = recipient;
      allocations.push({ frameworkId, role, agentId: supply.agentId, resources });
    }
  }
  return allocations;
}

/** Whether a decline filter blocks the offer. A filter applies only if it includes all of the offered resources. */
export function isRefused(
  filters: readonly { readonly resources: Resources }[],
  offered: Resources,
): boolean {
  return filters.some(({ resources }) => containsResources(resources, offered));
}

/**
 * Returns the resources that the role can use, in Mesos's order: unreserved ranges, then reserved resources, then
 * unreserved scalars.
 */
function offerable(free: Resources, role: string): Resources {
  const unreserved = free.filter((resource) => reservationRole(resource) === null);
  return [
    ...unreserved.filter(({ type }) => type !== 'SCALAR'),
    ...free.filter((resource) => isReservedFor(reservationRole(resource), role)),
    ...unreserved.filter(({ type }) => type === 'SCALAR'),
  ];
}

/** Child roles can use a parent role's reservations. For example, `eng/web` can use resources reserved for `eng`. */
function isReservedFor(reserved: string | null, role: string): boolean {
  return reserved !== null && (reserved === role || role.startsWith(`${reserved}/`));
}

function isWorthwhile(resources: Resources): boolean {
  return scalarMilli(resources, 'cpus') >= CPUS_MILLI_MIN || scalarMilli(resources, 'mem') >= MEM_MILLI_MIN;
}

/** Sorts the recipients by dominant share, smallest first. */
function byShare(allocated: ReadonlyMap<Recipient, Resources>, cluster: Resources): readonly Recipient[] {
  const byRole = new Map<string, Resources>();
  for (const [{ role }, resources] of allocated) {
    byRole.set(role, addResources(byRole.get(role) ?? [], resources));
  }
  const roleShare = new Map(
    [...byRole].map(([role, resources]) => [role, dominantShare(resources, cluster)]),
  );
  return [...allocated]
    .map(([recipient, resources]) => ({
      recipient,
      role: roleShare.get(recipient.role) ?? 0,
      own: dominantShare(resources, cluster),
    }))
    .sort(
      (left, right) =>
        left.role - right.role ||
        compareText(left.recipient.role, right.recipient.role) ||
        left.own - right.own ||
        compareText(left.recipient.frameworkId, right.recipient.frameworkId),
    )
    .map(({ recipient }) => recipient);
}

function dominantShare(resources: Resources, cluster: Resources): number {
  const names = new Set(resources.filter(({ type }) => type === 'SCALAR').map(({ name }) => name));
  return [...names].reduce((share, name) => {
    const all = scalarMilli(cluster, name);
    return all === 0 ? share : Math.max(share, scalarMilli(resources, name) / all);
  }, 0);
}

function compareText(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
