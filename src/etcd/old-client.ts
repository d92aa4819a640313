import type { Clock, HttpTransport } from '../base/ports.ts';
import { createEtcdClient } from './client.ts';
import type { EtcdEndpoint, StreamClient } from './port.ts';
import { createStreamClient } from './stream-client.ts';

/** A client for one member of a cluster that we move from. Its certificate need not name a user with rights. */
export function createOldClient(
  endpoint: EtcdEndpoint,
  clock: Clock,
  transport: HttpTransport,
): ReturnType<typeof createEtcdClient> & Pick<StreamClient, 'snapshot'> {
  const old: EtcdEndpoint = { ...endpoint, logsInWithTls: true };
  const client = createEtcdClient(old, clock, transport);
  return {
    ...client,
    async *snapshot(signal) {
      const stream = createStreamClient(old, clock);
      try {
        yield* stream.snapshot(signal);
      } finally {
        stream.close();
      }
    },
  };
}
