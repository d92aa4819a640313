import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { describeError } from '../../base/errors.ts';
import { StartError } from '../start-error.ts';

const CONNECT_MS_MAX = 2_000;

export interface GatewayAddress {
  /** An IPv4 address. */
  readonly host: string;
  readonly port: number;
}

/** A fixed address for etcd clients. The members' own ports are random and change when a member is replaced. */
export interface ClientGateway {
  /** The URL for clients on this machine. */
  readonly url: string;
  /**
   * Sets the members' client URLs. A new connection goes to the first member that accepts it. Connections to former
   * members are closed, because a frozen member of an earlier epoch would hold its clients forever.
   */
  forwardTo(urls: readonly string[]): void;
  /** Stops listening and closes all connections. */
  close(): void;
}

/** Rejects with a {@link StartError} if the address is unavailable. */
export async function startClientGateway({ host, port }: GatewayAddress): Promise<ClientGateway> {
  let members: readonly string[] = [];
  /** Maps each client to its member's URL, or to `null` while it is connecting. */
  const clients = new Map<Socket, string | null>();
  const server = createServer({ noDelay: true, allowHalfOpen: true }, (client) => {
    clients.set(client, null);
    // A broken connection concerns only its client, which reconnects.
    client.on('error', () => undefined).on('close', () => clients.delete(client));
    void forward(client, members, (url) => {
      if (clients.has(client)) clients.set(client, url);
    });
  });
  await once(server.listen({ host, port }), 'listening').catch((cause: unknown) => {
    throw new StartError(
      'cannot-listen',
      `--gateway ${host}:${port} cannot be used: ${describeError(cause)}`,
      {
        cause,
        hint: 'Use a free port and an address of this machine.',
      },
    );
  });
  return {
    url: `http://${host === '0.0.0.0' ? '127.0.0.1' : host}:${port}`,
    forwardTo: (urls) => {
      // A scheduler that is starting does not know the members yet.
      if (urls.length === 0) return;
      members = urls;
      for (const [client, url] of clients) if (url !== null && !urls.includes(url)) client.destroy();
    },
    close: () => {
      server.close();
      for (const client of clients.keys()) client.destroy();
    },
  };
}

async function forward(
  client: Socket,
  urls: readonly string[],
  onConnect: (url: string) => void,
): Promise<void> {
  const member = await connectToFirst(urls, onConnect);
  if (member !== null) await Promise.allSettled([pipeline(client, member), pipeline(member, client)]);
  member?.destroy();
  client.destroy();
}

async function connectToFirst(
  urls: readonly string[],
  onConnect: (url: string) => void,
): Promise<Socket | null> {
  for (const url of urls) {
    const { hostname, port } = new URL(url);
    const socket = connect({ host: hostname, port: Number(port), noDelay: true, allowHalfOpen: true });
    try {
      await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_MS_MAX) });
      onConnect(url);
      return socket;
    } catch {
      socket.destroy();
    }
  }
  return null;
}
