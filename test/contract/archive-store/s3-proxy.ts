import { createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';

/** Whether the proxy forwards a request, rejects it with SlowDown, or disconnects halfway through its body. */
export type S3Outcome = 'pass' | 'slow-down' | 'cut';

export interface S3Proxy {
  readonly endpoint: string;
  /** The status codes of the server's responses, oldest first. */
  readonly statuses: readonly number[];
  close(): Promise<void>;
}

const SLOW_DOWN =
  '<?xml version="1.0" encoding="UTF-8"?><Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>';

/** Starts a fault-injecting proxy in front of an S3 server. */
export async function startS3Proxy(
  targetPort: number,
  outcomeOf: (incoming: IncomingMessage) => S3Outcome,
): Promise<S3Proxy> {
  const statuses: number[] = [];
  const server = createServer((incoming, response) => {
    const outcome = outcomeOf(incoming);
    if (outcome === 'slow-down') {
      incoming.resume();
      incoming.on('end', () => response.writeHead(503, { 'content-type': 'application/xml' }).end(SLOW_DOWN));
      return;
    }
    const { method, url, headers } = incoming;
    const upstream = request({ host: '127.0.0.1', port: targetPort, method, path: url, headers });
    upstream.on('error', () => response.destroy());
    upstream.on('response', (received) => {
      const { statusCode = 500 } = received;
      statuses.push(statusCode);
      received.on('error', () => response.destroy());
      received.pipe(response.writeHead(statusCode, received.headers));
    });
    incoming.on('error', () => upstream.destroy());
    if (outcome === 'pass') {
      incoming.pipe(upstream);
      return;
    }
    let left = Number(headers['content-length'] ?? 0) / 2;
    incoming.on('data', (part: Buffer) => {
      if (left <= 0) return;
      upstream.write(part.subarray(0, left));
      left -= part.byteLength;
      if (left > 0) return;
      upstream.destroy();
      incoming.socket.destroy();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    statuses,
    close: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
