import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { HttpRequest } from '../../src/base/ports.ts';
import type { MemoryHandler } from './memory-transport.ts';

/** An HTTP server on the loopback address that passes requests to a handler. */
export interface LoopbackServer {
  /** The base URL, such as `http://127.0.0.1:40321`. */
  readonly base: string;
  /** Closes the server and all open connections. */
  close(): Promise<void>;
}

export async function serveOnLoopback(handler: MemoryHandler): Promise<LoopbackServer> {
  const server = createServer((request, response) => void respond(handler, request, response));
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  return {
    base: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () =>
      new Promise<void>((done) => {
        server.close(() => done());
        server.closeAllConnections();
      }),
  };
}

async function respond(
  handler: MemoryHandler,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const gone = new AbortController();
  response.on('close', () => {
    if (!response.writableEnded) gone.abort();
  });
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  const headers = Object.fromEntries(
    Object.entries(request.headers).map(([name, value]) => [name, String(value)]),
  );
  try {
    const result = await handler({
      method: request.method as HttpRequest['method'],
      url: `http://${request.headers.host}${request.url}`,
      headers,
      body: Buffer.concat(chunks).toString(),
      gone: gone.signal,
    });
    response.writeHead(result.status, result.headers ?? {});
    response.flushHeaders();
    const { body } = result;
    if (body === undefined || typeof body === 'string' || body instanceof Uint8Array) {
      response.end(body ?? '');
      return;
    }
    const iterator = body[Symbol.asyncIterator]();
    gone.signal.addEventListener('abort', () => void iterator.return?.(undefined));
    for (let next = await iterator.next(); next.done !== true; next = await iterator.next()) {
      response.write(next.value);
    }
    response.end();
  } catch {
    request.socket.destroy();
  }
}
