import { fieldsOf } from '../../backup/backend/key-value.ts';
import type { KeyValueFields } from '../../etcd/messages.ts';

/** A key with its value. */
export interface Entry extends KeyValueFields {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Views the same bytes as a `Buffer`, without copying them. */
export const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

export function asEntry({ key, value, createRevision, modRevision, version, lease }: KeyValueFields): Entry {
  return { key: bufferOf(key), value: bufferOf(value), createRevision, modRevision, version, lease };
}

/** Decodes an `mvccpb.KeyValue`. */
export const entryOf = (record: Uint8Array): Entry => asEntry(fieldsOf(record));

export type Change = 'created' | 'changed' | 'deleted';

/** One key in two states. At most one side is `null`, which means that the key does not exist there. */
export interface Pair {
  readonly key: Buffer;
  readonly before: Entry | null;
  readonly after: Entry | null;
}

/** Joins two lists that are in key order. */
export async function* pairsOf(
  before: AsyncIterable<Entry>,
  after: AsyncIterable<Entry>,
): AsyncGenerator<Pair, void, undefined> {
  const later = after[Symbol.asyncIterator]();
  let next = await later.next();
  for await (const entry of before) {
    for (; next.done !== true && next.value.key.compare(entry.key) < 0; next = await later.next())
      yield { key: next.value.key, before: null, after: next.value };
    const same = next.done !== true && next.value.key.equals(entry.key) ? next.value : null;
    yield { key: entry.key, before: entry, after: same };
    if (same !== null) next = await later.next();
  }
  for (; next.done !== true; next = await later.next())
    yield { key: next.value.key, before: null, after: next.value };
}

/** Returns `null` if both sides have the same value and lease, whatever their revisions. */
export function changeOf({ before, after }: Pick<Pair, 'before' | 'after'>): Change | null {
  if (before === null) return after === null ? null : 'created';
  if (after === null) return 'deleted';
  return before.lease === after.lease && before.value.equals(after.value) ? null : 'changed';
}
