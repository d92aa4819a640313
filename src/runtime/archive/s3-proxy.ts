import { BlockList, isIP } from 'node:net';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { isLoopback, withoutBrackets } from '../../base/http-address.ts';

/** An HTTP proxy between this process and an S3 server. */
export interface S3Proxy {
  /** The `proxyEnv` option of Node.js's agents. It may contain credentials. */
  readonly proxyEnv: Readonly<Record<string, string>>;
  /** Names the proxy in messages, without its credentials. */
  readonly name: string;
}

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the proxy that the environment sets for a server, or `null` if the server is reached directly. NO_PROXY is
 * evaluated here, because Node.js knows neither its subnets nor that a domain includes its subdomains.
 * Throws an {@link ArchiveStoreError} if the proxy's address is invalid.
 */
export function proxyFor(server: URL, bucket: string, environment: Environment): S3Proxy | null {
  const read = (name: string): string => (environment[name.toLowerCase()] || environment[name] || '').trim();
  const variable = server.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY';
  const text = read(variable);
  const exceptions = read('NO_PROXY')
    .toLowerCase()
    .split(/[\s,]+/);
  if (text === '' || isLoopback(server.hostname) || exceptions.some((entry) => covers(entry, server, bucket)))
    return null;
  const url = URL.parse(text.includes('://') ? text : `http://${text}`);
  if (url === null || !isProxyAddress(url)) {
    // Do not quote the value. If it cannot be parsed, there is no telling which part is a password.
    throw new ArchiveStoreError('unsuitable', `${variable} is not the address of an HTTP proxy`, {
      hint: 'Use the form http://host:port or http://user:password@host:port, and percent-encode the password.',
    });
  }
  return { proxyEnv: { [variable]: url.href }, name: `the proxy ${url.origin} (${variable})` };
}

function isProxyAddress({ protocol, username, password, pathname, search, hash }: URL): boolean {
  try {
    decodeURIComponent(`${username}:${password}`);
  } catch {
    return false;
  }
  return /^https?:$/.test(protocol) && pathname + search + hash === '/';
}

/** @param entry `*`, a subnet, or a domain or an address with an optional port */
function covers(entry: string, server: URL, bucket: string): boolean {
  if (entry === '*') return true;
  const [, name = entry, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (port !== undefined && port !== (server.port || (server.protocol === 'https:' ? '443' : '80')))
    return false;
  const host = withoutBrackets(server.hostname);
  if (isIP(host) !== 0) return isInSubnet(host, withoutBrackets(name));
  return `.${bucket}.${host}`.endsWith(`.${name.replace(/^\*?\./, '')}`);
}

function isInSubnet(address: string, subnet: string): boolean {
  const [family, bitsMax] = isIP(address) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const [, first = '', bits = bitsMax] = /^([^/]*)(?:\/(\d+))?$/.exec(subnet) ?? [];
  if (isIP(first) !== isIP(address) || Number(bits) > bitsMax) return false;
  const list = new BlockList();
  list.addSubnet(first, Number(bits), family);
  return list.check(address, family);
}
