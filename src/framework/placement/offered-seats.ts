import type { Resource } from '../../mesos/wire.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { OfferedSeat, Stray } from '../../reconcile/observation.ts';
import { type Ownership, ownerOf } from '../mesos/labels.ts';
import { NAME_SHARE } from '../tasks/name-task.ts';
import type { AgentOffer } from './agent-offers.ts';
import { allocatePorts, allocateScalar, atLeast, hasPort, type Pool, sumOf, upTo } from './resources.ts';
import { walVolumeId } from './seat-reservation.ts';

/** Pure functions that find this cluster's seats in Mesos offers and select the resources for their tasks. */

/** Returns the seats from the cluster record that appear in the offers, keyed by seat ID. */
export function offeredSeats(
  offers: readonly AgentOffer[],
  record: ClusterRecord,
  role: string,
): ReadonlyMap<string, OfferedSeat> {
  const offered = new Map<string, OfferedSeat>();
  for (const seat of seatsOf(record)) {
    const holder = offerWithVolumes(offers, seat);
    if (holder !== undefined && holder.agent.host !== seat.host) {
      // Only a supervisor can run there, because the member's peers know only the original address.
      const fits = offeredSeat(holder, seat, role)?.found.complete === true;
      offered.set(seat.id, { volume: true, complete: false, ...(fits && { elsewhere: holder.agent.host }) });
      continue;
    }
    const offer = offers.find((one) => one.agent.id === seat.agentId);
    const isLeaving = record.leaving.some((entry) => entry.seat === seat);
    if (offer === undefined || (!isLeaving && isNameShareAlone(offer, seat))) continue;
    const found = offeredSeat(offer, seat, role);
    if (found !== null) offered.set(seat.id, found.found);
  }
  return offered;
}

/** Finds the offer that has all of the seat's volumes. If a disk was cloned, the one at the seat's address wins. */
export function offerWithVolumes(offers: readonly AgentOffer[], seat: Seat): AgentOffer | undefined {
  const holders = offers.filter(({ resources }) => holdsVolumes(resources, seat));
  return holders.find(({ agent }) => agent.host === seat.host) ?? holders[0];
}

export function holdsVolumes(resources: readonly Resource[], { volumeId, wal }: Seat): boolean {
  const volumes = [volumeId, ...(wal === null ? [] : [wal.volumeId])];
  return volumes.every((id) => resources.some(({ disk }) => disk?.persistence?.id === id));
}

/** Finds offered reservations that are labelled with this framework's name but are not in the cluster record. */
export function straysOf(
  offers: readonly AgentOffer[],
  record: ClusterRecord,
): { readonly ours: readonly Stray[]; readonly foreign: readonly Ownership[] } {
  const known = new Set(seatsOf(record).map((seat) => seat.id));
  const ours = new Map<string, Stray>();
  const foreign = new Map<string, Ownership>();
  for (const offer of offers) {
    for (const resource of offer.resources) {
      const owner = ownerOf(resource);
      if (owner === null || owner.framework !== record.framework.name || known.has(owner.seat)) continue;
      const { seat, slot, epoch } = owner;
      if (owner.cluster !== record.cluster) foreign.set(seat, owner);
      else if (epoch !== record.epoch.number && resource.disk?.persistence !== undefined)
        ours.set(seat, { seat, slot, isOfOtherEpoch: true });
      else if (!ours.has(seat)) ours.set(seat, { seat, slot });
    }
  }
  return { ours: [...ours.values()], foreign: [...foreign.values()] };
}

/** Returns the seat's volumes and the resources labelled with the seat's ID. */
export function labelledFor(
  resources: readonly Resource[],
  seat: { id: string; volumeId: string },
): readonly Resource[] {
  const volumes = [seat.volumeId, walVolumeId(seat.id)];
  return resources.filter(
    ({ disk, ...resource }) =>
      ownerOf(resource)?.seat === seat.id || volumes.includes(disk?.persistence?.id ?? ''),
  );
}

/**
 * Finds a seat's resources in an offer and checks whether they are enough to launch the member. The seat may also use
 * resources that an operator reserved for the role. These have no seat label, so they are matched by amount.
 */
export function offeredSeat(
  offer: AgentOffer,
  seat: Seat,
  role: string,
): { readonly found: OfferedSeat; readonly task: readonly Resource[]; readonly rest: AgentOffer } | null {
  const labelled = labelledFor(offer.resources, seat);
  if (labelled.length === 0) return null;
  const held = holdsVolumes(labelled, seat);
  // Treat the volume as lost only if Mesos offers the seat's reserved disk without a persistent volume.
  const bare = labelled.some(({ name, disk }) => name === 'disk' && disk?.persistence === undefined);
  const volume = held || !bare;
  const filled = held ? fillSeat(labelled, seat, offer.pools, role) : null;
  return {
    found: { volume, complete: filled !== null },
    task: filled?.task ?? labelled,
    rest: { ...offer, pools: filled?.pools ?? offer.pools },
  };
}

/** The seat resources that one task needs. */
interface SeatPart {
  readonly cpus: number;
  readonly memMb: number;
  /** Whether the task needs the seat's volumes. */
  readonly disks: boolean;
  readonly ports: readonly number[];
}

/** Selects the resources for the member's task. The CPU and memory reserved for the name task are left out. */
export function fillSeat(
  labelled: readonly Resource[],
  seat: Seat,
  pools: readonly Pool[],
  role: string,
): { task: readonly Resource[]; pools: readonly Pool[] } | null {
  const { cpus, memMb } = seat.resources;
  return take(labelled, { cpus, memMb, disks: true, ports: Object.values(seat.ports) }, pools, role);
}

/** Returns the resources for the seat's name task, or `null` if `offer` does not contain them. */
export function offeredNameShare(
  offer: AgentOffer,
  seat: Seat,
  role: string,
): { readonly task: readonly Resource[]; readonly rest: AgentOffer } | null {
  if (seat.nameShare === null) return freeNameShare(offer, role);
  const labelled = labelledFor(offer.resources, seat);
  const taken = take(labelled, { ...seat.nameShare, disks: false, ports: [] }, offer.pools, role);
  return taken === null ? null : { task: taken.task, rest: { ...offer, pools: taken.pools } };
}

/**
 * Allocates a name task's CPU and memory from the offer's free resources. Used if the seat has no resources reserved
 * for its name task.
 */
function freeNameShare(
  offer: AgentOffer,
  role: string,
): { readonly task: readonly Resource[]; readonly rest: AgentOffer } | null {
  const cpus = allocateScalar(offer.pools, 'cpus', NAME_SHARE.cpus, role);
  const mem = cpus === null ? null : allocateScalar(cpus.pools, 'mem', NAME_SHARE.memMb, role);
  if (cpus === null || mem === null) return null;
  return { task: [cpus.resource, mem.resource], rest: { ...offer, pools: mem.pools } };
}

function take(
  labelled: readonly Resource[],
  part: SeatPart,
  pools: readonly Pool[],
  role: string,
): { task: readonly Resource[]; pools: readonly Pool[] } | null {
  const ours = pools.filter((pool) => pool.reservations.at(-1)?.role === role);
  const others = pools.filter((pool) => pool.reservations.at(-1)?.role !== role);
  let left: readonly Pool[] = ours;
  const task: Resource[] = [];
  for (const [name, amount] of [
    ['cpus', part.cpus],
    ['mem', part.memMb],
  ] as const) {
    if (atLeast(sumOf(labelled, name), amount)) {
      task.push(...upTo(labelled, name, amount));
      continue;
    }
    const cut = allocateScalar(left, name, amount, role);
    if (cut === null) return null;
    left = cut.pools;
    task.push(cut.resource);
  }
  if (part.disks) task.push(...labelled.filter(({ disk }) => disk?.persistence !== undefined));
  const held = labelled.filter((one) => part.ports.some((port) => hasPort(one.ranges?.range ?? [], port)));
  if (part.ports.every((port) => held.some((one) => hasPort(one.ranges?.range ?? [], port)))) {
    task.push(...held);
  } else {
    const cut = allocatePorts(left, part.ports, role);
    if (cut === null) return null;
    left = cut.pools;
    task.push(cut.resource);
  }
  return { task, pools: [...left, ...others] };
}

/** Whether only the name task's CPU and memory are offered. Such an offer does not show whether the volume exists. */
export function isNameShareAlone(offer: AgentOffer, seat: Seat): boolean {
  const { nameShare } = seat;
  if (nameShare === null) return false;
  const labelled = labelledFor(offer.resources, seat);
  return (
    labelled.every(({ name }) => name === 'cpus' || name === 'mem') &&
    atLeast(nameShare.cpus, sumOf(labelled, 'cpus')) &&
    atLeast(nameShare.memMb, sumOf(labelled, 'mem'))
  );
}
