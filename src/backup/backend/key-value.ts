import { decodeKeyValue, type KeyValueFields } from '../../etcd/messages.ts';
import { encodeFields } from '../../etcd/protobuf.ts';
import { BackendError } from './backend-error.ts';

/** The protobuf tag of the `key` field, which comes first in every KeyValue that etcd stores. */
const KEY_TAG = 0x0a;
const LENGTH_BYTES_MAX = 5;

/**
 * Returns the key of a stored KeyValue without copying the key or decoding the other fields. An empty record has an
 * empty key. Throws {@link BackendError} (`malformed`) if the record is invalid.
 */
export function keyOf(record: Buffer): Buffer {
  if (record.length === 0) return record;
  let length = 0;
  for (let index = 0, factor = 1; index < LENGTH_BYTES_MAX; index += 1, factor *= 128) {
    const byte = record[1 + index] ?? 0;
    length += (byte & 0x7f) * factor;
    if (byte >= 0x80) continue;
    const [start, end] = [2 + index, 2 + index + length];
    if (record[0] === KEY_TAG && end <= record.length) return record.subarray(start, end);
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

/** Encodes the tombstone record that etcd stores for a deleted key. */
export const tombstoneOf = (key: Uint8Array): Buffer => encodeFields([[1, key]]);
