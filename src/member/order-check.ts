import type { Order, OrderProblem, Receipt } from '../protocol/orders.ts';
import type { Fence } from './volume.ts';

/** The supervisor state that an incoming order is validated against. */
export interface OrderContext {
  readonly cluster: string;
  readonly task: string;
  /** The highest (epoch, generation) of any accepted order, or `null` if no order has been accepted yet. */
  readonly fence: Fence | null;
  /**
   * The highest order counter seen for the current epoch and generation, used to reject replayed orders. The counter
   * need not be stored, because a relaunched supervisor has a new task ID and rejects orders for the old task.
   */
  readonly counter: number;
  readonly remembered: ReadonlyMap<string, RememberedOrder>;
}
export interface RememberedOrder {
  readonly counter: number;
  readonly receipt: Receipt;
}

export type OrderCheck =
  /** Respond with `receipt` without executing the order, because it is a duplicate or has been rejected. */
  | { readonly kind: 'answer'; readonly receipt: Receipt }
  /** The order may be executed once its epoch and generation (`fence`) have been persisted. */
  | { readonly kind: 'accept'; readonly fence: Fence };

/**
 * Decides whether a correctly signed order may be executed. The sequence of the checks matters. Wrong recipients are
 * detected first, then duplicates, and finally orders from a superseded scheduler.
 */
export function checkOrder(state: OrderContext, order: Order): OrderCheck {
  if (order.cluster !== state.cluster) {
    return refuse(
      order,
      'wrong-cluster',
      `the order is for another cluster; this member belongs to cluster ${state.cluster}`,
    );
  }
  if (order.task !== state.task) {
    return refuse(order, 'wrong-task', `this is task ${state.task}, but the order is for ${order.task}`);
  }
  const fence = { epoch: order.epoch, generation: order.generation };
  const comparison = state.fence === null ? 1 : compareFences(fence, state.fence);
  const before = state.remembered.get(order.id);
  // Return the cached result for a duplicate order. A failed order is retried if it is resent with a higher counter.
  if (before !== undefined && (before.counter === order.counter || before.receipt.outcome === 'done')) {
    return { kind: 'answer', receipt: before.receipt };
  }
  if (comparison < 0) {
    const { epoch, generation } = state.fence as Fence;
    return refuse(
      order,
      'stale-generation',
      `a newer scheduler has taken over (epoch ${epoch}, generation ${generation})`,
    );
  }
  if (comparison === 0 && order.counter <= state.counter) {
    return refuse(
      order,
      'replayed',
      `the order is stale, because its counter is not above the last accepted value, ${state.counter}`,
    );
  }
  return { kind: 'accept', fence };
}

export function compareFences(left: Fence, right: Fence): number {
  return left.epoch - right.epoch || left.generation - right.generation;
}

export function receiptOf(
  id: string,
  outcome: Receipt['outcome'],
  problem: OrderProblem | null,
  message: string,
): Receipt {
  return { id, outcome, problem, message, memberId: null, finding: null };
}

function refuse(order: Order, problem: OrderProblem, message: string): OrderCheck {
  return { kind: 'answer', receipt: receiptOf(order.id, 'refused', problem, message) };
}
