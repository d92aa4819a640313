import type { AlarmName, EtcdMember, EtcdStatus, KeySizes, KvHash } from './port.ts';
import {
  asBytes,
  asInteger,
  bytesOf,
  decodeFields,
  encodeFields,
  type ProtoField,
  type ProtoFields,
  textOf,
  textsOf,
  uint64Of,
  visitFields,
} from './protobuf.ts';

/** A unary method with its codec. Field numbers are those of etcd's `api/etcdserverpb/rpc.proto`, 3.4 to 3.7. */
export interface UnaryMethod<Request, Response> {
  readonly path: string;
  readonly encode: (request: Request) => Buffer;
  readonly decode: (bytes: Uint8Array) => Response;
}

export interface EtcdAlarm {
  readonly memberId: string;
  readonly alarm: string;
}

/** The alarm names, indexed by their value in etcd's `AlarmType` enum. */
const ALARMS: readonly string[] = ['NONE', 'NOSPACE', 'CORRUPT'];

export const statusMethod: UnaryMethod<null, EtcdStatus> = {
  path: '/etcdserverpb.Maintenance/Status',
  encode: () => encodeFields([]),
  decode: decodeStatus,
};
/** Confirms the quorum with a count-only read of an unused key, which is the cheapest linearizable read. */
export const confirmMethod: UnaryMethod<null, 'answered'> = {
  path: '/etcdserverpb.KV/Range',
  encode: () =>
    encodeFields([
      [1, new Uint8Array([0])],
      [3, 1n],
      [9, true],
    ]),
  // The result must not be null, because grpc-js treats null as a missing response.
  decode: () => 'answered',
};
/** Lists the members from etcd's local state. The request omits the `linearizable` flag, which etcd 3.4 lacks. */
export const memberListMethod: UnaryMethod<null, readonly EtcdMember[]> = {
  path: '/etcdserverpb.Cluster/MemberList',
  encode: () => encodeFields([]),
  decode: (bytes) => bytesOf(decodeFields(bytes), 2).map(decodeMember),
};
export const memberAddMethod: UnaryMethod<{ peerUrl: string; isLearner: boolean }, EtcdMember> = {
  path: '/etcdserverpb.Cluster/MemberAdd',
  encode: (request) =>
    encodeFields([
      [1, request.peerUrl],
      [2, request.isLearner],
    ]),
  decode: (bytes) => decodeMember(bytesOf(decodeFields(bytes), 2).at(-1) ?? new Uint8Array()),
};
export const memberRemoveMethod = idMethod('/etcdserverpb.Cluster/MemberRemove');
export const memberPromoteMethod = idMethod('/etcdserverpb.Cluster/MemberPromote');
export const memberUpdateMethod: UnaryMethod<{ memberId: string; peerUrl: string }, 'answered'> = {
  path: '/etcdserverpb.Cluster/MemberUpdate',
  encode: ({ memberId, peerUrl }) =>
    encodeFields([
      [1, BigInt(`0x${memberId}`)],
      [2, peerUrl],
    ]),
  decode: () => 'answered',
};
export const moveLeaderMethod = idMethod('/etcdserverpb.Maintenance/MoveLeader');
/** Enables a downgrade to version `to` (action 1), or cancels the downgrade (action 2) if `to` is `null`. */
export const downgradeMethod: UnaryMethod<{ to: string | null }, 'answered'> = {
  path: '/etcdserverpb.Maintenance/Downgrade',
  encode: ({ to }) =>
    encodeFields(
      to === null
        ? [[1, 2n]]
        : [
            [1, 1n],
            [2, to],
          ],
    ),
  decode: () => 'answered',
};
/** Lists all alarms of all members. The request is empty, because the default action is GET (0). */
export const alarmMethod: UnaryMethod<null, readonly EtcdAlarm[]> = {
  path: '/etcdserverpb.Maintenance/Alarm',
  encode: () => encodeFields([]),
  decode: (bytes) =>
    bytesOf(decodeFields(bytes), 2)
      .map(decodeFields)
      .map((alarm) => ({ memberId: hexOf(uint64Of(alarm, 1)), alarm: alarmName(uint64Of(alarm, 2)) })),
};

/** Sends an Alarm request with the action ACTIVATE (1) or DEACTIVATE (2). */
export const setAlarmMethod: UnaryMethod<
  { memberId: string; alarm: AlarmName; isRaised: boolean },
  'answered'
> = {
  path: '/etcdserverpb.Maintenance/Alarm',
  encode: ({ memberId, alarm, isRaised }) =>
    encodeFields([
      [1, isRaised ? 1n : 2n],
      [2, BigInt(`0x${memberId}`)],
      [3, BigInt(ALARMS.indexOf(alarm))],
    ]),
  decode: () => 'answered',
};
export const defragmentMethod: UnaryMethod<null, 'answered'> = {
  path: '/etcdserverpb.Maintenance/Defragment',
  encode: () => encodeFields([]),
  decode: () => 'answered',
};
export const compactMethod: UnaryMethod<{ revision: string; physical: boolean }, 'answered'> = {
  path: '/etcdserverpb.KV/Compact',
  encode: ({ revision, physical }) =>
    encodeFields([
      [1, BigInt(revision)],
      [2, physical],
    ]),
  decode: () => 'answered',
};
/**
 * Hashes the store at a revision. Pass 0 for the current revision. The result reports the current revision as
 * `presentRevision`.
 */
export const hashKvMethod: UnaryMethod<string, KvHash & { readonly presentRevision: string }> = {
  path: '/etcdserverpb.Maintenance/HashKV',
  encode: (revision) => encodeFields([[1, BigInt(revision)]]),
  decode: (bytes) => {
    const fields = decodeFields(bytes);
    return {
      hash: Number(uint64Of(fields, 2)),
      compactRevision: compactRevisionOf(uint64Of(fields, 3)),
      presentRevision: uint64Of(headerOf(fields), 3).toString(),
    };
  },
};
/** Lists keys and their sizes, starting at `from`. The read is serializable, so it needs no quorum. */
export const keySizesMethod: UnaryMethod<{ from: Uint8Array; to: Uint8Array; countMax: number }, KeySizes> = {
  path: '/etcdserverpb.KV/Range',
  encode: ({ from, to, countMax }) =>
    encodeFields([
      [1, from],
      [2, to],
      [3, BigInt(countMax)],
      [7, true],
    ]),
  decode: (bytes) => {
    const fields = decodeFields(bytes);
    const keys = bytesOf(fields, 2).map((pair) => {
      const pairFields = decodeFields(pair);
      // Copy the key, because a subarray would keep the entire response buffer in memory.
      const key = Uint8Array.from(bytesOf(pairFields, 1).at(-1) ?? []);
      return { key, bytes: key.length + (bytesOf(pairFields, 5).at(-1)?.length ?? 0) };
    });
    return { keys, more: uint64Of(fields, 3) !== 0n };
  },
};

/** The record that etcd stores for each change to a key. See `KeyValue` in `api/mvccpb/kv.proto` (3.4 to 3.7). */
export interface KeyValueFields {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: bigint;
  readonly modRevision: bigint;
  readonly version: bigint;
  /** 0 if the key has no lease. */
  readonly lease: bigint;
}

const NO_BYTES: Uint8Array = new Uint8Array();

/** Decodes a KeyValue message. Throws an `EtcdError` with code `protocol` if the message is malformed. */
export function decodeKeyValue(message: Uint8Array): KeyValueFields {
  const found = {
    key: NO_BYTES,
    value: NO_BYTES,
    createRevision: 0n,
    modRevision: 0n,
    version: 0n,
    lease: 0n,
  };
  visitFields(message, (number, value) => {
    if (number === 1) found.key = asBytes(value, number);
    else if (number === 2) found.createRevision = asInteger(value, number);
    else if (number === 3) found.modRevision = asInteger(value, number);
    else if (number === 4) found.version = asInteger(value, number);
    else if (number === 5) found.value = asBytes(value, number);
    else if (number === 6) found.lease = asInteger(value, number);
  });
  return found;
}

/** etcd prints IDs in hex without leading zeros. */
export const hexOf = (id: bigint): string => id.toString(16);

function idMethod(path: string): UnaryMethod<string, 'answered'> {
  return {
    path,
    encode: (memberId) => encodeFields([[1, BigInt(`0x${memberId}`)] satisfies ProtoField]),
    decode: () => 'answered',
  };
}

function decodeStatus(bytes: Uint8Array): EtcdStatus {
  const fields = decodeFields(bytes);
  const header = headerOf(fields);
  const leader = uint64Of(fields, 4);
  return {
    version: textOf(fields, 2),
    clusterId: hexOf(uint64Of(header, 1)),
    memberId: hexOf(uint64Of(header, 2)),
    leaderId: leader === 0n ? null : hexOf(leader),
    isLearner: uint64Of(fields, 10) !== 0n,
    raftTerm: uint64Of(fields, 6).toString(),
    raftIndex: uint64Of(fields, 5).toString(),
    raftAppliedIndex: uint64Of(fields, 7).toString(),
    revision: uint64Of(header, 3).toString(),
    dbSizeBytes: Number(uint64Of(fields, 3)),
    dbSizeInUseBytes: Number(uint64Of(fields, 9)),
    errors: textsOf(fields, 8),
    storageVersion: textOf(fields, 11) || null,
    downgradeTo: downgradeTargetOf(decodeFields(bytesOf(fields, 13).at(-1) ?? new Uint8Array())),
  };
}

function downgradeTargetOf(info: ProtoFields): string | null {
  const isEnabled = uint64Of(info, 1) !== 0n;
  return isEnabled ? textOf(info, 2) : null;
}

function decodeMember(bytes: Uint8Array): EtcdMember {
  const fields = decodeFields(bytes);
  return {
    id: hexOf(uint64Of(fields, 1)),
    name: textOf(fields, 2),
    peerUrls: [...textsOf(fields, 3)],
    clientUrls: [...textsOf(fields, 4)],
    isLearner: uint64Of(fields, 5) !== 0n,
  };
}

export function headerOf(fields: ProtoFields): ProtoFields {
  return decodeFields(bytesOf(fields, 1).at(-1) ?? new Uint8Array());
}

function alarmName(alarm: bigint): string {
  return ALARMS[Number(alarm)] ?? `ALARM_${alarm}`;
}

/** Formats a compact revision. etcd's -1, which means "never compacted", becomes 0. */
function compactRevisionOf(value: bigint): string {
  const signed = BigInt.asIntN(64, value);
  return (signed < 0n ? 0n : signed).toString();
}
