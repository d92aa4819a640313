import type { ReservationInfo, Resource } from '../../mesos/wire.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { AgentOffer } from './agent-offers.ts';
import { fillSeat, holdsVolumes, labelledFor } from './offered-seats.ts';
import { atLeast, minusScalar, rounded, scalarResource, sumOf, upTo } from './resources.ts';

/** The resources to reserve or unreserve when a member is relaunched with different CPU or memory settings. */
export interface ResizedSeat {
  readonly unreserve: readonly Resource[];
  readonly reserve: readonly Resource[];
  /** The resources for the relaunched task. */
  readonly task: readonly Resource[];
  readonly rest: AgentOffer;
}

const SHARES = ['cpus', 'mem'] as const;

/** Returns `null` if the seat needs no resizing, or if its agent's offer has insufficient resources. */
export function resizedSeat(
  offer: AgentOffer,
  seat: Seat,
  wanted: Pick<Seat['resources'], 'cpus' | 'memMb'>,
  role: string,
): ResizedSeat | null {
  const labelled = labelledFor(offer.resources, seat);
  let { pools } = offer;
  let held = labelled;
  const unreserve: Resource[] = [];
  const reserve: Resource[] = [];
  for (const name of SHARES) {
    const pieces = held.filter((resource) => resource.name === name);
    const reservations = pieces[0]?.reservations ?? [];
    const top = reservations.at(-1);
    // Skip a pre-reserved resource, because the seat has no reservation of its own for it. `fillSeat` allocates it
    // later.
    if (top === undefined) continue;
    const missing = missingOf(name, { seat, wanted, held: sumOf(pieces, name) });
    if (missing < 0) {
      unreserve.push(...upTo(pieces, name, -missing));
      const kept = upTo(pieces, name, rounded(sumOf(pieces, name) + missing));
      held = [...held.filter((resource) => resource.name !== name), ...kept];
    } else if (missing > 0) {
      const below = reservations.slice(0, -1);
      const source = pools.find(
        (pool) => isSameReservation(pool.reservations, below) && atLeast(pool[name], missing),
      );
      if (source === undefined) return null;
      pools = pools.map((pool) => (pool === source ? minusScalar(pool, name, missing) : pool));
      const piece = { ...scalarResource(name, missing, role, below), reservations: [...below, top] };
      reserve.push(piece);
      held = [...held, piece];
    }
  }
  const isSame = wanted.cpus === seat.resources.cpus && wanted.memMb === seat.resources.memMb;
  if (!holdsVolumes(labelled, seat) || (isSame && unreserve.length + reserve.length === 0)) return null;
  const filled = fillSeat(held, { ...seat, resources: { ...seat.resources, ...wanted } }, pools, role);
  if (filled === null) return null;
  return { unreserve, reserve, task: filled.task, rest: { ...offer, pools: filled.pools } };
}

/**
 * Returns the amount to reserve, or a negative amount to unreserve. The current amount normally comes from the cluster
 * record. If a crash left the record out of date, `held` is used instead. `held` is the amount that Mesos offers from
 * the seat's reservation. This amount excludes the resources of a running name task.
 */
function missingOf(
  name: (typeof SHARES)[number],
  {
    seat,
    wanted,
    held,
  }: {
    readonly seat: Seat;
    readonly wanted: Pick<Seat['resources'], 'cpus' | 'memMb'>;
    readonly held: number;
  },
): number {
  const [now, next, share] =
    name === 'cpus'
      ? [seat.resources.cpus, wanted.cpus, seat.nameShare?.cpus ?? 0]
      : [seat.resources.memMb, wanted.memMb, seat.nameShare?.memMb ?? 0];
  const idleShare = seat.nameTask === null ? share : 0;
  if (!atLeast(held, now)) return Math.max(0, rounded(next + idleShare - held));
  if (!atLeast(now + share, held)) return rounded(next + share - held);
  return rounded(next - now);
}

function isSameReservation(one: readonly ReservationInfo[], other: readonly ReservationInfo[]): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}
