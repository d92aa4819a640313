/** OpenSSL reports these codes if the server does not speak TLS. */
const PLAIN_CODES: ReadonlySet<string> = new Set([
  'ERR_SSL_WRONG_VERSION_NUMBER',
  'ERR_SSL_PACKET_LENGTH_TOO_LONG',
  'ERR_SSL_HTTP_REQUEST',
]);
/** The first bytes of a TLS server's response to a plain HTTP request. */
const TLS_ALERT = '\u0015\u0003';
/** The maximum depth to which an error's `cause` chain is searched. */
const CAUSES_MAX = 5;

/** Explains an error caused by using HTTPS with an HTTP server, or vice versa. Returns `null` for other errors. */
export function protocolMistakeOf(error: unknown): string | null {
  let cause = error;
  for (let depth = 0; depth < CAUSES_MAX && cause instanceof Error; depth += 1) {
    if ('code' in cause && PLAIN_CODES.has(String(cause.code))) {
      return 'the server does not use HTTPS: use http:// instead of https://';
    }
    if ('rawPacket' in cause && String(cause.rawPacket).startsWith(TLS_ALERT)) {
      return 'the server uses HTTPS: use https:// instead of http://';
    }
    cause = cause.cause;
  }
  return null;
}
