import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  Agent,
  createServer as createHttpServer,
  get,
  type IncomingMessage,
  type ServerResponse,
} from 'node:http';
import { connect, createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { createSecureContext, createServer as createTlsServer } from 'node:tls';
import { expect, type TestContext, test } from 'vitest';
import { ignore, Link } from '../../src/proxy/gateway/link.ts';
import type { Target } from '../../src/proxy/gateway/member-socket.ts';
import { OriginCheck } from '../../src/proxy/gateway/origin-check.ts';
import { socketAddressOf } from '../../src/proxy/members/address.ts';
import { listenForClients } from '../../src/runtime/proxy/client-listeners.ts';
import { writeNow } from '../../src/runtime/proxy/write-now.ts';
import { silentLogger } from '../silent-logger.ts';
import { clock, until } from '../wait.ts';
import { createFakeAuthority } from './fake-authority.ts';
import { serve } from './fake-member.ts';

/** Puts a link before `etcd`. `link` returns that of the latest client. */
async function linkTo(context: TestContext, etcd: Server, write = writeNow, tls?: Target['tls']) {
  const address = { ...socketAddressOf((await serve(context, etcd)).url), tls };
  let link: Link;
  const listeners = await listenForClients([{ host: '127.0.0.1', port: 0 }], {
    flag: '--listen',
    log: silentLogger,
    accept: function accept(client) {
      link = new Link(client.on('error', ignore), address, {
        ...{ clock, writeNow: write, origins: new OriginCheck([]) },
        ...{ onConnected: ignore, onRequestsEnded: ignore, onRefused: ignore, onEarlyError: ignore },
        mayHandOver: () => true,
        onEnd: (_, end) => end !== 'closed' && accept(client),
      });
    },
  });
  context.onTestFinished(listeners.close);
  return { url: listeners.urls[0] ?? '', link: () => link };
}

test.for([
  ['directly', writeNow],
  ['through copies', () => 0],
] as const)(
  'a draining link that writes %s sends GOAWAY, and the response in flight arrives whole',
  async ([, write], context) => {
    const payload = randomBytes(1024 * 1024);
    const goAway = Promise.withResolvers<void>();
    const etcd = createHttp2Server((_request, response) => {
      response.write(payload);
      void goAway.promise.then(() => response.end(payload));
    });
    const { url, link } = await linkTo(context, etcd, write);
    const session = connect(url).on('goaway', () => goAway.resolve());
    context.onTestFinished(() => session.destroy());
    const stream = session.request({ ':path': '/' });
    await once(stream, 'response');
    link().drain(0, Number.POSITIVE_INFINITY);
    expect((await buffer(stream)).equals(Buffer.concat([payload, payload]))).toBe(true);
  },
);

/** A connection whose server answers only when the test does. */
async function http2World(context: TestContext) {
  const etcd = createHttp2Server();
  const { url, link } = await linkTo(context, etcd);
  const session = connect(url);
  context.onTestFinished(() => session.destroy());
  await once(session, 'remoteSettings');
  /** Sends one message, and resolves when the server has it. */
  const call = async () => {
    const client = session.request({ ':method': 'POST', ':path': '/' });
    client.write('request');
    const [server] = (await once(etcd, 'stream')) as [ServerHttp2Stream];
    await once(server, 'data');
    const answer = async () => {
      if (!server.headersSent) server.respond({ 'x-indexed': 'by HPACK' });
      server.write('answer');
      return String(await once(client, 'data'));
    };
    return { client, server, answer };
  };
  return { call, session, link: link() };
}

test('only the streams that have waited since before the new leader are ended, and with an unknown outcome', async (context) => {
  const { call, link } = await http2World(context);
  const lock = await call();
  const sinceMs = clock.monotonicMs();
  const [watch, keepAlive, late, dropped] = [await call(), await call(), await call(), await call()];
  await Promise.all([watch.answer(), keepAlive.answer()]);
  keepAlive.client.write('again');
  await once(keepAlive.server, 'data');

  link.requests.suspectUnanswered(sinceMs);
  await late.answer();
  const fresh = await call();
  const ends = [once(dropped.client, 'response'), once(keepAlive.client, 'trailers')];
  const cancelled = [dropped, keepAlive].map(({ server }) => once(server, 'close'));
  link.endSuspects();
  const timedOut = {
    'grpc-status': '14',
    'grpc-message': expect.stringContaining('etcdserver: request timed out'),
  };
  expect((await Promise.all(ends)).map(([fields]) => fields as unknown)).toMatchObject([
    { ':status': 504, ...timedOut },
    timedOut,
  ]);
  await Promise.all(cancelled);
  for (const survivor of [lock, watch, late, fresh, await call()])
    expect(await survivor.answer()).toBe('answer');
});

test('a response that crosses the end of its request leaves the connection intact', async (context) => {
  const { call, link } = await http2World(context);
  const crossing = await call();
  link.requests.suspectUnanswered(0);
  crossing.server.respond({ 'x-indexed': 'by HPACK' });
  crossing.server.end('too late');
  link.endSuspects();
  expect((await once(crossing.client, 'response'))[0]).toMatchObject({ ':status': 504 });
  const next = await call();
  const response = once(next.client, 'response');
  await next.answer();
  expect((await response)[0]).toMatchObject({ 'x-indexed': 'by HPACK' });
});

test.for([
  ['is answered, however slowly', 6_000, 'late'],
  ['is cut off when etcd would have given up', 7_000, ''],
] as const)('a drain ends the watches soon, but a call in flight %s', async ([, atMs, expected], context) => {
  const { call, link } = await http2World(context);
  const [watch, write, upload] = [await call(), await call(), await call()];
  await watch.answer();
  write.client.end();
  await once(write.server, 'end');
  write.server.respond();
  await once(write.client, 'response');
  const answer = buffer(write.client).then(String, () => '');

  link.drain(0, 5_000, 7_000);
  link.tick(1_000, false);
  expect((await once(watch.client, 'trailers'))[0]).toMatchObject({ 'grpc-status': '14' });
  expect(await upload.answer()).toBe('answer');
  link.tick(atMs, false);
  write.server.on('error', ignore).end('late');
  expect(await answer).toBe(expected);
});

test('a held link delivers answers, and forwards no request until it is released', async (context) => {
  const { call, link } = await http2World(context);
  const first = await call();
  link.tick(0, true);
  const second = call();
  for (let count = 0; count < 10; count += 1) await first.answer();
  expect(link.requests.hasUnanswered(0)).toBe(false);
  link.tick(0, false);
  await second;
  expect(link.requests.hasUnanswered(0)).toBe(true);
});

test.for<readonly [string, (link: Link, member: Socket) => unknown]>([
  ['it is suspect', (link) => link.endSuspects()],
  ['its member is given up', (link) => link.close()],
  ['its member closes', (_, member) => member.destroy()],
  ['its member resets', (_, member) => member.resetAndDestroy()],
])(
  'an HTTP/1 request gets a response if %s, because curl would repeat it after silence',
  async ([, end], context) => {
    const etcd = createHttpServer((request, response) => request.url === '/answered' && response.end());
    const { url, link } = await linkTo(context, etcd);
    await (await fetch(`${url}/answered`)).text();
    expect(link().requests.hasUnanswered(0)).toBe(false);
    const dropped = fetch(`${url}/dropped`);
    const [{ socket }] = (await once(etcd, 'request')) as [IncomingMessage];
    link().requests.suspectUnanswered(0);
    end(link(), socket);
    const response = await dropped;
    const message = expect.stringContaining('may have been applied') as string;
    expect([response.status, await response.json()]).toEqual([504, { error: message, code: 14, message }]);
  },
);

test('pauses end no stream and wait for none, and a later stop ends a watch at once', async (context) => {
  const { call, session, link } = await http2World(context);
  const watch = await call();
  const lock = await call();
  await watch.answer();
  link.divert(0);
  await once(session, 'goaway');
  expect(link.isMoving(0)).toBe(true);
  for (const nowMs of [1_000, 300_000]) {
    link.divert(nowMs);
    link.tick(nowMs, false);
    expect([link.isMoving(nowMs), await watch.answer()]).toEqual([false, 'answer']);
  }

  link.drain(400_000, 5_000, 7_000);
  link.tick(400_000, false);
  expect(link.isMoving(400_000)).toBe(true);
  expect((await once(watch.client, 'trailers'))[0]).toMatchObject({ 'grpc-status': '14' });
  expect(await lock.answer()).toBe('answer');
});

/** One HTTP/1 connection whose server answers only when the test does. */
async function http1World(context: TestContext) {
  const etcd = createHttpServer({ keepAliveTimeout: 0 });
  const { url, link } = await linkTo(context, etcd);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  context.onTestFinished(() => agent.destroy());
  const call = async () => {
    const request = get(url, { agent });
    const response = once(request, 'response').then(([message]) => message as IncomingMessage);
    const [{ socket }, server] = (await once(etcd, 'request')) as [IncomingMessage, ServerResponse];
    return { request, response, server, socket };
  };
  return { call, divertLater: () => link().divert(clock.monotonicMs() + 60_000) };
}

test('a pause leaves a waiting HTTP/1 call and a quiet watch alone, and moves the next request', async (context) => {
  const { call, divertLater } = await http1World(context);
  const { response, server, socket } = await call();
  divertLater();
  server.write('created');
  const watch = await response;
  divertLater();
  server.end(', changed');
  expect(await text(watch)).toBe('created, changed');
  divertLater();
  const left = once(socket, 'close');
  const next = await call();
  await left;
  next.server.end('elsewhere');
  expect([next.request.reusedSocket, await text(await next.response)]).toEqual([true, 'elsewhere']);
});

test('a client that is diverted before its protocol is known keeps its first request, and moves with the next', async (context) => {
  const etcd = createServer();
  const { url, link } = await linkTo(context, etcd);
  const client = createConnection(socketAddressOf(url));
  context.onTestFinished(() => void client.destroy());
  const request = 'POST /v3/kv/range HTTP/1.1\r\n\r\n';

  // The preface of HTTP/2 also begins with a P.
  client.write('P');
  const [first] = (await once(etcd, 'connection')) as [Socket];
  expect(String(await once(first, 'data'))).toBe('P');
  link().divert(clock.monotonicMs());

  client.write(request.slice(1));
  expect(String(await once(first, 'data'))).toBe(request.slice(1));
  first.write('HTTP/1.1 204 No Content\r\n\r\n');
  await once(client, 'data');

  client.write(request);
  const [second] = (await once(etcd, 'connection')) as [Socket];
  expect(String(await once(second, 'data'))).toBe(request);
});

test('what a WebSocket client sends is no request, and never gets an HTTP response', async (context) => {
  const upgrade = 'HTTP/1.1 101 Switching Protocols\r\n\r\n';
  const pong = Promise.withResolvers<unknown>();
  const etcd = createServer((socket) =>
    socket.once('data', () => socket.once('data', pong.resolve).write(upgrade)),
  );
  const { url, link } = await linkTo(context, etcd);
  const client = createConnection(socketAddressOf(url));
  client.write('GET /v3/watch HTTP/1.1\r\nUpgrade: websocket\r\n\r\n');
  await once(client, 'readable');
  client.write('pong');
  await pong.promise;
  expect(link().requests.hasUnanswered(0)).toBe(false);
  link().close();
  expect(await text(client)).toBe(upgrade);
});

test('a pause leaves TLS that passes through alone, because its silence may be a watch', async (context) => {
  const { url, link } = await linkTo(
    context,
    createServer((socket) => socket.pipe(socket)),
  );
  const client = createConnection(socketAddressOf(url));
  context.onTestFinished(() => void client.destroy());
  client.write('\x16 hello');
  await once(client, 'data');
  link().divert(clock.monotonicMs() + 60_000);
  link().tick(clock.monotonicMs() + 120_000, false);
  expect(await text(client.end('event'))).toBe('event');
});

/** Returns a function that sends a request on a new connection, which the link wraps in TLS. */
async function tlsWorld(context: TestContext, write = writeNow) {
  const authority = await createFakeAuthority();
  const etcd = createTlsServer(await authority.issue('server', 'etcd', '127.0.0.1'));
  const tls = { context: createSecureContext({ ca: authority.ca }), protocol: 'http/1.1' } as const;
  const { url } = await linkTo(context, etcd, write, tls);
  return async () => {
    const client = createConnection(socketAddressOf(url));
    context.onTestFinished(() => void client.destroy());
    client.write('GET / HTTP/1.1\r\n\r\n');
    const [member] = (await once(etcd, 'secureConnection')) as [Socket];
    await once(member.on('error', ignore), 'data');
    return { client, member };
  };
}

test('clients that have fallen behind their TLS members get their own bytes, up to the last', async (context) => {
  const behind = new Set<Socket>();
  const call = await tlsWorld(context, (socket, bytes) => {
    const sent = writeNow(socket, bytes);
    if (sent < bytes.length) behind.add(socket);
    return sent;
  });
  const calls = [await call(), await call()].map((one) => ({
    ...one,
    payload: randomBytes(32 * 1024 * 1024),
  }));
  for (const { member, payload } of calls) member.end(payload);
  await until('both sockets are full', 30_000, () => behind.size === calls.length);
  const areWhole = calls.map(async ({ client, payload }) => (await buffer(client)).equals(payload));
  expect(await Promise.all(areWhole)).toEqual([true, true]);
});

test('a large response of a TLS member lets a small one pass after a part of it', async (context) => {
  const sizes: number[] = [];
  let onWrite = ignore;
  // These clients take any amount at once, so no full socket gives the other a turn.
  const call = await tlsWorld(context, (_socket, bytes) => {
    sizes.push(bytes.length);
    onWrite();
    return bytes.length;
  });
  const [list, write] = [await call(), await call()];
  const [large, small] = [Buffer.alloc(2 * 1024 * 1024), Buffer.from('short')];
  const total = (parts: readonly number[]): number => parts.reduce((sum, size) => sum + size, 0);

  // On a new connection, TCP's small window would interrupt the large response anyway.
  list.member.write(large);
  await until('the first response', 30_000, () => total(sizes) === large.length);
  sizes.length = 0;

  onWrite = () => {
    if (sizes.length === 1) write.member.write(small);
  };
  list.member.write(large);
  await until('both responses', 30_000, () => total(sizes) === large.length + small.length);

  const before = total(sizes.slice(0, sizes.indexOf(small.length)));
  expect(before).toBeLessThanOrEqual(256 * 1024);
});
