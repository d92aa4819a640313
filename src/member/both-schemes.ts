import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { createServer, type TlsOptions, type Server as TlsServer } from 'node:tls';

/** The first byte of a TLS connection. No HTTP request starts with it. */
const TLS_HANDSHAKE = 0x16;
/** How long a client may take to send its first byte, and to finish the handshake. */
const OPENING_MS_MAX = 10_000;

/**
 * Makes a new HTTP server accept TLS on the same port. Handlers recognize such requests by their `TLSSocket`.
 * @param tlsOptions is called for each TLS connection. A new object replaces the certificates, and `null` leaves the
 * server plain.
 */
export function serveBothSchemes(server: Server, tlsOptions: () => TlsOptions | null): void {
  const httpListeners = server.listeners('connection');
  const serveHttp = (socket: Socket): void => {
    for (const listener of httpListeners) listener.call(server, socket);
  };
  let current: { readonly options: TlsOptions; readonly server: TlsServer } | null = null;
  const serveTls = (socket: Socket, options: TlsOptions): void => {
    if (current?.options !== options) {
      const secure = createServer({ handshakeTimeout: OPENING_MS_MAX, ...options }, serveHttp);
      current = { options, server: secure.on('tlsClientError', (_error, failed) => failed.destroy()) };
    }
    current.server.emit('connection', socket);
  };
  server.removeAllListeners('connection');
  server.on('connection', (socket) => {
    const drop = (): void => void socket.destroy();
    socket.setTimeout(OPENING_MS_MAX).on('timeout', drop).on('error', drop).on('end', drop);
    socket.once('data', (first: Buffer) => {
      socket.setTimeout(0).off('timeout', drop).off('end', drop).pause().unshift(first);
      const options = first[0] === TLS_HANDSHAKE ? tlsOptions() : null;
      if (options !== null) return serveTls(socket, options);
      serveHttp(socket);
      socket.resume();
    });
  });
}
