import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'vitest';
import { PROGRAM } from '../../built-program.ts';
import { watchScheduler } from '../../e2e/scheduler-process.ts';
import { skipWithout } from '../../needs.ts';
import { startFakeMember, startFakeScheduler } from '../../proxy/fake-member.ts';
import { STEP_MS_MAX, startProxy, temporaryDirectory } from '../../proxy/proxy-process.ts';
import { viewOf } from '../../proxy/samples.ts';
import { freePorts, until } from '../../wait.ts';

/* Opens more connections than a process may have files. */

const LIMIT = 200;
const PRLIMIT = ['prlimit', `--nofile=${LIMIT}`] as const;
/** What the limit leaves for clients. */
const CONNECTIONS = 50;

/** Returns once the server has closed all connections that it cannot keep. */
async function flood(context: TestContext, port: number): Promise<readonly Socket[]> {
  const sockets: Socket[] = [];
  context.onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  while (sockets.length < LIMIT + CONNECTIONS) {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    sockets.push(socket.resume());
    await once(socket, 'connect');
  }
  const open = () => sockets.filter(({ closed }) => !closed);
  await until('the surplus connections to close', STEP_MS_MAX, () => open().length <= CONNECTIONS);
  return open();
}

test('a proxy keeps serving the clients that fit, and says why it turns others away', async (context) => {
  skipWithout(context, 'prlimit');
  const member = await startFakeMember(
    context,
    'a',
    createServer((socket) => socket.pipe(socket)),
  );
  const scheduler = await startFakeScheduler(context, viewOf([member.address]));
  const proxy = await startProxy(context, ['--scheduler', scheduler.url], {}, PRLIMIT);
  context.expect((await proxy.awaitServing([member.address.client])).warnings).toEqual([]);
  const clients = await flood(context, proxy.port);
  await Promise.all(clients.map((socket) => once(socket.end('hello'), 'data')));
  context.expect(clients).toHaveLength(CONNECTIONS);
  const { warnings } = await proxy.awaitServing([member.address.client]);
  context.expect(warnings).toEqual([context.expect.stringContaining(`limit of ${LIMIT} open files`)]);
});

test('a scheduler keeps files for itself, and its API still answers', async (context) => {
  skipWithout(context, 'prlimit', 'etcd');
  const directory = temporaryDirectory(context);
  const [master, port = 0] = await freePorts(2);
  const options = `--master 127.0.0.1:${master} --master-timeout 0 --listen 127.0.0.1 --port ${port} --artifact checkout`;
  const command = [
    process.execPath,
    PROGRAM,
    'scheduler',
    '--state-dir',
    `${directory}/state`,
    ...options.split(' '),
  ];
  const child = spawn(PRLIMIT[0], [PRLIMIT[1], ...command], { stdio: ['ignore', 'pipe', 'pipe'] });
  const scheduler = watchScheduler(child, directory);
  context.onTestFinished(scheduler.kill);
  await until('the API', STEP_MS_MAX, scheduler.apiUrl);
  await flood(context, port);
  context.expect(readdirSync(`/proc/${child.pid}/fd`).length).toBeLessThan(LIMIT - CONNECTIONS);
  context.expect((await fetch(`${scheduler.apiUrl()}/v1/liveness`)).status).toBe(200);
});
