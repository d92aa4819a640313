import type { Clock } from '../../base/ports.ts';

/** Sends SIGTERM immediately, and SIGKILL after the grace period. */
export interface TaskKill {
  /** Sends SIGTERM and schedules SIGKILL. Calling this again can shorten the grace period but never extends it. */
  start(graceMs: number): void;
  /** Cancels the pending SIGKILL. Call this when the task has exited. */
  stop(): void;
}

/** @param signal sends a signal to every process of the task */
export function createTaskKill(clock: Clock, signal: (name: 'SIGTERM' | 'SIGKILL') => void): TaskKill {
  const stopped = new AbortController();
  let dueMs = Number.POSITIVE_INFINITY;
  return {
    start: (graceMs) => {
      const askedMs = clock.monotonicMs() + graceMs;
      if (dueMs === Number.POSITIVE_INFINITY) signal('SIGTERM');
      if (askedMs >= dueMs) return;
      dueMs = askedMs;
      void clock.sleep(graceMs, stopped.signal).then(() => {
        if (!stopped.signal.aborted) signal('SIGKILL');
      });
    },
    stop: () => stopped.abort(),
  };
}
