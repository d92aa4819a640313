import type { Clock } from '../base/ports.ts';
import { openChannel } from './client.ts';
import { decodeKeyValue, type KeyValueFields, statusMethod, type UnaryMethod } from './messages.ts';
import type { EtcdEndpoint, EtcdStatus } from './port.ts';
import { bytesOf, decodeFields, encodeFields } from './protobuf.ts';

/** Reads from one member what shows which history it has. It never retries, and rejects with an `EtcdError`. */
export interface HistoryClient {
  status(signal: AbortSignal): Promise<EtcdStatus>;
  /**
   * A linearizable read. Resolves with `null` if the key is absent. Rejects with `compacted` or `future-revision`.
   * @param revision 0 for the present
   */
  get(key: Uint8Array, revision: bigint, signal: AbortSignal): Promise<KeyValueFields | null>;
  close(): void;
}

export function createHistoryClient(endpoint: EtcdEndpoint, clock: Clock): HistoryClient {
  // A value can be as large as the cluster's `--max-request-bytes`.
  const { call, close } = openChannel(endpoint, clock, { 'grpc.max_receive_message_length': -1 });

  return {
    status: (signal) => call(statusMethod, null, signal),
    get: async (key, revision, signal) => (await call(getMethod, { key, revision }, signal))[0] ?? null,
    close,
  };
}

const getMethod: UnaryMethod<
  { readonly key: Uint8Array; readonly revision: bigint },
  readonly KeyValueFields[]
> = {
  path: '/etcdserverpb.KV/Range',
  encode: ({ key, revision }) =>
    encodeFields([
      [1, key],
      [4, revision],
    ]),
  decode: (bytes) => bytesOf(decodeFields(bytes), 2).map(decodeKeyValue),
};
