import { readBody } from '../base/body.ts';
import type { Clock, HttpTransport } from '../base/ports.ts';
import { createEtcdClient } from './client.ts';
import type { EtcdEndpoint, StreamClient } from './port.ts';
import { createStreamClient } from './stream-client.ts';

/** The root directory's entries come within the first hundred bytes. */
const V2_BYTES_MAX = 1024;

interface V2Client {
  /** `off` means that this member does not serve the v2 API. */
  v2Keys(signal: AbortSignal): Promise<'off' | 'none' | 'some' | 'unreadable'>;
}

/** A client for one member of a cluster that we move from. Its certificate need not name a user with rights. */
export function createOldClient(
  endpoint: EtcdEndpoint,
  clock: Clock,
  transport: HttpTransport,
): ReturnType<typeof createEtcdClient> & Pick<StreamClient, 'snapshot' | 'quotaBytes'> & V2Client {
  const old: EtcdEndpoint = { ...endpoint, logsInWithTls: true };
  const client = createEtcdClient(old, clock, transport);
  return {
    ...client,
    async v2Keys(signal) {
      // etcd 3.6 has no v2 API, and its client port may serve no HTTP at all.
      if (!/^3\.[0-5]\./.test((await client.status(signal)).version)) return 'off';
      const url = new URL('/v2/keys/', endpoint.url).href;
      const { status, body } = await transport.request({ method: 'GET', url, headers: {}, signal });
      const { text } = await readBody(body, V2_BYTES_MAX);
      if (status !== 200) return status === 404 ? 'off' : 'unreadable';
      return text.includes('"nodes":[{') ? 'some' : 'none';
    },
    async quotaBytes(signal) {
      const stream = createStreamClient(old, clock, transport);
      try {
        return (await stream.quotaBytes?.(signal)) ?? null;
      } finally {
        stream.close();
      }
    },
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
