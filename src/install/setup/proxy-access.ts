import { isLoopback } from '../../base/http-address.ts';
import { type ListenAddress, listenUrlOf } from '../../runtime/proxy/client-listeners.ts';
import { serviceOf } from './systemd.ts';

/** Who besides root may use the proxies that `init` sets up. */
export interface ProxyAccess {
  readonly socketGroup?: string | undefined;
  /** The port, for clients that cannot use a Unix socket. */
  readonly loopback?: number | undefined;
}

export function proxyAddressesOf(frameworkName: string, { loopback }: ProxyAccess): readonly ListenAddress[] {
  // A folder below /run would be replaced at each restart, and a container that has mounted it would lose the socket.
  const socket = { path: `/var/lib/${serviceOf('proxy', frameworkName)}/etcd.sock` };
  return loopback === undefined ? [socket] : [socket, { host: '127.0.0.1', port: loopback }];
}

/** Says for each of a proxy's addresses who can use it. */
export function describeAccess(
  addresses: readonly ListenAddress[],
  socketGroup: string | undefined,
): string[] {
  return addresses.map(
    (address) => `${usersOf(address, socketGroup)} can reach etcd at ${listenUrlOf(address)}`,
  );
}

function usersOf(address: ListenAddress, socketGroup: string | undefined): string {
  if ('path' in address) return socketGroup === undefined ? 'Only root' : `Root and the group ${socketGroup}`;
  if (address.scheme === 'https') return 'Clients with their own certificate';
  return isLoopback(address.host) ? 'Every user and task on the proxy’s host' : 'Everyone on the network';
}
