import { eventsSizeBytes } from '../format/batch.ts';
import type { Arrival } from './log-queue.ts';
import { RevisionWatcher, type RevisionWatcherOptions } from './revision-watcher.ts';

/**
 * Collects the first revisions of a restored epoch in memory. The old archiver has to stop and the archive has to be
 * opened before they can be written. By then, a client that compacts every few seconds may have removed them.
 */
export interface HeadStart {
  /** Stops collecting and hands over the revisions, which follow the epoch's first revision without a gap. */
  take(): readonly Arrival[];
}

export interface HeadStartOptions
  extends Pick<RevisionWatcherOptions, 'clusterId' | 'members' | 'connect' | 'clock' | 'logger'> {
  readonly firstRevision: bigint;
  /** Collecting stops at this size. */
  readonly bytesMax: number;
}

export function startHeadStart(options: HeadStartOptions, signal: AbortSignal): HeadStart {
  const { firstRevision, bytesMax, logger } = options;
  const stop = new AbortController();
  const arrivals: Arrival[] = [];
  let sizeBytes = 0;
  const addRevisions = (arrival: Arrival): void => {
    arrivals.push(arrival);
    for (const { events } of arrival.revisions) sizeBytes += eventsSizeBytes(events);
    if (sizeBytes >= bytesMax) stop.abort();
  };
  const watcher = new RevisionWatcher({
    ...options,
    start: firstRevision + 1n,
    restoredAt: firstRevision,
    // The archiver finds the same gap again, and records it.
    queue: { addRevisions, addGap: () => stop.abort(), room: () => Promise.resolve() },
    onGap: () => undefined,
  });
  watcher
    .run(AbortSignal.any([signal, stop.signal]))
    .catch((error: unknown) => logger.error('failed to watch the new epoch', { error }));
  return {
    take: () => {
      stop.abort();
      return arrivals.splice(0);
    },
  };
}
