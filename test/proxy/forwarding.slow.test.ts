import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent, createServer as createHttpServer, type IncomingMessage, request } from 'node:http';
import { connect as connectHttp2, createServer as createHttp2Server } from 'node:http2';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { buffer, json, text } from 'node:stream/consumers';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { type TestContext, test } from 'vitest';
import { startClientGateway } from '../../src/runtime/trial/client-gateway.ts';
import { runCli } from '../cli/run-cli.ts';
import { skipWithout } from '../needs.ts';
import { clock, freePorts, until } from '../wait.ts';
import { startFakeMember, startFakeScheduler, supervisorStatus } from './fake-member.ts';
import { STEP_MS_MAX, startProxy, temporaryDirectory } from './proxy-process.ts';
import { viewOf } from './samples.ts';

/* Runs the built proxy in front of stand-ins for the members. */

const HOST = '127.0.0.1';
const echo = (): Server => createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket));
const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** A proxy that serves the member `a`. The member `b` is running, but is not in the view yet. */
async function world(context: TestContext, etcd: () => Server = echo, args: readonly string[] = []) {
  const [a, b] = await Promise.all([
    startFakeMember(context, 'a', etcd()),
    startFakeMember(context, 'b', etcd()),
  ]);
  const scheduler = await startFakeScheduler(context, viewOf([a.address]));
  const start = () => startProxy(context, ['--scheduler', scheduler.url, ...args]);
  const proxy = await start();
  await proxy.awaitServing([a.address.client]);
  const drainA = () => {
    scheduler.view = viewOf([{ ...a.address, draining: true }, b.address], { counter: 3 });
  };
  return { a, b, scheduler, proxy, start, drainA };
}

/** Connects and waits for one echo. */
async function openEcho(port: number): Promise<Socket> {
  const socket = connect(port, HOST).on('error', () => undefined);
  socket.write('hello');
  await once(socket, 'data');
  return socket;
}

const awaitClosed = (socket: Socket) => until('the connection to close', STEP_MS_MAX, () => socket.closed);

test('clients that read slowly and close their side early each get exactly their own bytes', async (context) => {
  const { proxy } = await world(context);
  await Promise.all(
    Array.from({ length: 4 }, async () => {
      const sent = randomBytes(16 * 1024 * 1024);
      const socket = connect(proxy.port, HOST).end(sent);
      await clock.sleep(300);
      context.expect(sha256(await buffer(socket))).toBe(sha256(sent));
    }),
  );
});

test.concurrent('TLS passes through, and an idle TLS connection leaves a draining member', async (context) => {
  skipWithout(context, 'openssl');
  const file = join(temporaryDirectory(context), 'etcd.pem');
  const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=etcd -days 1'.split(' ');
  execFileSync('openssl', [...request, '-keyout', `${file}.key`, '-out', file], { stdio: 'ignore' });
  const [cert, key] = [readFileSync(file), readFileSync(`${file}.key`)];
  const secure = () =>
    createTlsServer({ cert, key }, (socket) => socket.on('error', () => undefined).pipe(socket));
  const { proxy, drainA } = await world(context, secure);
  const socket = connectTls({ host: HOST, port: proxy.port, ca: cert, servername: 'etcd' });
  socket.write('secret');
  await once(socket, 'readable');
  drainA();
  // A frame inserted into the stream would be a TLS error here.
  context.expect(await text(socket)).toBe('secret');
});

test.concurrent('a connection leaves a member without a leader, but only for one with a quorum', async (context) => {
  const { a, b, scheduler, proxy } = await world(context);
  const socket = await openEcho(proxy.port);
  const accepted = a.accepted();
  a.status = supervisorStatus('a', 1, { leaderId: null, ageMs: 60_000 });
  await proxy.awaitServing([]);
  context
    .expect([
      (await fetch(`${proxy.statusUrl}/readyz`)).status,
      (await fetch(`${proxy.statusUrl}/livez`)).status,
    ])
    .toEqual([503, 200]);
  context.expect(socket.closed).toBe(false);
  scheduler.view = viewOf([a.address, b.address], { counter: 2 });
  await awaitClosed(socket);
  (await openEcho(proxy.port)).destroy();
  context.expect(a.accepted()).toBe(accepted);
  context
    .expect(await (await fetch(`${proxy.statusUrl}/metrics`)).text())
    .toContain('etcd_mesos_proxy_connections_ended_total{reason="member-failing"} 1');
});

test.concurrent('a pause diverts a client, and ends its stream only once the member has stalled too long', async (context) => {
  const etcd = () => createHttp2Server((incoming, response) => incoming.pipe(response));
  const { a, b, scheduler, proxy } = await world(context, etcd);
  const session = connectHttp2(proxy.url).on('error', () => undefined);
  context.onTestFinished(() => session.destroy());
  const watch = session.request({ ':method': 'POST' }).on('error', () => undefined);
  watch.write('created');
  await once(watch, 'data');
  a.status = { ...a.status, isPausing: true };
  scheduler.view = viewOf([a.address, b.address], { counter: 2 });
  await once(session, 'goaway');
  watch.write('event');
  await once(watch, 'data');
  const ended = async () => (await proxy.status()).connections.ended;
  context.expect(await ended()).toMatchObject({ 'member-leaving': 0, 'member-failing': 0 });

  a.status = { ...a.status, busy: 'defragmenting', probe: null };
  await until('the end of the stream', STEP_MS_MAX, () => watch.closed);
  context.expect(await ended()).toMatchObject({ 'member-leaving': 1, 'member-failing': 0 });
});

test.concurrent('a busy JSON client changes its member on one connection, and no request fails', async (context) => {
  const etcd = () =>
    createHttpServer((incoming, response) =>
      incoming.pipe(response.setHeader('port', incoming.socket.localPort ?? 0)),
    );
  const { a, b, scheduler, proxy } = await world(context, etcd);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  context.onTestFinished(() => agent.destroy());
  const body = 'x'.repeat(200_000);
  const ask = async (): Promise<unknown> => {
    const [response] = (await once(request(proxy.url, { method: 'POST', agent }).end(body), 'response')) as [
      IncomingMessage,
    ];
    context.expect((await text(response)).length).toBe(body.length);
    return response.headers['port'];
  };
  const first = await ask();
  const { accepted } = (await proxy.status()).connections;
  a.status = { ...a.status, isPausing: true };
  scheduler.view = viewOf([a.address, b.address], { counter: 2 });
  let port = first;
  while (port === first) port = await ask();
  context.expect((await proxy.status()).connections).toMatchObject({ accepted, open: 1, failed: 0 });
});

test.concurrent('a member of an old epoch loses its connections and gets no more', async (context) => {
  const { a, b, scheduler, proxy } = await world(context);
  const socket = await openEcho(proxy.port);
  const accepted = a.accepted();
  b.status = supervisorStatus('b', 2);
  scheduler.view = viewOf([b.address], { epoch: 2 });
  await awaitClosed(socket);
  scheduler.view = viewOf([a.address], { counter: 99 });
  await proxy.awaitStatus('a warning', ({ warnings }) => warnings.join().includes('earlier epoch 1'));
  (await openEcho(proxy.port)).destroy();
  context.expect(a.accepted()).toBe(accepted);
});

test.concurrent('a restored cluster that has the followed epoch’s number is reported, with the way out', async (context) => {
  const { a, b, scheduler, proxy } = await world(context);
  scheduler.view = viewOf([a.address], { counter: 9 });
  await proxy.awaitStatus('the later view', ({ view }) => view?.counter === 9);
  scheduler.view = viewOf([b.address], { clusterId: 'dead' });
  const { warnings } = await proxy.awaitStatus('a warning', (status) => status.warnings.length > 0);
  context.expect(warnings.join()).toContain('delete its saved view');
});

test.concurrent('after a restart the saved view serves; if it is damaged, clients wait for a source', async (context) => {
  const directory = temporaryDirectory(context);
  const { a, scheduler, proxy, start } = await world(context, echo, ['--data-dir', directory]);
  context.expect(await proxy.end('SIGTERM')).toBe(0);
  scheduler.view = null;
  const second = await start();
  (await openEcho(second.port)).destroy();
  context.expect((await second.status()).view?.from).toBe('saved');
  await second.end('SIGKILL');

  const file = join(directory, readdirSync(directory).find((name) => name.endsWith('.view')) ?? '');
  writeFileSync(file, readFileSync(file, 'utf8').replace('"counter":1', '"counter":7'));
  const third = await start();
  const waiting = openEcho(third.port);
  await third.awaitStatus(
    'a waiting client',
    ({ connections, view }) => connections.waiting === 1 && view === null,
  );
  scheduler.view = viewOf([a.address]);
  (await waiting).destroy();
});

test.concurrent('a proxy that has run with one --scheduler asks all that are repeated', async (context) => {
  const directory = ['--data-dir', temporaryDirectory(context)];
  const { scheduler, proxy } = await world(context, echo, directory);
  await proxy.end('SIGTERM');

  const second = await startProxy(context, [
    '--scheduler',
    scheduler.url,
    '--scheduler',
    'http://127.0.0.1:2',
    ...directory,
  ]);
  const status = await second.awaitStatus(
    'a view from the scheduler',
    ({ view }) => view !== null && view.from !== 'saved',
  );
  context.expect(status.warnings).toEqual([]);
});

test.concurrent('a directory that cannot be written is a warning, not an outage', async (context) => {
  const { proxy } = await world(context, echo, ['--data-dir', '/proc/none']);
  await proxy.awaitStatus('a warning', ({ warnings }) => warnings.join().includes('check --data-dir'));
  (await openEcho(proxy.port)).destroy();
  const stdout = await until('proxy status to succeed', STEP_MS_MAX, async () => {
    const result = await runCli(['proxy', 'status', '--proxy', proxy.statusUrl]);
    return result.code === 0 && result.stdout;
  });
  context.expect(stdout).toMatch(/^ready: 1 of 1 member usable.*cannot save the view/s);
});

test.concurrent('a closed client port is skipped, and clients beyond the limit are turned away', async (context) => {
  const { a, b, scheduler, proxy } = await world(context, echo, ['--max-connections', '2']);
  const closed = `http://${HOST}:${(await freePorts(1))[0]}`;
  scheduler.view = viewOf([{ ...a.address, client: closed }, b.address], { counter: 2 });
  await proxy.awaitServing([closed, b.address.client]);
  const sockets = [await openEcho(proxy.port), await openEcho(proxy.port)];
  context.expect(await text(connect(proxy.port, HOST))).toBe('');
  context.expect((await proxy.status()).connections).toMatchObject({ open: 2, ended: { limit: 1 } });
  for (const socket of sockets) socket.resetAndDestroy();
  await until('the member to see no connection', STEP_MS_MAX, () => b.sockets.size === 0);
});

test.concurrent('a request from a web page is refused, also after other requests, unless its origin is allowed', async (context) => {
  const served: (string | undefined)[] = [];
  const etcd = () =>
    createHttpServer(({ headers }, response) => response.end(String(served.push(headers.origin))));
  const { proxy } = await world(context, etcd, ['--allow-origins', 'HTTPS://Admin.example:443/']);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  context.onTestFinished(() => agent.destroy());
  const put = async (headers: Record<string, string>) => {
    const sent = request(`${proxy.url}/v3/kv/put`, { method: 'POST', agent, headers }).end('{}');
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return [response.statusCode, sent.reusedSocket, await json(response)];
  };
  const message = context.expect.stringContaining('Origin header');
  const refusal = {
    error: message,
    code: 7,
    message,
    hint: context.expect.stringContaining('--allow-origins'),
  };
  context.expect(await put({})).toEqual([200, false, 1]);
  context.expect(await put({ origin: 'https://admin.example' })).toEqual([200, true, 2]);
  context.expect(await put({ origin: 'https://page.example' })).toEqual([403, true, refusal]);
  const upgrade = { connection: 'upgrade', upgrade: 'websocket', origin: 'null' };
  context.expect(await put(upgrade)).toEqual([403, false, refusal]);
  await proxy.awaitStatus('no connection', ({ connections }) => connections.open === 0);
  context.expect((await proxy.status()).connections.ended['origin']).toBe(2);
  context.expect(served).toEqual([undefined, 'https://admin.example']);
});

test.concurrent('a trial’s gateway is a proxy for its scheduler', async (context) => {
  const a = await startFakeMember(context, 'a', echo());
  const scheduler = await startFakeScheduler(context, viewOf([a.address]));
  const [port = 0] = await freePorts(1);
  const gateway = await startClientGateway({ host: HOST, port });
  await context
    .expect(startClientGateway({ host: HOST, port }))
    .rejects.toMatchObject({ code: 'port-in-use', hint: context.expect.stringContaining('--gateway') });
  gateway.follow(scheduler.url);
  const socket = await openEcho(port);
  await gateway.close();
  await awaitClosed(socket);
});
