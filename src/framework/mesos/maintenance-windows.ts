import type { Call, InverseOffer, Offer } from '../../mesos/wire.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { TaskEvidence } from '../../reconcile/observation.ts';

/**
 * The maintenance that operators have scheduled in Mesos. Offers and inverse offers show which agents it concerns and
 * when. Mesos expects an answer to inverse offers. Pure.
 */
export interface Maintenance {
  /** By agent ID, as the newest offer or inverse offer shows it. */
  readonly windows: ReadonlyMap<string, Window>;
  /** Inverse offers without an answer, by ID. */
  readonly open: ReadonlyMap<string, OpenInverseOffer>;
}
interface Window {
  /** Milliseconds since 1970. */
  readonly startMs: number;
  /** `null`: the end is not scheduled. */
  readonly endMs: number | null;
  /** Monotonic. */
  readonly heardAtMs: number;
}
interface OpenInverseOffer {
  readonly agentId: string;
  readonly heardAtMs: number;
}
type Unavailability = NonNullable<Offer['unavailability']>;

export const NO_MAINTENANCE: Maintenance = { windows: new Map(), open: new Map() };

/** No member moves for maintenance that begins later than this: schedules change. */
export const HORIZON_MS = 24 * 3_600_000;
/**
 * Mesos repeats inverse offers as long as the agent has resources of ours. Maintenance that nothing has shown for so
 * long was cancelled: Mesos does not report that of an inverse offer with an answer.
 */
const FORGOTTEN_MS = 300_000;
/** An inverse offer waits while members move away from the agent. After this time it is declined, and comes again. */
const HELD_MS = 60_000;
const ASK_AGAIN_S = 60;
/** For inverse offers that are accepted, or whose maintenance is too far ahead. */
const ASK_LATE_S = 3_600;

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

/** Mesos rescinds an inverse offer when the maintenance is cancelled, and before it sends another. */
export function withoutInverseOffer(before: Maintenance, id: string): Maintenance {
  const question = before.open.get(id);
  if (question === undefined) return before;
  const windows = new Map(before.windows);
  const open = new Map(before.open);
  open.delete(id);
  windows.delete(question.agentId);
  return { windows, open };
}

/** An offer without a time of maintenance shows that none is scheduled for its agent. */
export function withOfferedWindows(
  before: Maintenance,
  offers: readonly Offer[],
  heardAtMs: number,
): Maintenance {
  const news = offers.filter(
    ({ agent_id: agent, unavailability }) => unavailability !== undefined || before.windows.has(agent.value),
  );
  if (news.length === 0) return before;
  const windows = new Map(before.windows);
  for (const { agent_id: agent, unavailability } of news) {
    if (unavailability === undefined) windows.delete(agent.value);
    else windows.set(agent.value, windowOf(unavailability, heardAtMs));
  }
  return { ...before, windows };
}

/** Inverse offers end with the subscription. Mesos repeats them in the next one. */
export function withoutInverseOffers(before: Maintenance): Maintenance {
  return { ...before, open: new Map() };
}

/** By agent ID: the begin of maintenance that is near or has begun, in milliseconds since 1970. */
export function maintenanceAhead(
  { windows, open }: Maintenance,
  now: { readonly wallMs: number; readonly monotonicMs: number },
): ReadonlyMap<string, number> {
  const asked = new Set([...open.values()].map(({ agentId }) => agentId));
  const ahead = new Map<string, number>();
  for (const [agentId, { startMs, endMs, heardAtMs }] of windows) {
    const isPast = endMs !== null && endMs <= now.wallMs;
    const isForgotten = !asked.has(agentId) && now.monotonicMs - heardAtMs >= FORGOTTEN_MS;
    if (!isPast && !isForgotten && startMs - now.wallMs <= HORIZON_MS) ahead.set(agentId, startMs);
  }
  return ahead;
}

export interface Answers {
  readonly state: Maintenance;
  readonly calls: readonly Call[];
  /** Milliseconds until an answer is due. */
  readonly wakeMs: number;
}

/** Accepts inverse offers for agents without members or tasks of ours. The others wait until the members have moved. */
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
    const farMs = startMs - input.wallMs - HORIZON_MS;
    const leftMs = heardAtMs + HELD_MS - input.monotonicMs;
    if (!isUsed(agentId, input)) accepted.push(id);
    else if (farMs > 0) put(declined, Math.min(ASK_LATE_S, Math.ceil(farMs / 1000)), id);
    else if (leftMs <= 0) put(declined, ASK_AGAIN_S, id);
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
      accept_inverse_offers: answer(accepted, ASK_LATE_S),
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
