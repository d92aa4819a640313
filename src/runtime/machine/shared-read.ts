import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';

const READ_MS_MAX = 2_000;

/**
 * Wraps the reading of something that can change at any time. Concurrent callers share one read, so that a file system
 * that hangs blocks only one thread. Each caller rejects after `waitMs`.
 */
export function sharedRead<T>(clock: Clock, read: () => Promise<T>, waitMs = READ_MS_MAX): () => Promise<T> {
  let pending: Promise<T> | null = null;
  return async () => {
    pending ??= read().finally(() => {
      pending = null;
    });
    const shared = pending;
    return await withDeadline(clock, waitMs, new AbortController().signal, async () => await shared);
  };
}
