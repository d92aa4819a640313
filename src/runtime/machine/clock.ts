import { performance } from 'node:perf_hooks';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/ports.ts';
import { PauseMeter } from './pause-meter.ts';

/** The maximum `setTimeout` delay in Node.js. A timer with a longer delay would fire immediately. */
const SLEEP_MS_MAX = 2 ** 31 - 1;

/** All clocks of a process share one. */
const pauses = new PauseMeter();

export function createSystemClock(): Clock {
  return {
    wallMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    pausedMs: pauses.read,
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
