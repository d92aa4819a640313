/*
 * Keeps web pages away from etcd. A browser adds an Origin header to every request that could read or write keys,
 * including the request that opens a WebSocket.
 */

/** How connections begin that are not HTTP/1: a TLS handshake, and HTTP/2 without TLS, which browsers do not speak. */
const OTHER_PROTOCOLS = ['\x16', 'PRI * HTTP/2.0\r\n'];
const START_BYTES = 16;
const ORIGIN_LINE = /\norigin:([^\n]*)(?=\n)/gi;
/** How much of an unfinished line is kept. It is longer than any allowed origin, so a cut line matches none. */
const LINE_CHARACTERS_MAX = 1024;

/**
 * Returns the last HTTP/1 response of a connection. Its body has the form of etcd's own errors, because clients decide by
 * gRPC's `code` whether to try again.
 */
export function responseOf(
  status: string,
  failure: { readonly code: number; readonly message: string; readonly hint?: string },
): string {
  const body = `${JSON.stringify({ error: failure.message, ...failure })}\n`;
  const headers = `content-type: application/json\r\nconnection: close\r\ncontent-length: ${Buffer.byteLength(body)}`;
  return `HTTP/1.1 ${status}\r\n${headers}\r\n\r\n${body}`;
}

const PERMISSION_DENIED = 7;

export const REFUSAL = responseOf('403 Forbidden', {
  code: PERMISSION_DENIED,
  message: 'the proxy refuses requests with an Origin header, because any web page could send them',
  hint: 'To allow this origin, start the proxy with --allow-origins.',
});

/**
 * Looks for Origin headers in what one client sends. It does not tell headers from bodies, so it cannot disagree with
 * etcd about where a request begins. etcd's bodies are JSON, in which no line can look like this header.
 */
export class OriginCheck {
  readonly #allowed: readonly string[];
  /** Set once the rest of the connection needs no checks. */
  #isExempt: boolean;
  #start = '';
  #unfinishedLine = '';

  /** @param allowed origins in lower case, or `*` for all */
  constructor(allowed: readonly string[]) {
    this.#allowed = allowed;
    this.#isExempt = allowed.includes('*');
  }

  /**
   * Whether the next bytes may be forwarded. An Origin header is refused at the end of its line, so etcd never sees the
   * end of that request's headers.
   */
  permits(bytes: Buffer): boolean {
    if (this.#isExempt) return true;
    this.#start += bytes.toString('latin1', 0, START_BYTES - this.#start.length);
    this.#isExempt = OTHER_PROTOCOLS.some((start) => this.#start.startsWith(start));
    if (this.#isExempt) return true;
    const text = this.#unfinishedLine + bytes.toString('latin1');
    const lineAt = Math.max(0, text.lastIndexOf('\n'));
    this.#unfinishedLine = text.slice(lineAt, lineAt + LINE_CHARACTERS_MAX);
    return [...text.matchAll(ORIGIN_LINE)].every(([, origin = '']) =>
      this.#allowed.includes(origin.trim().toLowerCase()),
    );
  }
}
