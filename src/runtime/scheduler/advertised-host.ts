import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { hostname } from 'node:os';
import { isLoopback, withoutBrackets } from '../../base/http-address.ts';
import { parseZooKeeperUrl } from '../../base/zookeeper-url.ts';

/** The timeout for resolving a host name. */
const LOOKUP_TIMEOUT_MS = 5_000;
/** The wildcard addresses. They are never advertised, because clients cannot connect to them. */
const WILDCARDS: readonly string[] = ['0.0.0.0', '::'];
/**
 * Addresses for finding the default route. These addresses are reserved for use in documentation, so only the default
 * route matches them.
 */
const OTHER_MACHINES = ['198.51.100.1', '2001:db8::1'] as const;

/** Returns the local address that this machine uses to reach a host, or `null` if there is no route. */
export type RouteTo = (host: string) => Promise<string | null>;

interface Server {
  readonly hostname?: string | null;
  readonly listen: string;
  readonly masterUrls: readonly string[];
}

/** Returns the address to listen on, and the {@link advertisedHost} at which the server then responds. */
export async function serverAddressOf(
  server: Server,
): Promise<{ readonly listen: string; readonly host: string }> {
  // Debian resolves the machine's name to 127.0.1.1. Other machines cannot reach a server that listens there, so do not
  // advertise the name.
  const bound = isLoopback(server.listen) ? null : (await resolve(server.listen))?.address;
  const listen = bound != null && isLoopback(bound) ? bound : server.listen;
  const host = await advertisedHost({ ...server, listen });
  // 0.0.0.0 stands for every interface, but accepts only IPv4. `::` accepts both kinds of address.
  const needsIpv6 = listen === '0.0.0.0' && (await resolve(host))?.family === 6;
  return { listen: needsIpv6 ? '::' : listen, host };
}

/**
 * Chooses the address at which agents can reach a server on this machine, in this order of preference:
 *
 * 1. The configured host name, unless it is a wildcard address such as `0.0.0.0`.
 * 2. The address that the server listens on, unless it is a wildcard address.
 * 3. The local address used to reach a master, since agents are usually on the master's network. If the master has
 *    a loopback address, the default route is used instead, since agents may be on other machines.
 * 4. The host name of this machine.
 */
export async function advertisedHost(server: Server, routeTo: RouteTo = systemRouteTo): Promise<string> {
  const configured = [server.hostname, server.listen].find(
    (host) => host != null && !WILDCARDS.includes(host),
  );
  if (configured != null) return configured;
  for (const host of server.masterUrls.flatMap(hostsOf)) {
    const address = await routeTo(host);
    if (address === null) continue;
    return isLoopback(address) ? ((await defaultRouteAddress(routeTo)) ?? address) : address;
  }
  return hostname();
}

/**
 * Returns the hosts in a master URL. A zk:// URL lists ZooKeeper servers, which are usually on the same network as the
 * masters.
 */
function hostsOf(masterUrl: string): readonly string[] {
  const zooKeeper = parseZooKeeperUrl(masterUrl);
  if (zooKeeper !== null) return zooKeeper.servers.map(({ host }) => host);
  return [withoutBrackets(new URL(masterUrl).hostname)];
}

async function defaultRouteAddress(routeTo: RouteTo): Promise<string | null> {
  for (const host of OTHER_MACHINES) {
    const address = await routeTo(host);
    if (address !== null && !isLoopback(address)) return address;
  }
  return null;
}

/** Connects a UDP socket, which chooses a route without sending anything. */
async function systemRouteTo(host: string): Promise<string | null> {
  const target = await resolve(host);
  if (target === null) return null;
  const socket = createSocket(target.family === 6 ? 'udp6' : 'udp4');
  try {
    // The port does not matter, because nothing is sent.
    socket.connect(9, target.address);
    await once(socket, 'connect');
    return socket.address().address;
  } catch {
    return null;
  } finally {
    socket.close();
  }
}

async function resolve(host: string): Promise<{ address: string; family: number } | null> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<null>((done) => {
    timer = setTimeout(() => done(null), LOOKUP_TIMEOUT_MS);
  });
  const found = lookup(host).catch(() => null);
  const first = await Promise.race([found, timeout]);
  clearTimeout(timer);
  return first;
}
