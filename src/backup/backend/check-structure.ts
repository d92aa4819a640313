import { FreePages } from '../bolt/free-pages.ts';
import type { Leaf } from '../bolt/pages.ts';
import { BUCKETS, type EtcdBackend } from './backend.ts';
import { BackendError } from './backend-error.ts';
import { keyOf } from './key-value.ts';
import { checkRevisionKey } from './revision-key.ts';

/**
 * Checks every page that is in use, and returns the other pages. Throws a `BoltError` or a {@link BackendError} if the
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
        if (name.equals(BUCKETS.key)) checkRecords(leaf);
      }
    }
  }
  return freePages;
}

function checkRecords(leaf: Leaf): void {
  for (let index = 0; index < leaf.count; index += 1) {
    checkRevisionKey(leaf.key(index));
    keyOf(leaf.value(index));
  }
}
