import type { EventList } from '../../etcd/event-list.ts';
import { decodeKeyValue, type KeyValueFields } from '../../etcd/messages.ts';
import { asBytes, asInteger, FieldCursor, malformed, visitFields } from '../../etcd/protobuf.ts';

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

const KEY_VALUE_FIELD = 2;
const KEY_FIELD = 1;
const PUT = 0n;
const DELETE = 1n;
const NOTHING = new Uint8Array();

/** @throws an `EtcdError` with code `protocol` if the bytes are not a valid event */
export function readEvent(bytes: Uint8Array): EtcdEvent {
  let type: bigint = PUT;
  let keyValue: Uint8Array = NOTHING;
  visitFields(bytes, (number, field) => {
    if (number === 1) type = asInteger(field, number);
    else if (number === KEY_VALUE_FIELD) keyValue = asBytes(field, number);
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

/** Finds the key of the event that lies in a range of `bytes`, without decoding anything else. Throws like {@link readEvent}. */
export function eventKeyIn(bytes: Buffer, start: number, end: number): Buffer {
  let [keyStart, keyEnd] = [0, 0];
  for (const event = new FieldCursor(bytes, start, end); event.next(); ) {
    if (event.number !== KEY_VALUE_FIELD) continue;

    for (const field = new FieldCursor(bytes, event.start, event.end); field.next(); ) {
      if (field.number !== KEY_FIELD) continue;
      keyStart = field.start;
      keyEnd = field.end;
    }
  }
  return bytes.subarray(keyStart, keyEnd);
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
