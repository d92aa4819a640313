import { readEvent } from '../../src/backup/format/events.ts';
import { startDeadline } from '../../src/base/deadline.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { EtcdError } from '../../src/etcd/port.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { endpointAt } from '../member-access.ts';
import { clock, runUntilStopped } from '../wait.ts';

/** The state of a client that caches keys and resumes its watch after every interruption, as Kubernetes does. */
interface Watched {
  /** The last revision that the client has seen. */
  revision: bigint;
  /** The keys that were written since a compaction last made the client drop its cache. */
  readonly cache: Set<string>;
  readonly problems: string[];
}

export interface Watcher {
  readonly seen: Readonly<Watched>;
  stop(): Promise<void>;
}

/** The watcher moves to the next member after this time, so that it visits every member and leaves a frozen one. */
const VISIT_MS = 2_000;
const RECONNECT_MS = 100;

/** Watches all keys. Every revision must consist of a single write. */
export function startWatcher(endpoints: () => readonly string[]): Watcher {
  const seen: Watched = { revision: 1n, cache: new Set(), problems: [] };
  const stop = runUntilStopped(async (signal) => {
    for (let turn = 0; !signal.aborted; turn += 1) {
      const urls = endpoints();
      const url = urls[turn % urls.length];
      if (url !== undefined) await visit(url, seen, signal);
      await clock.sleep(RECONNECT_MS, signal);
    }
  });
  return { seen, stop };
}

async function visit(url: string, seen: Watched, stopped: AbortSignal): Promise<void> {
  const { signal, release } = startDeadline(clock, VISIT_MS, stopped);
  const [client, stream] = [
    createEtcdClient(endpointAt(url), clock),
    createStreamClient(endpointAt(url), clock),
  ];
  try {
    await client.confirmQuorum(signal);
    const head = BigInt((await client.status(signal)).revision);
    if (head < seen.revision)
      seen.problems.push(`${url} went back from revision ${seen.revision} to ${head}`);
    for await (const { compactRevision, events } of stream.watchAll(seen.revision + 1n, signal)) {
      if (compactRevision > 0n) {
        seen.cache.clear();
        seen.revision = head;
        return;
      }
      for (const { key, modRevision } of [...events].map(readEvent)) {
        if (modRevision !== seen.revision + 1n)
          seen.problems.push(`${url} sent revision ${modRevision} after ${seen.revision}`);
        seen.revision = modRevision;
        seen.cache.add(Buffer.from(key).toString());
      }
    }
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
  } finally {
    release();
    client.close();
    stream.close();
  }
}
