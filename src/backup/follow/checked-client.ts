import type { StreamClient } from '../../etcd/port.ts';
import { readEvent } from '../format/events.ts';
import type { FollowedCluster } from './followed-cluster.ts';
import { keepLastEvents } from './history-end.ts';

/**
 * Lets no data through before the member is seen to continue the history (rule F2). Each check follows the first answer.
 * A check before the request would prove nothing, because gRPC reconnects without a word, perhaps to a restored etcd.
 */
export function checkedClient(client: StreamClient, url: string, cluster: FollowedCluster): StreamClient {
  return {
    ...client,
    async *watchAll(start, signal, isWhole) {
      let continuesLog: boolean | undefined;
      const recent: Uint8Array[] = [];

      for await (const response of client.watchAll(start, signal, isWhole)) {
        continuesLog ??= await cluster.continuesAfter(url, start - 1n, signal);
        if (!continuesLog && response.events.length > 0) {
          // etcd may have compacted exactly up to `start`. A gap keeps what follows apart from the earlier backups.
          yield { ...response, events: [], isFragment: false, cancelled: true, compactRevision: start };
          return;
        }

        if (response.isFragment) cluster.advance(selectFinished([...recent, ...response.events]));
        keepLastEvents(recent, response.events);
        if (!response.isFragment) cluster.advance(recent.splice(0));
        yield response;
      }
    },
    async *snapshot(signal) {
      let isChecked = false;

      for await (const part of client.snapshot(signal)) {
        if (!isChecked) await cluster.verify(url, signal);
        isChecked = true;
        yield part;
      }
    },
    continuesAfter: (revision, signal) => cluster.continuesAfter(url, revision, signal),
    noteEvents: (events) => cluster.advance(events),
    hashKv: async (revision, signal) => {
      const hash = await client.hashKv(revision, signal);
      await cluster.verify(url, signal);
      return hash;
    },
  };
}

/** Leaves out a revision that goes on in the next fragment, where it may change the same keys again. */
function selectFinished(events: readonly Uint8Array[]): readonly Uint8Array[] {
  const last = events.at(-1);
  const unfinished = last && readEvent(last).modRevision;

  const firstUnfinished = events.findIndex((event) => readEvent(event).modRevision === unfinished);
  return events.slice(0, firstUnfinished);
}
