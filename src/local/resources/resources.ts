import type { DiskInfo, Range, ReservationInfo, Resource } from '../../mesos/wire.ts';

/**
 * Arithmetic on resource lists, modelled on Mesos's `Resources` class. Scalars are rounded to three decimal places. Two
 * resources are merged only if their name, type, allocation, reservations and disk all match. Persistent volumes and
 * MOUNT disks cannot be split. No function modifies its arguments.
 */
export type Resources = readonly Resource[];

/** Adds two resource lists. Keeps the order of `left`, and appends resources that appear only in `right`. */
export function addResources(left: Resources, right: Resources): Resources {
  const sum = [...left];
  for (const resource of right) {
    if (isEmpty(resource)) continue;
    const index = isIndivisible(resource) ? -1 : sum.findIndex((other) => sameKind(other, resource));
    const other = sum[index];
    if (other === undefined) sum.push(resource);
    else sum[index] = combine(other, resource, 'add');
  }
  return sum;
}

/** Subtracts `right` from `left`. Ignores any resources that are not in `left`. */
export function subtractResources(left: Resources, right: Resources): Resources {
  const rest = [...left];
  for (const resource of right) {
    const index = rest.findIndex((other) =>
      isIndivisible(resource) ? sameIndivisible(other, resource) : sameKind(other, resource),
    );
    const other = rest[index];
    if (other === undefined) continue;
    const difference = isIndivisible(resource) ? null : combine(other, resource, 'subtract');
    if (difference === null || isEmpty(difference)) rest.splice(index, 1);
    else rest[index] = difference;
  }
  return rest;
}

export function containsResources(left: Resources, right: Resources): boolean {
  let rest = left;
  for (const resource of right) {
    if (isEmpty(resource)) continue;
    const found = rest.some((other) =>
      isIndivisible(resource)
        ? sameIndivisible(other, resource)
        : sameKind(other, resource) && isEmpty(combine(resource, other, 'subtract')),
    );
    if (!found) return false;
    rest = subtractResources(rest, [resource]);
  }
  return true;
}

/** Merges resources of the same kind and drops empty resources. */
export function mergeResources(resources: Resources): Resources {
  return addResources([], resources);
}

/** Returns the total amount of the named scalar resource, in thousandths of a unit. */
export function scalarMilli(resources: Resources, name: string): number {
  return resources.reduce((sum, resource) => (resource.name === name ? sum + milliOf(resource) : sum), 0);
}

export function allocateTo(resources: Resources, role: string): Resources {
  return resources.map((resource) => ({ ...resource, allocation_info: { role } }));
}

export function withoutAllocation(resources: Resources): Resources {
  return resources.map(({ allocation_info: _, ...resource }) => resource);
}

/** Returns the role that the resource is reserved for, or `null` if the resource is unreserved. */
export function reservationRole(resource: Resource): string | null {
  return resource.reservations?.at(-1)?.role ?? null;
}

/** Returns a copy of the resource with its last reservation removed. */
export function withoutReservation(resource: Resource): Resource {
  const { reservations = [], ...rest } = resource;
  return reservations.length > 1 ? { ...rest, reservations: reservations.slice(0, -1) } : rest;
}

/** Returns the plain disk resource that backs a persistent volume. */
export function withoutVolume(resource: Resource): Resource {
  const { disk, ...rest } = resource;
  return disk?.source === undefined ? rest : { ...rest, disk: { source: disk.source } };
}

function isIndivisible(resource: Resource): boolean {
  return resource.disk?.persistence !== undefined || resource.disk?.source?.type === 'MOUNT';
}

function sameIndivisible(left: Resource, right: Resource): boolean {
  return sameKind(left, right) && milliOf(left) === milliOf(right);
}

function sameKind(left: Resource, right: Resource): boolean {
  return left === right || (left.name === right.name && kindOf(left) === kindOf(right));
}

/** Caches the results of `kindOf`, which is safe because resources are immutable. */
const kinds = new WeakMap<Resource, string>();

function kindOf(resource: Resource): string {
  const known = kinds.get(resource);
  if (known !== undefined) return known;
  const kind = JSON.stringify([
    resource.name,
    resource.type,
    resource.allocation_info?.role ?? null,
    (resource.reservations ?? []).map(reservationKey),
    diskKey(resource.disk),
  ]);
  kinds.set(resource, kind);
  return kind;
}

function reservationKey(reservation: ReservationInfo) {
  const labels = (reservation.labels?.labels ?? []).map(({ key, value }) =>
    JSON.stringify([key, value ?? null]),
  );
  return [reservation.type, reservation.role, reservation.principal ?? null, labels.sort()];
}

function diskKey(disk: DiskInfo | undefined) {
  if (disk === undefined) return null;
  // Leave `volume` out of the key, because that field only describes how a task mounts the disk.
  const { persistence, source } = disk;
  return [persistence?.id ?? null, source === undefined ? null : [source.type, source.mount?.root ?? null]];
}

function combine(left: Resource, right: Resource, how: 'add' | 'subtract'): Resource {
  if (left.type === 'SCALAR') {
    const milli = milliOf(left) + (how === 'add' ? milliOf(right) : -milliOf(right));
    return { ...left, scalar: { value: Math.max(0, milli) / 1000 } };
  }
  const ours = left.ranges?.range ?? [];
  const theirs = right.ranges?.range ?? [];
  return {
    ...left,
    ranges: { range: how === 'add' ? joinRanges([...ours, ...theirs]) : subtractRanges(ours, theirs) },
  };
}

function milliOf(resource: Resource): number {
  return Math.round((resource.scalar?.value ?? 0) * 1000);
}

function isEmpty(resource: Resource): boolean {
  return resource.type === 'SCALAR' ? milliOf(resource) === 0 : resource.ranges?.range.length === 0;
}

/** Sorts the ranges, and merges overlapping or adjacent ranges. */
export function joinRanges(ranges: readonly Range[]): readonly Range[] {
  const joined: Range[] = [];
  for (const range of [...ranges].sort((left, right) => left.begin - right.begin)) {
    const last = joined.at(-1);
    if (last === undefined || range.begin > last.end + 1) joined.push({ begin: range.begin, end: range.end });
    else joined[joined.length - 1] = { begin: last.begin, end: Math.max(last.end, range.end) };
  }
  return joined;
}

function subtractRanges(from: readonly Range[], holes: readonly Range[]): readonly Range[] {
  let rest = joinRanges(from);
  for (const hole of holes) {
    rest = rest.flatMap((range) => {
      if (hole.end < range.begin || hole.begin > range.end) return [range];
      const below = { begin: range.begin, end: hole.begin - 1 };
      const above = { begin: hole.end + 1, end: range.end };
      return [below, above].filter(({ begin, end }) => begin <= end);
    });
  }
  return rest;
}
