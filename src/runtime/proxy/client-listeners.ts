import { createServer, type Server, type Socket } from 'node:net';
import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { type Endpoint, urlOf } from '../../protocol/launch.ts';
import { SOCKET_OPTIONS } from '../../proxy/gateway/member-socket.ts';
import { createSystemClock } from '../machine/clock.ts';
import { listen } from '../machine/listen.ts';
import { openUnixSocket, type SocketOptions, type UnixSocket } from './unix-socket.ts';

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
  /** Why clients cannot connect at some of the Unix sockets. */
  problems(): readonly string[];
  /** Stops accepting connections, and removes the Unix sockets. Open connections are not affected. */
  close(): void;
}

interface ListenOptions extends Omit<SocketOptions, 'createServer'> {
  readonly log: Logger;
  /** @param lendsCertificate `false` at an `https` address, where clients must bring their own */
  readonly accept: (client: Socket, lendsCertificate: boolean) => void;
  /** Called when a Unix socket that was deleted or replaced is back. Must not reject. */
  readonly onMended?: () => Promise<void>;
}

const LOOK_EVERY_MS = 1_000;

export const lendsCertificateAt = (address: ListenAddress): boolean =>
  'path' in address || address.scheme !== 'https';

/** Listens for etcd clients, and passes each one to `accept` as a paused socket. Rejects with a `StartError`. */
export async function listenForClients(
  addresses: readonly ListenAddress[],
  options: ListenOptions,
): Promise<ClientListeners> {
  const { flag } = options;
  const closed = new AbortController();
  const problems = new Map<string, string>();
  const urls: string[] = [];

  try {
    for (const address of addresses) {
      if ('path' in address) {
        const url = listenUrlOf(address);
        const socket = await openUnixSocket(address.path, {
          ...options,
          createServer: () => serverFor(address, options),
        });
        closed.signal.addEventListener('abort', () => socket.close());
        void keepListening({ url, socket, problems }, options, closed.signal);
        urls.push(url);
      } else {
        const server = serverFor(address, options);
        closed.signal.addEventListener('abort', () => server.close());
        urls.push(urlOf({ ...address, port: await listen(server, address, { host: flag, port: flag }) }));
      }
    }
  } catch (error) {
    closed.abort();
    throw error;
  }

  return { urls, problems: () => [...problems.values()], close: () => closed.abort() };
}

function serverFor(address: ListenAddress, { log, accept }: ListenOptions): Server {
  const server = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (client) =>
    accept(client, lendsCertificateAt(address)),
  );
  return server.once('listening', () =>
    server.on('error', (error) =>
      log.warn('failed to accept a client', { url: listenUrlOf(address), error }),
    ),
  );
}

interface Watched {
  readonly url: string;
  readonly socket: UnixSocket;
  /** By URL. */
  readonly problems: Map<string, string>;
}

async function keepListening(
  { url, socket, problems }: Watched,
  { log, onMended }: ListenOptions,
  closed: AbortSignal,
): Promise<void> {
  const clock = createSystemClock();

  while (!closed.aborted) {
    try {
      if (await socket.mend()) {
        log.warn('the socket was deleted or replaced, and is bound again', { url });
        await onMended?.();
      }
      problems.delete(url);
    } catch (error) {
      const problem = `clients cannot connect to ${url}: ${describeError(error)}`;
      if (!problems.has(url)) log.warn('the socket is lost', { problem });
      problems.set(url, problem);
    }
    await clock.sleep(LOOK_EVERY_MS, closed);
  }

  // It may have been bound again while the listeners were closed.
  socket.close();
}
