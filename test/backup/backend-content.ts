import type { EtcdBackend } from '../../src/backup/backend/backend.ts';
import { recordsUpTo } from '../../src/backup/backend/key-list.ts';
import { fieldsOf } from '../../src/backup/backend/key-value.ts';
import { firstKeyOf, isTombstone, revisionOf } from '../../src/backup/backend/revision-key.ts';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import type { KeyValueFields } from '../../src/etcd/messages.ts';
import { encodeFields } from '../../src/etcd/protobuf.ts';

/** Returns a key's record at a revision, or `null` if the key did not exist. */
export async function lookUp(
  backend: EtcdBackend,
  key: Uint8Array,
  revision = backend.revision,
): Promise<KeyValueFields | null> {
  let found: Buffer | null = null;
  for await (const each of recordsUpTo(backend, revision)) {
    if (each.key.equals(key)) found = each.isDeleted ? null : each.record;
  }
  return found === null ? null : fieldsOf(found);
}

/** Yields the uncompacted revisions starting at `from`, in the form of watch events. */
export async function* revisionsOf(
  backend: EtcdBackend,
  from: bigint,
): AsyncGenerator<RevisionEvents, void, undefined> {
  let open: { revision: bigint; events: Uint8Array[] } | null = null;
  for await (const leaf of backend.keys.leaves(firstKeyOf(from))) {
    for (let index = 0; index < leaf.count; index += 1) {
      const key = leaf.key(index);
      const revision = revisionOf(key);
      if (open !== null && open.revision !== revision) {
        yield open;
        open = null;
      }
      open ??= { revision, events: [] };
      open.events.push(eventOf(revision, isTombstone(key), leaf.value(index)));
    }
  }
  if (open !== null) yield open;
}

/** Encodes an `mvccpb.Event`. In a delete event, etcd adds the revision to the stored record. */
function eventOf(revision: bigint, isDelete: boolean, record: Buffer): Buffer {
  if (!isDelete) return encodeFields([[2, record]]);
  return encodeFields([
    [1, 1n],
    [2, Buffer.concat([record, encodeFields([[3, revision]])])],
  ]);
}
