import { command, type Message, messageFields, sentences } from '../../base/message.ts';
import type { OfferSummary } from '../../protocol/api/offer-report.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Blocked } from '../../reconcile/decision.ts';
import type { PlacementRules } from '../config.ts';
import type { AgentOffer } from './agent-offers.ts';
import { avoidedStartMs, comesAfter, type MaintenanceInput } from './maintenance-rule.ts';
import { reservedShare, type SeatNeed } from './new-seat.ts';
import type { LaunchFailures } from './recent-launch-failures.ts';
import { countPorts, largestAmount } from './resources.ts';
import { SEAT_PORTS } from './seat-ports.ts';

/** The largest amount of each resource that an agent has ever offered for new seats. */
export interface Capacity {
  readonly hostname: string;
  readonly cpus: number;
  readonly memMb: number;
  readonly diskMb: number;
  /** The largest MOUNT disk. */
  readonly mountMb: number;
  readonly ports: number;
}

export function withCapacity(
  known: ReadonlyMap<string, Capacity>,
  offers: readonly AgentOffer[],
): ReadonlyMap<string, Capacity> {
  const next = new Map(known);
  for (const { agent, pools, mounts } of offers) {
    const before = known.get(agent.id);
    next.set(agent.id, {
      hostname: agent.hostname,
      cpus: Math.max(before?.cpus ?? 0, largestAmount(pools, 'cpus')),
      memMb: Math.max(before?.memMb ?? 0, largestAmount(pools, 'mem')),
      diskMb: Math.max(before?.diskMb ?? 0, largestAmount(pools, 'disk')),
      mountMb: Math.max(before?.mountMb ?? 0, ...mounts.map(({ sizeMb }) => sizeMb)),
      ports: Math.max(before?.ports ?? 0, ...pools.map((pool) => countPorts(pool.ports)), 0),
    });
  }
  return next;
}

/** The information needed to explain why a slot has no seat yet. */
export interface Unplaced extends MaintenanceInput {
  readonly capacity: ReadonlyMap<string, Capacity>;
  readonly failures: ReadonlyMap<string, LaunchFailures>;
  /** The IDs of the agents that are off, unreachable or gone. `capacity` still has their last offers. */
  readonly agentsDown: ReadonlySet<string>;
  /** Says where to look for the cause of a seat's failed launch. */
  readonly causeOf: (seat: Seat | undefined) => string;
  readonly need: SeatNeed;
  readonly rules: PlacementRules;
  /** Why recent offers were rejected for this slot. */
  readonly summary: OfferSummary | null;
}

/** Explains why a slot has no seat: the agents are too small or taken, launches fail, or no offer has been suitable. */
export function explainUnplaced(unplaced: Unplaced): Blocked {
  const { slot, capacity, record, rules, summary, need } = unplaced;
  const { cpus, memMb } = reservedShare(need);
  const { diskMb } = need.resources;
  const onMount = need.storage.diskType === 'mount';
  const agents = [...capacity.values()];
  if (agents.length === 0) {
    return { code: 'waits-for-offers', slot, message: 'no agent has offered anything yet' };
  }

  const held = new Set(record.seats.filter((seat) => seat.lost === null).map((seat) => seat.hostname));
  const vacant = rules.isOnePerHost ? agents.filter((agent) => !held.has(agent.hostname)) : agents;
  const down = new Set([...unplaced.agentsDown].map((id) => capacity.get(id)));
  const free = vacant.filter((agent) => !down.has(agent));
  if (free.length === 0 && vacant.length > 0) {
    const others = vacant.length < agents.length ? ', and each of the others has a member' : '';
    const message = `no known host is free: ${namesOf(vacant)} cannot be reached${others}`;
    return { code: 'no-free-host', slot, message };
  }
  if (free.length === 0) {
    const hosts = new Set(agents.map(({ hostname }) => hostname)).size;
    return {
      code: 'no-free-host',
      slot,
      message: `all ${hosts} known hosts already have a member, and only one member per host is allowed`,
    };
  }

  if (areAllDueFirst(free, unplaced)) {
    const message = `the member stays until an agent is back from its maintenance, because no free agent (${namesOf(free)}) has a later window`;
    return { code: 'no-later-window', slot, message };
  }

  // An agent that has a member offers only what that member leaves, which says nothing about its size.
  const lacking = [
    shortfall('cpus', '', cpus, free, (agent) => agent.cpus),
    shortfall('memory', ' MB', memMb, free, (agent) => agent.memMb),
    onMount
      ? shortfall('MOUNT disk', ' MB', diskMb, free, (agent) => agent.mountMb)
      : shortfall('disk', ' MB', diskMb, free, (agent) => agent.diskMb),
    shortfall('ports', '', SEAT_PORTS, free, (agent) => agent.ports),
  ].filter((text) => text !== null);
  if (lacking.length > 0) {
    const candidates = free.length < agents.length ? 'free agent' : 'agent';
    const message = `no ${candidates} is large enough: ${lacking.join('; ')}`;
    return { code: 'offers-never-fit', slot, message };
  }

  const failure = [...capacity]
    .map(([id, agent]) => (free.includes(agent) ? unplaced.failures.get(id) : undefined))
    .find((one) => one !== undefined && (one.pauseMs > 0 || unplaced.causeOf(one.seat) !== ''));
  if (failure !== undefined) {
    const when = failure.pauseMs > 0 ? `in ${Math.ceil(failure.pauseMs / 1000)} s` : 'with its next offer';
    const retry = `that agent is tried again ${when}`;
    return {
      code: 'launches-fail',
      slot,
      message: `${failure.reason}; ${retry}${unplaced.causeOf(failure.seat)}`,
    };
  }
  return {
    code: 'waits-for-offers',
    slot,
    ...messageFields(
      sentences`waiting for a suitable offer from a host that may have room (${namesOf(free)})${describeRejections(summary)}`,
    ),
  };
}

/** Whether the member leaves for maintenance, and none of these agents would stay up for longer than its own. */
function areAllDueFirst(agents: readonly Capacity[], unplaced: Unplaced): boolean {
  const { capacity, maintenance, wallMs } = unplaced;
  const avoidedMs = avoidedStartMs(unplaced);
  if (avoidedMs === undefined) return false;

  // A machine that is down offers nothing, and returns with another agent ID. Only its last ID counts.
  const lastIds = new Map([...capacity].map(([id, { hostname }]) => [hostname, id]));
  return agents.every(({ hostname }) => {
    const startMs = maintenance.get(lastIds.get(hostname) ?? '');
    return startMs !== undefined && !comesAfter(startMs, avoidedMs, wallMs);
  });
}

/** The maximum number of hosts listed in a message. */
const LISTED_HOSTS_MAX = 10;

function namesOf(agents: readonly Capacity[]): string {
  const names = [...new Set(agents.map((agent) => agent.hostname))];
  const more = names.length - LISTED_HOSTS_MAX;
  return names.slice(0, LISTED_HOSTS_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

function describeRejections(summary: OfferSummary | null): Message {
  if (summary === null || summary.failed.length === 0) return '';
  const failed = summary.failed.map(({ requirement, offers }) => `${offers} because of ${requirement}`);
  return sentences`. The scheduler evaluated ${summary.looked} offers and rejected ${failed.join(', ')}. For details, run ${command('debug offers')}`;
}

function shortfall(
  name: string,
  unit: string,
  need: number,
  agents: readonly Capacity[],
  amountOf: (agent: Capacity) => number,
): string | null {
  const best = agents.reduce((a, b) => (amountOf(b) > amountOf(a) ? b : a));
  const missing = Math.round((need - amountOf(best)) * 1000) / 1000;
  if (missing <= 0) return null;
  return `${name}: ${need}${unit} needed, at most ${amountOf(best)}${unit} on ${best.hostname}, ${missing}${unit} missing`;
}
