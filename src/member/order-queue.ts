import type { KeyObject } from 'node:crypto';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { keepNewest } from '../base/newest-entries.ts';
import type { Clock } from '../base/ports.ts';
import { createWorkQueue } from '../base/work-queue.ts';
import type { Order, Receipt, SignedOrder } from '../protocol/orders.ts';
import { openOrder } from '../protocol/signature.ts';
import {
  checkOrder,
  type OrderCheck,
  type OrderContext,
  type RememberedOrder,
  receiptOf,
} from './order-check.ts';

/** Validates incoming orders and executes them one at a time, first in, first out. */
export interface OrderQueue {
  /** Queues an order and returns its receipt. Never throws, because errors are reported in the receipt. */
  take(signed: SignedOrder): Promise<Receipt>;
  /** Queues `work` so that it never runs concurrently with an order. */
  between(work: () => Promise<void>): Promise<void>;
}

export interface OrderQueueOptions {
  readonly clock: Clock;
  readonly cluster: string;
  readonly task: string;
  readonly schedulerKey: KeyObject;
  readonly fence: () => OrderContext['fence'];
  /** Persists the order's epoch and generation (`fence`), then executes the order. Never rejects. */
  readonly carryOut: (order: Order, fence: (OrderCheck & { kind: 'accept' })['fence']) => Promise<Receipt>;
}

/** The maximum number of cached order results. A duplicate order gets the cached result instead of running again. */
const RECEIPTS_MAX = 64;
const ORDERS_WAITING_MAX = 16;
/** The overall timeout for an order. It is longer than any grace period or etcd request timeout. */
const ORDER_MS_MAX = 3_630_000;

export function createOrderQueue(options: OrderQueueOptions): OrderQueue {
  const { clock, cluster, task } = options;
  const enqueue = createWorkQueue();
  const remembered = new Map<string, RememberedOrder>();
  const inFlight = new Map<string, Promise<Receipt>>();
  let counter = 0;
  let waiting = 0;

  const handle = async (order: Order): Promise<Receipt> => {
    const fence = options.fence();
    const check = checkOrder({ cluster, task, fence, counter, remembered }, order);
    if (check.kind === 'answer') return check.receipt;
    const receipt = await options.carryOut(order, check.fence);
    // Record the order as handled only if its epoch and generation were persisted.
    if (options.fence()?.generation === order.generation && options.fence()?.epoch === order.epoch) {
      counter = order.counter;
      remember(order, receipt);
    }
    return receipt;
  };

  const remember = (order: Order, receipt: Receipt): void => {
    remembered.delete(order.id);
    remembered.set(order.id, { counter: order.counter, receipt });
    keepNewest(remembered, RECEIPTS_MAX);
  };

  return {
    between: enqueue,
    async take(signed) {
      const opened = openOrder(signed, options.schedulerKey);
      if ('problem' in opened) return receiptOf('', 'refused', opened.problem, opened.message);
      const { order } = opened;
      const key = `${order.id} ${order.counter}`;
      const same = inFlight.get(key);
      if (same !== undefined) return await same;
      if (waiting >= ORDERS_WAITING_MAX) {
        return receiptOf(order.id, 'failed', 'timeout', `${waiting} orders are already queued`);
      }
      waiting += 1;
      const work = enqueue(async () => await handle(order)).finally(() => {
        waiting -= 1;
        inFlight.delete(key);
      });
      // On timeout, the caller gets an error response. Later orders still wait until this order has finished.
      const receipt = withDeadline(clock, ORDER_MS_MAX, new AbortController().signal, () => work).catch(
        (error: unknown) => receiptOf(order.id, 'failed', 'timeout', describeError(error)),
      );
      inFlight.set(key, receipt);
      return await receipt;
    },
  };
}
