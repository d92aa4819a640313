import type { Clock } from '../../src/base/ports.ts';
import type { Order } from '../../src/protocol/orders.ts';

const WINDOW_MS = 2_000;
/** An order whose effect is not visible yet may be sent a few times. */
const REPEATS_MAX = 25;

/** Returns a function to call with each order that was carried out. It reports one that repeats without a pause. */
export function createRepeatCheck(clock: Pick<Clock, 'monotonicMs'>): (order: Order) => string | null {
  let counts = new Map<string, number>();
  let sinceMs = 0;
  return ({ task, kind, args }) => {
    if (clock.monotonicMs() - sinceMs > WINDOW_MS) [counts, sinceMs] = [new Map(), clock.monotonicMs()];
    const key = `${task} ${kind} ${JSON.stringify(args)}`;
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    return count > REPEATS_MAX ? `the scheduler spins: ${count} times within ${WINDOW_MS} ms: ${key}` : null;
  };
}
