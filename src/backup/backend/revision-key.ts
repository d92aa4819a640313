import { nameText } from '../bolt/format.ts';
import { BackendError } from './backend-error.ts';

/*
 * Keys in the `key` bucket have the layout: revision i64 big-endian | '_' | sub-revision i64 big-endian. Tombstones
 * have a trailing 't'. This layout sorts the records chronologically.
 */
const KEY_BYTES = 17;
const TOMBSTONE_KEY_BYTES = 18;
const SEPARATOR_AT = 8;
const SEPARATOR = 0x5f;
const TOMBSTONE_MARK = 0x74;
/** The sign bit, which is never set in a valid revision. */
const NEGATIVE = 0x80;

export const REVISION_MAX = 2n ** 63n - 1n;

export const laterOf = (left: bigint, right: bigint): bigint => (left > right ? left : right);
export const earlierOf = (left: bigint, right: bigint): bigint => (left < right ? left : right);

export function revisionKey(revision: bigint, subRevision: number, isDelete: boolean): Buffer {
  const key = Buffer.allocUnsafe(isDelete ? TOMBSTONE_KEY_BYTES : KEY_BYTES);
  key.writeBigUInt64BE(revision, 0);
  key[SEPARATOR_AT] = SEPARATOR;
  key.writeUInt32BE(0, SEPARATOR_AT + 1);
  key.writeUInt32BE(subRevision, SEPARATOR_AT + 5);
  if (isDelete) key[KEY_BYTES] = TOMBSTONE_MARK;
  return key;
}

/** Returns the smallest possible key of `revision`. The keys of all earlier revisions sort before this key. */
export const firstKeyOf = (revision: bigint): Buffer => revisionKey(revision, 0, false);

/** Throws {@link BackendError} (`malformed`) if the given range of `bytes` is not a valid revision key. */
export function checkRevisionKey(bytes: Buffer, start = 0, end = bytes.length): void {
  const length = end - start;
  const isValid =
    (length === KEY_BYTES || (length === TOMBSTONE_KEY_BYTES && bytes[end - 1] === TOMBSTONE_MARK)) &&
    bytes[start + SEPARATOR_AT] === SEPARATOR &&
    ((bytes[start] ?? 0) & NEGATIVE) === 0 &&
    ((bytes[start + SEPARATOR_AT + 1] ?? 0) & NEGATIVE) === 0;
  if (isValid) return;
  const key = nameText(bytes.subarray(start, end));
  throw new BackendError('malformed', `${key} in the "key" bucket is not a valid revision`);
}

/** Reads the revision from a key that {@link checkRevisionKey} has already validated. */
export const revisionOf = (key: Buffer): bigint => key.readBigUInt64BE(0);

/** Whether a validated revision key marks a deletion. */
export const isTombstone = (key: Buffer): boolean => key.length === TOMBSTONE_KEY_BYTES;
