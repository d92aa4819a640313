/* Finds where the responses on an HTTP/1 connection end (RFC 9112, section 6). Bodies are never read. */

/** How much of a line is kept. The lines that matter are shorter. */
const LINE_BYTES_MAX = 64;
const LINE_FEED = 0x0a;
const CRLF_BYTES = 2;
const REQUEST_LINE_END = ' HTTP/1.';
const REQUEST_START = /^[A-Z]+ \//;
/** The start of a request's path, or the end of its first line. A path has no spaces. */
const REQUEST_MARKS = /(?:HEAD)? \/| HTTP\/1\./g;
/** A client that is further ahead of its responses stays with its member. */
const UNANSWERED_MAX = 1_024;

/** What the next line is. After a WebSocket's handshake, or anything unknown, the response counts as `endless`. */
type Part = 'status' | 'header' | 'chunk-size' | 'trailer' | 'endless';
type Method = 'HEAD' | 'other';

/** Finds the moments at which a connection can change its member, because nothing is open on it. */
export class ResponseTracker {
  #part: Part = 'status';
  #line = '';
  /** What the headers have said about the body: its length, or how it ends. */
  #body: number | 'chunked' | 'endless' = 'endless';
  /** Whether the real response is still to come, as after 100 Continue. */
  #isInterim = false;
  /** Whether the response ends with its headers, whatever they say about a body (section 6.3). */
  #isBodiless = false;
  #bodyLeft = 0;
  /** A client may send requests ahead. A body that looks like one makes this too long, which only keeps it in place. */
  readonly #unanswered: Method[] = [];
  /** The method of the request line that the client is sending. */
  #method: Method = 'other';
  /** The client's last bytes, in which a mark may have begun. */
  #tail = '';
  #isUpgraded = false;

  /** Whether the connection has become a WebSocket, on which the client's bytes are no requests. */
  get isUpgraded(): boolean {
    return this.#isUpgraded;
  }

  /** Whether the client's next bytes begin a request, and all earlier ones are answered in full. */
  beginsAnew(bytes: Buffer): boolean {
    const isBetween =
      this.#part === 'status' && this.#line === '' && this.#bodyLeft === 0 && !this.#isInterim;
    return (
      isBetween &&
      this.#unanswered.length === 0 &&
      REQUEST_START.test(bytes.toString('latin1', 0, LINE_BYTES_MAX))
    );
  }

  noteClientBytes(bytes: Buffer): void {
    if (this.#part === 'endless') return;

    const text = this.#tail + bytes.toString('latin1');
    for (const { 0: mark, index } of text.matchAll(REQUEST_MARKS)) {
      if (index + mark.length <= this.#tail.length) continue;
      if (mark === REQUEST_LINE_END) this.#unanswered.push(this.#method);
      this.#method = mark.startsWith('HEAD') ? 'HEAD' : 'other';
    }
    this.#tail = text.slice(1 - REQUEST_LINE_END.length);

    if (this.#unanswered.length > UNANSWERED_MAX) this.#part = 'endless';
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
        return this.#readStatus(line);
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

  #readStatus(line: string): Part {
    const status = /^http\/1\.\d (\d{3})/.exec(line)?.[1];
    this.#isUpgraded = status === '101';
    if (status === undefined || this.#isUpgraded) return 'endless';

    this.#isInterim = status.startsWith('1');
    const method = this.#isInterim ? undefined : this.#unanswered.shift();
    this.#isBodiless = this.#isInterim || method === 'HEAD' || status === '204' || status === '304';
    this.#body = 'endless';
    return 'header';
  }

  #readHeader(line: string): Part {
    const length = /^content-length: *(\d+)$/.exec(line)?.[1];
    if (length !== undefined) this.#body = Number(length);
    else if (/^transfer-encoding: *chunked$/.test(line)) this.#body = 'chunked';
    return 'header';
  }

  #beginBody(): Part {
    if (this.#isBodiless) return 'status';
    if (this.#body === 'endless') return 'endless';
    if (this.#body === 'chunked') return 'chunk-size';
    this.#bodyLeft = this.#body;
    return 'status';
  }
}
