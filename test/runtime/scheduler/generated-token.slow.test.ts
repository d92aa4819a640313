import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, type TestContext, test, vi } from 'vitest';
import { PROOF_HEADER } from '../../../src/protocol/api/api-trust.ts';
import { ownershipProofOf } from '../../../src/protocol/api/generated-token.ts';
import { createSchedulerClient, followerRoute } from '../../../src/runtime/http/scheduler-client.ts';
import { type ApiSecurityOptions, openApiSecurity } from '../../../src/runtime/scheduler/api-security.ts';
import { startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { apiOf } from '../../framework/api/api-fixture.ts';
import { sampleView } from '../../framework/sample-view.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';
import { silentLogger as log } from '../../silent-logger.ts';
import { clock, until } from '../../wait.ts';
import { fileWith, listening } from '../surroundings.ts';

const MOVE = '/v1/leader/move';
const NO_OPTIONS: ApiSecurityOptions = {
  tls: 'off',
  apiToken: null,
  apiTokenFile: null,
  apiRolesFile: null,
  apiCertificateFile: null,
  apiKeyFile: null,
};

interface Setting extends Partial<ApiSecurityOptions> {
  readonly stateDir: string;
  readonly sandbox?: string;
  readonly listen?: string;
  readonly port?: number;
}

async function start({ stateDir, sandbox, listen = '127.0.0.1', port = 0, ...options }: Setting) {
  const security = await openApiSecurity({ ...NO_OPTIONS, ...options }, { identity: () => null, clock, log });
  const api = apiOf(sampleView(), { gate: { policy: security.policy, audit: () => undefined } });
  const server = await startApiServer(() => api, { listen, port });
  onTestFinished(async () => void (await Promise.all([server.close(), security.close()])));
  await security.start({ port: server.port, stateDir, sandbox });

  const file = (await security.policy()).generated?.file ?? '';
  return { security, file, port: server.port, url: `http://${listen}:${server.port}` };
}

const move = (url: string): Promise<string> => createSchedulerClient(url).post(MOVE, {});

function useTemporary(directory: string): string {
  vi.stubEnv('TMPDIR', directory);
  onTestFinished(() => void vi.unstubAllEnvs());
  return directory;
}

/** Sends a command to a server that gives `answer` when it is asked for the token's file. Returns the tokens sent. */
async function tokensSentTo(
  answer: (nonce: string, address: string) => Promise<object> | object,
): Promise<readonly string[]> {
  const sent: string[] = [];
  const other = await listening(({ headers }, response) => {
    if (headers.authorization !== undefined) sent.push(headers.authorization);

    const nonce = headers[PROOF_HEADER];
    const body = typeof nonce === 'string' ? answer(nonce, other.host) : {};
    void Promise.resolve(body).then((content) => response.end(JSON.stringify(content)));
  });

  await move(`http://${other.host}`).finally(other.close);
  return sent;
}

const fileFor = (context: TestContext, address: string): string =>
  path.join(temporaryDirectory(context), `api-${address.split(':')[1]}.token`);

test.for([{}, { tls: 'required' }, { apiToken: 'a-token-with-all-rights' }] as const)(
  'a command finds the token in a state directory that it was not told, and nobody else gets in (%o)',
  async (options, context) => {
    const stateDir = temporaryDirectory(context);
    const { url, port, file, security } = await start({ stateDir, ...options });

    await move(url);
    await move(`http://localhost:${port}`);
    await createSchedulerClient(followerRoute(url)).post(MOVE, {});
    expect((await fetch(url + MOVE, { method: 'POST' })).status).toBe('apiToken' in options ? 401 : 403);
    expect(file).toBe(path.join(stateDir, `api-${port}.token`));
    expect(statSync(file).mode & 0o777).toBe(0o600);

    rmSync(file);
    await until('the file is written again', 10_000, () => move(url));

    await security.close();
    expect(readdirSync(stateDir)).toEqual([]);
  },
);

test('a service with a roles file generates no token', async (context) => {
  const stateDir = temporaryDirectory(context);
  const { url } = await start({ stateDir, apiRolesFile: await fileWith('alice-has-this-token alice read') });

  await expect(move(url)).rejects.toThrow('the API token is needed');
  expect(readdirSync(stateDir)).toEqual([]);
});

test('commands work while the state directory cannot be written', async (context) => {
  const stateDir = path.join(temporaryDirectory(context), 'absent');
  const temporary = useTemporary(temporaryDirectory(context));
  const { url, file, security } = await start({ stateDir });

  await move(url);
  expect(path.dirname(path.dirname(file))).toBe(temporary);
  expect(statSync(path.dirname(file)).mode & 0o777).toBe(0o700);

  await security.close();
  expect(readdirSync(temporary)).toEqual([]);
});

test('a service that can write its token nowhere says so', async (context) => {
  const absent = useTemporary(path.join(temporaryDirectory(context), 'absent'));
  const { url, security } = await start({ stateDir: absent });

  await expect(move(url)).rejects.toThrow('no API token is configured');
  expect(security.warnings()).toEqual([{ code: 'api-tokens', message: expect.stringContaining('ENOENT') }]);
});

test('a task keeps its token out of the sandbox, even if TMPDIR is there', async (context) => {
  const sandbox = useTemporary(temporaryDirectory(context));
  const stateDir = path.join(sandbox, 'state');
  mkdirSync(stateDir);
  const { url, file } = await start({ stateDir, sandbox });

  await move(url);
  expect(file).toMatch(/^\/tmp\/etcd-mesos-token-/);
  expect(readdirSync(sandbox, { recursive: true })).toEqual(['state']);
});

test('a server gets the content of a file only if it knows it, and the file is a token file for its port', async (context) => {
  const secret = await fileWith('secret');
  const naming = (known: string, create: (file: string) => void) => (nonce: string, address: string) => {
    const file = fileFor(context, address);
    create(file);
    return { file, proof: ownershipProofOf(known, nonce, address) };
  };
  const write = (file: string): void => writeFileSync(file, 'secret');

  expect(await tokensSentTo(naming('secret', write))).toEqual(['Bearer secret']);
  expect(await tokensSentTo(naming('a guess', write))).toEqual([]);
  expect(await tokensSentTo(naming('secret', (file) => symlinkSync(secret, file)))).toEqual([]);
  expect(await tokensSentTo(naming('', (file) => execFileSync('mkfifo', [file])))).toEqual([]);
  expect(
    await tokensSentTo((nonce, address) => ({
      file: secret,
      proof: ownershipProofOf('secret', nonce, address),
    })),
  ).toEqual([]);
});

test('a server that passes on the answer of a service with the same port number gets no token', async (context) => {
  let named = '';

  const sent = await tokensSentTo(async (nonce, address) => {
    const port = Number(address.split(':')[1]);
    const { url } = await start({ stateDir: temporaryDirectory(context), listen: '127.0.0.2', port });
    const response = await fetch(`${url}/v1/token-file`, { headers: { [PROOF_HEADER]: nonce } });
    const answer = (await response.json()) as { file: string };
    named = readFileSync(answer.file, 'utf8');
    return answer;
  });

  expect(named).toMatch(/^\S{43}\n$/);
  expect(sent).toEqual([]);
});
