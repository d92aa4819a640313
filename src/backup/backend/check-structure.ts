import { FreePages } from '../bolt/free-pages.ts';
import type { Leaf } from '../bolt/pages.ts';
import { BUCKETS, type EtcdBackend } from './backend.ts';
import { BackendError } from './backend-error.ts';
import { keyOf } from './key-value.ts';
import { checkRevisionKey } from './revision-key.ts';

/** The protobuf tags of the records that etcd decodes at startup. etcd exits if it cannot decode a record. */
const RECORD_TAGS: ReadonlyMap<string, readonly number[]> = new Map([
  [String(BUCKETS.key), [0x0a, 0x10, 0x18, 0x20, 0x2a, 0x30]],
  [String(BUCKETS.lease), [0x08, 0x10, 0x18]],
  [String(BUCKETS.authUsers), [0x0a, 0x12, 0x1a, 0x22]],
  [String(BUCKETS.authRoles), [0x0a, 0x12]],
]);
const WIRE_TYPE_MASK = 7;
const VARINT_BYTES_MAX = 10;

/**
 * Checks every page that is in use, and returns the free pages. Throws a `BoltError` or a {@link BackendError} if the
 * structure is damaged. bbolt has no checksums for its data, so only a hash can reveal an altered value.
 */
export async function checkStructure({ database }: EtcdBackend): Promise<FreePages> {
  const freePages = new FreePages(database.sizeBytes / database.pageSizeBytes);
  for await (const names of database.root.checkedLeaves(freePages)) {
    for (let index = 0; index < names.count; index += 1) {
      const name = names.key(index);
      const bucket = await database.root.bucket(name);
      for await (const leaf of bucket?.checkedLeaves(freePages) ?? []) {
        if (leaf.hasBuckets) throw new BackendError('malformed', 'found an unexpected nested bucket');
        checkRecords(leaf, name);
      }
    }
  }
  return freePages;
}

function checkRecords(leaf: Leaf, bucket: Buffer): void {
  const name = String(bucket);
  const tags = RECORD_TAGS.get(name);
  if (tags === undefined) return;
  const holdsKeys = bucket.equals(BUCKETS.key);
  for (let index = 0; index < leaf.count; index += 1) {
    const record = leaf.value(index);
    if (!isWellFormed(record, tags))
      throw new BackendError('malformed', `a record in the "${name}" bucket is damaged`);
    if (!holdsKeys) continue;
    checkRevisionKey(leaf.key(index));
    keyOf(record);
  }
}

/**
 * Whether every field of the record is complete and has one of the given `tags`. The values are not decoded, because
 * that would be too slow for millions of records.
 */
function isWellFormed(record: Buffer, tags: readonly number[]): boolean {
  let offset = 0;
  while (offset < record.length) {
    const tag = record[offset] ?? 0;
    if (!tags.includes(tag)) return false;
    offset += 1;
    const limit = offset + VARINT_BYTES_MAX;
    let value = 0;
    for (let byte = 0x80, factor = 1; byte >= 0x80; offset += 1, factor *= 128) {
      if (offset === limit) return false;
      byte = record[offset] ?? 0;
      value += (byte & 0x7f) * factor;
    }
    // `value` is either the field's integer value, or the number of content bytes that follow.
    if ((tag & WIRE_TYPE_MASK) !== 0) offset += value;
  }
  return offset === record.length;
}
