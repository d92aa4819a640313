import { randomUUID } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createStandbyApi } from '../../../src/framework/api/api-standby.ts';
import { API_SERVER_NAME } from '../../../src/protocol/api/api-trust.ts';
import { createKeyPair } from '../../../src/protocol/api/tls.ts';
import { serialOf, validityOf } from '../../../src/protocol/tls/authority.ts';
import { readTrust } from '../../../src/runtime/http/api-trust.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { createSchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import type { ClusterIdentity } from '../../../src/runtime/scheduler/api-certificates.ts';
import { type ApiSecurityOptions, openApiSecurity } from '../../../src/runtime/scheduler/api-security.ts';
import { startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { createAuthorities } from '../../../src/runtime/tls/authorities.ts';
import { apiOf, FAR } from '../../framework/api/api-fixture.ts';
import { sampleView } from '../../framework/sample-view.ts';
import { silentLogger as log } from '../../silent-logger.ts';
import { clock, until } from '../../wait.ts';
import { type Certificates, makeCertificates } from '../certificates.ts';
import { fileWith, listening } from '../surroundings.ts';

/* The API's tokens and certificates, with real sockets and files, and the CLI's client. */

const TOKEN = 'a-token-with-all-rights';
const MOVE = '/v1/leader/move';
const NO_OPTIONS: ApiSecurityOptions = {
  tls: 'off',
  apiToken: null,
  apiTokenFile: null,
  apiRolesFile: null,
  apiCertificateFile: null,
  apiKeyFile: null,
};
const CLOSED = { tls: 'required', apiToken: TOKEN } as const;

async function newIdentity(hosts = [API_SERVER_NAME]): Promise<ClusterIdentity> {
  const nothing = async () => undefined;
  const keys = { exposure: () => null, read: async () => '', write: nothing, keepOnly: nothing };
  const authorities = createAuthorities(keys, clock);
  const { id, certificate: ca } = await authorities.create(null);
  const { key, publicKey } = createKeyPair();
  const request = {
    authority: id,
    use: 'api',
    commonName: 'api',
    hosts,
    publicKey,
    serial: serialOf(randomUUID()),
  } as const;
  const cert = await authorities.sign({ ...request, ...validityOf(clock.wallMs(), 3_600_000) });
  return { key, cert, ca, signer: id };
}

/** Starts an API. At `farUrl`, both sides take the other for another machine. With `leader`, it is a standby. */
async function start(
  options: Partial<ApiSecurityOptions>,
  identity: () => ClusterIdentity | null = () => null,
  leader?: string,
) {
  const security = await openApiSecurity({ ...NO_OPTIONS, ...options }, { identity, clock, log });
  const transport = createHttpTransport();
  const app =
    leader === undefined
      ? apiOf(sampleView(), {
          gate: { policy: security.policy, audit: () => undefined },
          trust: security.trust,
        })
      : createStandbyApi({
          ...security,
          liveness: () => ({ role: 'standby', leader, terms: 0 }),
          ownUrl: () => 'http://standby',
          relay: transport.relay,
          clock,
          log,
        });
  /** Whether each request that had a token was encrypted. */
  const withToken: boolean[] = [];
  const fetch: typeof app.fetch = (request, env) => {
    const bindings = env as { isEncrypted: boolean };
    if (request.headers.has('authorization')) withToken.push(bindings.isEncrypted);
    return app.fetch(request, request.url.includes('//0.0.0.0') ? { ...bindings, ...FAR } : bindings);
  };
  const server = await startApiServer(() => ({ fetch }), {
    listen: '127.0.0.1',
    port: 0,
    tlsOptions: security.tlsOptions,
  });
  await security.start({ port: server.port, stateDir: tmpdir(), sandbox: undefined });
  onTestFinished(async () => void (await Promise.all([server.close(), security.close(), transport.close()])));
  const { port } = server;
  return { security, withToken, port, url: `http://127.0.0.1:${port}`, farUrl: `http://0.0.0.0:${port}` };
}

const move = async (url: string, token: string | null = TOKEN) =>
  await createSchedulerClient(url, { token }).post(MOVE, {});
const secure = (url: string): string => url.replace('http:', 'https:');

describe('the roles file', () => {
  const [ALICE, BOB] = ['alice-has-this-token', 'bob-has-this-other-token'];

  test('counts as it is at each request, and says what is wrong with it', async () => {
    const file = await fileWith(`${ALICE} alice operate\n`);
    const { url, security } = await start({ apiRolesFile: file, apiToken: TOKEN });
    await move(url, ALICE);
    await expect(move(url, BOB)).rejects.toThrow('the API token is wrong');

    await writeFile(file, Buffer.from(`\uFEFF${BOB} bob operate\r\n${ALICE} alice oper`, 'utf16le'));
    await move(url, BOB);
    await expect(move(url, ALICE)).rejects.toThrow('the API token is wrong');
    expect(security.warnings()).toEqual([{ code: 'api-tokens', message: expect.stringContaining('line 2') }]);

    await rm(file);
    await expect(move(url, BOB)).rejects.toThrow('cannot read --api-roles-file');
    expect((await fetch(`${url}/v1/trust`)).status).toBe(503);
    await move(url, TOKEN);
    expect(security.warnings()).toEqual([
      { code: 'api-tokens', message: expect.stringContaining('cannot be read') },
    ]);

    await writeFile(file, `${BOB} bob read`);
    await expect(move(url, BOB)).rejects.toThrow(
      'the token bob has the role read, but this request needs the role operate',
    );
    expect(security.warnings()).toEqual([]);
  });

  test('must exist at the start', async () => {
    await expect(start({ apiRolesFile: '/nonexistent/roles' })).rejects.toMatchObject({
      code: 'secret-unreadable',
    });
  });
});

describe('HTTPS with the cluster’s CA', () => {
  let identity: ClusterIdentity;
  beforeAll(async () => {
    identity = await newIdentity();
  });

  test('the client needs only its token, never sends it in plain text, and follows a new CA', async () => {
    let current = identity;
    const { farUrl, withToken } = await start(CLOSED, () => current);
    const client = createSchedulerClient(farUrl, { token: TOKEN });
    await client.post(MOVE, {});
    await move(secure(farUrl));
    current = await newIdentity();
    await client.post(MOVE, {});
    expect(withToken).toEqual([true, true, true]);
  });

  test('a wrong token is not sent, and still shows the status', async () => {
    const { farUrl, withToken } = await start(CLOSED, () => identity);
    await expect(move(farUrl, 'wrong')).rejects.toThrow('the API token is wrong');
    await expect(move(secure(farUrl), 'wrong')).rejects.toMatchObject({
      code: 'refused',
      message: 'the API token is wrong',
      hint: expect.stringContaining('Use a token from'),
    });
    expect(await createSchedulerClient(farUrl, { token: 'wrong' }).view()).toMatchObject({ size: 3 });
    expect(withToken).toEqual([]);
  });

  test('a scheduler that has no token says so, instead of calling the client’s token wrong', async () => {
    await expect(move((await start({})).farUrl)).rejects.toThrow('no API token is configured');
  });

  test('a server that does not know the token cannot name a CA', async () => {
    const answer = JSON.stringify({ framework: 'etcd', ca: identity.ca, signer: null, allowsPlain: true });
    const other = await listening((_request, response) => response.end(answer));
    onTestFinished(other.close);
    const asked = readTrust(
      createHttpTransport(),
      `http://${other.host}`,
      TOKEN,
      AbortSignal.timeout(10_000),
    );
    await expect(asked).rejects.toMatchObject({ code: 'unproven' });
  });

  test('a member’s certificate from the same CA does not pass for the scheduler’s', async () => {
    const member = await newIdentity(['0.0.0.0']);
    const { farUrl, withToken } = await start(CLOSED, () => member);
    await expect(move(farUrl)).rejects.toMatchObject({ code: 'unreachable' });
    expect(withToken).toEqual([]);
  });

  test('a scheduler that has lost its CA can still be reached', async () => {
    const { farUrl } = await start(CLOSED, () => ({ ...identity, ca: null, signer: null }));
    await move(farUrl);
  });

  test('a standby forwards a private request in private, and a plain one as plain', async () => {
    const leader = await start(CLOSED, () => identity);
    const standby = await start(CLOSED, () => identity, leader.url);
    await move(standby.farUrl);
    await move(standby.url);
    expect(leader.withToken).toEqual([true, true]);
    const plain = await fetch(standby.farUrl + MOVE, {
      method: 'POST',
      headers: { authorization: `Bearer ${TOKEN}` },
    });
    expect([plain.status, await plain.text()]).toEqual([403, expect.stringContaining('needs HTTPS')]);
  });

  test('a standby that cannot verify the active scheduler keeps the token to itself', async () => {
    const leader = await start(CLOSED, () => identity);
    const standby = await start(CLOSED, () => ({ ...identity, ca: null }), leader.url);
    await expect(move(standby.url)).rejects.toMatchObject({ code: 'refused' });
    expect(leader.withToken).toEqual([]);
  });
});

describe('HTTPS with the operator’s certificate', () => {
  let [first, second]: Certificates[] = [];
  beforeAll(async () => {
    [first, second] = await Promise.all([
      makeCertificates('DNS:localhost'),
      makeCertificates('DNS:localhost'),
    ]);
  });
  afterAll(async () => void (await Promise.all([first?.remove(), second?.remove()])));
  const filesOf = async ({ certificate = '', key = '' }: Partial<Certificates> = {}) => ({
    apiToken: TOKEN,
    apiCertificateFile: await fileWith(certificate),
    apiKeyFile: await fileWith(key),
  });
  const moveTrusting = async (port: number, ca = '') =>
    await createSchedulerClient({
      base: `https://localhost:${port}`,
      tls: { ca },
      headers: () => ({ authorization: `Bearer ${TOKEN}` }),
      hints: { unreachable: '' },
    }).post(MOVE, {});

  test('is renewed without a restart, once both files fit together', async () => {
    const files = await filesOf(first);
    const { port, security } = await start(files);
    await writeFile(files.apiCertificateFile, second?.certificate ?? '');
    await until('the warning', 10_000, () =>
      security.warnings().some(({ message }) => String(message).includes('previous')),
    );
    await moveTrusting(port, first?.ca);
    await writeFile(files.apiKeyFile, second?.key ?? '');
    await until('the new certificate', 10_000, async () => await moveTrusting(port, second?.ca));
    expect(security.warnings()).toEqual([
      { code: 'api-certificate', message: expect.stringContaining('valid only until') },
    ]);
  });

  test('works through a standby, although the certificate does not name the active scheduler’s address', async () => {
    const leader = await start(await filesOf(first));
    const standby = await start(await filesOf(first), () => null, leader.farUrl);
    await moveTrusting(standby.port, first?.ca);
    expect(leader.withToken).toEqual([true]);
  });

  test('does not replace the cluster’s certificate for our own clients', async () => {
    const identity = await newIdentity();
    const { port, farUrl } = await start({ ...(await filesOf(first)), ...CLOSED }, () => identity);
    await moveTrusting(port, first?.ca);
    await move(farUrl);
  });

  test('with the key of another certificate stops the start', async () => {
    const files = await filesOf({ certificate: first?.certificate ?? '', key: second?.key ?? '' });
    await expect(start(files)).rejects.toThrow('the key belongs to another certificate');
  });
});
