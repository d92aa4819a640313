import type { Server } from 'node:http';
import type { Socket } from 'node:net';

/**
 * Limits the number of connections to a server. At the limit, a new connection evicts the connection that has been idle
 * longest. If no connection is idle, the new connection is closed.
 * @returns a shutdown function. It closes idle connections immediately, and closes each busy connection once the
 * response has been sent.
 */
export function limitConnections(server: Server, connectionsMax: number): () => void {
  let open = 0;
  let isClosing = false;
  /** The TCP connections by address. A request over TLS has another socket, with the same address. */
  const byAddress = new Map<string, Socket>();
  /** The idle connections, longest idle first. */
  const idle = new Set<Socket>();
  server.on('connection', (socket) => {
    const address = addressOf(socket);
    open += 1;
    byAddress.set(address, socket);
    idle.add(socket);
    if (open > connectionsMax) {
      const [longest = socket] = idle;
      // Remove the socket from `idle` before its `close` event, so that the same socket is not evicted twice.
      idle.delete(longest);
      longest.destroy();
    }
    socket.once('close', () => {
      open -= 1;
      if (byAddress.get(address) === socket) byAddress.delete(address);
      idle.delete(socket);
    });
  });
  server.on('request', (request, response) => {
    const socket = byAddress.get(addressOf(request.socket)) ?? request.socket;
    idle.delete(socket);
    response.once('close', () => {
      if (isClosing) request.socket.destroySoon();
      else if (!socket.destroyed) idle.add(socket);
    });
  });
  return () => {
    isClosing = true;
    for (const socket of idle) socket.destroy();
  };
}

const addressOf = (socket: Socket): string =>
  `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;
