import { createServer, type Server, type Socket } from 'node:net';
import type { Logger } from '../../base/ports.ts';
import { type Endpoint, urlOf } from '../../protocol/launch.ts';
import { SOCKET_OPTIONS } from '../../proxy/gateway/link.ts';
import { listen } from '../machine/listen.ts';

export interface ClientListeners {
  /** The listening addresses. Each has the port that was actually bound. */
  readonly bound: readonly Endpoint[];
  /** Stops accepting connections. Open connections are not affected. */
  close(): void;
}

/**
 * Listens for etcd clients, and passes each one to `accept` as a paused socket. Rejects with a `StartError`.
 * @param flag the option that sets the addresses
 */
export async function listenForClients(
  addresses: readonly Endpoint[],
  {
    flag,
    log,
    accept,
  }: { readonly flag: string; readonly log: Logger; readonly accept: (client: Socket) => void },
): Promise<ClientListeners> {
  const servers: Server[] = [];
  const close = (): void => {
    for (const server of servers) server.close();
  };
  const bound: Endpoint[] = [];
  try {
    for (const address of addresses) {
      const server = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, accept);
      servers.push(server);
      bound.push({ ...address, port: await listen(server, address, { host: flag, port: flag }) });
      server.on('error', (error) => log.warn('failed to accept a client', { url: urlOf(address), error }));
    }
  } catch (error) {
    close();
    throw error;
  }
  return { bound, close };
}
