import type { Call } from '../../mesos/wire.ts';

/** The state used to decide when to send REVIVE, SUPPRESS and DECLINE calls. */
export interface InterestState {
  readonly subscription: number;
  readonly suppressed: boolean;
  /** The unmet resource requests (`wanted`) at the time of the last REVIVE. */
  readonly keys: ReadonlySet<string>;
  readonly revivedAtMs: number;
  /** When the scheduler stopped needing offers, or `null` if it needs them now. */
  readonly idleSinceMs: number | null;
}

export interface InterestInput {
  readonly nowMs: number;
  /** Increases with each new subscription. Subscribing resets offer suppression and filters in Mesos. */
  readonly subscription: number;
  /** Identifies the resource requests that the current offers cannot satisfy. */
  readonly wanted: ReadonlySet<string>;
  /** The IDs of the unused offers. */
  readonly unused: readonly string[];
  /** The IDs of unused offers that must not be declined yet. */
  readonly kept: ReadonlySet<string>;
  /** A random number, uniformly distributed in [0, 1). */
  readonly random: number;
}

export interface InterestResult {
  readonly state: InterestState;
  readonly calls: readonly Call[];
  /** The IDs of the offers that are being declined. */
  readonly declined: readonly string[];
  readonly wakeMs: number;
}

export const NO_INTEREST: InterestState = {
  subscription: 0,
  suppressed: false,
  keys: new Set(),
  revivedAtMs: 0,
  idleSinceMs: null,
};

/** The `refuse_seconds` value when the scheduler still needs resources. */
const REFUSE_WANTED_S = 5;
/** The `refuse_seconds` value when the scheduler needs no resources. Up to 25% jitter is added. */
const REFUSE_IDLE_S = 3600;
/** How long to hold offers after the scheduler becomes idle, in case its next step needs them. */
const IDLE_HOLD_MS = 1_000;
/** How long to keep offers enabled after subscribing, to discover reservations that the cluster record lacks. */
const DISCOVERY_MS = 5_000;
const REVIVE_MIN_GAP_MS = 200;
/** The interval for resending REVIVE, in case an earlier call was lost. */
const REVIVE_RETRY_MS = 30_000;

export function nextInterest(before: InterestState, input: InterestInput): InterestResult {
  const state = before.subscription === input.subscription ? before : freshState(input);
  const declinable = input.unused.filter((id) => !input.kept.has(id));
  return input.wanted.size > 0 ? whileWanted(state, input, declinable) : whileIdle(state, input, declinable);
}

function freshState(input: InterestInput): InterestState {
  return {
    subscription: input.subscription,
    suppressed: false,
    keys: input.wanted,
    revivedAtMs: input.nowMs,
    idleSinceMs: input.nowMs + DISCOVERY_MS - IDLE_HOLD_MS,
  };
}

function whileWanted(state: InterestState, input: InterestInput, unused: readonly string[]): InterestResult {
  const { nowMs, wanted } = input;
  const isNew = state.suppressed || [...wanted].some((key) => !state.keys.has(key));
  const sinceMs = nowMs - state.revivedAtMs;
  const due = isNew ? sinceMs >= REVIVE_MIN_GAP_MS : sinceMs >= REVIVE_RETRY_MS;
  const calls: Call[] = unused.length === 0 ? [] : [declineCall(unused, REFUSE_WANTED_S)];
  if (due) calls.push({ type: 'REVIVE' });
  return {
    state: {
      ...state,
      suppressed: state.suppressed && !due,
      // Add new resource requests to `keys` only when REVIVE is sent. Otherwise, a postponed REVIVE would never be
      // sent.
      keys: due ? wanted : new Set([...state.keys].filter((key) => wanted.has(key))),
      revivedAtMs: due ? nowMs : state.revivedAtMs,
      idleSinceMs: null,
    },
    calls,
    declined: unused,
    wakeMs: due ? REVIVE_RETRY_MS : Math.max(1, (isNew ? REVIVE_MIN_GAP_MS : REVIVE_RETRY_MS) - sinceMs),
  };
}

function whileIdle(state: InterestState, input: InterestInput, unused: readonly string[]): InterestResult {
  const idleSinceMs = state.idleSinceMs ?? input.nowMs;
  const waitMs = idleSinceMs + IDLE_HOLD_MS - input.nowMs;
  const next = { ...state, keys: new Set<string>(), idleSinceMs };
  if (waitMs > 0) return { state: next, calls: [], declined: [], wakeMs: waitMs };
  const calls: Call[] =
    unused.length === 0 ? [] : [declineCall(unused, REFUSE_IDLE_S * (1 + input.random / 4))];
  if (!state.suppressed) calls.push({ type: 'SUPPRESS' });
  return {
    state: { ...next, suppressed: true },
    calls,
    declined: unused,
    wakeMs: Number.POSITIVE_INFINITY,
  };
}

function declineCall(offerIds: readonly string[], refuseSeconds: number): Call {
  return {
    type: 'DECLINE',
    decline: {
      offer_ids: offerIds.map((value) => ({ value })),
      filters: { refuse_seconds: Math.round(refuseSeconds) },
    },
  };
}
