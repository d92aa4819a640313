import type { EtcdBackend } from './backend.ts';
import { BackendError } from './backend-error.ts';
import { fieldsOf, keyOf } from './key-value.ts';
import { checkRevisionKey, firstKeyOf, isTombstone } from './revision-key.ts';

/** The metadata of a key at a given revision. */
export interface ListedKey {
  readonly key: Buffer;
  readonly createRevision: bigint;
  readonly modRevision: bigint;
  /** The number of writes to the key since its creation. */
  readonly version: bigint;
  /** The lease ID, or 0 if the key has no lease. */
  readonly lease: bigint;
  readonly valueBytes: number;
}

/**
 * Returns the sorted keys that exist at `revision`. Memory use is proportional to the number of keys. Throws a
 * {@link BackendError} with code `compacted`, `future-revision` or `malformed`.
 */
export async function listKeys(
  backend: EtcdBackend,
  revision = backend.revision,
): Promise<readonly ListedKey[]> {
  const found = new Map<string, ListedKey>();
  for await (const { key, isDeleted, record } of recordsUpTo(backend, revision)) {
    if (isDeleted) found.delete(key.toString('latin1'));
    else found.set(key.toString('latin1'), listed(record));
  }
  return [...found.values()].toSorted((left, right) => Buffer.compare(left.key, right.key));
}

/** Yields all puts and deletes up to `revision` in chronological order. */
export async function* recordsUpTo(
  backend: EtcdBackend,
  revision: bigint,
): AsyncGenerator<
  { readonly key: Buffer; readonly isDeleted: boolean; readonly record: Buffer },
  void,
  undefined
> {
  if (revision < backend.compactRevision) {
    throw new BackendError(
      'compacted',
      `revision ${revision} is unavailable because the database was compacted at revision ${backend.compactRevision}`,
      { hint: 'Use a full backup that was taken before the compaction.' },
    );
  }
  if (revision > backend.revision) {
    throw new BackendError(
      'future-revision',
      `revision ${revision} is beyond the latest revision, ${backend.revision}`,
    );
  }
  const end = firstKeyOf(revision + 1n);
  for await (const leaf of backend.keys.leaves()) {
    const count = leaf.indexFrom(end);
    for (let index = 0; index < count; index += 1) {
      const [recordKey, record] = [leaf.key(index), leaf.value(index)];
      checkRevisionKey(recordKey);
      // Skip empty records. A restore writes an empty record only to raise the revision number.
      if (record.length > 0) yield { key: keyOf(record), isDeleted: isTombstone(recordKey), record };
    }
    if (count < leaf.count) return;
  }
}

function listed(record: Buffer): ListedKey {
  const { key, value, createRevision, modRevision, version, lease } = fieldsOf(record);
  return { key: Buffer.from(key), createRevision, modRevision, version, lease, valueBytes: value.length };
}
