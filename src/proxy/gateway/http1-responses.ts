/* Finds where the responses on an HTTP/1 connection end (RFC 9112, section 6). Bodies are never read. */

/** How much of a line is kept. The lines that matter are shorter. */
const LINE_BYTES_MAX = 64;
const LINE_FEED = 0x0a;
const CRLF_BYTES = 2;
const REQUEST_LINE_END = ' HTTP/1.';
const REQUEST_START = /^[A-Z]+ \//;

/** What the next line is. After a WebSocket's handshake, or anything unknown, the response counts as `endless`. */
type Part = 'status' | 'header' | 'chunk-size' | 'trailer' | 'endless';

/** Finds the moments at which a connection can change its member, because nothing is open on it. */
export class ResponseTracker {
  #part: Part = 'status';
  #line = '';
  /** What the headers have said about the body: its length, or how it ends. `continue` precedes the real response. */
  #body: number | 'chunked' | 'continue' | 'endless' = 'endless';
  #bodyLeft = 0;
  /** A client may send requests ahead. A body that looks like one makes this too high, which only keeps it in place. */
  #unanswered = 0;
  /** The client's last bytes, in which the end of a request line may have begun. */
  #tail = '';
  #isUpgraded = false;

  /** Whether the connection has become a WebSocket, on which the client's bytes are no requests. */
  get isUpgraded(): boolean {
    return this.#isUpgraded;
  }

  /** Whether the client's next bytes begin a request, and all earlier ones are answered in full. */
  beginsAnew(bytes: Buffer): boolean {
    const isBetween =
      this.#part === 'status' && this.#line === '' && this.#bodyLeft === 0 && this.#body !== 'continue';
    return (
      isBetween && this.#unanswered <= 0 && REQUEST_START.test(bytes.toString('latin1', 0, LINE_BYTES_MAX))
    );
  }

  noteClientBytes(bytes: Buffer): void {
    const text = this.#tail + bytes.toString('latin1');
    this.#unanswered += text.split(REQUEST_LINE_END).length - 1;
    this.#tail = text.slice(1 - REQUEST_LINE_END.length);
  }

  noteMemberBytes(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length && this.#part !== 'endless'; ) {
      const skipped = Math.min(this.#bodyLeft, bytes.length - at);
      this.#bodyLeft -= skipped;
      if (skipped === 0) this.#consume(bytes[at] ?? 0);
      at += skipped || 1;
    }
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
        this.#isUpgraded = line.startsWith('http/1.1 101');
        if (this.#body !== 'continue') this.#unanswered -= 1;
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
