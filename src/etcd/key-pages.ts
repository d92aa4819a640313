import { type EtcdClient, EtcdError, type KeySizes } from './port.ts';

/** The target size of a page, including keys and values. It is well below the client's response size limit. */
const PAGE_BYTES = 1024 * 1024;
const PAGE_KEYS_FIRST = 128;
const PAGE_KEYS_MAX = 4_096;
/** A range is widened by one byte for each request, so this limits the requests that find nothing. */
const PREFIX_BYTES_MAX = 64;
/** The smallest possible key. */
const START = new Uint8Array([0]);

/**
 * Yields all keys of a member with their sizes, in key order. The number of keys per page is adjusted so that each page
 * is about one megabyte. If a response is too large, the request is retried with fewer keys.
 *
 * For each request, etcd counts all keys of the range, and applies no write meanwhile. So a range ends with the prefix
 * that the keys of the last full page shared.
 */
export async function* keyPages(
  client: Pick<EtcdClient, 'keySizes'>,
  signal: AbortSignal,
): AsyncGenerator<KeySizes, void, undefined> {
  let from: Uint8Array = START;
  let prefix: Uint8Array = new Uint8Array();
  for (let countMax = PAGE_KEYS_FIRST; ; ) {
    const to = endOf(prefix);
    const { keys, more } = await pageFrom(client, [from, to], countMax, signal);
    const [first, last] = [keys[0]?.key, keys.at(-1)?.key];
    if (more && first !== undefined && last !== undefined) {
      // Continue right after the page's last key. Appending a zero byte to a key gives the next possible key.
      [from, prefix, countMax] = [
        Uint8Array.from([...last, 0]),
        sharedPrefix(keys.length > 1 ? first : from, last),
        nextCount(keys),
      ];
    } else if (to === undefined) return yield { keys, more: false };
    else [from, prefix] = [to, to.subarray(0, -1)];
    yield { keys, more: true };
  }
}

function sharedPrefix(one: Uint8Array, other: Uint8Array): Uint8Array {
  const length = one.findIndex((byte, at) => at === PREFIX_BYTES_MAX || byte !== other[at]);
  return length < 0 ? one : one.subarray(0, length);
}

/** Returns the first key after all keys with this prefix, if there is one. */
function endOf(prefix: Uint8Array): Uint8Array | undefined {
  const at = prefix.findLastIndex((byte) => byte < 0xff);
  return at < 0 ? undefined : Uint8Array.from([...prefix.subarray(0, at), (prefix[at] ?? 0) + 1]);
}

async function pageFrom(
  client: Pick<EtcdClient, 'keySizes'>,
  [from, to]: readonly [Uint8Array, Uint8Array | undefined],
  countMax: number,
  signal: AbortSignal,
): Promise<KeySizes> {
  for (let count = countMax; ; count = Math.ceil(count / 8)) {
    try {
      return await client.keySizes(from, count, signal, to);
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
