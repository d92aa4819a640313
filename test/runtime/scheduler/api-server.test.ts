import { once } from 'node:events';
import { connect } from 'node:net';
import { Hono } from 'hono';
import { afterEach, describe, expect, test } from 'vitest';
import type { ApiEnvironment } from '../../../src/framework/api/api-routes.ts';
import { type ApiServer, startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { StartError } from '../../../src/runtime/start-error.ts';

const servers: ApiServer[] = [];
afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

async function serverOf(app: Hono<ApiEnvironment>, port = 0): Promise<ApiServer> {
  const server = await startApiServer(() => app, { listen: '127.0.0.1', port });
  servers.push(server);
  return server;
}

function appOf(): Hono<ApiEnvironment> {
  const app = new Hono<ApiEnvironment>();
  app.get('/who', (context) => context.text(context.env.remoteAddress ?? 'nobody'));
  return app;
}

describe('the API server', () => {
  test('passes the client’s address to the routes', async () => {
    const { port } = await serverOf(appOf());
    expect(await (await fetch(`http://127.0.0.1:${port}/who`)).text()).toBe('127.0.0.1');
  });

  test('can switch to other routes', async () => {
    let app = appOf();
    const server = await startApiServer(() => app, { listen: '127.0.0.1', port: 0 });
    servers.push(server);
    app = new Hono<ApiEnvironment>().get('/who', (context) => context.text('another'));
    expect(await (await fetch(`http://127.0.0.1:${server.port}/who`)).text()).toBe('another');
  });

  test('reports a port that is in use', async () => {
    const { port } = await serverOf(appOf());
    const second = startApiServer(appOf, { listen: '127.0.0.1', port });
    await expect(second).rejects.toThrow(StartError);
    await expect(second).rejects.toMatchObject({
      code: 'port-in-use',
      hint: expect.stringContaining('--port'),
    });
  });

  test('reports an address that this machine does not have', async () => {
    const elsewhere = startApiServer(appOf, { listen: '192.0.2.1', port: 0 });
    await expect(elsewhere).rejects.toMatchObject({ code: 'cannot-listen' });
  });

  test('accepts new clients even if idle clients hold all connections', async () => {
    const server = await startApiServer(appOf, { listen: '127.0.0.1', port: 0 }, 20);
    servers.push(server);
    const idle = Array.from({ length: 30 }, () => connect(server.port, '127.0.0.1').on('error', () => {}));
    await Promise.all(idle.map((socket) => once(socket, 'connect')));
    for (const answer of await Promise.all(
      [1, 2, 3].map(() => fetch(`http://127.0.0.1:${server.port}/who`)),
    )) {
      expect(await answer.text()).toBe('127.0.0.1');
    }
    for (const socket of idle) socket.destroy();
  });

  test('rejects headers that are too large', async () => {
    const { port } = await serverOf(appOf());
    const answer = await fetch(`http://127.0.0.1:${port}/who`, {
      headers: { 'x-large': 'x'.repeat(17_000) },
    });
    expect(answer.status).toBe(431);
  });

  test('finishes requests in progress when it is closed, and closes idle connections', async () => {
    const gate = Promise.withResolvers<void>();
    const asked = Promise.withResolvers<void>();
    const app = new Hono<ApiEnvironment>();
    app.get('/slow', async (context) => {
      asked.resolve();
      await gate.promise;
      return context.text('done');
    });
    const server = await startApiServer(() => app, { listen: '127.0.0.1', port: 0 });
    const idle = connect(server.port, '127.0.0.1');
    await once(idle, 'connect');
    const answer = fetch(`http://127.0.0.1:${server.port}/slow`);
    await asked.promise;
    const closed = server.close();
    gate.resolve();
    expect(await (await answer).text()).toBe('done');
    await closed;
    idle.destroy();
  });
});
