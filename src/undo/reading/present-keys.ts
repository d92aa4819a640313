import { EtcdError } from '../../etcd/port.ts';
import type { UndoClient } from '../../etcd/undo-port.ts';
import { asEntry, bufferOf, type Entry } from '../history/entry.ts';
import { keyAfter, type Selection } from '../history/selection.ts';

const PAGE_KEYS = 5_000;
/** Values are read in small groups, because each can have more than a megabyte. */
const GROUP_KEYS = 16;

/**
 * Yields the cluster's selected keys in key order. The pages are not read at one revision, because a client may compact
 * that revision at any time. Each key comes with the `modRevision` that a later write can depend on.
 */
export async function* presentKeys(
  client: UndoClient,
  { from, to, has }: Pick<Selection, 'from' | 'to'> & { has(key: Buffer, modRevision: bigint): boolean },
  signal: AbortSignal,
): AsyncGenerator<Entry, void, undefined> {
  let groupKeys = GROUP_KEYS;
  for (let start = from; ; ) {
    const page = await client.keys(start, to, PAGE_KEYS, signal);
    const left = page.flatMap(({ key, modRevision }) => (has(bufferOf(key), modRevision) ? [key] : []));
    while (left.length > 0) {
      try {
        yield* (await client.get(left.slice(0, groupKeys), signal)).map(asEntry);
        left.splice(0, groupKeys);
      } catch (error) {
        if (groupKeys === 1 || !(error instanceof EtcdError && error.code === 'request-too-large'))
          throw error;
        groupKeys /= 2;
      }
    }
    const last = page[PAGE_KEYS - 1];
    if (last === undefined) return;
    start = keyAfter(bufferOf(last.key));
  }
}
