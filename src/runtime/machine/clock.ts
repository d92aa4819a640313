import { performance } from 'node:perf_hooks';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/ports.ts';

/** The maximum `setTimeout` delay in Node.js. A timer with a longer delay would fire immediately. */
const SLEEP_MS_MAX = 2 ** 31 - 1;

/** A timer beats this often. Whatever a beat takes beyond `BEAT_MS_MAX`, the process could not look at its sockets. */
const BEAT_MS = 40;
const BEAT_MS_MAX = 60;
let beat: { readonly atMs: number; readonly pausedMs: number } | null = null;

/** Includes a beat that is overdue, because other timers may fire before it when the process resumes. */
function pausedMs(): number {
  if (beat === null) {
    beat = { atMs: performance.now(), pausedMs: 0 };
    setInterval(() => (beat = { pausedMs: pausedMs(), atMs: performance.now() }), BEAT_MS).unref();
  }
  return beat.pausedMs + Math.max(0, performance.now() - beat.atMs - BEAT_MS_MAX);
}

export function createSystemClock(): Clock {
  return {
    wallMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    pausedMs,
    sleep(durationMs, signal) {
      assert(durationMs >= 0 && durationMs <= SLEEP_MS_MAX, `invalid sleep duration: ${durationMs} ms`);
      if (signal?.aborted === true) return Promise.resolve();
      return new Promise((resolve) => {
        const done = (): void => {
          clearTimeout(timer);
          signal?.removeEventListener('abort', done);
          resolve();
        };
        const timer = setTimeout(done, durationMs);
        signal?.addEventListener('abort', done);
      });
    },
  };
}
