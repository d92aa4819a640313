import type { StreamClient, WatchResponse } from '../../etcd/port.ts';
import { readEvent } from '../format/events.ts';
import type { FollowedCluster } from './followed-cluster.ts';

/**
 * Lets no data through before the member is seen to continue the history (rule F2). Each check follows the first answer.
 * A check before the request would prove nothing, because gRPC reconnects without a word, perhaps to a restored etcd.
 */
export function checkedClient(client: StreamClient, url: string, cluster: FollowedCluster): StreamClient {
  return {
    ...client,
    async *watchAll(start, signal, isWhole) {
      let continuesLog: boolean | undefined;

      for await (const response of client.watchAll(start, signal, isWhole)) {
        continuesLog ??= await cluster.continuesAfter(url, start - 1n, signal);
        if (!continuesLog && response.events.length > 0) {
          // etcd may have compacted exactly up to `start`. A gap keeps what follows apart from the earlier backups.
          yield { ...response, events: [], isFragment: false, cancelled: true, compactRevision: start };
          return;
        }

        cluster.advance(response.isFragment ? selectFinished(response) : response.events);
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
function* selectFinished({ events }: WatchResponse): Generator<Uint8Array> {
  let last: Uint8Array | undefined;
  for (const event of events) last = event;
  const unfinished = last && readEvent(last).modRevision;

  for (const event of events) {
    if (readEvent(event).modRevision === unfinished) return;
    yield event;
  }
}
