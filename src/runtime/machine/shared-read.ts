import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';

const READ_MS_MAX = 2_000;

/**
 * Wraps the reading of files that can change at any time. Concurrent callers share one read, so that a file system
 * that hangs blocks only one thread. Each caller rejects after two seconds.
 */
export function sharedRead<T>(clock: Clock, read: () => Promise<T>): () => Promise<T> {
  let pending: Promise<T> | null = null;
  return async () => {
    pending ??= read().finally(() => {
      pending = null;
    });
    const shared = pending;
    return await withDeadline(clock, READ_MS_MAX, new AbortController().signal, async () => await shared);
  };
}
