import { type EtcdClient, EtcdError, type KeySizes } from './port.ts';

/** The target size of a page, including keys and values. It is well below the client's response size limit. */
const PAGE_BYTES = 1024 * 1024;
const PAGE_KEYS_FIRST = 128;
const PAGE_KEYS_MAX = 4_096;
/** The smallest possible key. */
const START = new Uint8Array([0]);

/**
 * Yields all keys of a member with their sizes, in key order. The number of keys per page is adjusted so that each page
 * is about one megabyte. If a response is too large, the request is retried with fewer keys.
 */
export async function* keyPages(
  client: Pick<EtcdClient, 'keySizes'>,
  signal: AbortSignal,
): AsyncGenerator<KeySizes, void, undefined> {
  let from: Uint8Array = START;
  for (let countMax = PAGE_KEYS_FIRST; ; ) {
    const page = await pageFrom(client, from, countMax, signal);
    yield page;
    const last = page.keys.at(-1);
    if (!page.more || last === undefined) return;
    // Continue right after the page's last key. Appending a zero byte to a key gives the next possible key.
    from = Uint8Array.from([...last.key, 0]);
    countMax = nextCount(page.keys);
  }
}

async function pageFrom(
  client: Pick<EtcdClient, 'keySizes'>,
  from: Uint8Array,
  countMax: number,
  signal: AbortSignal,
): Promise<KeySizes> {
  for (let count = countMax; ; count = Math.ceil(count / 8)) {
    try {
      return await client.keySizes(from, count, signal);
    } catch (error) {
      if (count === 1 || !(error instanceof EtcdError && error.code === 'answer-too-large')) throw error;
    }
  }
}

/** Returns how many keys to request next, assuming that their sizes are similar to those on the previous page. */
function nextCount(keys: KeySizes['keys']): number {
  const bytes = keys.reduce((sum, key) => sum + key.bytes, 0);
  const each = Math.max(1, bytes / Math.max(1, keys.length));
  return Math.max(1, Math.min(PAGE_KEYS_MAX, Math.floor(PAGE_BYTES / each)));
}
