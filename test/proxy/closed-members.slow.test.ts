import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer, type IncomingMessage, request } from 'node:http';
import { type ClientHttp2Session, connect as connectHttp2, createSecureServer } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import { connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls, TLSSocket } from 'node:tls';
import { type TestContext, test } from 'vitest';
import { serveBothSchemes } from '../../src/member/both-schemes.ts';
import {
  API_SERVER_NAME,
  answerProofOf,
  PROOF_HEADER,
  TRUST_PATH,
} from '../../src/protocol/api/api-trust.ts';
import type { EndpointView } from '../../src/protocol/api/endpoint-view.ts';
import { TOKEN_HEADER } from '../../src/protocol/api/token-header.ts';
import { runCli } from '../cli/run-cli.ts';
import { clock, until } from '../wait.ts';
import { createFakeAuthority, type FakeAuthority } from './fake-authority.ts';
import { serve, startFakeMember, supervisorStatus } from './fake-member.ts';
import { STEP_MS_MAX, startProxy, temporaryDirectory } from './proxy-process.ts';
import { viewMember, viewOf } from './samples.ts';

/* Runs the built proxy with a token, in front of stand-ins that require TLS. test/tls/ has the real cluster. */

const TOKEN = 'the-token-of-the-proxy';
const HOST = '127.0.0.1';
const ours = await createFakeAuthority();

/** Its client port answers with the scheme and the user that it sees, and repeats the body. */
async function startMember(context: TestContext, name: string, signer: FakeAuthority = ours) {
  const mutual = { ca: ours.ca, requestCert: true };
  const own = { ...mutual, ...(await ours.issue('server', 'member', HOST)) };
  const forClients = { ...mutual, ...(await signer.issue('server', 'member', HOST)), allowHTTP1: true };
  const etcd = createSecureServer(forClients, (incoming, response) => {
    const user = (incoming.socket as TLSSocket).getPeerCertificate().subject.CN;
    const respond = (body: string) => response.end(`${incoming.scheme ?? 'HTTP/1'} ${user} ${body}`);
    text(incoming).then(respond, () => undefined);
  });
  const supervisor = createHttpsServer(own, (_, response) =>
    response.end(JSON.stringify(supervisorStatus(name))),
  );
  const urlOf = async (server: Server) => (await serve(context, server)).url.replace('http', 'https');
  return viewMember(name, { client: await urlOf(etcd), supervisor: await urlOf(supervisor) });
}

/** Serves both schemes on one port. Without `knowsToken`, it claims that TLS is off. */
async function startScheduler(context: TestContext, view: EndpointView) {
  const scheduler = { view, knowsToken: true, url: '', tokensSeen: 0 };
  const certify = async (incoming: IncomingMessage): Promise<object> => {
    const { publicKey } = JSON.parse(await text(incoming)) as { publicKey: string };
    const certificate = await ours.sign({ use: 'client', commonName: 'kube', hosts: [], publicKey });
    const dates = { notAfterMs: clock.wallMs() + 3_000_000, renewAtMs: clock.wallMs() + 1_000_000 };
    return { name: 'kube', certificate, ca: ours.ca, authority: ours.id, serial: '1', ...dates };
  };
  const server = createHttpServer((incoming, response) => {
    const { url, headers, socket } = incoming;
    if (socket instanceof TLSSocket && headers[TOKEN_HEADER] === TOKEN)
      return void certify(incoming).then((answer) => response.end(JSON.stringify(answer)));
    if (JSON.stringify(headers).includes(TOKEN)) scheduler.tokensSeen += 1;
    if (url !== TRUST_PATH) return response.end(JSON.stringify({ view: scheduler.view }));
    const { knowsToken } = scheduler;
    const body = JSON.stringify({
      framework: 'etcd',
      ca: ours.ca,
      signer: ours.id,
      allowsPlain: !knowsToken,
    });
    const proof = answerProofOf(knowsToken ? TOKEN : 'a guess', String(headers[PROOF_HEADER]), body);
    return response.setHeader(PROOF_HEADER, proof).end(body);
  });
  const identity = await ours.issue('server', 'api', API_SERVER_NAME);
  serveBothSchemes(server, () => identity);
  scheduler.url = (await serve(context, server)).url;
  return scheduler;
}

async function world(context: TestContext) {
  const directory = temporaryDirectory(context);
  const [path, tokenFile] = [join(directory, 'etcd.sock'), join(directory, 'token')];
  writeFileSync(tokenFile, `\ufeff${TOKEN}\r\n`);
  const a = await startMember(context, 'a');
  const scheduler = await startScheduler(context, viewOf([a]));
  const args = [`--scheduler=${scheduler.url}`, `--proxy-token-file=${tokenFile}`, `--data-dir=${directory}`];
  const start = () =>
    startProxy(context, [...args, `--listen-client-urls=${HOST}:0,https://${HOST}:0,unix://${path}`]);
  const proxy = await start();
  await proxy.awaitServing([a.client]);
  const open = (): ClientHttp2Session => {
    const session = connectHttp2('http://etcd', { createConnection: () => connect(path) });
    context.onTestFinished(() => session.destroy());
    return session.on('error', () => undefined);
  };
  return { directory, path, a, scheduler, proxy, args, start, open };
}

const post = (session: ClientHttp2Session, body = ''): Promise<string> =>
  text(session.request({ ':method': 'POST' }).end(body));

test.concurrent('plain clients get the proxy’s certificate and a GOAWAY, and TLS clients keep their own', async (context) => {
  const { path, a, scheduler, proxy, open } = await world(context);
  const session = open();
  const large = 'x'.repeat(4 * 1024 * 1024);
  context.expect((await post(session, large)) === `https kube ${large}`).toBe(true);
  // As the Go library of etcd 3.4 does.
  context.expect(await text(open().request({ ':authority': path }))).toBe('https kube ');
  const [response] = (await once(request({ socketPath: path }).end(), 'response')) as [IncomingMessage];
  context.expect(await text(response)).toBe('HTTP/1 kube ');

  const { listen, warnings } = await proxy.status();
  context.expect(warnings).toEqual([]);
  const port = Number(new URL(listen[1] ?? '').port);
  const identity = { ca: ours.ca, ...(await ours.issue('client', 'alice')), ALPNProtocols: ['h2'] };
  const passed = connectHttp2('https://etcd', { createConnection: () => connectTls(port, HOST, identity) });
  context.expect(await post(passed)).toBe('https alice ');
  passed.destroy();
  context.expect((await fetch(`http://${HOST}:${port}/`)).status).toBe(504);

  const inFlight = session.request({ ':method': 'POST' });
  await new Promise((resolve) => inFlight.write('before, ', resolve));
  scheduler.view = viewOf([{ ...a, draining: true }, await startMember(context, 'b')], { counter: 2 });
  await once(session, 'goaway');
  context.expect(await text(inFlight.end('after'))).toBe('https kube before, after');
  context.expect(scheduler.tokensSeen).toBe(0);
});

test.concurrent('a false scheduler gets no token, and no byte reaches a plain or a foreign member', async (context) => {
  const { scheduler, proxy, open } = await world(context);
  let received = '';
  const recorder = createServer((socket) =>
    socket.on('data', (bytes) => (received += bytes.toString('latin1'))),
  );
  const plain = await startFakeMember(context, 'plain', recorder);
  const foreign = await startMember(context, 'foreign', await createFakeAuthority());
  // Even a real supervisor does not make another client port trusted.
  const { supervisor } = await startMember(context, 'second');
  const members = [
    plain.address,
    foreign,
    viewMember('second', { client: `${plain.address.client}/`, supervisor }),
  ];
  Object.assign(scheduler, { knowsToken: false, view: viewOf(members, { counter: 2 }) });
  await proxy.awaitStatus('the missing proof', ({ warnings }) => warnings.join().includes('did not prove'));
  // The view comes separately. Before it does, a client would reach the old member.
  await proxy.awaitServing(members.slice(1).map(({ client }) => client));
  void post(open(), 'a secret').catch(() => undefined);
  await until('a handshake at the plain port', STEP_MS_MAX, () => received !== '');
  const status = await proxy.awaitStatus('a refusal', ({ warnings }) =>
    warnings.join().includes(foreign.client),
  );
  context.expect([status.tls?.allowsPlain, status.members[0]?.state]).toEqual([false, 'unreachable']);
  context
    .expect([received.charCodeAt(0), /PRI|a secret/.test(received), scheduler.tokensSeen])
    .toEqual([0x16, false, 0]);
});

test.concurrent('after a kill, the socket is replaced and the saved certificate serves', async (context) => {
  const { directory, path, scheduler, proxy, args, start, open } = await world(context);
  const saved = await until('the saved certificate', STEP_MS_MAX, () =>
    readdirSync(directory)
      .map((name) => join(directory, name))
      .find((file) => file.endsWith('.certificate') && readFileSync(file, 'utf8').includes('PRIVATE KEY')),
  );
  context.expect([statSync(path).mode & 0o077, statSync(saved).mode & 0o077]).toEqual([0, 0]);
  for (const [taken, message] of [
    [path, 'another process listens'],
    [saved, 'exists and is not a socket'],
  ]) {
    const { code, stderr } = await runCli(['proxy', ...args, `--listen-client-urls=unix://${taken}`]);
    context.expect([code, stderr]).toEqual([4, context.expect.stringContaining(message ?? '')]);
  }
  await proxy.end('SIGKILL');
  scheduler.knowsToken = false;
  const second = await start();
  context.expect(await post(open())).toBe('https kube ');
  context.expect([await second.end('SIGTERM'), existsSync(path)]).toEqual([0, false]);
});
