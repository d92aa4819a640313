import type { Resource } from '../../mesos/wire.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { ownerOf, reservationLabels } from '../mesos/labels.ts';
import type { AgentOffer } from './agent-offers.ts';
import { fillSeat, labelledFor } from './offered-seats.ts';
import { allocatePorts, allocateScalar, rounded, sumOf } from './resources.ts';
import type { ResizedSeat } from './seat-resize.ts';

/* An old disk gives up its CPU, memory and ports when a member needs them, and takes them back to be read. */

/** Returns the seat's offered resources that can be unreserved without touching its volumes. */
export function roomHeldBy(offer: AgentOffer, seat: Seat): readonly Resource[] {
  return labelledFor(offer.resources, seat).filter(({ name }) => name !== 'disk');
}

/** Reserves what the seat has given up. Returns `null` if the offer lacks the seat's volumes or enough free resources. */
export function refilledSeat(offer: AgentOffer, seat: Seat, role: string): ResizedSeat | null {
  const held = [...labelledFor(offer.resources, seat)];
  const volumes = held.filter(({ disk }) => disk?.persistence !== undefined);
  const [volume] = volumes;
  const owner = volume === undefined ? null : ownerOf(volume);
  const reservation = volume?.reservations?.at(-1);
  if (owner === null || reservation === undefined || volumes.length < (seat.wal === null ? 1 : 2))
    return null;
  // A volume's labels cannot be changed, so only the other resources show that another slot has taken over the seat.
  const top = { ...reservation, labels: reservationLabels({ ...owner, slot: seat.slot }, seat) };
  let { pools } = offer;
  const reserve: Resource[] = [];
  const claim = (cut: ReturnType<typeof allocateScalar>): void => {
    const below = cut?.resource.reservations ?? [];
    // Resources that an operator has reserved for the role cannot be reserved again. `fillSeat` allocates them.
    if (cut === null || below.at(-1)?.role === role) return;
    pools = cut.pools;
    reserve.push({ ...cut.resource, reservations: [...below, top] });
  };
  const { resources, nameShare } = seat;
  for (const [name, needed] of [
    ['cpus', resources.cpus + (nameShare?.cpus ?? 0)],
    ['mem', resources.memMb + (nameShare?.memMb ?? 0)],
  ] as const) {
    const missing = rounded(needed - sumOf(held, name));
    if (missing > 0) claim(allocateScalar(pools, name, missing, role));
  }
  if (held.every(({ name }) => name !== 'ports'))
    claim(allocatePorts(pools, Object.values(seat.ports), role));
  const filled = fillSeat([...held, ...reserve], seat, pools, role);
  return filled && { unreserve: [], reserve, task: filled.task, rest: { ...offer, pools: filled.pools } };
}
