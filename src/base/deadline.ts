import { CodedError } from './errors.ts';
import type { Clock } from './ports.ts';

/** Thrown when a deadline expires. */
export class DeadlineError extends CodedError<'deadline-passed'> {}

/** Provides a signal that aborts when the deadline expires or the caller's signal aborts. */
export interface Deadline {
  /** Aborts with a {@link DeadlineError} on timeout. If the caller aborts first, the caller's reason is used. */
  readonly signal: AbortSignal;
  /** Whether the deadline has expired. After {@link lift}, the deadline can no longer expire. */
  readonly passed: boolean;
  /**
   * Removes the time limit, for example once the headers of a streaming response have arrived. The caller can still
   * abort through its own signal.
   */
  lift(): void;
  /** Aborts the deadline's signal immediately. */
  cancel(): void;
  /** Clears the timer and stops listening to the caller's signal. Always call `release` or `cancel` when done. */
  release(): void;
}

/** If `abort` is given no reason, it creates an exception with a stack trace, which is slow. */
const TIMER_CLEARED = 'the timer was cleared';

/** Starts a deadline that expires after `durationMs`, or aborts earlier if `signal` aborts. */
export function startDeadline(clock: Clock, durationMs: number, signal: AbortSignal): Deadline {
  const controller = new AbortController();
  const timer = new AbortController();
  let passed = false;
  const follow = (): void => {
    timer.abort(TIMER_CLEARED);
    controller.abort(signal.reason);
  };
  if (signal.aborted) follow();
  else signal.addEventListener('abort', follow, { once: true });
  void clock.sleep(durationMs, timer.signal).then(() => {
    if (timer.signal.aborted) return;
    passed = true;
    controller.abort(new DeadlineError('deadline-passed', `timed out after ${durationMs} ms`));
  });
  const release = (): void => {
    timer.abort(TIMER_CLEARED);
    signal.removeEventListener('abort', follow);
  };
  return {
    signal: controller.signal,
    get passed() {
      return passed;
    },
    lift: () => timer.abort(TIMER_CLEARED),
    cancel: () => {
      release();
      controller.abort();
    },
    release,
  };
}

/** Runs `work` with a timeout. Rejects after `durationMs` or when `signal` aborts, even if `work` keeps running. */
export async function withDeadline<T>(
  clock: Clock,
  durationMs: number,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const deadline = startDeadline(clock, durationMs, signal);
  try {
    return await orAborted(deadline.signal, work(deadline.signal));
  } finally {
    deadline.release();
  }
}

/** Waits for `promise`. If `signal` aborts first, rejects with the abort reason. */
export async function orAborted<T>(signal: AbortSignal, promise: Promise<T>): Promise<T> {
  let listener = (): void => {};
  const aborted = new Promise<never>((_resolve, reject) => {
    listener = () => reject(signal.reason as Error);
    if (signal.aborted) listener();
    else signal.addEventListener('abort', listener, { once: true });
  });
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    signal.removeEventListener('abort', listener);
  }
}
