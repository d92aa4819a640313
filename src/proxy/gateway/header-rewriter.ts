/*
 * etcd ignores the client's certificate unless an HTTP/2 request has `:scheme: https`, so a client that believes its
 * connection to be plain would have no etcd user. Both schemes are in HPACK's static table (RFC 7541, appendix A).
 * Changing one byte therefore affects neither the frame's length nor the compression state.
 *
 * At a Unix socket, the Go library of etcd 3.4 sends the path as `:authority`, which etcd's TLS port refuses. etcd has
 * no use for the value, so each of its bytes becomes one letter. A compressed value then decodes to fewer characters.
 * That is harmless: etcd's table only keeps old entries longer than the client's, and indexes count from the newest.
 */

const SCHEME = { http: 0x86, https: 0x87 } as const;
const AUTHORITY_INDEX = 1;
/** The letter X, whose Huffman code has exactly eight bits (appendix B). */
const LETTER = { plain: 0x58, huffman: 0xfc } as const;
const PREFACE_BYTES = 24;
const HEADER_BYTES = 9;
const TYPE = { headers: 1, continuation: 9 } as const;
const FLAG = { padded: 0x8, priority: 0x20 } as const;
const PRIORITY_BYTES = 5;

/** A parser that gets one byte for each `yield`. */
type Reader<T> = Generator<void, T, number>;

/** Makes the requests of one plain HTTP/2 client fit for etcd's TLS port. */
export class HeaderRewriter {
  readonly #replacesAuthority: boolean;
  /** How many of the next bytes are of no interest. */
  #skip = PREFACE_BYTES;
  /** What replaces the byte that was read last. */
  #replacement: number | null = null;
  readonly #frames = started(this.#readFrames());

  constructor({ replacesAuthority }: { readonly replacesAuthority: boolean }) {
    this.#replacesAuthority = replacesAuthority;
  }

  /** Rewrites the client's next bytes in place. */
  rewrite(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; ) {
      const skipped = Math.min(this.#skip, bytes.length - at);
      this.#skip -= skipped;
      if (skipped === 0) this.#frames.next(bytes[at] ?? 0);
      if (this.#replacement !== null) bytes[at] = this.#replacement;
      this.#replacement = null;
      at += skipped || 1;
    }
  }

  *#readFrames(): Reader<never> {
    // A field may span several frames, but each header block ends with a whole one.
    const fields = started(this.#readFields());
    for (;;) {
      let left = (yield) * 0x10000 + (yield) * 0x100 + (yield);
      const [type, flags] = [yield, yield];
      this.#skip = HEADER_BYTES - 5;
      let padding = 0;
      if (type === TYPE.headers) {
        if (flags & FLAG.padded) [padding, left] = [yield, left - 1];
        if (flags & FLAG.priority) [this.#skip, left] = [this.#skip + PRIORITY_BYTES, left - PRIORITY_BYTES];
      }
      const isBlock = type === TYPE.headers || type === TYPE.continuation;
      for (; isBlock && left > padding; left -= 1) fields.next(yield);
      // The length is negative only in a malformed frame, for which etcd closes the connection.
      this.#skip += Math.max(0, left);
    }
  }

  /** Reads header fields (RFC 7541, section 6). */
  *#readFields(): Reader<never> {
    for (;;) {
      const first = yield;
      if (first === SCHEME.http) this.#replacement = SCHEME.https;
      const isIndexed = first >= 0x80;
      const isTableSize = first >> 5 === 1;
      if (isIndexed || isTableSize) yield* readInteger(first, isIndexed ? 0x7f : 0x1f);
      else {
        const nameIndex = yield* readInteger(first, first >= 0x40 ? 0x3f : 0x0f);
        if (nameIndex === 0) yield* this.#readString(false);
        yield* this.#readString(this.#replacesAuthority && nameIndex === AUTHORITY_INDEX);
      }
    }
  }

  *#readString(isReplaced: boolean): Reader<void> {
    const first = yield;
    for (let left = yield* readInteger(first, 0x7f); left > 0; left -= 1) {
      yield;
      if (isReplaced) this.#replacement = first >= 0x80 ? LETTER.huffman : LETTER.plain;
    }
  }
}

function started<T>(reader: Reader<T>): Reader<T> {
  reader.next();
  return reader;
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
