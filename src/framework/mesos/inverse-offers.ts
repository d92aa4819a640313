import type { Call, InverseOffer, Offer } from '../../mesos/wire.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { TaskEvidence } from '../../reconcile/observation.ts';
import { HORIZON_MS, isNear, type MaintenanceWindow, windowOf } from './maintenance-window.ts';

/** The agent maintenance that operators have scheduled in Mesos, as reported in offers and inverse offers. */
export interface Maintenance {
  /** The maintenance window from each agent's latest offer or inverse offer, keyed by agent ID. */
  readonly windows: ReadonlyMap<string, Window>;
  /** The inverse offers that have not been accepted or declined yet, keyed by ID. */
  readonly open: ReadonlyMap<string, OpenInverseOffer>;
  /** The IDs of the agents whose last inverse offer was accepted. */
  readonly accepted: ReadonlySet<string>;
}
interface Window extends MaintenanceWindow {
  /** The monotonic time at which Mesos last reported this maintenance window. */
  readonly heardAtMs: number;
}
interface OpenInverseOffer {
  readonly agentId: string;
  readonly heardAtMs: number;
}

export const NO_MAINTENANCE: Maintenance = { windows: new Map(), open: new Map(), accepted: new Set() };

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
/**
 * Mesos shows operators the last answer, and asks only while the framework has something on the agent. So a refusal must
 * not outlast the member's task, and an acceptance must be open to correction when a member arrives.
 */
const REFUSE_HELD_S = 0;
const REFUSE_ACCEPTED_S = 5;
/** The `refuse_seconds` value for maintenance that is far in the future. */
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
    if (unavailability !== undefined) windows.set(agent.value, { ...windowOf(unavailability), heardAtMs });
  }
  return { ...before, windows, open };
}

/**
 * Removes a rescinded inverse offer. Mesos rescinds an inverse offer when the maintenance is cancelled, when the agent
 * disconnects, or before sending a newer offer. So the window expires, but is not forgotten.
 */
export function withoutInverseOffer(before: Maintenance, id: string): Maintenance {
  const inverseOffer = before.open.get(id);
  if (inverseOffer === undefined) return before;
  const windows = new Map(before.windows);
  const open = new Map(before.open);
  open.delete(id);
  const window = windows.get(inverseOffer.agentId);
  if (window !== undefined)
    windows.set(inverseOffer.agentId, { ...window, heardAtMs: Number.NEGATIVE_INFINITY });
  return { ...before, windows, open };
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
    else windows.set(agent.value, { ...windowOf(unavailability), heardAtMs });
  }
  return { ...before, windows };
}

/** Drops all inverse offers when the subscription ends. Mesos resends them after the scheduler resubscribes. */
export function withoutInverseOffers(before: Maintenance): Maintenance {
  return { ...before, open: new Map() };
}

/**
 * Returns the start time (Unix milliseconds) of imminent or ongoing maintenance, keyed by agent ID.
 * @param unreachable the agents about which Mesos sends nothing, so that their last known windows stand
 */
export function maintenanceAhead(
  { windows, open }: Maintenance,
  now: { readonly wallMs: number; readonly monotonicMs: number },
  unreachable: readonly string[] = [],
): ReadonlyMap<string, number> {
  const standing = new Set([...[...open.values()].map(({ agentId }) => agentId), ...unreachable]);
  const ahead = new Map<string, number>();
  for (const [agentId, window] of windows) {
    const isExpired = !standing.has(agentId) && now.monotonicMs - window.heardAtMs >= WINDOW_EXPIRY_MS;
    if (!isExpired && isNear(window, now.wallMs)) ahead.set(agentId, window.startMs);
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
    else if (leftMs <= 0 || before.accepted.has(agentId)) put(declined, REFUSE_HELD_S, id);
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
      accept_inverse_offers: answer(accepted, REFUSE_ACCEPTED_S),
    });
  }

  const acceptedAgents = new Set(before.accepted);
  for (const [id, { agentId }] of before.open) {
    if (accepted.includes(id)) acceptedAgents.add(agentId);
    else acceptedAgents.delete(agentId);
  }
  return { state: { ...before, open, accepted: acceptedAgents }, calls, wakeMs };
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
