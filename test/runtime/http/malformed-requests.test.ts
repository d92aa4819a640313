import { expect, onTestFinished, test } from 'vitest';
import { GATEWAY_PATH } from '../../../src/backup/store/gateway-wire.ts';
import { withUnavailablePage } from '../../../src/framework/api/api-root.ts';
import { createStandbyApi } from '../../../src/framework/api/api-standby.ts';
import { listenForSchedulers } from '../../../src/member/http-server.ts';
import { createProxyApi } from '../../../src/proxy/proxy-api.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { withGateway } from '../../../src/runtime/scheduler/gateway-route.ts';
import { apiOf, gateOf, PHASE } from '../../framework/api/api-fixture.ts';
import { sampleView } from '../../framework/sample-view.ts';
import { createModelWorld } from '../../member/model-member.ts';
import { sendRaw } from '../../raw-http.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock, freePorts } from '../../wait.ts';

/* Sends malformed requests to every route of every server. */

interface Route {
  readonly method: string;
  readonly path: string;
}
interface Served {
  readonly port: number;
  readonly routes: readonly Route[];
}

const TOKEN = 'Authorization: Bearer token';
const PARAMETERS: Readonly<Record<string, string>> = {
  ':slot': 'etcd-0',
  ':plan': 'deploy',
  ':alarm': 'NOSPACE',
};

async function serve(app: ReturnType<Parameters<typeof startApiServer>[0]>): Promise<number> {
  // Some routes refuse plain HTTP from a standby before they look at the request.
  const fetch: typeof app.fetch = (request, env) => app.fetch(request, { ...env, isEncrypted: true });
  const server = await startApiServer(() => ({ fetch }), { listen: '127.0.0.1', port: 0 });
  onTestFinished(server.close);
  return server.port;
}

/** Starts an API that fails the test if it accepts a command. */
async function scheduler(): Promise<Served> {
  const submit = () => Promise.reject(new Error('a malformed request became a command'));
  const api = apiOf(
    sampleView({
      plans: [{ name: 'deploy', status: 'WAITING', strategy: 'serial', errors: [], phases: [PHASE] }],
    }),
    { gate: gateOf('token'), submit },
  );
  const { routes } = (await (await api.request('/')).json()) as { routes: Route[] };
  expect(routes.length).toBeGreaterThan(40);
  const filled = routes.map(({ method, path }) => ({
    method,
    path: path.replace(/:\w+/g, (name) => PARAMETERS[name] ?? 'any'),
  }));
  return {
    port: await serve(withGateway(api, () => null)),
    routes: [...filled, { method: 'GET', path: GATEWAY_PATH }],
  };
}

async function standby(): Promise<Served> {
  const { port, routes } = await scheduler();
  const transport = createHttpTransport();
  onTestFinished(() => transport.close());
  const app = createStandbyApi({
    liveness: () => ({ role: 'standby', leader: `http://127.0.0.1:${port}`, terms: 0 }),
    ownUrl: () => 'http://standby',
    relay: transport.relay,
    clock,
    log: silentLogger,
  });
  return { port: await serve(withUnavailablePage(app)), routes };
}

async function supervisor(): Promise<Served> {
  const [port = 0] = await freePorts(1);
  const member = await createModelWorld().start();
  const server = await listenForSchedulers({
    supervisor: member,
    hosts: ['127.0.0.1'],
    port,
    log: silentLogger,
  });
  onTestFinished(server.close);
  const readRoutes = ['/v1/status', '/v1/health', '/v1/data-file'].map((path) => ({ method: 'GET', path }));
  return { port, routes: [...readRoutes, { method: 'POST', path: '/v1/orders' }] };
}

async function proxy(): Promise<Served> {
  const app = createProxyApi(() => {
    throw new Error('a malformed request was served');
  });
  return { port: await serve(app), routes: app.routes };
}

function request(method: string, target: string, headers: readonly string[], body = ''): string {
  const lines = [`${method} ${target} HTTP/1.1`, ...headers, TOKEN, 'Connection: close'];
  return [...lines, `Content-Length: ${body.length}`, '', body].join('\r\n');
}

const HOST = 'Host: localhost';
const BAD_HOSTS = [
  '',
  'a b',
  'a:99999',
  'a:b',
  '[::1',
  '999.1.1.1',
  'a.1',
  'u@a',
  'a/b',

  '%',
  'a\r\nHost: b',
];
const BAD_ENDINGS = ['%', '%zz', '%ff', '/%E0%A4', '?%', '?force=%ff', '\x00', ' x'];
const NOT_JSON = ['{', '{"force":', '\xff\xfe', '['.repeat(50_000)];
const WRONG_JSON = [
  '[]',
  'null',
  '"text"',
  '{"size":"5","reason":7,"to":{},"source":1}',
  `${'['.repeat(50_000)}${']'.repeat(50_000)}`,
];
/** The routes that read their body. */
const WITH_BODY = /^POST \/v1\/(scale|backup|recover|restore|uninstall|orders)$/;

function malformed({ method, path }: Route): readonly string[] {
  const withBody = (body: string, type = 'application/json') =>
    request(method, path, [HOST, `Content-Type: ${type}`], body);
  return [
    request(method, path, []),
    ...BAD_HOSTS.map((host) => request(method, path, [`Host: ${host}`])),
    ...BAD_ENDINGS.map((ending) => request(method, path + ending, [HOST])),
    ...['http://u:p@a', 'http://[', 'ftp://a', '*'].map((start) => request(method, start + path, [HOST])),
    ...['Content-Length: x', 'Transfer-Encoding: chunked', 'no colon'].map((header) =>
      request(method, path, [HOST, header]),
    ),
    ...(method === 'GET' ? [] : NOT_JSON.map((body) => withBody(body))),
    ...(WITH_BODY.test(`${method} ${path}`)
      ? [...NOT_JSON, ...WRONG_JSON].map((body) => withBody(body, 'text/plain'))
      : []),
  ];
}

test.for([scheduler, standby, supervisor, proxy].map((start) => [start.name, start] as const))(
  'every route of the %s answers malformed requests with 400',
  async ([, start]) => {
    const { port, routes } = await start();
    const wrong: string[] = [];
    for (const route of routes) {
      await Promise.all(
        malformed(route).map(async (text) => {
          const [status] = (await sendRaw(port, text)).split('\r\n');
          if (status !== 'HTTP/1.1 400 Bad Request')
            wrong.push(`${status} for ${JSON.stringify(text.slice(0, 200))}`);
        }),
      );
    }
    expect(wrong).toEqual([]);
  },
);
