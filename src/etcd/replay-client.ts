import type { Clock } from '../base/ports.ts';
import { openChannel } from './client.ts';
import { headerOf, type UnaryMethod } from './messages.ts';
import { type EtcdEndpoint, EtcdError } from './port.ts';
import { bytesOf, decodeFields, encodeFields, textOf, uint64Of } from './protobuf.ts';

/** Writes archived revisions into etcd during a restore, and recreates leases with their original IDs. */
export interface ReplayClient {
  /** Applies all operations in a single transaction and returns the resulting revision. */
  write(operations: readonly ReplayOperation[], signal: AbortSignal): Promise<bigint>;
  grantLease(id: bigint, ttlSeconds: bigint, signal: AbortSignal): Promise<void>;
  /** Returns the IDs of all leases. */
  leases(signal: AbortSignal): Promise<readonly bigint[]>;
  close(): void;
}
export type ReplayOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array; readonly lease: bigint }
  | { readonly type: 'delete'; readonly key: Uint8Array };

/** The timeout for writing one revision. It is long because a revision can be very large. */
const WRITE_MS_MAX = 600_000;

/** Creates a client that replays archived revisions into an etcd member. It must be the member's only writer. */
export function createReplayClient(endpoint: EtcdEndpoint, clock: Clock): ReplayClient {
  // Disable the size limits, because a transaction can be very large and its response has one entry per write.
  const { call, close } = openChannel(endpoint, clock, {
    'grpc.max_send_message_length': -1,
    'grpc.max_receive_message_length': -1,
  });
  return {
    write: (operations, signal) => call(writeMethod, operations, signal, WRITE_MS_MAX),
    grantLease: async (id, ttlSeconds, signal) =>
      void (await call(grantMethod, { id, ttlSeconds }, signal, WRITE_MS_MAX)),
    leases: (signal) => call(leasesMethod, null, signal, WRITE_MS_MAX),
    close,
  };
}

const writeMethod: UnaryMethod<readonly ReplayOperation[], bigint> = {
  path: '/etcdserverpb.KV/Txn',
  encode: (operations) =>
    encodeFields(operations.map((operation) => [2, encodeOperation(operation)] as const)),
  decode: (bytes) => uint64Of(headerOf(decodeFields(bytes)), 3),
};

/** Encodes a `RequestOp`. */
export function encodeOperation(operation: ReplayOperation): Buffer {
  if (operation.type === 'delete') return encodeFields([[3, encodeFields([[1, operation.key]])]]);
  const { key, value, lease } = operation;
  const put = encodeFields([
    [1, key],
    [2, value],
    [3, lease],
  ]);
  return encodeFields([[2, put]]);
}

const grantMethod: UnaryMethod<{ readonly id: bigint; readonly ttlSeconds: bigint }, 'granted'> = {
  path: '/etcdserverpb.Lease/LeaseGrant',
  encode: ({ id, ttlSeconds }) =>
    encodeFields([
      [1, ttlSeconds],
      [2, BigInt.asUintN(64, id)],
    ]),
  decode: (bytes) => {
    const refusal = textOf(decodeFields(bytes), 4);
    if (refusal !== '') throw new EtcdError('other', `LeaseGrant: ${refusal}`);
    return 'granted';
  },
};

const leasesMethod: UnaryMethod<null, readonly bigint[]> = {
  path: '/etcdserverpb.Lease/LeaseLeases',
  encode: () => encodeFields([]),
  decode: (bytes) => bytesOf(decodeFields(bytes), 2).map((lease) => uint64Of(decodeFields(lease), 1)),
};
