import type { Clock } from '../base/ports.ts';
import { type DrillClient, type KeyEvent, withClient } from './drill-client.ts';

/** All that a client knows which keeps a cache of a prefix, as Kubernetes does. */
export interface Watched {
  /** The last revision that the cache reflects. It is 0 before the first listing. */
  revision: bigint;
  events: number;
  readonly cache: Set<string>;
  /** The revision of each key whose write has arrived as an event. */
  readonly writes: Map<string, bigint>;
  /** The revisions in (after, upTo] that the watcher skipped, because etcd told it to list again. */
  readonly skipped: { readonly after: bigint; readonly upTo: bigint }[];
  /** The first time that a revision did not follow the one before it. */
  wentBack: { readonly from: bigint; readonly to: bigint } | null;
}

export interface Watcher {
  readonly seen: Readonly<Watched>;
  /** Lists and watches until `signal` aborts. It resumes after every interruption, and never rejects. */
  run(signal: AbortSignal): Promise<void>;
}

type WatchClient = Pick<DrillClient, 'page' | 'watch' | 'close'>;

const RECONNECT_MS = 100;

export function createWatcher(clock: Pick<Clock, 'sleep'>, open: () => WatchClient, prefix: string): Watcher {
  const [from, to] = [Buffer.from(prefix), Buffer.from(`${prefix}~`)];
  const seen: Watched = {
    revision: 0n,
    events: 0,
    cache: new Set(),
    writes: new Map(),
    skipped: [],
    wentBack: null,
  };
  let mustList = true;

  const list = async (client: WatchClient, signal: AbortSignal): Promise<void> => {
    const { revision, keys } = await client.page(from, to, 0, signal);
    if (revision < seen.revision) seen.wentBack ??= { from: seen.revision, to: revision };
    if (seen.revision > 0n) seen.skipped.push({ after: seen.revision, upTo: revision });
    seen.cache.clear();
    for (const { key } of keys) seen.cache.add(Buffer.from(key).toString());
    seen.revision = revision;
    mustList = false;
  };
  const apply = ({ key, revision, isDeletion }: KeyEvent): void => {
    // Only the deletions of one request share a revision.
    if (isDeletion ? revision < seen.revision : revision <= seen.revision)
      seen.wentBack ??= { from: seen.revision, to: revision };
    seen.revision = revision;
    seen.events += 1;
    if (isDeletion) seen.cache.delete(key);
    else {
      seen.cache.add(key);
      seen.writes.set(key, revision);
    }
  };
  const follow = async (client: WatchClient, signal: AbortSignal): Promise<void> => {
    if (mustList) await list(client, signal);
    for await (const events of client.watch(from, to, seen.revision, signal)) {
      if (events === 'compacted') {
        mustList = true;
        return;
      }
      for (const event of events) apply(event);
    }
  };

  return {
    seen,
    run: async (signal) => {
      while (!signal.aborted) {
        // Interruptions are expected. What they cost is found by comparing the events with the ledger.
        await withClient(open(), (client) => follow(client, signal)).catch(() => undefined);
        await clock.sleep(RECONNECT_MS, signal);
      }
    },
  };
}
