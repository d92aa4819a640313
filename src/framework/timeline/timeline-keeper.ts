import { describeError } from '../../base/errors.ts';
import { type Clock, LOG_ENTRIES_MAX, type Logger, type StateStore } from '../../base/ports.ts';
import { countOf } from '../../base/quantities.ts';
import type { Timeline, TimelineEntry, TimelineEvent } from '../../protocol/api/timeline.ts';
import { isBeingRemoved, type PublishedView } from '../../protocol/api/view.ts';
import {
  BATCH_ENTRIES_MAX,
  decodeBatches,
  type Entries,
  encodeBatch,
  entryOf,
  withEntry,
} from './timeline-entries.ts';
import { watchStatus } from './view-events.ts';

/**
 * Keeps the timeline in memory, and copies it to a log of the state store in the background. The scheduler never waits
 * for it, and never reads it to decide anything.
 */
export interface TimelineKeeper {
  note(event: TimelineEvent): void;
  /** Notes how the status changes, and stores the entries, until `signal` aborts. Never rejects. */
  run(view: () => PublishedView | null, signal: AbortSignal): Promise<void>;
  read(): Timeline;
}

export interface TimelineKeeperParts {
  readonly store: Pick<StateStore, 'read' | 'append'>;
  readonly clock: Clock;
  readonly log: Logger;
  /** Only the active scheduler may write. */
  readonly isActive: () => boolean;
}

const TICK_MS = 1_000;
/** A store that takes longer than this is reported as not responding. */
const SLOW_MS = 10_000;
/** The repetitions of a flapping event alone cause no more than one write in this time. */
const REPEAT_WRITE_MS = 10 * 60_000;
/** The log drops its oldest batches. An entry is written again once this many batches have followed it. */
const REWRITE_BATCHES = LOG_ENTRIES_MAX / 2;

export function createTimelineKeeper({ store, clock, log, isActive }: TimelineKeeperParts): TimelineKeeper {
  const changesIn = watchStatus();
  let entries: Entries = [];
  /** The stored version of each entry, keyed by its ID. `null` until the log has been read. */
  let stored: Map<number, { readonly entry: TimelineEntry; readonly batch: number }> | null = null;
  let batches = 0;
  let damaged = 0;
  let follows = 0;
  let failure: string | null = null;
  let busySinceMs: number | null = null;

  const note = (event: TimelineEvent): void => {
    entries = withEntry(entries, entryOf(event, clock.wallMs()));
  };
  const load = async (cluster: string): Promise<NonNullable<typeof stored>> => {
    const texts = await store.read('timeline');
    const found = decodeBatches(cluster, texts);
    entries = entries.reduce(withEntry, found.entries);
    [batches, damaged, follows] = [texts.length, found.damaged, found.generation];
    return new Map(
      found.entries.map((entry) => [entry.id, { entry, batch: found.batchOf.get(entry.id) ?? 0 }]),
    );
  };
  const write = async (cluster: string, generation: number): Promise<void> => {
    stored ??= await load(cluster);
    const known = stored;
    const isDue = (entry: TimelineEntry): boolean => {
      const old = known.get(entry.id)?.entry;
      return old === undefined || (old !== entry && Math.abs(clock.wallMs() - old.atMs) >= REPEAT_WRITE_MS);
    };
    if (!entries.some(isDue)) return;
    for (const id of known.keys()) if (!entries.some((entry) => entry.id === id)) known.delete(id);
    const unsaved = entries.filter((entry) => {
      const old = known.get(entry.id);
      return old?.entry !== entry || batches - old.batch >= REWRITE_BATCHES;
    });
    while (unsaved.length > 0 && isActive()) {
      const batch = unsaved.splice(0, BATCH_ENTRIES_MAX);
      await store.append('timeline', encodeBatch({ cluster, generation, follows, entries: batch }));
      for (const entry of batch) known.set(entry.id, { entry, batch: batches });
      batches += 1;
    }
  };
  const fail = (error: unknown): void => {
    if (failure === null) log.warn('the timeline could not be stored', { error: describeError(error) });
    failure = describeError(error);
  };
  const writeInBackground = async (cluster: string, generation: number): Promise<void> => {
    busySinceMs = clock.monotonicMs();
    try {
      await write(cluster, generation);
      failure = null;
    } catch (error) {
      fail(error);
    }
    busySinceMs = null;
  };
  const look = (view: PublishedView | null): void => {
    if (view === null) return;
    changesIn(view, clock.monotonicMs()).forEach(note);
    // A write during an uninstall could create the scheduler's state again.
    if (view.cluster !== null && !isBeingRemoved(view) && busySinceMs === null)
      void writeInBackground(view.cluster, view.framework.generation);
  };
  const problem = (): string | null => {
    const isSlow = busySinceMs !== null && clock.monotonicMs() - busySinceMs >= SLOW_MS;
    const cause = isSlow ? 'the state store does not respond' : failure;
    if (stored === null) return `earlier events have not been read${cause === null ? ' yet' : `: ${cause}`}`;
    if (cause !== null) return `the newest events are not stored, and a restart would lose them: ${cause}`;
    return damaged === 0
      ? null
      : `events may be missing: ${countOf(damaged, 'damaged part')} had to be skipped`;
  };

  return {
    note,
    read: () => ({ entries, problem: problem() }),
    run: async (view, signal) => {
      for (; !signal.aborted; await clock.sleep(TICK_MS, signal)) {
        try {
          look(view());
        } catch (error) {
          fail(error);
        }
      }
    },
  };
}
