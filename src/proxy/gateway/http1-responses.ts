/* Finds where the responses on an HTTP/1 connection end (RFC 9112, section 6). Bodies are never read. */

/** How much of a line is kept. The lines that matter are shorter. */
const LINE_BYTES_MAX = 64;
const LINE_FEED = 0x0a;
const CRLF_BYTES = 2;
const CONNECTION_CLOSE = Buffer.from('Connection: close\r\n');

/** What the next line is. After a WebSocket's handshake, or anything unknown, the response counts as `endless`. */
type Part = 'status' | 'header' | 'chunk-size' | 'trailer' | 'endless';

/** Tells an idle connection from one with a quiet watch. */
export class ResponseTracker {
  readonly #forward: (bytes: Uint8Array) => void;
  #part: Part = 'status';
  #line = '';
  /** What the headers have said about the body: its length, or how it ends. `continue` precedes the real response. */
  #body: number | 'chunked' | 'continue' | 'endless' = 'endless';
  #bodyLeft = 0;
  #asksToClose = false;

  constructor(forward: (bytes: Uint8Array) => void) {
    this.#forward = forward;
  }

  get isBetweenResponses(): boolean {
    return this.#part === 'status' && this.#line === '' && this.#bodyLeft === 0 && this.#body !== 'continue';
  }

  /**
   * Adds `Connection: close` to the next response that has a length, and so is no stream. The client then closes the
   * connection itself. If the proxy closed a busy one, a request could be on its way.
   */
  askToClose(): void {
    this.#asksToClose = true;
  }

  /** Forwards the member's next bytes. */
  pass(bytes: Uint8Array): void {
    let forwarded = 0;
    for (let at = 0; at < bytes.length && this.#part !== 'endless'; ) {
      const skipped = Math.min(this.#bodyLeft, bytes.length - at);
      this.#bodyLeft -= skipped;
      if (skipped === 0) this.#consume(bytes[at] ?? 0);
      at += skipped || 1;
      if (!this.#mustInsert) continue;
      this.#asksToClose = false;
      this.#forward(Buffer.concat([bytes.subarray(0, at), CONNECTION_CLOSE]));
      forwarded = at;
    }
    this.#forward(bytes.subarray(forwarded));
  }

  get #mustInsert(): boolean {
    return (
      this.#asksToClose && this.#part === 'header' && this.#line === '' && typeof this.#body === 'number'
    );
  }

  #consume(byte: number): void {
    if (byte === LINE_FEED) {
      this.#part = this.#readLine(this.#line.trim().toLowerCase());
      this.#line = '';
    } else if (this.#line.length < LINE_BYTES_MAX) this.#line += String.fromCharCode(byte);
  }

  #readLine(line: string): Part {
    switch (this.#part) {
      case 'status':
        this.#body = line.startsWith('http/1.1 100') ? 'continue' : 'endless';
        return line.startsWith('http/1.') ? 'header' : 'endless';
      case 'header':
        return line === '' ? this.#beginBody() : this.#readHeader(line);
      case 'chunk-size':
        if (!/^[0-9a-f]+$/.test(line)) return 'endless';
        if (line === '0') return 'trailer';
        this.#bodyLeft = Number.parseInt(line, 16) + CRLF_BYTES;
        return 'chunk-size';
      case 'trailer':
        return line === '' ? 'status' : 'trailer';
      case 'endless':
        return 'endless';
    }
  }

  #readHeader(line: string): Part {
    const length = /^content-length: *(\d+)$/.exec(line)?.[1];
    if (length !== undefined) this.#body = Number(length);
    else if (/^transfer-encoding: *chunked$/.test(line)) this.#body = 'chunked';
    return 'header';
  }

  #beginBody(): Part {
    if (this.#body === 'endless') return 'endless';
    if (this.#body === 'chunked') return 'chunk-size';
    if (this.#body !== 'continue') this.#bodyLeft = this.#body;
    return 'status';
  }
}
