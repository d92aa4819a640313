import { backoffMs } from '../../base/backoff.ts';
import type { TaskStatus } from '../../mesos/wire.ts';

/** Until an update that was not acknowledged is sent again. Doubles each time. */
export const UPDATE_RETRY_FIRST_MS = 10_000;
export const UPDATE_RETRY_MAX_MS = 600_000;
/** Beyond this, the newest update of a task replaces the one before if both have the same state. */
export const UPDATES_MAX = 1000;

/** The updates of one task. Each is sent only when the one before was acknowledged. */
export interface UpdateQueue {
  /** Those that are not acknowledged, the oldest first. */
  pending(): readonly TaskStatus[];
  add(status: TaskStatus): void;
  /** Returns the oldest if it has to be sent now. It counts as sent then. */
  takeDue(nowMs: number): TaskStatus | null;
  /** When the oldest has to be sent; `null` where there is none. */
  dueMs(): number | null;
  /** The oldest is sent again at once, because its receiver is new. */
  resend(): void;
  /** Removes and returns the oldest if it has that UUID. */
  acknowledge(uuid: string): TaskStatus | null;
}

export function createUpdateQueue(initial: readonly TaskStatus[]): UpdateQueue {
  const pending = [...initial];
  let dueMs = Number.NEGATIVE_INFINITY;
  let timesSent = 0;
  const restart = (): void => {
    dueMs = Number.NEGATIVE_INFINITY;
    timesSent = 0;
  };

  return {
    pending: () => pending,
    add: (status) => {
      const last = pending.at(-1);
      const isReplaceable = pending.length > 1 && last?.state === status.state;
      if (pending.length >= UPDATES_MAX && isReplaceable) pending.pop();
      pending.push(status);
    },
    takeDue: (nowMs) => {
      const oldest = pending[0];
      if (oldest === undefined || nowMs < dueMs) return null;
      timesSent += 1;
      dueMs = nowMs + backoffMs(timesSent, UPDATE_RETRY_FIRST_MS, UPDATE_RETRY_MAX_MS);
      return oldest;
    },
    dueMs: () => (pending.length === 0 ? null : dueMs),
    resend: restart,
    acknowledge: (uuid) => {
      if (pending[0]?.uuid !== uuid) return null;
      restart();
      return pending.shift() ?? null;
    },
  };
}
