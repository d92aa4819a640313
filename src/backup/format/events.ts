import type { EventList } from '../../etcd/event-list.ts';
import { decodeKeyValue, type KeyValueFields } from '../../etcd/messages.ts';
import { asBytes, asInteger, malformed, visitFields } from '../../etcd/protobuf.ts';

/** All events of one revision, as raw `mvccpb.Event` messages in sub-revision order. */
export interface RevisionEvents {
  readonly revision: bigint;
  readonly events: EventList;
}

/** The fields of an etcd watch event that are needed for archiving. */
export interface EtcdEvent extends KeyValueFields {
  readonly type: 'put' | 'delete';
  /** The raw `KeyValue` message. In a delete event, only the key and revision are set. */
  readonly keyValue: Uint8Array;
}

const PUT = 0n;
const DELETE = 1n;
const NOTHING = new Uint8Array();

/** @throws an `EtcdError` with code `protocol` if the bytes are not a valid event */
export function readEvent(bytes: Uint8Array): EtcdEvent {
  let type: bigint = PUT;
  let keyValue: Uint8Array = NOTHING;
  visitFields(bytes, (number, field) => {
    if (number === 1) type = asInteger(field, number);
    else if (number === 2) keyValue = asBytes(field, number);
  });
  if (type !== PUT && type !== DELETE) throw malformed(`unknown event type ${type}`);
  // Spreading the fields would take longer than decoding them.
  const { key, value, createRevision, modRevision, version, lease } = decodeKeyValue(keyValue);
  return {
    type: type === PUT ? 'put' : 'delete',
    keyValue,
    key,
    value,
    createRevision,
    modRevision,
    version,
    lease,
  };
}

/** Compares what was written, because a watch and a database may encode it differently. */
export function isSameEvent(one: EtcdEvent, other: EtcdEvent): boolean {
  return (
    one.modRevision === other.modRevision &&
    one.type === other.type &&
    one.version === other.version &&
    one.lease === other.lease &&
    Buffer.compare(one.key, other.key) === 0 &&
    Buffer.compare(one.value, other.value) === 0
  );
}
