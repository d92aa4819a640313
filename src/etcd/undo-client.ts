import pRetry from 'p-retry';
import type { Clock } from '../base/ports.ts';
import { openChannel } from './client.ts';
import { decodeKeyValue, headerOf, hexOf, type KeyValueFields, type UnaryMethod } from './messages.ts';
import { type EtcdEndpoint, EtcdError } from './port.ts';
import { bytesOf, decodeFields, encodeFields, type ProtoFields, uint64Of } from './protobuf.ts';
import { encodeOperation } from './replay-client.ts';
import { leaseTtlMethod } from './stream-client.ts';
import type { ConditionalWrite, UndoClient, WriteOutcomes } from './undo-port.ts';

/** How long a request is repeated. That outlasts an election and the restart of a member. */
const RETRIES = { retries: Number.POSITIVE_INFINITY, maxRetryTime: 30_000, minTimeout: 250, factor: 1 };
const PASSING: readonly EtcdError['code'][] = ['unavailable', 'timeout', 'no-leader', 'refused-on-learner'];

/** Uses one member until it fails, and then the next. Every request is safe to repeat, because writes are conditional. */
export function createUndoClient(endpoints: readonly EtcdEndpoint[], clock: Clock): UndoClient {
  // A value can be as large as the cluster's `--max-request-bytes`.
  const unlimited = { 'grpc.max_send_message_length': -1, 'grpc.max_receive_message_length': -1 };
  const channels = endpoints.map((endpoint) => openChannel(endpoint, clock, unlimited));
  const shouldRetry = ({ error }: { readonly error: Error }): boolean =>
    error instanceof EtcdError && PASSING.includes(error.code);
  let firstClusterId: string | undefined;
  const call = async <Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: Request,
    signal: AbortSignal,
  ): Promise<Response> => {
    const attempt = async (number: number): Promise<Response> => {
      if (number > 1) channels.push(...channels.splice(0, 1));
      if (channels[0] === undefined) throw new EtcdError('unavailable', 'the cluster has no members');
      const { clusterId, response } = await channels[0].call(withClusterId(method), request, signal);

      // An address can lead elsewhere by the time that a question is answered.
      firstClusterId ??= clusterId;
      if (clusterId === firstClusterId) return response;
      throw new EtcdError('other', `cluster ${clusterId} answers in place of cluster ${firstClusterId}`);
    };
    return await pRetry(attempt, { ...RETRIES, shouldRetry, signal });
  };
  return {
    clusterId: async (signal) => (await call(withClusterId(revisionMethod), null, signal)).clusterId,
    revision: async (signal) => await call(revisionMethod, null, signal),
    keys: async (from, to, countMax, signal) => await call(keysMethod, { from, to, countMax }, signal),
    get: async (keys, signal, revision = 0n) => await call(getMethod, { keys, revision }, signal),
    writeIf: async (writes, signal) => await call(writeMethod(writes.length > 1), writes, signal),
    hasLease: async (id, signal) => (await call(leaseTtlMethod, id, signal)).grantedSeconds !== null,
    close: () => {
      for (const channel of channels) channel.close();
    },
  };
}

function withClusterId<Request, Response>(
  method: UnaryMethod<Request, Response>,
): UnaryMethod<Request, { readonly clusterId: string; readonly response: Response }> {
  return {
    ...method,
    decode: (bytes) => ({
      clusterId: hexOf(uint64Of(headerOf(decodeFields(bytes)), 1)),
      response: method.decode(bytes),
    }),
  };
}

const TXN = '/etcdserverpb.KV/Txn';
/** `Compare.target` and the default `Compare.result`, which is EQUAL. */
const MOD_REVISION = 2n;
/** `mod_revision` is in a `oneof`, where 0 is not a default and has to be sent. */
const MOD_REVISION_ZERO = Buffer.from([6 << 3, 0]);

const revisionMethod: UnaryMethod<null, bigint> = {
  path: TXN,
  encode: () => encodeFields([[2, getOperation(Buffer.from([0]))]]),
  decode: (bytes) => uint64Of(headerOf(decodeFields(bytes)), 3),
};

const keysMethod: UnaryMethod<
  { readonly from: Uint8Array; readonly to: Uint8Array; readonly countMax: number },
  readonly KeyValueFields[]
> = {
  path: '/etcdserverpb.KV/Range',
  encode: ({ from, to, countMax }) =>
    encodeFields([
      [1, from],
      [2, to],
      [3, BigInt(countMax)],
      [8, true],
    ]),
  decode: (bytes) => bytesOf(decodeFields(bytes), 2).map(decodeKeyValue),
};

const getMethod: UnaryMethod<
  { readonly keys: readonly Uint8Array[]; readonly revision: bigint },
  readonly KeyValueFields[]
> = {
  path: TXN,
  encode: ({ keys, revision }) => encodeFields(keys.map((key) => [2, getOperation(key, revision)] as const)),
  decode: (bytes) => foundIn(decodeFields(bytes)),
};

/** A single write is not nested, so that it fits wherever etcd's limits allow a conditional write at all. */
const writeMethod = (isNested: boolean): UnaryMethod<readonly ConditionalWrite[], WriteOutcomes> => ({
  path: TXN,
  encode: (writes) =>
    Buffer.concat(
      writes
        .map(transactionOf)
        .map((each) => (isNested ? encodeFields([[2, encodeFields([[4, each]])]]) : each)),
    ),
  decode: (bytes) => {
    const fields = decodeFields(bytes);
    const answers = isNested ? responsesIn(fields, 4) : [fields];
    const outcomes = answers.map((answer) =>
      uint64Of(answer, 2) === 1n ? 'written' : (foundIn(answer)[0] ?? null),
    );
    return { revision: uint64Of(headerOf(fields), 3), outcomes };
  },
});

function transactionOf({ key, ifModRevision, put }: ConditionalWrite): Buffer {
  const compare = Buffer.concat([
    encodeFields([
      [2, MOD_REVISION],
      [3, key],
    ]),
    ifModRevision === 0n ? MOD_REVISION_ZERO : encodeFields([[6, ifModRevision]]),
  ]);
  const write = encodeOperation(put === null ? { type: 'delete', key } : { type: 'put', key, ...put });
  return encodeFields([
    [1, compare],
    [2, write],
    [3, getOperation(key)],
  ]);
}

function getOperation(key: Uint8Array, revision = 0n): Buffer {
  const range = encodeFields([
    [1, key],
    [4, revision],
  ]);
  return encodeFields([[1, range]]);
}

/** Returns the responses of one kind in a TxnResponse: 1 for ranges, and 4 for transactions. */
const responsesIn = (transaction: ProtoFields, kind: 1 | 4): ProtoFields[] =>
  bytesOf(transaction, 3).flatMap((response) => bytesOf(decodeFields(response), kind).map(decodeFields));

const foundIn = (transaction: ProtoFields): KeyValueFields[] =>
  responsesIn(transaction, 1).flatMap((range) => bytesOf(range, 2).map(decodeKeyValue));
