import { eventsSizeBytes } from '../format/batch.ts';
import type { Arrival } from './log-queue.ts';
import { RevisionWatcher, type RevisionWatcherOptions } from './revision-watcher.ts';

/**
 * Collects revisions in memory that cannot be written yet: those of a restored epoch until its archive is open, and those
 * that follow a backlog. By then, a client that compacts every few seconds may have removed them.
 */
export interface HeadStart {
  /** Stops collecting and hands over the revisions, which follow `firstRevision` without a gap. */
  take(): readonly Arrival[];
}

export interface HeadStartOptions
  extends Pick<RevisionWatcherOptions, 'clusterId' | 'members' | 'connect' | 'clock' | 'logger'> {
  readonly firstRevision: bigint;
  /** Collecting stops at this size. */
  readonly bytesMax: number;
}

const ALWAYS_ROOM = { hasRoom: true, room: () => Promise.resolve(), ampleRoom: () => Promise.resolve() };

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
    queue: { ...ALWAYS_ROOM, addRevisions, addGap: () => stop.abort() },
    onGap: () => undefined,
  });
  watcher
    .run(AbortSignal.any([signal, stop.signal]))
    .catch((error: unknown) => logger.error('failed to watch the newest revisions', { error }));
  return {
    take: () => {
      stop.abort();
      return arrivals.splice(0);
    },
  };
}
