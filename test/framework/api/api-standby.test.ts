import { Hono } from 'hono';
import { describe, expect, test } from 'vitest';
import { type HttpResponse, HttpTransportError } from '../../../src/base/ports.ts';
import { BODY_BYTES_MAX, mountRoutes } from '../../../src/framework/api/api-access.ts';
import { FORWARDED_BY } from '../../../src/framework/api/api-guard.ts';
import type { Liveness } from '../../../src/framework/api/api-health.ts';
import type { ApiContext, ApiEnvironment } from '../../../src/framework/api/api-routes.ts';
import { createStandbyApi, type RelayedRequest } from '../../../src/framework/api/api-standby.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { AS_OWNER, gateOf } from './api-fixture.ts';

const LEADER = 'http://10.0.0.8:23400';
const OWN = 'http://10.0.0.7:23400';
const NEAR = { remoteAddress: '127.0.0.1' };

interface Seen extends Omit<RelayedRequest, 'body'> {
  readonly body: string | null;
}

function standby(options: { leader?: string | null; relay?: (request: Seen) => Promise<HttpResponse> } = {}) {
  const clock = createVirtualClock({ settleTurns: 5 });
  const seen: Seen[] = [];
  const liveness: Liveness = {
    role: 'standby',
    leader: options.leader === undefined ? LEADER : options.leader,
    terms: 2,
  };
  const app = createStandbyApi({
    liveness: () => liveness,
    ownUrl: () => OWN,
    clock,
    log: silentLogger,
    relay: async (request) => {
      const body = request.body === null ? null : await textOf(request.body);
      const one = { ...request, body };
      seen.push(one);
      return await (options.relay ?? (() => Promise.resolve(answer(200, 'from the leader'))))(one);
    },
  });
  const ask = async (path: string, init: RequestInit = {}) => await app.request(path, init, NEAR);
  return { clock, seen, ask };
}

function answer(status: number, body: string, headers: Record<string, string> = {}): HttpResponse {
  return { status, headers, body: bytesOf(body) };
}
async function* bytesOf(text: string): AsyncGenerator<Uint8Array> {
  if (text !== '') yield await Promise.resolve(new TextEncoder().encode(text));
}
async function textOf(body: AsyncIterable<Uint8Array>): Promise<string> {
  let text = '';
  for await (const piece of body) text += new TextDecoder().decode(piece);
  return text;
}

describe('a standby', () => {
  test('forwards the complete request, and returns the active scheduler’s response', async () => {
    const { seen, ask } = standby({
      relay: () => Promise.resolve(answer(202, 'taken', { etag: '"1"', 'content-type': 'text/x' })),
    });
    const response = await ask('/v1/plans/deploy/continue?phase=node', {
      method: 'POST',
      body: '{"a":1}',
      headers: { authorization: 'Bearer secret', 'x-own': 'y' },
    });
    expect(response.status).toBe(202);
    expect(await response.text()).toBe('taken');
    expect(response.headers.get('etag')).toBe('"1"');
    expect(seen[0]).toMatchObject({
      method: 'POST',
      url: `${LEADER}/v1/plans/deploy/continue?phase=node`,
      body: '{"a":1}',
      headers: { authorization: 'Bearer secret', 'x-own': 'y' },
    });
  });

  test('forwards the API token of a request through the Admin Router, but not the DC/OS login', async () => {
    const { seen, ask } = standby({ relay: () => Promise.resolve(answer(200, '')) });
    await ask('/v1/scale', {
      method: 'POST',
      headers: { authorization: 'token=login', 'x-etcd-mesos-token': 'secret' },
    });
    expect(seen[0]?.headers).toHaveProperty('x-etcd-mesos-token', 'secret');
    expect(seen[0]?.headers).not.toHaveProperty('authorization');
  });

  test.for(['/', '/v1/view', '/v1/health', '/healthz', '/members', '/v1/artifacts/a.tar.gz', '/none'])(
    'never answers %s itself',
    async (path) => {
      const { ask } = standby({ relay: () => Promise.resolve(answer(404, 'the leader says')) });
      expect(await (await ask(path)).text()).toBe('the leader says');
      expect((await standby({ leader: null }).ask(path)).status).toBe(503);
    },
  );

  test('answers /v1/liveness itself', async () => {
    for (const leader of [LEADER, null]) {
      const response = await standby({ leader }).ask('/v1/liveness');
      expect(response.status).toBe(200);
      expect(await response.json()).toEqual({ role: 'standby', leader, terms: 2 });
    }
  });

  test('marks a forwarded request, and adds the client’s address', async () => {
    const { seen, ask } = standby();
    await ask('/v1/view', { headers: { 'x-forwarded-for': '1.2.3.4' } });
    expect(seen[0]?.headers).toMatchObject({
      'x-forwarded-for': '1.2.3.4, 127.0.0.1',
      [FORWARDED_BY]: OWN,
    });
  });

  test('never makes a forwarded request count as local, even on the same machine', async () => {
    const leader = new Hono<ApiEnvironment>();
    const handler = (context: ApiContext) => context.text('changed');
    mountRoutes(
      leader,
      [{ method: 'post', path: '/v1/x', access: 'operate', about: '', handler }],
      gateOf('secret'),
    );
    const local = 'http://127.0.0.1:23400';
    const { ask } = standby({
      leader: local,
      relay: async ({ url, method, headers }) => {
        const response = await leader.request(url, { method, headers }, NEAR);
        return answer(response.status, await response.text());
      },
    });
    expect((await leader.request(`${local}/v1/x`, { ...AS_OWNER, method: 'POST' }, NEAR)).status).toBe(200);
    expect((await ask('/v1/x', { ...AS_OWNER, method: 'POST' })).status).toBe(401);
    const headers = { authorization: 'Bearer secret' };
    expect((await ask('/v1/x', { method: 'POST', headers })).status).toBe(200);
  });

  test.each([
    ['without an API token', null, 403, 'Give every scheduler the same --api-token-file'],
    [
      'without the right token',
      'secret',
      401,
      'Use --config or --token-file, set the header "Authorization: Bearer <token>"',
    ],
  ])('returns the address of the leader with a rejected change: %s', async (_what, token, status, advice) => {
    const leader = new Hono<ApiEnvironment>();
    const handler = (context: ApiContext) => context.text('changed');
    const routes = [{ method: 'post', path: '/v1/x', access: 'operate', about: '', handler }] as const;
    mountRoutes(leader, routes, gateOf(token), () => LEADER);
    const { ask } = standby({
      relay: async ({ url, method, headers }) => {
        const response = await leader.request(url, { method, headers }, { remoteAddress: '10.0.0.7' });
        return answer(response.status, await response.text());
      },
    });
    const response = await ask('/v1/x', { method: 'POST' });
    expect(response.status).toBe(status);
    expect(await response.json()).toMatchObject({
      hint: expect.stringContaining(
        `${advice}, or send the request to http://127.0.0.1:23400 from the active scheduler’s host (${LEADER}) with the token in`,
      ),
    });
  });

  test('does not forward hop-by-hop headers', async () => {
    const { seen, ask } = standby({
      relay: () =>
        Promise.resolve(answer(200, 'x', { connection: 'x-hop', 'x-hop': '1', 'keep-alive': 'timeout=5' })),
    });
    const headers = {
      connection: 'close, x-mine',
      'x-mine': '1',
      te: 'trailers',
      upgrade: 'h2c',
      'x-on': '1',
    };
    const response = await ask('/', { headers });
    expect(Object.keys(seen[0]?.headers ?? {}).toSorted()).toEqual([FORWARDED_BY, 'x-forwarded-for', 'x-on']);
    expect([...response.headers.keys()]).toEqual([]);
  });

  test('rejects a request that was forwarded already', async () => {
    const { seen, ask } = standby();
    const response = await ask('/v1/view', { headers: { [FORWARDED_BY]: 'http://10.0.0.9:1' } });
    expect(response.status).toBe(503);
    expect(response.headers.get('retry-after')).toBe('2');
    expect(seen).toEqual([]);
  });

  test.for([null, OWN])('reports that no scheduler is active if the leader is %s', async (leader) => {
    const response = await standby({ leader }).ask('/v1/view');
    expect(response.status).toBe(503);
    expect(response.headers.get('retry-after')).toBe('2');
    expect(await response.json()).toMatchObject({ error: 'no scheduler is active now' });
  });

  test('forwards a response without a body', async () => {
    const { ask } = standby({ relay: () => Promise.resolve(answer(304, '')) });
    expect((await ask('/v1/artifacts/a.tar.gz')).status).toBe(304);
    const head = await standby().ask('/v1/view', { method: 'HEAD' });
    expect([head.status, await head.text()]).toEqual([200, '']);
  });
});

describe('a forwarded request', () => {
  test('is rejected if its body is too long, with or without a known length', async () => {
    const long = 'x'.repeat(BODY_BYTES_MAX + 1);
    const withLength = { method: 'POST', body: long, headers: { 'content-length': String(long.length) } };
    expect((await standby().ask('/v1/x', withLength)).status).toBe(413);
    const body = new Blob([long]).stream();
    const withoutLength = { method: 'POST', body, duplex: 'half' } as RequestInit;
    expect((await standby().ask('/v1/x', withoutLength)).status).toBe(413);
  });

  test('returns 503 if the active scheduler was unreachable, and 502 if it may have acted', async () => {
    const failing = (code: HttpTransportError['code']) =>
      standby({ relay: () => Promise.reject(new HttpTransportError(code, 'so it is')) }).ask('/v1/x', {
        method: 'POST',
      });
    const unreached = await failing('connect-failed');
    expect([unreached.status, unreached.headers.get('retry-after')]).toEqual([503, '2']);
    const lost = await failing('connection-lost');
    expect([lost.status, lost.headers.get('retry-after')]).toEqual([502, null]);
  });

  test('times out if the active scheduler does not respond', async () => {
    const { clock, ask } = standby({
      relay: ({ signal }) =>
        new Promise((_resolve, reject) => {
          signal.addEventListener('abort', () => reject(new HttpTransportError('aborted', 'given up')));
        }),
    });
    const response = await clock.during(ask('/v1/view'), 31_000);
    expect(response.status).toBe(504);
  });

  test('is aborted if the response stalls', async () => {
    const { clock, ask } = standby({
      relay: ({ signal }) =>
        Promise.resolve({
          status: 200,
          headers: {},
          body: (async function* () {
            yield new TextEncoder().encode('first');
            await new Promise((_resolve, reject) => {
              signal.addEventListener('abort', () => reject(new HttpTransportError('aborted', 'given up')));
            });
          })(),
        }),
    });
    const response = await ask('/v1/view');
    await expect(clock.during(response.text(), 31_000)).rejects.toThrow('given up');
  });

  test('is rejected while too many others are in progress', async () => {
    const { ask } = standby();
    const held: Response[] = [];
    for (let count = 0; count < 256; count += 1) held.push(await ask('/v1/view'));
    expect((await ask('/v1/view')).status).toBe(503);
    await held[0]?.text();
    await held[1]?.body?.cancel();
    expect([(await ask('/v1/view')).status, (await ask('/v1/view')).status]).toEqual([200, 200]);
    expect((await ask('/v1/view')).status).toBe(503);
  });
});
