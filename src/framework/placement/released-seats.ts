import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { seatReleased } from '../../reconcile/seats.ts';
import { isFailedOperation, type MesosView } from '../mesos/mesos-view.ts';
import { destroyId, latestOperation, reserveId, unreserveId } from '../mesos/recorded-tasks.ts';
import type { AgentOffer } from './agent-offers.ts';
import { labelledFor } from './offered-seats.ts';

/**
 * The state used to decide when to remove a seat from `record.leaving`. A seat is removed once its reservation is gone.
 * A reservation counts as gone if UNRESERVE succeeded, if RESERVE failed, or if the reservation has been missing from
 * the agent's offers for a while. If a seat is removed too early, the scheduler still releases the reservation the next
 * time Mesos offers it. However, an uninstall does not wait for such a seat.
 */
export interface ReleaseState {
  /** Maps each seat ID to the monotonic time at which the seat disappeared from its agent's offers. */
  readonly missingSinceMs: ReadonlyMap<string, number>;
}
export const NOTHING_MISSING: ReleaseState = { missingSinceMs: new Map() };

/** How long a terminated task's reservation must be missing from offers before it is considered gone. */
const MISSING_MS = 15_000;

export function settleReleases(
  before: ReleaseState,
  input: {
    readonly record: ClusterRecord;
    readonly view: MesosView;
    readonly offers: readonly AgentOffer[];
    readonly nowMs: number;
  },
): { readonly state: ReleaseState; readonly record: ClusterRecord; readonly released: readonly Seat[] } {
  const { view, nowMs } = input;
  const missingSinceMs = new Map<string, number>();
  const released: Seat[] = [];
  for (const { seat } of input.record.leaving) {
    if (wasUnreserved(view, seat) || wasNeverReserved(view, seat)) {
      released.push(seat);
      continue;
    }
    const since = before.missingSinceMs.get(seat.id);
    const offer = input.offers.find((one) => one.agent.id === seat.agentId);
    if (offer === undefined || !view.subscribed || !view.answered.has(seat.task)) {
      // There is no new information about the seat, so keep the time at which it first went missing.
      if (since !== undefined && view.subscribed) missingSinceMs.set(seat.id, since);
    } else if (
      view.tasks.get(seat.task)?.kind === 'over' &&
      labelledFor(offer.resources, seat).length === 0
    ) {
      if (since !== undefined && nowMs - since >= MISSING_MS) released.push(seat);
      else missingSinceMs.set(seat.id, since ?? nowMs);
    }
  }
  const record = released.reduce((next, seat) => seatReleased(next, seat.id), input.record);
  return { state: { missingSinceMs }, record, released };
}

function wasUnreserved(view: MesosView, seat: Seat): boolean {
  // Check DESTROY too. UNRESERVE can succeed while the volume remains, for example on a disk reserved by an operator.
  const destroyed = latestOperation(view, destroyId(seat.id, ''));
  if (destroyed !== undefined && isFailedOperation(destroyed.state)) return false;
  const prefix = unreserveId(seat.id, '');
  for (const [id, result] of view.operations) {
    if (id.startsWith(prefix) && result.state === 'OPERATION_FINISHED') return true;
  }
  return false;
}

function wasNeverReserved(view: MesosView, seat: Seat): boolean {
  const result = view.operations.get(reserveId(seat.id));
  return result !== undefined && isFailedOperation(result.state);
}
