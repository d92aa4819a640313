import { BUCKETS, type ScannedBackend } from './backend.ts';
import { BackendError } from './backend-error.ts';
import { crc32c, crc32cOfRange } from './crc32c.ts';
import { checkRevisionKey, firstKeyOf } from './revision-key.ts';
import { type Skips, type Survivors, survivorsOf } from './survivors.ts';

/** A HashKV result. Two stores hold the same data if all three fields match. */
export interface HashKv {
  /** CRC-32C. */
  readonly hash: number;
  readonly revision: bigint;
  readonly compactRevision: bigint;
}

/**
 * Computes the HashKV result that etcd 3.4 to 3.7 would return after compacting at `compactRevision`. The compaction is
 * only simulated. Throws a {@link BackendError} with code `compacted`, `future-revision` or `malformed`.
 * @param at.revision the revision to hash. Defaults to the latest revision.
 * @param at.compactRevision the revision of the simulated compaction, or 0 or -1 for none. The database's last
 * compaction revision is both the default and the minimum.
 * @param likely a rule from `likelySkips`, which saves a scan
 */
export async function hashKv(
  backend: ScannedBackend,
  at: { readonly revision?: bigint; readonly compactRevision?: bigint } = {},
  likely: Skips | null = null,
): Promise<HashKv> {
  const { revision = backend.revision, compactRevision = backend.compactRevision } = at;
  if (revision > backend.revision) {
    throw new BackendError(
      'future-revision',
      `revision ${revision} is beyond the latest revision, ${backend.revision}`,
    );
  }
  const asked = compactRevision > 0n ? compactRevision : 0n;
  if (revision < asked || asked < backend.compactRevision) {
    throw new BackendError(
      'compacted',
      `cannot hash revision ${revision} as if compacted at revision ${asked}. That compaction must lie between ` +
        `the database’s last compaction (revision ${backend.compactRevision}) and the revision to hash`,
    );
  }
  const skips = likely ?? (await skippedRecords(backend, revision, asked));
  let hash = crc32c(BUCKETS.key);
  let ordinal = 0;
  const [compactEnd, end] = [firstKeyOf(asked + 1n), firstKeyOf(revision + 1n)];
  for await (const leaf of backend.keys.scan()) {
    const [compacted, all] = [leaf.indexFrom(compactEnd), leaf.indexFrom(end)];
    for (let index = 0; index < all; index += 1) {
      const start = leaf.keyStart(index);
      checkRevisionKey(leaf.bytes, start, leaf.valueStart(index));
      if (index < compacted) {
        ordinal += 1;
        if (skips(leaf, index, ordinal - 1)) continue;
      }
      hash = crc32cOfRange(leaf.bytes, start, leaf.valueEnd(index), hash);
    }
    if (all < leaf.count) break;
  }
  return { hash, revision, compactRevision };
}

/**
 * Decides which records at or below the compaction revision are left out of the hash. Normally, etcd skips a record if
 * its key was overwritten or deleted at or before `revision`. If no keys exist at `revision`, etcd instead hashes every
 * record that survived the compaction. A tombstone at the compaction revision is never hashed, even though newer etcd
 * versions keep it.
 */
async function skippedRecords(
  { keys }: ScannedBackend,
  revision: bigint,
  compactRevision: bigint,
): Promise<Skips> {
  if (compactRevision === 0n) return () => false;
  const survivors: Survivors = await survivorsOf(keys, { compactRevision, revision });
  if (survivors.anyNewest || survivors.count === 0)
    return (_leaf, _index, ordinal) => !survivors.isNewest(ordinal);
  const later = await survivorsOf(keys, { compactRevision: revision, revision });
  if (later.anyNewest) return (_leaf, _index, ordinal) => !survivors.isNewest(ordinal);
  return (_leaf, _index, ordinal) => !survivors.isKept(ordinal);
}
