/*
 * etcd ignores the client's certificate unless an HTTP/2 request has `:scheme: https`, so a client that believes its
 * connection to be plain would have no etcd user. Both schemes are in HPACK's static table (RFC 7541, appendix A).
 * Changing one byte therefore affects neither the frame's length nor the compression state.
 */

const SCHEME = { http: 0x86, https: 0x87 } as const;
const PREFACE_BYTES = 24;
const HEADER_BYTES = 9;
const TYPE = { headers: 1, continuation: 9 } as const;
const FLAG = { padded: 0x8, priority: 0x20 } as const;
const PRIORITY_BYTES = 5;

/** A parser that gets one byte for each `yield`. */
type Reader<T> = Generator<void, T, number>;

/** Changes the scheme of each request that one HTTP/2 client sends. */
export class SchemeRewriter {
  /** How many of the next bytes are of no interest. */
  #skip = PREFACE_BYTES;
  /** Whether the byte that was read last is a request's scheme. */
  #isScheme = false;
  readonly #frames = started(this.#readFrames());

  /** Rewrites the client's next bytes in place. */
  rewrite(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; ) {
      const skipped = Math.min(this.#skip, bytes.length - at);
      this.#skip -= skipped;
      if (skipped === 0) this.#frames.next(bytes[at] ?? 0);
      if (this.#isScheme) bytes[at] = SCHEME.https;
      this.#isScheme = false;
      at += skipped || 1;
    }
  }

  *#readFrames(): Reader<never> {
    /** Searches the current header block, which may span several frames. `null` once the scheme is found. */
    let search: Reader<void> | null = null;
    for (;;) {
      let left = (yield) * 0x10000 + (yield) * 0x100 + (yield);
      const [type, flags] = [yield, yield];
      this.#skip = HEADER_BYTES - 5;
      let padding = 0;
      if (type === TYPE.headers) {
        search = started(readUntilScheme());
        if (flags & FLAG.padded) [padding, left] = [yield, left - 1];
        if (flags & FLAG.priority) [this.#skip, left] = [this.#skip + PRIORITY_BYTES, left - PRIORITY_BYTES];
      }
      const isBlock = type === TYPE.headers || type === TYPE.continuation;
      for (; isBlock && search !== null && left > padding; left -= 1) {
        this.#isScheme = search.next(yield).done === true;
        if (this.#isScheme) search = null;
      }
      // The length is negative only in a malformed frame, for which etcd closes the connection.
      this.#skip += Math.max(0, left);
    }
  }
}

function started<T>(reader: Reader<T>): Reader<T> {
  reader.next();
  return reader;
}

/** Reads header fields (RFC 7541, section 6), and returns after the byte that stands for `:scheme: http`. */
function* readUntilScheme(): Reader<void> {
  for (let first = yield; first !== SCHEME.http; first = yield) {
    const isIndexed = first >= 0x80;
    const isTableSize = first >> 5 === 1;
    if (isIndexed || isTableSize) yield* readInteger(first, isIndexed ? 0x7f : 0x1f);
    else {
      const nameIndex = yield* readInteger(first, first >= 0x40 ? 0x3f : 0x0f);
      if (nameIndex === 0) yield* readString();
      yield* readString();
    }
  }
}

function* readString(): Reader<void> {
  for (let left = yield* readInteger(yield, 0x7f); left > 0; left -= 1) yield;
}

function* readInteger(first: number, mask: number): Reader<number> {
  let value = first & mask;
  for (let hasMore = value === mask, factor = 1; hasMore; factor *= 0x80) {
    const byte = yield;
    value += (byte & 0x7f) * factor;
    hasMore = byte >= 0x80;
  }
  return value;
}
