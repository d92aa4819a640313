import { DeadlineError, orAborted, startDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { untilStalled } from '../../base/stalled-stream.ts';
import { type ArchiveStore, ArchiveStoreError, throwIfAborted } from './store-port.ts';

/**
 * Adds a timeout of `callMsMax` to `head`, `remove`, and each iteration of `read` and `list`. A call that times out
 * rejects with `unavailable`, even if the store ignores the abort signal (for example, on a hung mount). `put` has no
 * timeout because its duration depends on the size of the content.
 */
export function boundedStore(store: ArchiveStore, clock: Clock, callMsMax: number): ArchiveStore {
  const limit = { place: store.place, clock, callMsMax };
  const { removeAll } = store;
  return {
    ...store,
    removeAll:
      removeAll &&
      (async (keys, signal) => await limited(limit, signal, async (within) => await removeAll(keys, within))),
    head: async (key, signal) =>
      await limited(limit, signal, async (within) => await store.head(key, within)),
    remove: async (key, signal) =>
      await limited(limit, signal, async (within) => await store.remove(key, within)),
    read: (key, options) =>
      boundedStream(limit, options.signal, (signal) => store.read(key, { ...options, signal })),
    list: (prefix, options) =>
      boundedStream(limit, options.signal, (signal) => store.list(prefix, { ...options, signal })),
  };
}

export interface CallLimit {
  readonly place: string;
  readonly clock: Clock;
  readonly callMsMax: number;
}

export async function limited<T>(
  { place, clock, callMsMax }: CallLimit,
  signal: AbortSignal,
  work: (within: AbortSignal) => Promise<T>,
): Promise<T> {
  const deadline = startDeadline(clock, callMsMax, signal);
  try {
    return await orAborted(deadline.signal, work(deadline.signal));
  } catch (error) {
    // Report a timeout even if the underlying store rejected with an abort error.
    if (deadline.passed) throw timedOut({ place, callMsMax });
    throwIfAborted(signal);
    throw error;
  } finally {
    deadline.release();
  }
}

/** Applies the timeout to each iteration of a stream. */
export async function* boundedStream<T>(
  limit: CallLimit,
  signal: AbortSignal,
  begin: (within: AbortSignal) => AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  try {
    yield* untilStalled(limit.clock, limit.callMsMax, signal, begin);
  } catch (error) {
    throwIfAborted(signal);
    throw error instanceof DeadlineError ? timedOut(limit) : error;
  }
}

function timedOut({ place, callMsMax }: Omit<CallLimit, 'clock'>): ArchiveStoreError {
  return new ArchiveStoreError('unavailable', `${place} did not respond within ${callMsMax} ms`);
}
