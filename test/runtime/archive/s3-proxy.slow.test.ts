import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { readWhole } from '../../../src/backup/store/store-port.ts';
import { describeError } from '../../../src/base/errors.ts';
import { openS3ArchiveStore } from '../../../src/runtime/archive/s3-archive-store.ts';
import { proxyFor } from '../../../src/runtime/archive/s3-proxy.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { skipWithout } from '../../needs.ts';
import { makeCertificates } from '../certificates.ts';

const { signal } = new AbortController();
const LOGIN = `Basic ${Buffer.from('etcd:hunter/2').toString('base64')}`;
afterEach(() => vi.unstubAllEnvs());

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** As much of S3 as it takes to be accepted. */
function objectStore(): (request: IncomingMessage, response: ServerResponse) => void {
  const objects = new Map<string, Buffer>();
  return (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://store');
    void buffer(request).then((body) => {
      if (request.method === 'PUT') objects.set(pathname, body);
      if (request.method !== 'GET') return response.end();
      const [object, range] = [objects.get(pathname), /(\d+)-(\d+)/.exec(request.headers.range ?? '')];
      if (range !== null) {
        response.writeHead(206, { 'content-range': `bytes ${range[0]}/${object?.length}` });
        return response.end(object?.subarray(Number(range[1]), Number(range[2]) + 1));
      }
      const listed = [...objects.keys()]
        .map((path) => path.slice('/bucket/'.length))
        .filter((key) => key.startsWith(query.get('prefix') ?? '') && key > (query.get('start-after') ?? ''))
        .toSorted()
        .map((key) => `<Contents><Key>${key}</Key></Contents>`);
      return response.end(object ?? `<List>${listed.join('')}</List>`);
    });
  };
}

/** Starts a proxy that wants a password. It is the only way to the host s3.invalid, which has no address. */
async function startProxy(tlsPort: number) {
  const targets = new Set<string>();
  const plainStore = objectStore();
  const server = createServer((request, response) => {
    targets.add(new URL(request.url ?? '').origin);
    if (request.headers['proxy-authorization'] === LOGIN) plainStore(request, response);
    else response.writeHead(407).end();
  }).on('connect', ({ url = '', headers }, client) => {
    targets.add(url);
    if (headers['proxy-authorization'] !== LOGIN) return void client.end('HTTP/1.1 407 Who Are You\r\n\r\n');
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(client, connect(tlsPort, '127.0.0.1'), client, () => undefined);
  });
  return { targets, address: `127.0.0.1:${await listen(server)}` };
}

function setProxy(variable: string, value: string): void {
  for (const name of ['http_proxy', 'https_proxy', 'no_proxy', 'NO_PROXY']) vi.stubEnv(name, undefined);
  vi.stubEnv(variable, value);
}

async function open(endpoint: string, caCertificates: string | null = null) {
  const credentials = { accessKeyId: 'key', secretAccessKey: 'secret' };
  const place = { bucket: 'bucket', prefix: '', region: 'us-east-1', pathStyle: true };
  const store = await openS3ArchiveStore({ ...place, endpoint, caCertificates, credentials }, signal);
  onTestFinished(store.close);
  return store;
}

test.for([
  ['HTTPS_PROXY', 'https://s3.invalid', 's3.invalid:443'],
  ['HTTP_PROXY', 'http://s3.invalid', 'http://s3.invalid'],
] as const)(
  '%s can be the only way to S3, and nothing else uses it',
  async ([variable, endpoint, target], context) => {
    skipWithout(context, 'openssl');
    const { ca, key, certificate: cert, remove } = await makeCertificates('DNS:s3.invalid');
    onTestFinished(remove);
    const proxy = await startProxy(await listen(createHttpsServer({ key, cert }, objectStore())));
    setProxy(variable, `http://etcd:hunter%2F2@${proxy.address}`);
    const store = await open(endpoint, ca);
    // The S3 client sends an object of this size with "Expect: 100-continue", for which it may choose another agent.
    const content = Buffer.alloc(3 * 1024 * 1024, 'content');
    await store.put('object', content, { ifAbsent: false, signal });
    expect(content.equals(await readWhole(store, 'object', { bytesMax: content.length, signal }))).toBe(true);

    const transport = createHttpTransport();
    onTestFinished(() => transport.close());
    const url = `http://127.0.0.1:${await listen(createServer(objectStore()))}/`;
    expect((await transport.request({ method: 'GET', url, headers: {}, signal })).status).toBe(200);
    expect([...proxy.targets]).toEqual([target]);
  },
);

test('a refusal names the proxy and its answer, but not its credentials', async () => {
  const proxy = await startProxy(0);
  setProxy('HTTPS_PROXY', `etcd:hunter3@${proxy.address}`);
  const message = await open('https://s3.invalid').then(() => '', describeError);
  expect(message).toContain(`through the proxy http://${proxy.address} (HTTPS_PROXY)`);
  expect(message).toContain('407 Who Are You');
  expect(message).not.toContain('hunter');
});

test.for([
  'socks5://etcd:hunter@proxy:1080',
  'http://etcd:12/hunter@proxy',
  'etcd:hunter%@proxy',
  'http://etcd:hunter@',
])('the invalid address %s is refused without being quoted', (HTTPS_PROXY) => {
  expect(() => proxyFor(new URL('https://s3.example'), 'bucket', { HTTPS_PROXY })).toThrow(
    /^HTTPS_PROXY is not the address of an HTTP proxy$/,
  );
});

test.for([
  ['https://s3.corp.example', '', true],
  ['https://s3.corp.example', '*', false],
  ['https://s3.corp.example', 'other, CORP.example', false],
  ['https://s3.corp.example', '.corp.example', false],
  ['https://s3.corp.example', '*.corp.example:443', false],
  ['https://s3.corp.example', 'bucket.s3.corp.example', false],
  ['https://s3.corp.example', 'orp.example,corp.example:9000,10.0.0.0/8,', true],
  ['https://10.1.2.3:9000', '10.0.0.0/8', false],
  ['https://10.1.2.3:9000', '10.1.2.3:9000', false],
  ['https://10.1.2.3:9000', '10.0.0.0/16,2.3,10.0.0.0/99,fd00::/8', true],
  ['https://[fd00::1]', 'fd00::/8', false],
  ['https://[fd00::1]', 'fd00::1', false],
  ['https://127.0.1.1', '', false],
  ['http://s3.corp.example', '', false],
] as const)('%s with NO_PROXY=%s uses HTTPS_PROXY: %s', ([server, no_proxy, isUsed]) => {
  expect(proxyFor(new URL(server), 'bucket', { https_proxy: 'proxy:3128', no_proxy }) !== null).toBe(isUsed);
});
