import { AssertionError, assert } from '../../src/base/assert.ts';
import type { Clock } from '../../src/base/ports.ts';

/**
 * A clock that advances only under a test's control. All runnable code runs before the next timer fires, which makes
 * tests deterministic.
 */
export interface VirtualClock extends Clock {
  /** The number of pending timers. */
  readonly pending: number;
  /** Calls `fire` after `durationMs`. Returns a function that cancels the call, far cheaper than aborting a `sleep`. */
  after(durationMs: number, fire: () => void): () => void;
  /** Runs everything that can run without time passing. */
  settle(): Promise<void>;
  /** Advances time by `durationMs` and fires all timers that become due, including newly created ones. */
  advance(durationMs: number): Promise<void>;
  /** Advances to the next timer and fires it. Returns `false` if no timer is pending. */
  step(): Promise<boolean>;
  /** Advances time until no timers are pending. Throws after `limitMs` (default: one hour). */
  runUntilIdle(limitMs?: number): Promise<void>;
  /** Fires timers one by one until `condition` holds. Throws after `limitMs`. */
  runUntil(condition: () => boolean, limitMs: number): Promise<void>;
  /** Fires timers one by one until `work` settles. Throws after `limitMs` (default: one hour). */
  during<T>(work: Promise<T>, limitMs?: number): Promise<T>;
  /** Sets the wall clock forward or back. Monotonic time and timers are not affected. */
  jumpWall(byMs: number): void;
}

export interface VirtualClockOptions {
  /** Wall time at the start, in milliseconds since 1970. Default: 2026-01-01. */
  readonly startMs?: number;
  /** Turns of the event loop between two timers, for code that needs more than microtasks. Default: 1. */
  readonly settleTurns?: number;
}

/** The maximum delay of a Node.js timer. */
export const SLEEP_MS_MAX = 2 ** 31 - 1;

interface Timer {
  readonly dueMs: number;
  readonly fire: () => void;
}

export function createVirtualClock(options: VirtualClockOptions = {}): VirtualClock {
  const settleTurns = options.settleTurns ?? 1;
  let wallOffsetMs = options.startMs ?? Date.UTC(2026, 0, 1);
  let nowMs = 0;
  /** Sorted by descending due time, so the next timer to fire is at the end. */
  const timers: Timer[] = [];

  const settle = async (): Promise<void> => {
    for (let turn = 0; turn < settleTurns; turn += 1) await new Promise<void>((done) => setImmediate(done));
  };

  const after = (durationMs: number, fire: () => void): (() => void) => {
    if (!(durationMs >= 0 && durationMs <= SLEEP_MS_MAX))
      throw new AssertionError(`invalid sleep duration: ${durationMs} ms`);
    const timer: Timer = { dueMs: nowMs + durationMs, fire };
    insert(timers, timer);
    return () => {
      const index = timers.indexOf(timer);
      if (index >= 0) timers.splice(index, 1);
    };
  };

  /** Fires the next timer if it is due by `untilMs`. */
  const fireNext = async (untilMs: number): Promise<boolean> => {
    const timer = timers.at(-1);
    if (timer === undefined || timer.dueMs > untilMs) return false;
    timers.pop();
    nowMs = Math.max(nowMs, timer.dueMs);
    timer.fire();
    await settle();
    return true;
  };

  const runUntil = async (condition: () => boolean, limitMs: number): Promise<void> => {
    const untilMs = nowMs + limitMs;
    await settle();
    while (!condition()) {
      assert(await fireNext(untilMs), `the condition does not hold after ${limitMs} ms: ${condition}`);
    }
  };

  return {
    get pending() {
      return timers.length;
    },
    wallMs: () => wallOffsetMs + nowMs,
    monotonicMs: () => nowMs,
    jumpWall: (byMs) => {
      wallOffsetMs += byMs;
    },
    after,
    sleep(durationMs, signal) {
      if (signal?.aborted === true) return Promise.resolve();
      const { promise, resolve } = Promise.withResolvers<void>();
      const done = (): void => {
        signal?.removeEventListener('abort', abort);
        resolve();
      };
      const abort = (): void => {
        cancel();
        done();
      };
      const cancel = after(durationMs, done);
      signal?.addEventListener('abort', abort);
      return promise;
    },
    settle,
    async advance(durationMs) {
      const untilMs = nowMs + durationMs;
      await settle();
      while (await fireNext(untilMs));
      nowMs = untilMs;
    },
    async step() {
      // Like `settle`, this lets the caller's promises run first, but it saves a turn of the event loop in every step.
      // A tick that is requested from a microtask comes after all microtasks.
      await new Promise<void>((done) => queueMicrotask(() => process.nextTick(done)));
      return await fireNext(Number.POSITIVE_INFINITY);
    },
    async runUntilIdle(limitMs = 3_600_000) {
      const untilMs = nowMs + limitMs;
      await settle();
      while (await fireNext(untilMs));
      assert(timers.length === 0, `${timers.length} timers are still pending after ${limitMs} ms`);
    },
    runUntil,
    async during(work, limitMs = 3_600_000) {
      let isSettled = false;
      const note = () => {
        isSettled = true;
      };
      void work.then(note, note);
      await runUntil(() => isSettled, limitMs);
      return await work;
    },
  };
}

/** Inserts a timer in descending order of due time. Timers with the same due time fire in creation order. */
function insert(timers: Timer[], timer: Timer): void {
  let low = 0;
  let high = timers.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = timers[middle];
    if (other !== undefined && other.dueMs > timer.dueMs) low = middle + 1;
    else high = middle;
  }
  timers.splice(low, 0, timer);
}
