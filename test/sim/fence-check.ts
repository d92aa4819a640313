import type { Fence } from '../../src/member/volume.ts';
import { orderSchema, type SignedOrder } from '../../src/protocol/orders.ts';

/** Checks that a supervisor never executes an order from an older generation than one it has already obeyed. */
export interface FenceCheck {
  /** Called when a task has executed an order. Returns the violation, or `null` if there is none. */
  done(task: string, signed: SignedOrder): string | null;
}

export function createFenceCheck(): FenceCheck {
  /** Task → the highest epoch and generation among the orders that the task has executed. */
  const highest = new Map<string, Fence>();
  /** The IDs of executed orders. A supervisor repeats its response to a duplicate order, even after a takeover. */
  const answered = new Set<string>();
  return {
    done(task, signed) {
      const { id, epoch, generation, kind } = orderSchema.parse(JSON.parse(signed.order));
      if (answered.has(id)) return null;
      answered.add(id);
      const before = highest.get(task);
      const isLower =
        before !== undefined &&
        (epoch < before.epoch || (epoch === before.epoch && generation < before.generation));
      if (!isLower) {
        highest.set(task, { epoch, generation });
        return null;
      }
      const [was, now] = [before, { epoch, generation }].map((fence) => `${fence.epoch}.${fence.generation}`);
      return `fence violated: ${task} executed a ${kind} order from generation ${now} after an order from generation ${was}`;
    },
  };
}
