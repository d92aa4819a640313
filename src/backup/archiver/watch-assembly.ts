import { EventCollector, USUAL_EVENTS_MAX } from '../../etcd/event-list.ts';
import type { WatchResponse } from '../../etcd/port.ts';
import { type RevisionEvents, readEvent } from '../format/events.ts';

/**
 * Groups watch events by revision. The watch covers all keys, so every revision has at least one event. A skipped
 * revision number therefore means that events were lost.
 */
export interface WatchAssembly {
  /** Processes the next watch response. Do not call this again after it has returned an `ending`. */
  take(response: WatchResponse): WatchStep;
  /** The first revision that has not been fully received. A new watch must resume from this revision. */
  readonly next: bigint;
  /** The events of revision `next - 1`, or an empty array if they are unknown or too many to fetch again. */
  readonly lastEvents: readonly Uint8Array[];
  /** Whether the fragments so far show that revision `next` is huge. */
  readonly isNextHuge: boolean;
}

export interface WatchStep {
  /** The revisions that this response completes, in order and without gaps. */
  readonly revisions: readonly RevisionEvents[];
  /** The IDs of all leases that these revisions use. */
  readonly leases: readonly bigint[];
  /** The reason why the watch cannot continue, or `null` if it can. */
  readonly ending: WatchEnding | null;
}

export type WatchEnding =
  | { readonly kind: 'other-cluster'; readonly clusterId: string }
  /** The next revision is unavailable because etcd has compacted its history up to `compactRevision`. */
  | { readonly kind: 'compacted'; readonly compactRevision: bigint }
  /** Some revisions are missing or incomplete. */
  | { readonly kind: 'lost'; readonly from: bigint; readonly to: bigint }
  | { readonly kind: 'cancelled'; readonly reason: string };

/**
 * @param start the first revision to return
 * @param before the known events of revision `start - 1`, which are used to recognize duplicates
 */
export function createWatchAssembly(
  clusterId: string,
  start: bigint,
  before: readonly Uint8Array[] = [],
): WatchAssembly {
  let next = start;
  /** The events received so far for revision `next`. */
  let open = new EventCollector();
  const openLeases = new Set<bigint>();
  let lastEvents = before;
  let searchAt = 0;

  /** etcd repeats a revision's events in their order, so each search begins where the last one ended. */
  const isRepeated = (event: Uint8Array): boolean => {
    for (let left = lastEvents.length; left > 0; left -= 1) {
      const known = lastEvents[searchAt % lastEvents.length];
      searchAt += 1;
      if (known !== undefined && Buffer.compare(known, event) === 0) return true;
    }
    return false;
  };

  const take = (response: WatchResponse): WatchStep => {
    const revisions: RevisionEvents[] = [];
    const leases = new Set<bigint>();
    const closeRevision = (): void => {
      if (open.length === 0) return;
      const events = open.finish();
      revisions.push({ revision: next, events });
      for (const lease of openLeases) leases.add(lease);
      openLeases.clear();
      [lastEvents, open] = [events.length > USUAL_EVENTS_MAX ? [] : [...events], new EventCollector()];
      next += 1n;
    };
    const endedBy = (ending: WatchEnding | null): WatchStep => ({ revisions, leases: [...leases], ending });

    if (response.clusterId !== clusterId) {
      return endedBy({ kind: 'other-cluster', clusterId: response.clusterId });
    }
    for (const event of response.events) {
      const { modRevision, lease } = readEvent(event);
      if (modRevision < next) {
        // Ignore duplicate events, which old etcd versions can send (etcd issue 20221). However, a new event for the
        // previous revision means that the archived copy of that revision is unreliable. Report the revision as lost.
        if (modRevision === next - 1n && lastEvents.length > 0 && !isRepeated(event)) {
          return endedBy({ kind: 'lost', from: modRevision, to: modRevision });
        }
        continue;
      }
      if (modRevision > next) closeRevision();
      if (modRevision !== next) return endedBy({ kind: 'lost', from: next, to: modRevision - 1n });
      open.push(event);
      if (lease !== 0n) openLeases.add(lease);
    }
    if (!response.isFragment) closeRevision();
    return endedBy(endingOf(response));
  };

  const endingOf = (response: WatchResponse): WatchEnding | null => {
    const { cancelled, created, compactRevision, cancelReason, revision, events } = response;
    if (cancelled && compactRevision > 0n) return { kind: 'compacted', compactRevision };
    if (cancelled)
      return { kind: 'cancelled', reason: cancelReason === '' ? 'no reason given' : cancelReason };
    const isProgress = !created && events.length === 0 && !response.isFragment;
    // A progress notification means that all events up to `revision` were sent. Missing events are therefore lost.
    if (isProgress && revision >= next) return { kind: 'lost', from: next, to: revision };
    return null;
  };

  return {
    take,
    get next() {
      return next;
    },
    get isNextHuge() {
      return open.length > USUAL_EVENTS_MAX;
    },
    get lastEvents() {
      return lastEvents;
    },
  };
}
