import type { AddressInfo } from 'node:net';
import { createConnection, createServer, type Socket } from 'node:net';

/** A loopback TCP proxy that simulates network failures between a client and a server. */
export interface TcpProxy {
  readonly port: number;
  /** Stops forwarding data, but keeps connections open and accepts new connections. */
  freeze(): void;
  /** Closes all connections, and closes new ones immediately. */
  cut(): void;
  /** Resumes forwarding for new connections. Frozen connections are closed, as they would be after a long partition. */
  heal(): void;
  /** Truncates the next response chunk that is longer than `bytes` to that length, then closes the connection. */
  breakNextAnswerAfter(bytes: number): void;
  close(): Promise<void>;
}

export async function startTcpProxy(targetPort: number): Promise<TcpProxy> {
  let mode: 'open' | 'frozen' | 'cut' = 'open';
  let breakAfter: number | null = null;
  const open = new Set<Socket>();
  const closeAll = (): void => {
    for (const socket of open) socket.destroy();
  };
  const server = createServer((client) => {
    open.add(client);
    client.on('error', () => undefined);
    client.on('close', () => open.delete(client));
    if (mode === 'cut') client.destroy();
    if (mode !== 'open') return;
    const upstream = createConnection({ host: '127.0.0.1', port: targetPort });
    open.add(upstream);
    upstream.on('error', () => undefined);
    upstream.on('close', () => {
      open.delete(upstream);
      client.destroy();
    });
    client.on('close', () => upstream.destroy());
    client.on('data', (chunk) => {
      if (mode === 'open') upstream.write(chunk);
    });
    upstream.on('data', (chunk: Buffer) => {
      if (mode !== 'open') return;
      if (breakAfter !== null && chunk.length > breakAfter) {
        client.end(chunk.subarray(0, breakAfter));
        breakAfter = null;
        upstream.destroy();
        return;
      }
      client.write(chunk);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    port: (server.address() as AddressInfo).port,
    freeze: () => {
      mode = 'frozen';
    },
    cut: () => {
      mode = 'cut';
      closeAll();
    },
    heal: () => {
      if (mode !== 'open') closeAll();
      mode = 'open';
    },
    breakNextAnswerAfter: (bytes) => {
      breakAfter = bytes;
    },
    close: async () => {
      closeAll();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
