/* Tracks the frames in one direction of an HTTP/2 connection (RFC 9113, section 4.1). Payloads are never read. */

const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const HEADER_BYTES = 9;
export const TYPE = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  goAway: 7,
  continuation: 9,
} as const;
export const END_STREAM = 0x1;
export const END_HEADERS = 0x4;

export interface FrameHeader {
  readonly length: number;
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
}

export function frameOf(type: number, flags: number, stream: number, payload: readonly number[]): Buffer {
  const bytes = Buffer.from([0, 0, 0, type, flags, 0, 0, 0, 0, ...payload]);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes.writeUInt32BE(stream, 5);
  return bytes;
}

/**
 * A GOAWAY frame that reports no error and carries the highest possible stream ID (section 6.8). The client finishes
 * its requests on this connection, and opens another connection for new ones. A lower ID would make it repeat some.
 */
export const GO_AWAY = frameOf(TYPE.goAway, 0, 0, [0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0]);

export interface FramePorts {
  /** Called before the frame is forwarded. `header` is valid only during the call. */
  readonly onFrame: (header: FrameHeader) => void;
  readonly forward: (bytes: Uint8Array) => void;
}

export class FrameTracker {
  /** Known from the first frame's header on. The bytes of any `other` protocol are only forwarded. */
  protocol: 'unknown' | 'http2' | 'other' = 'unknown';
  /** Whether the sender has sent its own GOAWAY. A later one must not name a higher stream ID, as ours would. */
  hasGoAway = false;
  readonly #ports: FramePorts;
  readonly #header = { length: 0, type: 0, flags: 0, stream: 0 };
  /** How much of the current frame's header has been seen. It is negative during a client's preface. */
  #headerBytes: number;
  #payloadLeft = 0;
  #isInHeaderBlock = false;
  readonly #insertions: (() => Uint8Array | null)[] = [];

  constructor(sender: 'client' | 'server', ports: FramePorts) {
    this.#headerBytes = sender === 'client' ? -PREFACE.length : 0;
    this.#ports = ports;
  }

  /** Forwards the sender's next bytes. */
  pass(bytes: Uint8Array): void {
    const size = this.#consume(bytes);
    this.#ports.forward(size === bytes.length ? bytes : bytes.subarray(0, size));
    this.#flush();
    if (size < bytes.length) this.pass(bytes.subarray(size));
  }

  /** Calls `make` at the next place where frames can be inserted, and forwards its result. Only HTTP/2 has such places. */
  insert(make: () => Uint8Array | null): void {
    this.#insertions.push(make);
    this.#flush();
  }

  get #mustInsert(): boolean {
    const isAtBoundary = this.#headerBytes === 0 && this.#payloadLeft === 0 && !this.#isInHeaderBlock;
    return this.#insertions.length > 0 && this.protocol === 'http2' && isAtBoundary;
  }

  #flush(): void {
    while (this.#mustInsert) {
      const frames = this.#insertions.shift()?.();
      if (frames != null) this.#ports.forward(frames);
    }
  }

  /** Returns the number of bytes before the next insertion. */
  #consume(bytes: Uint8Array): number {
    let at = 0;
    while (at < bytes.length && this.protocol !== 'other') {
      if (this.#mustInsert) return at;
      const skipped = Math.min(this.#payloadLeft, bytes.length - at);
      this.#payloadLeft -= skipped;
      if (skipped === 0) this.#consumeHeaderByte(bytes[at] ?? 0);
      at += skipped || 1;
    }
    return bytes.length;
  }

  #consumeHeaderByte(byte: number): void {
    const [header, at] = [this.#header, this.#headerBytes];
    this.#headerBytes = at === HEADER_BYTES - 1 ? 0 : at + 1;
    if (this.protocol === 'unknown' && !mayBeginWith(at, byte)) this.protocol = 'other';
    else if (at < 3) header.length = at <= 0 ? byte : (header.length << 8) | byte;
    else if (at === 3) header.type = byte;
    else if (at === 4) header.flags = byte;
    else header.stream = at === 5 ? byte & 0x7f : (header.stream << 8) | byte;
    if (at < HEADER_BYTES - 1 || this.protocol === 'other') return;
    this.protocol = 'http2';
    this.#payloadLeft = header.length;
    this.#isInHeaderBlock = carriesHeaders(header.type) && (header.flags & END_HEADERS) === 0;
    this.hasGoAway ||= header.type === TYPE.goAway;
    this.#ports.onFrame(header);
  }
}

/** Whether a client that begins with these bytes speaks HTTP/2, or `null` if they are too few to tell. */
export function beginsHttp2(bytes: Uint8Array): boolean | null {
  const needed = PREFACE.length + HEADER_BYTES;
  const matches = bytes.subarray(0, needed).every((byte, at) => mayBeginWith(at - PREFACE.length, byte));
  return matches && bytes.length < needed ? null : matches;
}

/** A client begins with the preface. Then each side sends a SETTINGS frame, which has stream ID 0 and no flags. */
function mayBeginWith(at: number, byte: number): boolean {
  if (at < 0) return byte === PREFACE.at(at);
  return at < 3 || byte === (at === 3 ? TYPE.settings : 0);
}

const carriesHeaders = (type: number): boolean =>
  type === TYPE.headers || type === TYPE.pushPromise || type === TYPE.continuation;
