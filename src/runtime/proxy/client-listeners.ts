import { createServer, type Server, type Socket } from 'node:net';
import type { Logger } from '../../base/ports.ts';
import { type Endpoint, urlOf } from '../../protocol/launch.ts';
import { SOCKET_OPTIONS } from '../../proxy/gateway/member-socket.ts';
import { listen } from '../machine/listen.ts';
import { listenAtPath, shareSocket } from './unix-socket.ts';

/** A TCP address, or the path of a Unix socket. */
export type ListenAddress = Endpoint | { readonly path: string };

export const DEFAULT_LISTEN: Endpoint = { host: '127.0.0.1', port: 2379 };
/** Linux allows 107 bytes. Two are kept for a leading `./`. */
export const SOCKET_PATH_BYTES_MAX = 105;

export const listenUrlOf = (address: ListenAddress): string =>
  'path' in address ? `unix://${address.path}` : urlOf(address);

export interface ClientListeners {
  /** The listening addresses. Each has the port that was actually bound. */
  readonly urls: readonly string[];
  /** Stops accepting connections, and removes the Unix sockets. Open connections are not affected. */
  close(): void;
}

interface ListenOptions {
  /** The option that sets the addresses. */
  readonly flag: string;
  /** Who else may use the Unix sockets. */
  readonly socketGroup?: string | undefined;
  readonly log: Logger;
  /** @param lendsCertificate `false` at an `https` address, where clients must bring their own */
  readonly accept: (client: Socket, lendsCertificate: boolean) => void;
}

/** Listens for etcd clients, and passes each one to `accept` as a paused socket. Rejects with a `StartError`. */
export async function listenForClients(
  addresses: readonly ListenAddress[],
  { flag, socketGroup, log, accept }: ListenOptions,
): Promise<ClientListeners> {
  const servers: Server[] = [];
  const close = (): void => {
    for (const server of servers) server.close();
  };
  const urls: string[] = [];
  try {
    for (const address of addresses) {
      const lendsCertificate = 'path' in address || address.scheme !== 'https';
      const server = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (client) =>
        accept(client, lendsCertificate),
      );
      servers.push(server);
      if ('path' in address) await listenAtPath(server, address.path, flag);
      if ('path' in address && socketGroup !== undefined) await shareSocket(address.path, socketGroup);
      const url = listenUrlOf(
        'path' in address
          ? address
          : { ...address, port: await listen(server, address, { host: flag, port: flag }) },
      );
      urls.push(url);
      server.on('error', (error) => log.warn('failed to accept a client', { url, error }));
    }
  } catch (error) {
    close();
    throw error;
  }
  return { urls, close };
}
