import type { ReservationInfo, Resource } from '../../../mesos/wire.ts';

/** Returns Mesos's error message if the resource is invalid, otherwise `null`. */
export function resourceProblem(resource: Resource): string | null {
  if (resource.name === '') return 'Empty resource name';
  return valueProblem(resource) ?? reservationProblem(resource.reservations ?? []) ?? diskProblem(resource);
}

/** Returns the error message for the first invalid resource, or `null` if all resources are valid. */
export function resourcesProblem(resources: readonly Resource[]): string | null {
  return resources.map(resourceProblem).find((problem) => problem !== null) ?? null;
}

function valueProblem({ name, type, scalar, ranges }: Resource): string | null {
  if (type === 'SCALAR') {
    const value = scalar?.value;
    if (value === undefined) return `Invalid scalar resource ${name}: no value`;
    return Number.isFinite(value) && value >= 0 ? null : `Invalid scalar resource ${name}: value < 0`;
  }
  if (ranges === undefined) return `Invalid ranges resource ${name}: no ranges`;
  const isValid = ranges.range.every(({ begin, end }) => isIndex(begin) && isIndex(end) && begin <= end);
  return isValid ? null : `Invalid ranges resource ${name}: begin > end`;
}

function isIndex(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

/**
 * Validates nested reservations. Each refinement must be dynamic, and its role must be a sub-role of the previous
 * reservation's role.
 */
function reservationProblem(reservations: readonly ReservationInfo[]): string | null {
  for (const [at, { type, role }] of reservations.entries()) {
    if (role === '*') return 'Invalid reservation: role "*" cannot be reserved';
    const parent = reservations[at - 1];
    if (parent === undefined) continue;
    if (type === 'STATIC') return 'Invalid refined reservation: A refined reservation cannot be STATIC';
    if (!role.startsWith(`${parent.role}/`)) {
      return `Invalid refined reservation: role '${role}' is not a refinement of '${parent.role}'`;
    }
  }
  return null;
}

function diskProblem({ name, disk }: Resource): string | null {
  if (disk === undefined) return null;
  if (name !== 'disk') return `DiskInfo should not be set for ${name} resource`;
  const { persistence, volume, source } = disk;
  if (persistence === undefined) {
    if (volume !== undefined) return 'Invalid DiskInfo: Non-persistent volume not supported';
    return source === undefined ? 'Invalid DiskInfo: DiskInfo is set but empty' : null;
  }
  if (volume === undefined) return "Expecting 'volume' to be set for persistent volume";
  if (volume.host_path !== undefined) return "Expecting 'host_path' to be unset for persistent volume";
  return null;
}
