import { getEventListeners } from 'node:events';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { Readable } from 'node:stream';
import { afterEach, describe, expect, it } from 'vitest';
import { type HttpRequest, type HttpTransport, HttpTransportError } from '../../src/base/ports.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { serveOnLoopback } from '../sim/loopback-server.ts';
import { createByteStream, createMemoryTransport, type MemoryHandler } from '../sim/memory-transport.ts';
import { freePorts, until } from '../wait.ts';

interface Subject {
  readonly transport: HttpTransport;
  readonly base: string;
}
type Serve = (handler: MemoryHandler) => Promise<Subject>;

const cleanups: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

const SUBJECTS: Readonly<Record<string, Serve>> = {
  'node:http': async (handler) => {
    const server = await serveOnLoopback(handler);
    const transport = createHttpTransport();
    cleanups.push(server.close, () => transport.close());
    return { transport, base: server.base };
  },
  'in-memory': async (handler) => ({
    transport: createMemoryTransport(handler),
    base: 'http://master.example:5050',
  }),
};

describe.each(Object.entries(SUBJECTS))('the %s transport', (_name, serve) => {
  it('sends method, path, headers and body, and returns status, headers and body', async () => {
    const { transport, base } = await serve((request) => ({
      status: 202,
      headers: { 'x-answer': 'yes', 'content-type': 'text/plain' },
      body: `${request.method} ${new URL(request.url).pathname} ${request.headers['x-asked']} ${request.body}`,
    }));
    const response = await transport.request(
      post(`${base}/api/v1?x=1`, { headers: { 'x-asked': 'asked' }, body: 'größe' }),
    );
    expect(response.status).toBe(202);
    expect(response.headers['x-answer']).toBe('yes');
    expect(response.headers['content-type']).toBe('text/plain');
    expect(await textOf(response.body)).toBe('POST /api/v1 asked größe');
  });

  it('does not follow redirects', async () => {
    const { transport, base } = await serve(() => ({
      status: 307,
      headers: { location: '//elsewhere:1/x' },
    }));
    const response = await transport.request(post(base));
    expect(response.status).toBe(307);
    expect(response.headers['location']).toBe('//elsewhere:1/x');
    expect(await textOf(response.body)).toBe('');
  });

  it('returns the headers of a streaming response immediately, and its chunks as they arrive', async () => {
    const stream = createByteStream();
    const { transport, base } = await serve(() => ({ status: 200, body: stream }));
    stream.push('first ');
    const response = await transport.request(post(base));
    const chunks = response.body[Symbol.asyncIterator]();
    expect(decode((await chunks.next()).value)).toBe('first ');
    stream.push('second');
    expect(decode((await chunks.next()).value)).toBe('second');
    stream.end();
    expect((await chunks.next()).done).toBe(true);
  });

  it('throws connection-lost when the connection breaks mid-body', async () => {
    const stream = createByteStream();
    const { transport, base } = await serve(() => ({ status: 200, body: stream }));
    stream.push('half');
    const response = await transport.request(post(base));
    const chunks = response.body[Symbol.asyncIterator]();
    await chunks.next();
    stream.fail();
    await expect(chunks.next()).rejects.toMatchObject({ code: 'connection-lost' });
  });

  it('throws connection-lost when the connection breaks before the headers arrive', async () => {
    const { transport, base } = await serve(() => {
      throw new HttpTransportError('connection-lost', 'reset');
    });
    await expect(transport.request(post(base))).rejects.toMatchObject({ code: 'connection-lost' });
  });

  it('rejects with aborted if the signal aborts before the headers arrive, and closes the connection', async () => {
    let gone: AbortSignal | null = null;
    const { transport, base } = await serve((request) => {
      gone = request.gone;
      return new Promise(() => {});
    });
    const controller = new AbortController();
    const request = transport.request(post(base, { signal: controller.signal }));
    await until('the server has received the request', 5_000, () => gone !== null);
    controller.abort();
    await expect(request).rejects.toMatchObject({ code: 'aborted' });
    await until(
      'the server notices that the client has closed the connection',
      5_000,
      () => gone?.aborted === true,
    );
  });

  it('throws aborted if the signal aborts mid-body, and closes the connection', async () => {
    const stream = createByteStream();
    let gone: AbortSignal | null = null;
    const { transport, base } = await serve((request) => {
      gone = request.gone;
      return { status: 200, body: stream };
    });
    stream.push('x');
    const controller = new AbortController();
    const response = await transport.request(post(base, { signal: controller.signal }));
    const chunks = response.body[Symbol.asyncIterator]();
    await chunks.next();
    const next = chunks.next();
    controller.abort();
    await expect(next).rejects.toMatchObject({ code: 'aborted' });
    await until(
      'the server notices that the client has closed the connection',
      5_000,
      () => gone?.aborted === true,
    );
  });

  it('rejects with aborted if the signal has already aborted', async () => {
    const { transport, base } = await serve(() => ({ status: 200 }));
    const request = transport.request(post(base, { signal: AbortSignal.abort() }));
    await expect(request).rejects.toMatchObject({ code: 'aborted' });
  });

  it('closes the connection if the signal aborts while the body is unread', async () => {
    const stream = createByteStream();
    let gone: AbortSignal | null = null;
    const { transport, base } = await serve((request) => {
      gone = request.gone;
      return { status: 200, body: stream };
    });
    const controller = new AbortController();
    const response = await transport.request(post(base, { signal: controller.signal }));
    controller.abort();
    await expect(textOf(response.body)).rejects.toMatchObject({ code: 'aborted' });
    await until(
      'the server notices that the client has closed the connection',
      5_000,
      () => gone?.aborted === true,
    );
  });

  it('closes the connection when the reader stops', async () => {
    const stream = createByteStream();
    const { transport, base } = await serve(() => ({ status: 200, body: stream }));
    stream.push('x');
    const response = await transport.request(post(base));
    for await (const chunk of response.body) {
      expect(decode(chunk)).toBe('x');
      break;
    }
    await until('the server notices that the client has closed the connection', 5_000, () => stream.left);
  });

  it('sends many requests in parallel while streams stay open', async () => {
    const stream = createByteStream();
    const { transport, base } = await serve((request) =>
      request.url.endsWith('/stream') ? { status: 200, body: stream } : { status: 202, body: 'ok' },
    );
    const open = await transport.request(post(`${base}/stream`));
    const responses = await Promise.all(
      Array.from({ length: 20 }, async () => await textOf((await transport.request(post(base))).body)),
    );
    expect(responses).toEqual(Array.from({ length: 20 }, () => 'ok'));
    stream.end();
    expect(await textOf(open.body)).toBe('');
  });
});

describe('the node:http transport', () => {
  async function connected(handler: MemoryHandler) {
    const server = await serveOnLoopback(handler);
    const transport = createHttpTransport();
    cleanups.push(server.close, () => transport.close());
    return { transport, base: server.base };
  }

  it('releases connections and abort listeners although the responses are never read', async () => {
    const { transport, base } = await connected(() => ({ status: 202, body: 'ok' }));
    const { signal } = new AbortController();
    for (let count = 0; count < 200; count += 1) await transport.request(post(base, { signal }));
    await until('the listeners are removed', 5_000, () => getEventListeners(signal, 'abort').length === 0);
    expect((await transport.request(post(base))).status).toBe(202);
  });

  it('aborts a request that waits for a connection, and ends the others when it is closed', async () => {
    const { transport, base } = await connected(() => new Promise(() => {}));
    const hanging = Promise.allSettled(Array.from({ length: 70 }, () => transport.request(post(base))));
    const waiting = transport.request(post(base, { signal: AbortSignal.timeout(50) }));
    await expect(waiting).rejects.toMatchObject({ code: 'aborted' });
    await transport.close();
    expect(new Set((await hanging).map(({ status }) => status))).toEqual(new Set(['rejected']));
  });

  it('does not reuse a connection that the server closed without notice', async () => {
    const server = createTcpServer((socket) => {
      socket
        .on('error', () => {})
        .once('data', () => socket.end('HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok'));
    });
    await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
    const transport = createHttpTransport();
    cleanups.push(
      async () => void server.close(),
      () => transport.close(),
    );
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    for (let count = 0; count < 10; count += 1) {
      expect(await textOf((await transport.request(post(url))).body)).toBe('ok');
    }
  });

  it('does not send a request that is aborted at once', async () => {
    const bodies: unknown[] = [];
    const { transport, base } = await connected(({ body }) => ({
      status: 200,
      body: `${bodies.push(body)}`,
    }));
    await textOf((await transport.request(post(base, { body: 'first' }))).body);
    const controller = new AbortController();
    const aborted = transport.request(post(base, { body: 'aborted', signal: controller.signal }));
    controller.abort();
    await expect(aborted).rejects.toMatchObject({ code: 'aborted' });
    await transport.request(post(base, { body: 'last' }));
    expect(bodies).toEqual(['first', 'last']);
  });

  it('relays the body of any method, whatever length the client declared', async () => {
    const { transport, base } = await connected(({ body }) => ({ status: 200, body: `got ${body ?? ''}` }));
    const request = post(base, { headers: { 'content-length': '2' } });
    const body = Readable.from([Buffer.from('all of it')]);
    expect(await textOf((await transport.relay({ ...request, method: 'DELETE', body })).body)).toBe(
      'got all of it',
    );
    expect(await textOf((await transport.relay({ ...request, method: 'GET', body: null })).body)).toBe(
      'got ',
    );
  });

  it('throws connect-failed if nothing listens, or if the host name does not exist', async () => {
    const transport = createHttpTransport();
    cleanups.push(() => transport.close());
    const [port] = await freePorts(1);
    for (const url of [`http://127.0.0.1:${port}/`, 'http://no-such-host.invalid:5050/']) {
      await expect(transport.request(post(url))).rejects.toMatchObject({ code: 'connect-failed' });
    }
  });

  it('throws malformed if the server does not speak HTTP', async () => {
    const transport = createHttpTransport();
    const server = createTcpServer((socket) => {
      socket.on('error', () => {}).resume();
      socket.end('SSH-2.0-OpenSSH_9.2p1 Debian-2\r\n');
    });
    await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
    cleanups.push(
      () => new Promise<void>((done) => void server.close(() => done())),
      () => transport.close(),
    );
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    await expect(transport.request(post(url))).rejects.toMatchObject({ code: 'malformed' });
  });
});

function post(url: string, more: Partial<HttpRequest> = {}): HttpRequest {
  return { method: 'POST', url, headers: {}, body: '{}', signal: new AbortController().signal, ...more };
}

async function textOf(body: AsyncIterable<Uint8Array>): Promise<string> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of body) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

function decode(chunk: Uint8Array | undefined): string {
  return new TextDecoder().decode(chunk);
}
