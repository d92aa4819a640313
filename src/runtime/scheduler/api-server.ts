import { createServer, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket, type TlsOptions } from 'node:tls';
import { getRequestListener, type HttpBindings } from '@hono/node-server';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import type { Hono } from 'hono';
import { hostPort } from '../../base/http-address.ts';
import type { ApiEnvironment } from '../../framework/api/api-routes.ts';
import { serveBothSchemes } from '../../member/both-schemes.ts';
import { limitConnections } from '../../member/connection-limit.ts';
import { rejectingMalformed } from '../../member/malformed-request.ts';
import { sendFileResponse } from '../http/file-response.ts';
import { type ListenFlags, listen } from '../machine/listen.ts';

const HEADER_BYTES_MAX = 16 * 1024;
/** Timeouts for receiving the request headers and the entire request. */
const HEADERS_TIMEOUT_MS = 10_000;
const REQUEST_TIMEOUT_MS = 30_000;
/** How often the header and request timeouts are checked. */
const CHECK_MS = 1_000;
/** How long an idle connection stays open. */
const KEEP_ALIVE_MS = 5_000;
export const API_CONNECTIONS_MAX = 1_000;
/** The grace period for in-flight requests when the server is closed. */
const CLOSE_TIMEOUT_MS = 3_000;

const SCHEDULER_FLAGS: ListenFlags = { host: '--listen', port: '--port' };

export interface ApiServer {
  /** The bound port, which the system chooses if port 0 was requested. */
  readonly port: number;
  /** Stops accepting requests, and waits briefly for in-flight requests to finish. */
  close(): Promise<void>;
}

/** Serves the API over HTTP/1.1, and on the same port over HTTPS while there are `tlsOptions`. Rejects with a `StartError`. */
export async function startApiServer(
  app: () => Pick<Hono<ApiEnvironment>, 'fetch'>,
  {
    flags = SCHEDULER_FLAGS,
    tlsOptions,
    ...address
  }: {
    readonly listen: string;
    readonly port: number;
    readonly flags?: ListenFlags;
    readonly tlsOptions?: () => TlsOptions | null;
  },
  connectionsMax = API_CONNECTIONS_MAX,
): Promise<ApiServer> {
  const listener = getRequestListener(async (request, bindings) => {
    const { incoming, outgoing } = bindings as HttpBindings;
    const response = await app().fetch(request, {
      remoteAddress: incoming.socket.remoteAddress ?? null,
      localAddress: localAddressOf(incoming.socket),
      isEncrypted: incoming.socket instanceof TLSSocket,
    });
    return (await sendFileResponse(response, outgoing)) ? RESPONSE_ALREADY_SENT : response;
  });
  const server = createServer(
    {
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: HEADERS_TIMEOUT_MS,
      requestTimeout: REQUEST_TIMEOUT_MS,
      keepAliveTimeout: KEEP_ALIVE_MS,
      connectionsCheckingInterval: CHECK_MS,
    },
    rejectingMalformed((request, response) => void listener(request, response)),
  );
  if (tlsOptions !== undefined) serveBothSchemes(server, tlsOptions);
  const closeIdle = limitConnections(server, connectionsMax);
  return {
    port: await listen(server, { host: address.listen, port: address.port }, flags),
    close: async () => await close(server, closeIdle),
  };
}

async function close(server: Server, closeIdle: () => void): Promise<void> {
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  closeIdle();
  const timeout = setTimeout(() => server.closeAllConnections(), CLOSE_TIMEOUT_MS);
  await closed;
  clearTimeout(timeout);
}

/** A server that listens on both IP versions sees an IPv4 address in the form of IPv6. */
function localAddressOf({ localAddress = '', localPort = 0 }: Socket): string {
  return hostPort(localAddress.replace(/^::ffff:/, ''), localPort);
}
