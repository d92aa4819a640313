import type { Clock } from '../../src/base/ports.ts';
import { openChannel } from '../../src/etcd/client.ts';
import { headerOf, type UnaryMethod } from '../../src/etcd/messages.ts';
import type { EtcdEndpoint, KeyValue, KvClient } from '../../src/etcd/port.ts';
import { bytesOf, decodeFields, encodeFields, textOf, uint64Of } from '../../src/etcd/protobuf.ts';

export const putMethod: UnaryMethod<{ key: string; value: string }, { readonly revision: string }> = {
  path: '/etcdserverpb.KV/Put',
  encode: (request) =>
    encodeFields([
      [1, request.key],
      [2, request.value],
    ]),
  decode: (bytes) => ({ revision: uint64Of(headerOf(decodeFields(bytes)), 3).toString() }),
};
export const rangeMethod: UnaryMethod<
  { readonly from: string; readonly to: string; readonly countMax: number },
  readonly KeyValue[]
> = {
  path: '/etcdserverpb.KV/Range',
  encode: (request) =>
    encodeFields([
      [1, request.from],
      [2, request.to],
      [3, BigInt(request.countMax)],
    ]),
  decode: (bytes) =>
    bytesOf(decodeFields(bytes), 2)
      .map(decodeFields)
      .map((pair) => ({
        key: textOf(pair, 1),
        value: textOf(pair, 5),
        modRevision: uint64Of(pair, 3).toString(),
      })),
};

export function createKvClient(endpoint: EtcdEndpoint, clock: Clock): KvClient {
  const { call, close } = openChannel(endpoint, clock);
  return {
    put: (key, value, signal) => call(putMethod, { key, value }, signal),
    range: (from, to, countMax, signal) => call(rangeMethod, { from, to, countMax }, signal),
    close,
  };
}
