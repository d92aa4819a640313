import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { createServer as createListener, type Socket } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { createSchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import { freePorts } from '../../wait.ts';

const servers: Server[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }
});

async function answering(port: number, status: number, body: string): Promise<() => number> {
  let asked = 0;
  const server = createServer((_request, response) => {
    asked += 1;
    response.writeHead(status).end(body);
  });
  servers.push(server);
  server.listen(port, '127.0.0.1');
  await once(server, 'listening');
  return () => asked;
}

async function freeUrl(): Promise<{ readonly port: number; readonly url: string }> {
  const [port = 0] = await freePorts(1);
  return { port, url: `http://127.0.0.1:${port}` };
}

describe('the CLI’s scheduler client', () => {
  test('waits for a restarting scheduler', async () => {
    const { port, url } = await freeUrl();
    const asked = createSchedulerClient(url, { retryDuringRestart: true }).text('/v1/endpoints');
    await new Promise((resolve) => setTimeout(resolve, 300));
    await answering(port, 200, '["client"]');
    expect(await asked).toBe('["client"]');
  });

  test('fails after two seconds with retries enabled, and immediately without', async () => {
    const { url } = await freeUrl();
    const startedMs = performance.now();
    const now = createSchedulerClient(url).text('/');
    await expect(now).rejects.toMatchObject({ code: 'unreachable', message: expect.stringContaining(url) });
    const atOnceMs = performance.now() - startedMs;
    const later = createSchedulerClient(url, { retryDuringRestart: true }).text('/');
    await expect(later).rejects.toMatchObject({
      code: 'unreachable',
      message: expect.stringContaining('ECONNREFUSED'),
    });
    const patientMs = performance.now() - startedMs - atOnceMs;
    expect(patientMs).toBeGreaterThanOrEqual(1_990);
    expect(atOnceMs).toBeLessThan(patientMs);
  });

  test('tries a listener that never answers the handshake only once, and says what it did', async (context) => {
    const { port } = await freeUrl();
    const sockets: Socket[] = [];
    const listener = createListener((socket) => sockets.push(socket)).listen(port, '127.0.0.1');
    context.onTestFinished(() => {
      for (const socket of sockets) socket.destroy();
      listener.close();
    });
    await once(listener, 'listening');

    const client = createSchedulerClient(`https://127.0.0.1:${port}`, {
      retryDuringRestart: true,
      token: 't',
    });
    const error = await client.view().catch((cause: unknown) => cause);
    expect(sockets).toHaveLength(1);
    expect(error).toMatchObject({
      message: expect.stringContaining('accepts connections, but did not answer'),
    });
  });

  test.for([
    [
      'a scheduler that rejects the request',
      403,
      '{"error":"the token is missing","hint":"Name it."}',
      'refused',
    ],
    ['another server', 404, '<html>', 'not-a-scheduler'],
    ['a server that returns unexpected JSON', 200, '{}', 'not-a-scheduler'],
  ] as const)('does not retry after a response from %s', async ([, status, body, code]) => {
    const { port, url } = await freeUrl();
    const asked = await answering(port, status, body);
    const view = createSchedulerClient(url, { retryDuringRestart: true, token: 't' }).view();
    await expect(view).rejects.toMatchObject({ code });
    expect(asked()).toBe(1);
  });
});

test('the client can connect to ports that browsers block', async () => {
  const body = '["client"]';
  for (const port of [10080, 6000, 6665]) {
    const isTaken = await answering(port, 200, body).then(
      () => false,
      () => true,
    );
    if (isTaken) continue;
    expect(await createSchedulerClient(`http://127.0.0.1:${port}`).text('/')).toBe(body);
    return;
  }
  throw new Error('all of these ports are taken');
});

test('the client sends the name of the user with a command', async () => {
  const { port, url } = await freeUrl();
  const names: unknown[] = [];
  const server = createServer((request, response) => {
    names.push(request.headers['x-etcd-mesos-operator']);
    response.end('{}');
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  const client = createSchedulerClient(url, { token: 't' });
  await client.post('/v1/pod/etcd-0/restart', {});
  await client.text('/v1/pod');
  expect(names).toEqual([expect.stringMatching(/^\S+@\S+$/), undefined]);
});
