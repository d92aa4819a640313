/* Tracks the frame boundaries in the output of an HTTP/2 server (RFC 9113, section 4.1). Payloads are never read. */

const HEADER_BYTES = 9;
const TYPE = { headers: 1, settings: 4, pushPromise: 5, goAway: 7, continuation: 9 } as const;
const END_HEADERS = 0x4;

/**
 * A GOAWAY frame that reports no error and carries the highest possible stream ID (section 6.8). The client finishes
 * its requests on this connection, and opens another connection for new ones.
 */
export const GO_AWAY = Uint8Array.of(0, 0, 8, TYPE.goAway, 0, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0);

export class FrameTracker {
  /** `other` means TLS or HTTP/1. */
  protocol: 'unknown' | 'http2' | 'other' = 'unknown';
  /** Whether the server has sent its own GOAWAY. A later one must not name a higher stream ID, as ours would. */
  hasGoAway = false;
  /** How much of the current frame's header has been seen. */
  #headerBytes = 0;
  #length = 0;
  #type = 0;
  #payloadLeft = 0;
  #isInHeaderBlock = false;

  /** Whether a frame can be inserted after the bytes seen so far. */
  get isAtBoundary(): boolean {
    return this.protocol === 'http2' && this.#headerBytes + this.#payloadLeft === 0 && !this.#isInHeaderBlock;
  }

  /**
   * Consumes the next bytes. If `stopsAtBoundary` is set, stops at the first frame boundary. Returns the number
   * consumed.
   */
  consume(bytes: Uint8Array, stopsAtBoundary = false): number {
    let at = 0;
    while (at < bytes.length && this.protocol !== 'other') {
      if (stopsAtBoundary && this.isAtBoundary) return at;
      const skipped = Math.min(this.#payloadLeft, bytes.length - at);
      this.#payloadLeft -= skipped;
      if (skipped === 0) this.#consumeHeaderByte(bytes[at] ?? 0);
      at += skipped || 1;
    }
    return bytes.length;
  }

  #consumeHeaderByte(byte: number): void {
    const at = this.#headerBytes;
    if (at < 3) this.#length = at === 0 ? byte : this.#length * 256 + byte;
    else if (at === 3) this.#type = byte;
    else if (at === 4) this.#isInHeaderBlock = carriesHeaders(this.#type) && (byte & END_HEADERS) === 0;
    // A server begins with a SETTINGS frame, which has stream ID 0 and no flags.
    if (this.protocol === 'unknown' && at >= 3 && byte !== (at === 3 ? TYPE.settings : 0))
      this.protocol = 'other';
    this.#headerBytes = (at + 1) % HEADER_BYTES;
    if (this.#headerBytes > 0) return;
    this.#payloadLeft = this.#length;
    this.hasGoAway ||= this.#type === TYPE.goAway;
    if (this.protocol === 'unknown') this.protocol = 'http2';
  }
}

const carriesHeaders = (type: number): boolean =>
  type === TYPE.headers || type === TYPE.pushPromise || type === TYPE.continuation;
