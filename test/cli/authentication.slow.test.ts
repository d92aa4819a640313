import { generateKeyPairSync } from 'node:crypto';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { lacks } from '../needs.ts';
import { withOpenChoices } from '../open-choices.ts';
import { type Certificates, makeCertificates } from '../runtime/certificates.ts';
import { type SecureMaster, startSecureMaster } from '../runtime/secure-master.ts';
import { runCli } from './run-cli.ts';

/** Starts real schedulers, whose output must not contain secrets. */

const RSA = generateKeyPairSync('rsa', { modulusLength: 2048 });
const OTHER = generateKeyPairSync('rsa', { modulusLength: 2048 });
const pemOf = (pair: typeof RSA): string =>
  pair.privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();

let directory = '';
let etcd = '';
beforeAll(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'authentication-'));
  etcd = path.join(directory, 'etcd');
  await writeFile(etcd, '#!/bin/sh\necho "etcd Version: 3.5.21"\n');
  await chmod(etcd, 0o755);
});
afterAll(async () => await rm(directory, { recursive: true }));

let states = 0;
function scheduler(master: string, ...more: readonly string[]): readonly string[] {
  states += 1;
  return [
    ...[
      'scheduler',
      '--master',
      master,
      '--state-dir',
      path.join(directory, `state-${states}`),
      '--port',
      '0',
    ],
    ...['--artifact', 'checkout', '--etcd-binary', etcd, '--master-timeout', '3s', ...withOpenChoices(more)],
  ];
}

const credentials = (uid: string, loginUrl: string, pair = RSA): string =>
  JSON.stringify({ uid, private_key: pemOf(pair), scheme: 'RS256', login_endpoint: loginUrl });

describe('the scheduler exits with code 2 at startup when given', () => {
  test.for([
    [
      'a service account that does not match the principal',
      credentials('etcd', 'http://127.0.0.1:1/'),
      'they must be the same',
    ],
    ['no credentials', `{"private_key":${JSON.stringify(pemOf(RSA))}}`, 'missing or invalid: uid'],
    ['truncated JSON', credentials('etcd', 'http://127.0.0.1:1/').slice(0, 400), 'not JSON'],
  ] as const)('%s', async ([, json, message]) => {
    const environment = { DCOS_SERVICE_ACCOUNT_CREDENTIAL: json };
    const args = scheduler('127.0.0.1:1', '--principal', 'somebody-else');
    const { code, stdout, stderr } = await runCli(args, environment);
    expect([code, stderr]).toEqual([2, expect.stringContaining(message)]);
    expect(stdout + stderr).not.toContain(pemOf(RSA).slice(60, 100));
  });
});

describe.skipIf(lacks('openssl'))('if the master has a certificate from a private CA', () => {
  let certificates: Certificates;
  beforeAll(async () => {
    certificates = await makeCertificates('IP:127.0.0.1');
  });
  afterAll(async () => await certificates.remove());

  let master: SecureMaster | null = null;
  afterEach(async () => {
    await master?.close();
    master = null;
  });

  const loggingInWith = (file: string): readonly string[] => [
    ...['--service-account-file', file, '--master-ca-file', certificates.caFile],
    // Debug messages are the most likely to contain secrets.
    ...['--log-level', 'debug'],
  ];

  test('a scheduler without this CA exits with code 3 and suggests --master-ca-file', async () => {
    master = await startSecureMaster(certificates, RSA.privateKey);
    const { code, stderr } = await runCli(scheduler(master.base));
    expect([code, stderr]).toEqual([
      3,
      expect.stringContaining('set --master-ca-file to the certificate of the issuing CA'),
    ]);
    expect(master.seen).toEqual([]);
  });

  test('a scheduler with the wrong key exits with code 6, and prints no secret', async () => {
    master = await startSecureMaster(certificates, RSA.privateKey);
    const file = path.join(directory, 'wrong.json');
    await writeFile(file, credentials('etcd', master.loginUrl, OTHER), { mode: 0o600 });
    const { code, stdout, stderr } = await runCli(scheduler(master.base, ...loggingInWith(file)));
    expect([code, stderr]).toEqual([
      6,
      expect.stringContaining('rejected the login of etcd with status 401'),
    ]);
    expect(stdout + stderr).not.toContain(pemOf(OTHER).slice(60, 100));
  });

  test('a scheduler with the right key subscribes, and does not print its token', async () => {
    const started = await startSecureMaster(certificates, RSA.privateKey);
    master = started;
    const file = path.join(directory, 'right.json');
    await writeFile(file, credentials('etcd', started.loginUrl), { mode: 0o600 });
    const { stdout, stderr } = await runCli(
      scheduler(started.base, '--bootstrap', 'new', ...loggingInWith(file)),
      {},
      {
        line: '"subscribed"',
        signal: 'SIGTERM',
      },
    );
    expect(stdout).toContain('"subscribed"');
    expect([started.principals[0], started.logins.length]).toEqual(['etcd', 1]);
    expect(stdout + stderr).not.toContain(started.seen[0]?.replace('token=', '') ?? 'no request came');
  });
});
