import { decodeKeyValue, type KeyValueFields } from '../../etcd/messages.ts';
import { asInteger, encodeFields, FieldCursor } from '../../etcd/protobuf.ts';
import { BackendError } from './backend-error.ts';

/** The protobuf tag of the `key` field, which comes first in every KeyValue that etcd stores. */
const KEY_TAG = 0x0a;
const LENGTH_BYTES_MAX = 5;
const LEASE_FIELD = 6;

/**
 * Returns the key of a stored KeyValue without copying the key or decoding the other fields. An empty record has an
 * empty key. Throws {@link BackendError} (`malformed`) if the record is invalid.
 */
export function keyOf(record: Buffer): Buffer {
  const end = checkKeyField(record, 0, record.length);
  let start = 1;
  while ((record[start] ?? 0) >= 0x80) start += 1;
  return record.subarray(start + 1, end);
}

/** Checks a range of `bytes` as {@link keyOf} does. Returns where the key ends. */
export function checkKeyField(bytes: Buffer, start: number, end: number): number {
  if (start === end) return end;
  let length = 0;
  for (let index = 0, factor = 1; index < LENGTH_BYTES_MAX; index += 1, factor *= 128) {
    const byte = bytes[start + 1 + index] ?? 0;
    length += (byte & 0x7f) * factor;
    if (byte >= 0x80) continue;
    const keyEnd = start + 2 + index + length;
    if (bytes[start] === KEY_TAG && keyEnd <= end) return keyEnd;
    break;
  }
  throw new BackendError('malformed', 'a record in the "key" bucket does not start with a key field');
}

/** Decodes a stored KeyValue. Throws {@link BackendError} (`malformed`) if the record is invalid. */
export function fieldsOf(record: Uint8Array): KeyValueFields {
  try {
    return decodeKeyValue(record);
  } catch (cause) {
    throw new BackendError('malformed', 'a record in the "key" bucket is not a valid KeyValue', { cause });
  }
}

/** Returns the lease of the KeyValue in a range of `bytes`, or 0. Its structure must have been checked. */
export function leaseOf(bytes: Buffer, start: number, end: number): bigint {
  let lease = 0n;

  for (const field = new FieldCursor(bytes, start, end); field.next(); )
    if (field.number === LEASE_FIELD) lease = asInteger(field.value(), LEASE_FIELD);

  return lease;
}

/** Encodes the tombstone record that etcd stores for a deleted key. */
export const tombstoneOf = (key: Uint8Array): Buffer => encodeFields([[1, key]]);
