import type { StreamClient } from '../../etcd/port.ts';
import type { FollowedCluster } from './followed-cluster.ts';

/**
 * Lets no data through before the member is seen to continue the history (rule F2). Each check follows the first answer.
 * A check before the request would prove nothing, because gRPC reconnects without a word, perhaps to a restored etcd.
 */
export function checkedClient(client: StreamClient, url: string, cluster: FollowedCluster): StreamClient {
  const watchAll: StreamClient['watchAll'] = async function* (start, signal, isWhole) {
    let isChecked = false;

    for await (const response of client.watchAll(start, signal, isWhole)) {
      if (!isChecked) {
        const continuesLog = start - 1n === cluster.end?.revision;
        const { kind } = await cluster.verify(url, signal);
        if (kind === 'unchecked' && continuesLog) break;
        isChecked = true;
      }
      cluster.advance(response.events);
      yield response;
    }

    // etcd may have compacted exactly up to `start`. One revision earlier, it cancels the watch, which records a gap.
    if (!isChecked && start - 1n === cluster.end?.revision) yield* watchAll(start - 1n, signal, isWhole);
  };

  return {
    ...client,
    watchAll,
    async *snapshot(signal) {
      let isChecked = false;

      for await (const part of client.snapshot(signal)) {
        if (!isChecked) await cluster.verify(url, signal);
        isChecked = true;
        yield part;
      }
    },
    hashKv: async (revision, signal) => {
      const hash = await client.hashKv(revision, signal);
      await cluster.verify(url, signal);
      return hash;
    },
  };
}
