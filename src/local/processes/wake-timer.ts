import type { Clock } from '../../base/ports.ts';

/** The timer that triggers `tick` inputs for a master or agent state machine. */
export interface Alarm {
  /** Reschedules the timer for the monotonic time `dueMs`, or cancels the timer if `dueMs` is `null`. */
  set(dueMs: number | null): void;
  stop(): void;
}

/** The maximum timer delay. If a longer delay is requested, the timer fires early, which is harmless. */
const WAIT_MS_MAX = 3_600_000;

export function createAlarm(clock: Clock, onDue: () => void): Alarm {
  let waiting: { readonly dueMs: number; readonly cancelled: AbortController } | null = null;

  function set(dueMs: number | null): void {
    if (waiting?.dueMs === dueMs) return;
    waiting?.cancelled.abort();
    waiting = null;
    if (dueMs === null) return;
    const cancelled = new AbortController();
    waiting = { dueMs, cancelled };
    const waitMs = Math.min(Math.max(dueMs - clock.monotonicMs(), 0), WAIT_MS_MAX);
    void clock.sleep(waitMs, cancelled.signal).then(() => {
      if (cancelled.signal.aborted) return;
      waiting = null;
      onDue();
    });
  }
  return { set, stop: () => set(null) };
}
