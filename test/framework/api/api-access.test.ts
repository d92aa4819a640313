import { Hono } from 'hono';
import { describe, expect, test } from 'vitest';
import { BODY_BYTES_MAX, mountRoutes } from '../../../src/framework/api/api-access.ts';
import { type ApiEnvironment, type ApiRoute, status } from '../../../src/framework/api/api-routes.ts';
import { AS_OWNER, FAR, gateOf, NEAR } from './api-fixture.ts';

describe('access', () => {
  const routes: readonly ApiRoute[] = [
    status('/status', '', (context) => context.text('status')),
    { method: 'get', path: '/data', access: 'read', about: '', handler: (context) => context.text('data') },
    // This route declares `status` access but is not a GET.
    {
      method: 'post',
      path: '/change',
      access: 'status',
      about: '',
      handler: (context) => context.text('changed'),
    },
    {
      method: 'put',
      path: '/body',
      access: 'read',
      about: '',
      handler: async (context) => context.text(String((await context.req.text()).length)),
    },
  ];
  const send = async (
    token: string | null,
    [method, path]: readonly [string, string],
    bindings: { remoteAddress: string | null },
    headers: Record<string, string> = {},
  ) => {
    const app = new Hono<ApiEnvironment>();
    mountRoutes(app, routes, gateOf(token));
    return await app.request(`http://127.0.0.1:1${path}`, { method, headers }, bindings);
  };
  const DATA = ['GET', '/data'] as const;
  const CHANGE = ['POST', '/change'] as const;

  test('everybody can read the status', async () => {
    for (const bindings of [FAR, NEAR, { remoteAddress: null }]) {
      expect((await send('t', ['GET', '/status'], bindings)).status).toBe(200);
    }
  });

  test('loopback grants nothing, but the generated token is valid there', async () => {
    for (const address of ['127.0.0.1', '127.9.0.1', '::1', '::ffff:127.0.0.1']) {
      for (const token of ['t', null]) {
        for (const request of [DATA, CHANGE]) {
          const from = { remoteAddress: address };
          expect((await send(token, request, from)).status).toBe(token === null ? 403 : 401);
          expect((await send(token, request, from, AS_OWNER.headers)).status).toBe(200);
        }
      }
    }
  });

  test('requests from other machines need the token', async () => {
    for (const request of [DATA, CHANGE]) {
      const missing = await send('right', request, FAR);
      expect([missing.status, missing.headers.get('www-authenticate')]).toEqual([401, 'Bearer']);
      for (const authorization of ['Bearer wrong', 'Basic right', 'right', 'Bearer ', 'Bearer right x']) {
        expect((await send('right', request, FAR, { authorization })).status).toBe(401);
      }
      expect((await send('right', request, FAR, { authorization: 'Bearer right' })).status).toBe(200);
      expect((await send('right', request, FAR, { authorization: 'bearer  right' })).status).toBe(200);
      expect((await send('right', request, { remoteAddress: null })).status).toBe(401);
    }
  });

  test('a request through the Admin Router needs the token in its own header, even over loopback', async () => {
    const login = { authorization: 'token=right' };
    const missing = await send('right', CHANGE, NEAR, login);
    expect([missing.status, await missing.text()]).toEqual([
      401,
      expect.stringContaining('X-Etcd-Mesos-Token'),
    ]);
    for (const [token, expected] of [
      ['right', 200],
      ['wrong', 401],
      ['', 401],
    ] as const) {
      const headers = { ...login, 'X-Etcd-Mesos-Token': token };
      expect((await send('right', CHANGE, NEAR, headers)).status).toBe(expected);
      expect((await send(null, CHANGE, NEAR, headers)).status).toBe(403);
    }
  });

  test('other machines can only read the status if no token is configured', async () => {
    const answer = await send(null, DATA, FAR, { authorization: 'Bearer anything' });
    expect(answer.status).toBe(403);
    expect(await answer.text()).toContain('--api-token-file');
    expect((await send(null, CHANGE, FAR)).status).toBe(403);
  });

  test('requests from a proxy or a foreign web page on this machine do not count as local', async () => {
    for (const headers of [
      { 'x-forwarded-for': '10.1.1.1' },
      { forwarded: 'for=10.1.1.1' },
      { origin: 'http://evil.example' },
      { origin: 'null' },
    ]) {
      expect(
        (await send('t', CHANGE, NEAR, { ...AS_OWNER.headers, ...headers } as Record<string, string>)).status,
      ).toBe(401);
    }
    expect(
      (await send('t', CHANGE, NEAR, { ...AS_OWNER.headers, origin: 'http://127.0.0.1:1' })).status,
    ).toBe(200);
    const app = new Hono<ApiEnvironment>();
    mountRoutes(app, routes, gateOf('t'));
    const rebound = await app.request('http://evil.example:1/change', { ...AS_OWNER, method: 'POST' }, NEAR);
    expect(rebound.status).toBe(401);
  });

  test('the size of a body is limited', async () => {
    const app = new Hono<ApiEnvironment>();
    mountRoutes(app, routes, gateOf(null));
    const put = async (sizeBytes: number) =>
      await app.request(
        'http://localhost/body',
        { ...AS_OWNER, method: 'PUT', body: 'x'.repeat(sizeBytes) },
        NEAR,
      );
    expect(await (await put(BODY_BYTES_MAX)).text()).toBe(String(BODY_BYTES_MAX));
    expect((await put(BODY_BYTES_MAX + 1)).status).toBe(413);
  });
});
