import type { Call, InverseOffer, Offer } from '../../mesos/wire.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { TaskEvidence } from '../../reconcile/observation.ts';

/** The agent maintenance that operators have scheduled in Mesos, as reported in offers and inverse offers. */
export interface Maintenance {
  /** The maintenance window from each agent's latest offer or inverse offer, keyed by agent ID. */
  readonly windows: ReadonlyMap<string, Window>;
  /** The inverse offers that have not been accepted or declined yet, keyed by ID. */
  readonly open: ReadonlyMap<string, OpenInverseOffer>;
}
interface Window {
  /** Unix time in milliseconds. */
  readonly startMs: number;
  /** `null` if the window is open-ended. */
  readonly endMs: number | null;
  /** The monotonic time at which Mesos last reported this maintenance window. */
  readonly heardAtMs: number;
}
interface OpenInverseOffer {
  readonly agentId: string;
  readonly heardAtMs: number;
}
type Unavailability = NonNullable<Offer['unavailability']>;

export const NO_MAINTENANCE: Maintenance = { windows: new Map(), open: new Map() };

/**
 * How far ahead of scheduled maintenance a member may be moved. Maintenance that is further away may still be
 * rescheduled.
 */
export const HORIZON_MS = 24 * 3_600_000;
/**
 * Maintenance counts as cancelled after this long without an inverse offer. Mesos keeps resending inverse offers while
 * maintenance is scheduled on a member's agent. A timeout is needed because Mesos does not report a cancellation once
 * the last inverse offer has been answered.
 */
const WINDOW_EXPIRY_MS = 300_000;
/**
 * How long to hold an inverse offer while members leave the agent. After this time the offer is declined, and Mesos
 * resends it later.
 */
const HOLD_MS = 60_000;
const REFUSE_SHORT_S = 60;
/** The `refuse_seconds` value used when an inverse offer is accepted or its maintenance is far in the future. */
const REFUSE_LONG_S = 3_600;

export function withInverseOffers(
  before: Maintenance,
  offers: readonly InverseOffer[],
  heardAtMs: number,
): Maintenance {
  const windows = new Map(before.windows);
  const open = new Map(before.open);
  for (const { id, agent_id: agent, unavailability } of offers) {
    if (agent === undefined) continue;
    open.set(id.value, { agentId: agent.value, heardAtMs });
    if (unavailability !== undefined) windows.set(agent.value, windowOf(unavailability, heardAtMs));
  }
  return { windows, open };
}

/**
 * Removes a rescinded inverse offer. Mesos rescinds an inverse offer when the maintenance is cancelled, or before
 * sending a newer offer.
 */
export function withoutInverseOffer(before: Maintenance, id: string): Maintenance {
  const inverseOffer = before.open.get(id);
  if (inverseOffer === undefined) return before;
  const windows = new Map(before.windows);
  const open = new Map(before.open);
  open.delete(id);
  windows.delete(inverseOffer.agentId);
  return { windows, open };
}

/** Updates the maintenance windows from offers. An offer without `unavailability` clears its agent's window. */
export function withOfferedWindows(
  before: Maintenance,
  offers: readonly Offer[],
  heardAtMs: number,
): Maintenance {
  const relevant = offers.filter(
    ({ agent_id: agent, unavailability }) => unavailability !== undefined || before.windows.has(agent.value),
  );
  if (relevant.length === 0) return before;
  const windows = new Map(before.windows);
  for (const { agent_id: agent, unavailability } of relevant) {
    if (unavailability === undefined) windows.delete(agent.value);
    else windows.set(agent.value, windowOf(unavailability, heardAtMs));
  }
  return { ...before, windows };
}

/** Drops all inverse offers when the subscription ends. Mesos resends them after the scheduler resubscribes. */
export function withoutInverseOffers(before: Maintenance): Maintenance {
  return { ...before, open: new Map() };
}

/** Returns the start time (Unix milliseconds) of imminent or ongoing maintenance, keyed by agent ID. */
export function maintenanceAhead(
  { windows, open }: Maintenance,
  now: { readonly wallMs: number; readonly monotonicMs: number },
): ReadonlyMap<string, number> {
  const pendingAgents = new Set([...open.values()].map(({ agentId }) => agentId));
  const ahead = new Map<string, number>();
  for (const [agentId, { startMs, endMs, heardAtMs }] of windows) {
    const isPast = endMs !== null && endMs <= now.wallMs;
    const isExpired = !pendingAgents.has(agentId) && now.monotonicMs - heardAtMs >= WINDOW_EXPIRY_MS;
    if (!isPast && !isExpired && startMs - now.wallMs <= HORIZON_MS) ahead.set(agentId, startMs);
  }
  return ahead;
}

export interface Answers {
  readonly state: Maintenance;
  readonly calls: readonly Call[];
  /** Milliseconds until the next pending inverse offer must be declined. */
  readonly wakeMs: number;
}

/** Accepts an inverse offer once the cluster no longer uses the agent. Until then, the offer is held or declined. */
export function answerInverseOffers(
  before: Maintenance,
  input: {
    readonly record: ClusterRecord;
    readonly tasks: ReadonlyMap<string, TaskEvidence>;
    readonly wallMs: number;
    readonly monotonicMs: number;
  },
): Answers {
  const accepted: string[] = [];
  const declined = new Map<number, string[]>();
  let wakeMs = Number.POSITIVE_INFINITY;
  for (const [id, { agentId, heardAtMs }] of before.open) {
    const startMs = before.windows.get(agentId)?.startMs ?? input.wallMs;
    const beyondHorizonMs = startMs - input.wallMs - HORIZON_MS;
    const leftMs = heardAtMs + HOLD_MS - input.monotonicMs;
    if (!isUsed(agentId, input)) accepted.push(id);
    else if (beyondHorizonMs > 0)
      put(declined, Math.min(REFUSE_LONG_S, Math.ceil(beyondHorizonMs / 1000)), id);
    else if (leftMs <= 0) put(declined, REFUSE_SHORT_S, id);
    else wakeMs = Math.min(wakeMs, leftMs);
  }
  const answered = new Set([...accepted, ...[...declined.values()].flat()]);
  if (answered.size === 0) return { state: before, calls: [], wakeMs };
  const open = new Map([...before.open].filter(([id]) => !answered.has(id)));
  const calls: Call[] = [...declined].map(([seconds, ids]) => ({
    type: 'DECLINE_INVERSE_OFFERS',
    decline_inverse_offers: answer(ids, seconds),
  }));
  if (accepted.length > 0) {
    calls.push({
      type: 'ACCEPT_INVERSE_OFFERS',
      accept_inverse_offers: answer(accepted, REFUSE_LONG_S),
    });
  }
  return { state: { ...before, open }, calls, wakeMs };
}

function isUsed(
  agentId: string,
  { record, tasks }: { record: ClusterRecord; tasks: ReadonlyMap<string, TaskEvidence> },
): boolean {
  const mayRun = (task: string): boolean => tasks.get(task)?.kind !== 'over';
  return (
    record.seats.some((seat) => seat.agentId === agentId) ||
    record.leaving.some(({ seat }) => seat.agentId === agentId && mayRun(seat.task))
  );
}

function answer(ids: readonly string[], seconds: number) {
  return {
    inverse_offer_ids: ids.map((value) => ({ value })),
    filters: { refuse_seconds: seconds },
  };
}

function put(map: Map<number, string[]>, key: number, value: string): void {
  map.set(key, [...(map.get(key) ?? []), value]);
}

function windowOf({ start, duration }: Unavailability, heardAtMs: number): Window {
  const startMs = start.nanoseconds / 1e6;
  return { startMs, endMs: duration === undefined ? null : startMs + duration.nanoseconds / 1e6, heardAtMs };
}
