import { backoffMs } from '../../base/backoff.ts';
import type { TaskStatus } from '../../mesos/wire.ts';

/** The initial delay before an unacknowledged update is resent. The delay doubles with each retry. */
export const UPDATE_RETRY_FIRST_MS = 10_000;
export const UPDATE_RETRY_MAX_MS = 600_000;
/** Once the queue is this long, a new update replaces the last queued update if their task states match. */
export const UPDATES_MAX = 1000;

/** The status updates of one task. An update is sent only after the previous update has been acknowledged. */
export interface UpdateQueue {
  /** Returns the unacknowledged updates, oldest first. */
  pending(): readonly TaskStatus[];
  add(status: TaskStatus): void;
  /** Returns the oldest update if it is due, and marks that update as sent. */
  takeDue(nowMs: number): TaskStatus | null;
  /** Returns when the oldest update should next be sent, or `null` if the queue is empty. */
  dueMs(): number | null;
  /** Makes the oldest update due immediately. Call this after a master or scheduler failover. */
  resend(): void;
  /** Removes and returns the oldest update if its UUID matches. */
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
