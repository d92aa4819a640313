import type { Range, ReservationInfo, Resource } from '../../mesos/wire.ts';

/** The precision of scalar resources. As in Mesos, amounts are rounded to three decimals, so 0.1 + 0.2 equals 0.3. */
const SCALAR_UNIT = 0.001;

export function atLeast(have: number, need: number): boolean {
  return Math.round(have / SCALAR_UNIT) >= Math.round(need / SCALAR_UNIT);
}
/** Rounds to three decimals. */
export function rounded(value: number): number {
  return Math.round(value / SCALAR_UNIT) / 1000;
}

export type ScalarName = 'cpus' | 'mem' | 'disk';

/** A group of resources that are interchangeable because they have the same reservations. Excludes special disks. */
export interface Pool {
  readonly reservations: readonly ReservationInfo[];
  readonly cpus: number;
  readonly mem: number;
  readonly disk: number;
  readonly ports: readonly Range[];
}

/**
 * Returns the resources that a new seat can use, grouped by their reservations. Excludes:
 * - labelled reservations, which already have an owner,
 * - persistent volumes,
 * - MOUNT and other special disks, which Mesos cannot split,
 * - resources from resource providers, which cannot be mixed with the agent's own resources in one operation.
 */
export function poolsOf(resources: readonly Resource[], role: string): readonly Pool[] {
  // Mutate the pools instead of copying them, because a large Mesos cluster sends thousands of offers.
  const pools = new Map<string, MutablePool>();
  for (const resource of resources) {
    const reservations = resource.reservations ?? [];
    if (!isFree(resource, reservations, role)) continue;
    // Skip serialization in the common case of an unreserved resource.
    const key = reservations.length === 0 ? '' : JSON.stringify(reservations);
    const known = pools.get(key);
    const pool = known ?? { reservations, cpus: 0, mem: 0, disk: 0, ports: [] };
    if (known === undefined) pools.set(key, pool);
    fill(pool, resource);
  }
  // Prefer resources that are reserved for this framework's role, because other roles cannot use them.
  return [...pools.values()].sort((a, b) => b.reservations.length - a.reservations.length);
}

function isFree(resource: Resource, reservations: readonly ReservationInfo[], role: string): boolean {
  return resource.disk === undefined && resource.provider_id === undefined && isOpenTo(reservations, role);
}

function isOpenTo(reservations: readonly ReservationInfo[], role: string): boolean {
  const top = reservations.at(-1);
  if (top === undefined) return true;
  // A labelled reservation already has an owner. An unlabelled one can be used by its role and any child role.
  return (top.labels?.labels.length ?? 0) === 0 && (top.role === role || role.startsWith(`${top.role}/`));
}

export interface MountDisk {
  /** The resource exactly as Mesos offered it. */
  readonly resource: Resource;
  readonly reservations: readonly ReservationInfo[];
  readonly sizeMb: number;
}

/** The MOUNT disks that a new seat can use. */
export function mountsOf(resources: readonly Resource[], role: string): readonly MountDisk[] {
  return resources.flatMap((resource) => {
    const { disk, reservations = [], provider_id: provider } = resource;
    if (provider !== undefined || disk?.source?.type !== 'MOUNT' || disk.persistence !== undefined) return [];
    if (!isOpenTo(reservations, role)) return [];
    return [{ resource, reservations, sizeMb: resource.scalar?.value ?? 0 }];
  });
}

type MutablePool = { -readonly [K in keyof Pool]: Pool[K] };

function fill(pool: MutablePool, resource: Resource): void {
  switch (resource.name) {
    case 'cpus':
    case 'mem':
    case 'disk':
      pool[resource.name] = rounded(pool[resource.name] + (resource.scalar?.value ?? 0));
      return;
    case 'ports': {
      const ranges = resource.ranges?.range ?? [];
      pool.ports = normalizeRanges(pool.ports.length === 0 ? ranges : [...pool.ports, ...ranges]);
    }
  }
}

export function minusScalar(pool: Pool, name: ScalarName, amount: number): Pool {
  return { ...pool, [name]: rounded(pool[name] - amount) };
}
export function minusPorts(pool: Pool, ports: readonly number[]): Pool {
  return { ...pool, ports: withoutPorts(pool.ports, ports) };
}

/** Sorts the ranges and merges those that overlap or are adjacent. */
export function normalizeRanges(ranges: readonly Range[]): readonly Range[] {
  if (isNormal(ranges)) return ranges;
  const joined: Range[] = [];
  for (const range of ranges.filter(({ begin, end }) => begin <= end).toSorted((a, b) => a.begin - b.begin)) {
    const last = joined.at(-1);
    if (last !== undefined && range.begin <= last.end + 1) {
      joined[joined.length - 1] = { begin: last.begin, end: Math.max(last.end, range.end) };
    } else {
      joined.push({ begin: range.begin, end: range.end });
    }
  }
  return joined;
}

/** Whether the ranges are already sorted and merged, as they are in Mesos offers. */
function isNormal(ranges: readonly Range[]): boolean {
  let after = Number.NEGATIVE_INFINITY;
  for (const { begin, end } of ranges) {
    if (begin <= after || begin > end) return false;
    after = end + 1;
  }
  return true;
}

function withoutPort(ranges: readonly Range[], port: number): readonly Range[] {
  return ranges.flatMap(({ begin, end }) =>
    port < begin || port > end
      ? [{ begin, end }]
      : [
          ...(port > begin ? [{ begin, end: port - 1 }] : []),
          ...(port < end ? [{ begin: port + 1, end }] : []),
        ],
  );
}

export function rangesOf(ports: readonly number[]): readonly Range[] {
  return normalizeRanges(ports.map((port) => ({ begin: port, end: port })));
}
export function hasPort(ranges: readonly Range[], port: number): boolean {
  return ranges.some(({ begin, end }) => port >= begin && port <= end);
}

/** Removes `ports` from the ranges. The result is sorted and disjoint. */
export function withoutPorts(ranges: readonly Range[], ports: Iterable<number>): readonly Range[] {
  return [...ports].reduce(withoutPort, normalizeRanges(ranges));
}
export function countPorts(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { begin, end }) => sum + end - begin + 1, 0);
}

export function scalarResource(
  name: ScalarName,
  value: number,
  role: string,
  reservations: readonly ReservationInfo[],
): Resource {
  return {
    name,
    type: 'SCALAR',
    scalar: { value: rounded(value) },
    allocation_info: { role },
    ...(reservations.length === 0 ? {} : { reservations }),
  };
}
export function portsResource(
  ports: readonly number[],
  role: string,
  reservations: readonly ReservationInfo[],
): Resource {
  return {
    name: 'ports',
    type: 'RANGES',
    ranges: { range: rangesOf(ports) },
    allocation_info: { role },
    ...(reservations.length === 0 ? {} : { reservations }),
  };
}

/** Returns the largest amount that one {@link Pool} holds. Amounts from different pools cannot be combined. */
export function largestAmount(pools: readonly Pool[], name: ScalarName): number {
  return Math.max(0, ...pools.map((pool) => pool[name]));
}

/** Allocates `amount` from the first pool that has enough. */
export function allocateScalar(
  pools: readonly Pool[],
  name: ScalarName,
  amount: number,
  role: string,
): { resource: Resource; pools: readonly Pool[] } | null {
  const source = pools.find((pool) => atLeast(pool[name], amount));
  if (source === undefined) return null;
  return {
    resource: scalarResource(name, amount, role, source.reservations),
    pools: pools.map((pool) => (pool === source ? minusScalar(pool, name, amount) : pool)),
  };
}

/** Allocates the given ports from the first pool that contains all of them. */
export function allocatePorts(
  pools: readonly Pool[],
  ports: readonly number[],
  role: string,
): { resource: Resource; pools: readonly Pool[] } | null {
  const source = pools.find((pool) => ports.every((port) => hasPort(pool.ports, port)));
  if (source === undefined) return null;
  return {
    resource: portsResource(ports, role, source.reservations),
    pools: pools.map((pool) => (pool === source ? minusPorts(pool, ports) : pool)),
  };
}

export function sumOf(resources: readonly Resource[], name: ScalarName): number {
  return resources.reduce((sum, one) => sum + (one.name === name ? (one.scalar?.value ?? 0) : 0), 0);
}

/** Collects up to `amount` of the named resource, combining several entries if necessary. */
export function upTo(labelled: readonly Resource[], name: ScalarName, amount: number): readonly Resource[] {
  let missing = amount;
  return labelled.flatMap((resource) => {
    if (resource.name !== name || missing <= 0) return [];
    const value = Math.min(missing, resource.scalar?.value ?? 0);
    missing = rounded(missing - value);
    return [{ ...resource, scalar: { value } }];
  });
}
