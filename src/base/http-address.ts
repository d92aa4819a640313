const SCHEME = /^[a-z][a-z0-9+.-]*:\/\//i;
/** Matches the host of a parsed URL, where `::ffff:127.0.0.1` is written in hexadecimal. */
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\]|\[::ffff:7f[\da-f]{2}:[\da-f]+\])$/;

/**
 * Parses a user-supplied HTTP server address. An address without a scheme defaults to `http` and `defaultPort`. Returns
 * `null` if the text is not a single valid HTTP address.
 */
export function parseHttpAddress(text: string, defaultPort: number): URL | null {
  const trimmed = text.trim();
  // Reject a bare number and `http:/host`. The URL parser would mistake the number or "http" for a host name.
  if (/^(\d+|https?:\/?[^/].*)$/i.test(trimmed)) return null;
  const hasScheme = SCHEME.test(trimmed);
  const url = /\s/.test(trimmed) ? null : URL.parse(hasScheme ? trimmed : `http://${trimmed}`);
  if (url === null || url.hostname === '' || url.port === '0' || !/^https?:$/.test(url.protocol)) return null;
  if (url.username !== '' || url.password !== '' || url.search !== '' || url.hash !== '') return null;
  if (!hasScheme && !hasPort(trimmed)) url.port = String(defaultPort);
  return url;
}

/** Whether the address has an explicit port. A parsed `URL` cannot show this because it drops default ports. */
export function hasPort(text: string): boolean {
  return /^([a-z][a-z0-9+.-]*:\/\/)?(\[[^\]]*\]|[^/:]*):\d+(\/|$)/i.test(text.trim());
}

export function portOf({ port, protocol }: URL): number {
  return Number(port || (protocol === 'https:' ? 443 : 80));
}

/** The URL without a trailing slash, so that a path can be added. */
export function baseOf(url: URL): string {
  return `${url.protocol}//${url.host}${url.pathname.replace(/\/+$/, '')}`;
}

/** Returns the `https` URL of the same host and port, without a trailing slash. */
export function withTls(address: string): string {
  const { protocol, hostname, port, pathname, search } = new URL(address);
  const place = protocol === 'https:' && port === '' ? hostname : `${hostname}:${port || 80}`;
  return `https://${place}${pathname.replace(/\/+$/, '')}${search}`;
}

/** Whether only its own machine can reach a host: `localhost`, 127.0.0.0/8 or `::1`, with or without brackets. */
export function isLoopback(host: string): boolean {
  return LOOPBACK.test(URL.parse(`http://${hostPort(withoutBrackets(host), 1)}`)?.hostname ?? '');
}

/** Turns the host of a URL into the form that sockets take. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, '');
}

/** Formats `host:port` for a URL, with brackets around an IPv6 address. */
export function hostPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}
