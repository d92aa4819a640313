import { FreePages } from '../bolt/free-pages.ts';
import type { Leaf } from '../bolt/pages.ts';
import type { BoltDatabase } from '../bolt/reader.ts';
import { BUCKETS, type EtcdBackend, type ScannedBackend } from './backend.ts';
import { BackendError } from './backend-error.ts';
import { checkKeyField } from './key-value.ts';
import { checkRevisionKey } from './revision-key.ts';

const KEY_BUCKET = String(BUCKETS.key);
/** The protobuf tags of the records that etcd decodes at startup. etcd exits if it cannot decode a record. */
const RECORD_TAGS: ReadonlyMap<string, readonly number[]> = new Map([
  [KEY_BUCKET, [0x0a, 0x10, 0x18, 0x20, 0x2a, 0x30]],
  [String(BUCKETS.lease), [0x08, 0x10, 0x18]],
  [String(BUCKETS.authUsers), [0x0a, 0x12, 0x1a, 0x22]],
  [String(BUCKETS.authRoles), [0x0a, 0x12]],
]);
const WIRE_TYPE_MASK = 7;
const VARINT_BYTES_MAX = 10;

/** Other work that the check serves, which saves reading the file again. */
export interface SharedScan {
  /** Its first scan of the keys is that of the check. It must pass on the errors of that scan. */
  readonly meanwhile?: ((backend: ScannedBackend) => Promise<void>) | undefined;
  /** Gets each leaf of the `key` bucket that has passed. */
  readonly onKeys?: ((leaf: Leaf) => void) | undefined;
}

/**
 * Checks every page that is in use, and returns the free pages. Throws a `BoltError` or a {@link BackendError} if the
 * structure is damaged. bbolt has no checksums for its data, so only a hash can reveal an altered value.
 */
export async function checkStructure(
  backend: EtcdBackend,
  { meanwhile, onKeys }: SharedScan = {},
): Promise<FreePages> {
  const { database, keys } = backend;
  const freePages = new FreePages(database.sizeBytes / database.pageSizeBytes);
  const checking = checkBuckets(database, freePages, onKeys);
  // This iterator has no `return`, so a reader that stops early does not end the check.
  const unused = [{ [Symbol.asyncIterator]: () => ({ next: () => checking.next() }) }];
  await meanwhile?.({ ...backend, keys: { scan: () => unused.pop() ?? keys.scan() } });
  while ((await checking.next()).done !== true);
  return freePages;
}

/** Yields the leaves of the `key` bucket once they have passed. */
async function* checkBuckets(
  { root }: BoltDatabase,
  freePages: FreePages,
  onKeys: SharedScan['onKeys'],
): AsyncGenerator<Leaf, void> {
  for await (const names of root.scan({ freePages })) {
    for (let index = 0; index < names.count; index += 1) {
      const name = String(names.key(index));
      const bucket = await root.bucket(names.key(index));
      for await (const leaf of bucket?.scan({ freePages }) ?? []) {
        if (leaf.hasBuckets) throw new BackendError('malformed', 'found an unexpected nested bucket');
        checkRecords(leaf, name);
        if (name !== KEY_BUCKET) continue;

        onKeys?.(leaf);
        yield leaf;
      }
    }
  }
}

function checkRecords(leaf: Leaf, bucket: string): void {
  const tags = RECORD_TAGS.get(bucket);
  if (tags === undefined) return;
  for (let index = 0; index < leaf.count; index += 1) {
    const start = leaf.valueStart(index);
    const end = leaf.valueEnd(index);
    if (!isWellFormed(leaf.bytes, start, end, tags))
      throw new BackendError('malformed', `a record in the "${bucket}" bucket is damaged`);
    if (bucket !== KEY_BUCKET) continue;
    checkRevisionKey(leaf.bytes, leaf.keyStart(index), start);
    checkKeyField(leaf.bytes, start, end);
  }
}

/**
 * Whether every field of the record is complete and has one of the given `tags`. The values are not decoded, because
 * that would be too slow for millions of records.
 */
function isWellFormed(page: Buffer, start: number, end: number, tags: readonly number[]): boolean {
  let offset = start;
  while (offset < end) {
    const tag = page[offset] ?? 0;
    if (!tags.includes(tag)) return false;
    offset += 1;
    const limit = offset + VARINT_BYTES_MAX;
    let value = 0;
    for (let byte = 0x80, factor = 1; byte >= 0x80; offset += 1, factor *= 128) {
      if (offset === limit) return false;
      byte = page[offset] ?? 0;
      value += (byte & 0x7f) * factor;
    }
    // `value` is either the field's integer value, or the number of content bytes that follow.
    if ((tag & WIRE_TYPE_MASK) !== 0) offset += value;
  }
  return offset === end;
}
