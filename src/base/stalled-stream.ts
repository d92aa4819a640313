import { DeadlineError, orAborted } from './deadline.ts';
import type { Clock } from './ports.ts';

/** A stream that nobody reads keeps a timer, and with it the process, for at most this long. */
const WATCH_MS = 1_000;

/**
 * Yields the items of a stream. Throws a {@link DeadlineError} if one takes `stallMs`, or the abort reason of `signal`,
 * even if the stream ignores its own signal. The time that the reader takes does not count.
 *
 * One timer serves many items, because TLS delivers a gigabyte in 65,000 of them.
 */
export async function* untilStalled<T>(
  clock: Clock,
  stallMs: number,
  signal: AbortSignal,
  begin: (within: AbortSignal) => AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  const stop = new AbortController();
  const within = AbortSignal.any([signal, stop.signal]);
  const items = begin(within)[Symbol.asyncIterator]();
  /** `null` unless an item is awaited. */
  let dueAtMs: number | null = null;
  let isWatching = false;
  const watch = async (): Promise<void> => {
    isWatching = true;
    while (!within.aborted) {
      if (dueAtMs === null) break;
      const leftMs = dueAtMs - clock.monotonicMs();
      if (leftMs > 0) await clock.sleep(Math.min(Math.ceil(leftMs), WATCH_MS), within);
      else stop.abort(new DeadlineError('deadline-passed', `timed out after ${stallMs} ms`));
    }
    isWatching = false;
  };
  try {
    for (;;) {
      dueAtMs = clock.monotonicMs() + stallMs;
      if (!isWatching) void watch();
      const { done, value } = await orAborted(within, items.next());
      dueAtMs = null;
      if (done === true) return;
      yield value;
    }
  } catch (error) {
    // The stream may have been first to report the abort, in words of its own.
    within.throwIfAborted();
    throw error;
  } finally {
    stop.abort();
    const closed = items.return?.();
    // `return()` waits for a pending `next()`, which may hang. If that item still comes, its file must be closed.
    if (dueAtMs === null) await closed;
    else closed?.catch(() => undefined);
  }
}
