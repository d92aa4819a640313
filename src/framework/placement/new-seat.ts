import type { Resource } from '../../mesos/wire.ts';
import type { OfferRequirement } from '../../protocol/api/offer-report.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { FixedPorts, MemberResources, SchedulerConfig, StorageConfig } from '../config.ts';
import { NAME_SHARE } from '../tasks/name-task.ts';
import type { AgentOffer } from './agent-offers.ts';
import { amountRequirement, isMet, ruleRequirement } from './offer-requirements.ts';
import {
  allocateScalar,
  atLeast,
  largestAmount,
  minusPorts,
  minusScalar,
  type Pool,
  portsResource,
  rounded,
  scalarResource,
} from './resources.ts';
import { PORTS_REQUIREMENT, type PortInput, portRequirements, takePorts } from './seat-ports.ts';

/** Pure functions that allocate a new seat from an agent's offer, or explain why the offer is unsuitable. */

/** The resource requirements of a new seat. */
export interface SeatNeed {
  /** The resources for the member task, excluding the name task. */
  readonly resources: MemberResources;
  readonly storage: StorageConfig;
  readonly ports: FixedPorts;
  /** If set, only agents that offer resources reserved for this role are considered. */
  readonly preReservedRole: string | null;
}

export function needOf({ spec, storage, ports, framework }: SchedulerConfig): SeatNeed {
  return { resources: spec.resources, storage, ports, preReservedRole: framework.preReservedRole };
}

/** The part of an offered resource that a new seat will use. */
export interface Piece {
  /** The task that uses the resource. */
  readonly task: 'member' | 'name';
  /** The volume to create on the resource, if any. */
  readonly volume: 'data' | 'wal' | null;
  readonly resource: Resource;
}

export interface Placement {
  readonly offer: AgentOffer;
  readonly ports: Seat['ports'];
  readonly pieces: readonly Piece[];
  /** The remainder of the offer after this seat is allocated. */
  readonly rest: AgentOffer;
}

export interface AllocationInput extends PortInput {
  readonly need: SeatNeed;
  readonly role: string;
}

/** The total cpus and memory of a seat. With persistent storage, this includes the name task's resources. */
export function reservedShare({ resources, storage }: Pick<SeatNeed, 'resources' | 'storage'>): {
  readonly cpus: number;
  readonly memMb: number;
} {
  const { cpus, memMb } = resources;
  if (storage.kind === 'sandbox') return { cpus, memMb };
  return { cpus: rounded(cpus + NAME_SHARE.cpus), memMb: memMb + NAME_SHARE.memMb };
}

/** Compares a seat's requirements with the agent's offered resources. */
export function requirementsOf(offer: AgentOffer, input: AllocationInput): readonly OfferRequirement[] {
  const { need } = input;
  const share = reservedShare(need);
  return [
    amountRequirement('cpus', { needed: share.cpus, offered: largestAmount(offer.pools, 'cpus') }),
    amountRequirement('mem', { needed: share.memMb, offered: largestAmount(offer.pools, 'mem'), unit: 'MB' }),
    ...diskRequirements(offer, need),
    ...portRequirements(offer, input),
    ...preReservation(offer, need),
  ];
}

/** How many seats would fit in the offer, as limited by its scarcest resource. */
export function roomOf(requirements: readonly OfferRequirement[]): number {
  const ratios = requirements.map(({ requirement, needed, offered }) =>
    requirement === PORTS_REQUIREMENT || typeof needed === 'string' || typeof offered === 'string'
      ? Number.POSITIVE_INFINITY
      : offered / needed,
  );
  return Math.min(...ratios);
}

function preReservation(offer: AgentOffer, { preReservedRole }: SeatNeed): readonly OfferRequirement[] {
  if (preReservedRole === null) return [];
  const held = [...offer.pools, ...offer.mounts].some(({ reservations }) =>
    reservations.some(({ role }) => role === preReservedRole),
  );
  const needed = `resources reserved for role ${preReservedRole}`;
  return [ruleRequirement('reservation', { ok: held, needed, offered: held ? needed : 'nothing' })];
}

/** Allocates a seat from the offer. Returns `null` if the offer has insufficient resources. */
export function allocateSeat(offer: AgentOffer, input: AllocationInput): Placement | null {
  const { need, role } = input;
  const taken = takePorts(offer, input);
  const disks = cutDisks(offer, need, role);
  if (taken === null || disks === null) return null;
  let { pools } = disks;
  const pieces: Piece[] = [];
  const share = reservedShare(need);
  for (const [name, amount, total] of [
    ['cpus', need.resources.cpus, share.cpus],
    ['mem', need.resources.memMb, share.memMb],
  ] as const) {
    // The member task and the name task must share one reservation, so allocate both from the same resource pool.
    const source = pools.find((pool) => atLeast(pool[name], total));
    if (source === undefined) return null;
    const piece = (task: Piece['task'], value: number): Piece => ({
      task,
      volume: null,
      resource: scalarResource(name, value, role, source.reservations),
    });
    pools = pools.map((pool) => (pool === source ? minusScalar(pool, name, total) : pool));
    pieces.push(piece('member', amount));
    if (total > amount) pieces.push(piece('name', rounded(total - amount)));
  }
  pieces.push(...disks.pieces);
  for (const [{ reservations }, ports] of taken.byPool) {
    pools = pools.map((pool) => (pool.reservations === reservations ? minusPorts(pool, ports) : pool));
    pieces.push({ task: 'member', volume: null, resource: portsResource(ports, role, reservations) });
  }
  return { offer, ports: taken.ports, pieces, rest: { ...offer, pools, mounts: disks.mounts } };
}

interface DiskNeed {
  readonly volume: 'data' | 'wal';
  readonly diskMb: number;
  readonly type: StorageConfig['diskType'];
}

function disksOf({ resources, storage }: SeatNeed): readonly DiskNeed[] {
  const { diskType, wal } = storage;
  return [
    { volume: 'data', diskMb: resources.diskMb, type: diskType },
    ...(wal === null ? [] : [{ volume: 'wal', diskMb: wal.diskMb, type: wal.diskType } as const]),
  ];
}

/** Allocates the seat's disks. Mesos cannot split a MOUNT disk, so the smallest sufficient disk is chosen. */
function cutDisks(
  offer: AgentOffer,
  need: SeatNeed,
  role: string,
): { pieces: readonly Piece[]; pools: readonly Pool[]; mounts: AgentOffer['mounts'] } | null {
  let { pools, mounts } = offer;
  const pieces: Piece[] = [];
  const isVolume = need.storage.kind === 'persistent';
  // Allocate the smaller of the data and WAL volumes first, leaving the larger disks for the larger volume.
  for (const disk of disksOf(need).toSorted((a, b) => a.diskMb - b.diskMb)) {
    const volume = isVolume ? disk.volume : null;
    if (disk.type === 'mount') {
      const mount = mounts
        .filter(({ sizeMb }) => atLeast(sizeMb, disk.diskMb))
        .toSorted((a, b) => a.sizeMb - b.sizeMb)[0];
      if (mount === undefined) return null;
      mounts = mounts.filter((other) => other !== mount);
      pieces.push({ task: 'member', volume, resource: mount.resource });
      continue;
    }
    const cut = allocateScalar(pools, 'disk', disk.diskMb, role);
    if (cut === null) return null;
    pools = cut.pools;
    pieces.push({ task: 'member', volume, resource: cut.resource });
  }
  return { pieces, pools, mounts };
}

function diskRequirements(offer: AgentOffer, need: SeatNeed): readonly OfferRequirement[] {
  const largestMountMb = Math.max(0, ...offer.mounts.map(({ sizeMb }) => sizeMb));
  const amounts = disksOf(need).map(({ volume, type, diskMb }) => {
    const what = volume === 'data' ? 'disk' : 'log disk';
    const [name, offered] =
      type === 'mount' ? [`MOUNT ${what}`, largestMountMb] : [what, largestAmount(offer.pools, 'disk')];
    return amountRequirement(name, { needed: diskMb, offered, unit: 'MB' });
  });
  if (amounts.length === 1 || !isMet(amounts) || cutDisks(offer, need, '') !== null) return amounts;
  const both = { ok: false, needed: 'room for both volumes', offered: 'room for only one' };
  return [...amounts, ruleRequirement('disk and log disk', both)];
}
