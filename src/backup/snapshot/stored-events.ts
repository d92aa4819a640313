import { encodeFields } from '../../etcd/protobuf.ts';
import type { EtcdBackend } from '../backend/backend.ts';
import { keyOf } from '../backend/key-value.ts';
import { checkRevisionKey, firstKeyOf, isTombstone, revisionOf } from '../backend/revision-key.ts';

const DELETE = 1n;
const GROUP_BYTES = 1024 * 1024;

/**
 * Yields the events from this revision on in groups, with the bytes that a watch would send. A revision may
 * span groups. `from` must lie above the compaction, which leaves only some events of a revision.
 */
export async function* readStoredEvents(
  { keys }: EtcdBackend,
  from: bigint,
): AsyncGenerator<readonly Uint8Array[], void, undefined> {
  let events: Uint8Array[] = [];
  let sizeBytes = 0;

  for await (const leaf of keys.scan({ from: firstKeyOf(from) })) {
    for (let index = 0; index < leaf.count; index += 1) {
      const position = leaf.key(index);
      checkRevisionKey(position);

      const event = encodeEvent(position, leaf.value(index));
      events.push(event);
      sizeBytes += event.byteLength;
    }

    if (sizeBytes < GROUP_BYTES) continue;
    yield events;
    events = [];
    sizeBytes = 0;
  }
  yield events;
}

/** A stored tombstone has only its key. etcd adds the revision when it makes the event. */
function encodeEvent(position: Buffer, record: Buffer): Buffer {
  if (!isTombstone(position)) return encodeFields([[2, record]]);

  const keyValue = encodeFields([
    [1, keyOf(record)],
    [3, revisionOf(position)],
  ]);
  return encodeFields([
    [1, DELETE],
    [2, keyValue],
  ]);
}
