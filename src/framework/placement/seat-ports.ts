import { createHash } from 'node:crypto';
import type { Range } from '../../mesos/wire.ts';
import type { OfferRequirement } from '../../protocol/api/offer-report.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { FixedPorts } from '../config.ts';
import type { AgentOffer } from './agent-offers.ts';
import { amountRequirement, ruleRequirement } from './offer-requirements.ts';
import type { PortHistory } from './port-history.ts';
import type { LaunchFailures } from './recent-launch-failures.ts';
import { countPorts, hasPort, type Pool, withoutPorts } from './resources.ts';

/**
 * Chooses the ports of a new seat from an agent's free ports.
 *
 * Clients may keep connecting to a member's old address after the member has moved. If another cluster reused that
 * port, those clients would reach the wrong cluster. The scheduler therefore prefers ports that no other service has
 * used. It tries these ports in a pseudo-random order, with the cluster ID as the seed. As a result, different clusters
 * rarely pick the same ports, and each cluster tends to get its previous ports back.
 */

export interface PortInput {
  readonly record: ClusterRecord;
  readonly need: { readonly ports: FixedPorts };
  /** Recent launch failures, keyed by agent ID. The affected agents and ports are used only as a last resort. */
  readonly launchFailures: ReadonlyMap<string, LaunchFailures>;
  readonly portHistory: PortHistory;
}

const PORT_NAMES = ['peer', 'client', 'supervisor'] as const;
export const SEAT_PORTS = PORT_NAMES.length;
export const PORTS_REQUIREMENT = 'ports';

/** The candidate ports for a seat. */
interface PortSource {
  readonly fixed: readonly number[];
  /** The pool and free ranges to choose dynamic ports from, or `null` if all ports are fixed. */
  readonly any: { readonly pool: Pool; readonly free: readonly Range[] } | null;
}

/**
 * Checks that the offer has the fixed ports and enough dynamic ports. Ports that belong to another seat on the same
 * host are unavailable until that seat is released, but an old disk gives up fixed ports. `source` is `null` if the offer lacks the required ports.
 */
function findPorts(
  offer: AgentOffer,
  { record, need, launchFailures }: PortInput,
): { readonly source: PortSource | null; readonly problems: readonly OfferRequirement[] } {
  const portsOf = (seats: readonly Seat[]): readonly number[] =>
    seats.filter((seat) => seat.host === offer.agent.host).flatMap((seat) => Object.values(seat.ports));
  const taken = new Set(portsOf(seatsOf({ ...record, oldDisks: [] })));
  const fixed = PORT_NAMES.flatMap((name) => need.ports[name] ?? []);
  const problems = fixed.flatMap((port) => {
    const problem = (offered: string) =>
      ruleRequirement(`port ${port}`, { ok: false, needed: 'a free port', offered });
    if (taken.has(port)) return [problem('a port that another member uses')];
    return offer.pools.some((pool) => hasPort(pool.ports, port)) ? [] : [problem('none')];
  });
  if (problems.length > 0) return { source: null, problems };
  const count = SEAT_PORTS - fixed.length;
  if (count === 0) return { source: { fixed, any: null }, problems };
  const used = [...portsOf(seatsOf(record)), ...fixed];
  const suspect = launchFailures.get(offer.agent.id)?.ports ?? [];
  const any = freePorts(offer.pools, count, [[...used, ...suspect], used]);
  return { source: any === null ? null : { fixed, any }, problems };
}

/**
 * Finds a resource pool with `count` free ports, excluding the ports in `avoided[0]`. If no pool has enough, the search
 * is repeated with the next list in `avoided`.
 */
function freePorts(
  pools: readonly Pool[],
  count: number,
  avoided: readonly (readonly number[])[],
): PortSource['any'] {
  for (const avoid of avoided) {
    for (const pool of pools) {
      const free = withoutPorts(pool.ports, avoid);
      if (countPorts(free) >= count) return { pool, free };
    }
  }
  return null;
}

interface ChosenPorts {
  readonly ports: Seat['ports'];
  readonly byPool: ReadonlyMap<Pool, readonly number[]>;
}

/** Returns `null` if the offer lacks the required ports. */
export function takePorts(offer: AgentOffer, input: PortInput): ChosenPorts | null {
  const { record, need, portHistory } = input;
  const { source } = findPorts(offer, input);
  if (source === null) return null;
  const { fixed, any } = source;
  const names = PORT_NAMES.filter((name) => need.ports[name] === null);
  const usedAt = portHistory.get(offer.agent.id) ?? new Map<number, number>();
  const request = { count: names.length, cluster: record.cluster, usedAt };
  const chosen = any === null ? [] : choosePorts(any.free, request);
  if (chosen === null) return null;
  const ports = { ...need.ports } as Record<(typeof PORT_NAMES)[number], number>;
  for (const [at, name] of names.entries()) ports[name] = chosen[at] ?? 0;
  const byPool = new Map<Pool, readonly number[]>(any === null ? [] : [[any.pool, chosen]]);
  for (const port of fixed) {
    const pool = offer.pools.find((one) => hasPort(one.ports, port));
    if (pool !== undefined) byPool.set(pool, [...(byPool.get(pool) ?? []), port]);
  }
  return { ports, byPool };
}

export function portRequirements(offer: AgentOffer, input: PortInput): readonly OfferRequirement[] {
  const free = Math.max(0, ...offer.pools.map((pool) => countPorts(pool.ports)));
  const { source, problems } = findPorts(offer, input);
  // Some offered ports may be unusable because they still belong to a seat that is being released.
  const offered = source === null && problems.length === 0 ? Math.min(free, SEAT_PORTS - 1) : free;
  return [amountRequirement(PORTS_REQUIREMENT, { needed: SEAT_PORTS, offered }), ...problems];
}

export interface PortRequest {
  readonly count: number;
  readonly cluster: string;
  /** The last time that another service used each port on this agent. See {@link PortHistory}. */
  readonly usedAt: ReadonlyMap<number, number>;
}

/**
 * Chooses the least recently used ports. If there is a tie, prefers consecutive ports. Returns `null` if too few ports
 * are free.
 * @param free the free port ranges, sorted and disjoint.
 */
export function choosePorts(free: readonly Range[], request: PortRequest): readonly number[] | null {
  const { count } = request;
  const singles = bestRuns(free, { ...request, count: 1 }, count);
  if (singles.length < count) return null;
  const [run] = bestRuns(free, request, 1);
  const isRunAsGood = run !== undefined && run.usedAt <= Math.max(...singles.map(({ usedAt }) => usedAt));
  if (isRunAsGood) return Array.from({ length: count }, (_, at) => run.begin + at);
  return singles.map(({ begin }) => begin).sort((a, b) => a - b);
}

/** A block of `PortRequest.count` consecutive ports. */
interface Run {
  readonly begin: number;
  /** The last time that another service used a port in this block. */
  readonly usedAt: number;
  readonly rank: number;
}

/** Selects the best port blocks without sorting all candidates, because an agent may offer 65,535 ports. */
function bestRuns(ranges: readonly Range[], request: PortRequest, runs: number): readonly Run[] {
  const seed = createHash('sha256').update(request.cluster).digest().readUInt32BE();
  const best: Run[] = [];
  for (const { begin, end } of ranges) {
    for (let port = begin; port <= end - request.count + 1; port += 1) {
      const run = { begin: port, usedAt: lastUse(port, request), rank: scramble(scramble(port) ^ seed) };
      const last = best.at(-1);
      if (best.length === runs && last !== undefined && compareRuns(run, last) >= 0) continue;
      best.push(run);
      best.sort(compareRuns);
      best.length = Math.min(best.length, runs);
    }
  }
  return best;
}

function lastUse(begin: number, { count, usedAt }: PortRequest): number {
  let last = -1;
  for (let port = begin; port < begin + count; port += 1) last = Math.max(last, usedAt.get(port) ?? -1);
  return last;
}

/** Sorts blocks of ports, least recently used first. The pseudo-random `rank` breaks ties. */
function compareRuns(a: Run, b: Run): number {
  return a.usedAt === b.usedAt ? b.rank - a.rank : a.usedAt < b.usedAt ? -1 : 1;
}

/** The MurmurHash3 finalizer, a 32-bit bijection that maps neighbouring inputs to unrelated outputs. */
function scramble(value: number): number {
  let bits = value;
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
