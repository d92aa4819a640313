import { createHash } from 'node:crypto';
import { afterEach, describe, expect, test } from 'vitest';
import type { Leadership, LeadershipTerm } from '../../../src/base/ports.ts';
import { type ClosableHttpTransport, createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { type ApiFront, createApiFront } from '../../../src/runtime/scheduler/api-front.ts';
import { openApiSecurity } from '../../../src/runtime/scheduler/api-security.ts';
import { type ApiServer, startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { CONFIG } from '../../framework/fixtures.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryElection } from '../../sim/memory-election.ts';
import { clock } from '../../wait.ts';

/** The APIs of several schedulers, with real sockets and a shared election. */

const TARBALL = Buffer.alloc(24 * 1024 * 1024, 'a tarball of some size ');
const PIECE = 1024 * 1024;
const servers: ApiServer[] = [];
const transports: ClosableHttpTransport[] = [];
afterEach(async () => {
  await Promise.all(servers.splice(0).map(async (server) => await server.close()));
  await Promise.all(transports.splice(0).map(async (transport) => await transport.close()));
});

interface Process {
  readonly front: ApiFront;
  readonly leadership: Leadership;
  readonly url: string;
}

const NO_FILES = { apiTokenFile: null, apiRolesFile: null, apiCertificateFile: null, apiKeyFile: null };
const election = createMemoryElection();

async function start(): Promise<Process> {
  const transport = createHttpTransport();
  transports.push(transport);
  const front = createApiFront({
    programOutputs: () => [],
    monitoring: {
      noteProxy: () => undefined,
      warnings: () => [],
      files: () => undefined,
      diagnostics: () =>
        Promise.resolve({ versions: { url }, options: {}, log: [], members: [], missing: [] }),
    },
    isElected: true,
    installation: {},
    relay: transport.relay,
    clock,
    log: silentLogger,
    security: await openApiSecurity(
      { ...NO_FILES, apiToken: 'secret', tls: 'off' },
      { identity: () => null, clock, log: silentLogger },
    ),
    store: {
      load: () => Promise.resolve(null),
      append: () => Promise.resolve(),
      read: () => Promise.resolve([]),
    },
    build: 'test',
  });
  const server = await startApiServer(front.app, { listen: '127.0.0.1', port: 0 });
  servers.push(server);
  const url = `http://127.0.0.1:${server.port}`;
  const leadership = election.candidate(url);
  front.setAddress(url, leadership);
  const artifact = {
    name: 'a.tar.gz',
    sizeBytes: TARBALL.byteLength,
    sha256: 'ab'.repeat(32),
    open: tarball,
  };
  front.setSource({ config: CONFIG, artifacts: [artifact], scheduler: () => null });
  return { front, leadership, url };
}

/** Streams the tarball in chunks, as if it were read from a file. */
function tarball(): ReadableStream<Uint8Array> {
  let read = 0;
  return new ReadableStream<Uint8Array>({
    pull: (controller) => {
      if (read === TARBALL.byteLength) return controller.close();
      controller.enqueue(new Uint8Array(TARBALL.subarray(read, read + PIECE)));
      read += PIECE;
    },
  });
}

async function lead({ front, leadership }: Process): Promise<LeadershipTerm> {
  const term = await leadership.lead(new AbortController().signal);
  front.setTerm(term);
  return term;
}

const roleOf = async ({ url }: Process): Promise<unknown> => await (await fetch(`${url}/v1/liveness`)).json();

describe('schedulers that share an election', () => {
  test('all return the active scheduler’s response', async () => {
    const [a, b] = [await start(), await start()];
    expect((await fetch(`${a.url}/v1/artifacts/a.tar.gz`)).status, 'nobody leads').toBe(503);
    const term = await lead(a);
    expect(await roleOf(a)).toEqual({ role: 'leader', leader: a.url, terms: 1 });
    expect(await roleOf(b)).toEqual({ role: 'standby', leader: a.url, terms: 0 });

    const answer = await fetch(`${b.url}/v1/artifacts/a.tar.gz`);
    expect(answer.headers.get('content-length')).toBe(String(TARBALL.byteLength));
    const digest = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('hex');
    expect(digest(await answer.bytes())).toBe(digest(TARBALL));
    const head = await fetch(`${b.url}/v1/artifacts/a.tar.gz`, { method: 'HEAD' });
    expect([head.status, head.headers.get('content-length')]).toEqual([200, String(TARBALL.byteLength)]);

    await term.resign();
    expect(await roleOf(a), 'while it finishes its work').toMatchObject({ role: 'standby' });
    const next = await lead(b);
    expect((await fetch(`${a.url}/v1/artifacts/a.tar.gz`, { method: 'HEAD' })).status).toBe(200);
    await next.resign();
  });

  test('report their own diagnostics only while none is active', async () => {
    const [a, b] = [await start(), await start()];
    const headers = { authorization: 'Bearer secret' };
    const ask = async (): Promise<unknown> =>
      await (await fetch(`${b.url}/v1/diagnostics`, { headers })).json();
    expect(await ask()).toMatchObject({ versions: { url: b.url } });
    const term = await lead(a);
    expect(await ask()).toMatchObject({ versions: { url: a.url } });
    await term.resign();
  });

  test('abort a forwarded request when its client disconnects', async () => {
    const [a, b] = [await start(), await start()];
    const term = await lead(a);
    const leave = async (): Promise<void> => {
      const gone = new AbortController();
      const answer = await fetch(`${b.url}/v1/artifacts/a.tar.gz`, { signal: gone.signal });
      expect(answer.status).toBe(200);
      gone.abort();
    };
    // Send more requests than the connection pool to the active scheduler can hold.
    for (let round = 0; round < 8; round += 1) await Promise.all(Array.from({ length: 10 }, leave));
    expect((await fetch(`${b.url}/v1/artifacts/a.tar.gz`, { method: 'HEAD' })).status).toBe(200);
    await term.resign();
  });
});

test('a browser gets a page from a standby, whether or not a scheduler is active', async () => {
  const [a, b] = [await start(), await start()];
  const open = async (): Promise<string> => {
    const response = await fetch(b.url, { headers: { accept: 'text/html' } });
    expect([response.status, response.headers.get('vary')]).toEqual([503, 'Accept']);
    expect(response.headers.get('content-type')).toContain('text/html');
    expect(response.headers.get('content-security-policy')).toContain("default-src 'none'");
    return await response.text();
  };
  expect(await open()).toContain('no scheduler is active now');
  expect(await (await fetch(b.url)).json()).toMatchObject({ error: 'no scheduler is active now' });
  const term = await lead(a);
  expect(await open()).toContain('the scheduler has just started');
  expect(await (await fetch(b.url)).json()).toHaveProperty('routes');
  await term.resign();
});
