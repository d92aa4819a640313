import { execFile } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { OPTION_KEYS, optionSpec } from '../../../src/protocol/options/options.ts';
import { createSchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import { runCli } from '../../cli/run-cli.ts';
import { memberKeysOf } from '../../e2e/etcd-on-mesos.ts';
import { lacksZooKeeper, skipWithout } from '../../needs.ts';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { ADMIN_TOKEN } from '../../readme-set-up.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../../recovery/trial.ts';
import { makePki } from '../../tls/company-pki.ts';
import { freePorts, until } from '../../wait.ts';
import { startZooKeeper } from '../../zookeeper-server.ts';

/* Plants a secret in every place that takes one. None may reach the diagnostics or the status page. */

const PLACES = [
  ...['secret-file', 'service-account-file', 'zk-auth-file', 'order-key-file', 'etcd-password-file'],
  ...['api-token', 'api-token-file', 'api-roles-file', 'api-key-file', 'webui-url', 'artifact-uri'],
  ...['archive-key-file', 'archive-s3-endpoint', 'initial-snapshot', 'initial-snapshot-key-file'],
  ...['archive-copy-key-file', 'archive-copy-s3-endpoint', 'tls-ca-key-file', 'move-from-key-file'],
  ...['fence-command', 'power-check-command', 'aws-secret', 'aws-session', 'dcos-login', 'key', 'value'],
];
const SECRETS = new Map(PLACES.map((place) => [place, randomBytes(32).toString('hex')]));
const secret = (place: string): string => SECRETS.get(place) ?? expect.unreachable(place);
const run = promisify(execFile);

interface Report {
  readonly missing: readonly { readonly part: string }[];
  readonly [part: string]: unknown;
}

function fileOption({ directory }: RecoveryTrial, option: string, content = secret(option)): string {
  const file = join(directory, `given-${option}`);
  writeFileSync(file, `${content}\n`, { mode: 0o700 });
  return `--${option}=${file}`;
}

/** A line from the body of each private key of the members and below the trial's directory, in PEM or inside JSON. */
function privateKeys(trial: RecoveryTrial): readonly string[] {
  const files = globSync(`${trial.directory}/**/{*.pem,*.key,given-*}`).map((file) =>
    readFileSync(file, 'utf8'),
  );
  const members = globSync(`${trial.directory}/**/volume.json`).flatMap((file) =>
    memberKeysOf((JSON.parse(readFileSync(file, 'utf8')) as { cluster: string }).cluster),
  );

  return [...files, ...members].flatMap((text) =>
    [...text.matchAll(/BEGIN PRIVATE KEY-----[\\n\s]+[\w+/]{24}([\w+/]{40})/g)].map(([, part = '']) => part),
  );
}

function expectNoSecret(trial: RecoveryTrial, text: string): void {
  const planted = [
    ...SECRETS,
    ['api-roles-file', ADMIN_TOKEN],
    ['marker', 'PRIVATE KEY'],
    ...privateKeys(trial).map((key) => ['a private key', key]),
  ];
  const formsOf = (value = ''): string[] => [value.slice(0, 24), btoa(value).slice(0, 24)];
  expect(
    planted.filter(([, value]) => formsOf(value).some((form) => text.includes(form))).map(([place]) => place),
  ).toEqual([]);
}

async function diagnose(trial: RecoveryTrial, token: string, ...args: readonly string[]): Promise<Report> {
  const out = join(trial.directory, `report-${randomBytes(4).toString('hex')}.json`);
  const environment = { ETCD_MESOS_API_TOKEN: token, ETCD_MESOS_SCHEDULER: trial.scheduler().apiUrl() ?? '' };
  const { code, stdout, stderr } = await runCli(
    ['diagnostics', '--out', out, ...args],
    args.includes('--direct') ? {} : environment,
  );
  expect(code, stderr).toBe(0);
  const text = readFileSync(out, 'utf8');
  expectNoSecret(trial, stdout + text);
  return JSON.parse(text) as Report;
}

/** Checks the page with and without the token, and returns the diagnostics. */
async function check(trial: RecoveryTrial, token: string): Promise<Report> {
  for (const headers of [{}, { authorization: `Bearer ${token}` }]) {
    const page = await (
      await fetch(trial.scheduler().apiUrl() ?? '', { headers: { accept: 'text/html', ...headers } })
    ).text();
    expect(page).toContain('<html');
    expectNoSecret(trial, page);
  }
  return await diagnose(trial, token);
}

/** Serves DC/OS logins, and refuses all else as S3 does, which quotes the session token. Returns `host:port`. */
async function startRefusingServer(onRequest: (authorization: string) => void = () => {}): Promise<string> {
  const [port = 0] = await freePorts(1);
  const server = createServer(({ url, headers }, response) => {
    onRequest(headers.authorization ?? '');
    if (url === '/login') return void response.end(JSON.stringify({ token: secret('dcos-login') }));
    const token = `<Token-0>${String(headers['x-amz-security-token'])}</Token-0>`;
    response
      .writeHead(400)
      .end(`<Error><Code>ExpiredToken</Code><Message>It has expired.</Message>${token}</Error>`);
  }).listen(port, '127.0.0.1');
  onTestFinished(() => void server.close().closeAllConnections());
  return `127.0.0.1:${port}`;
}

const urlWith = (place: string, address: string): string =>
  `http://user:${secret(place)}@${address}/file.tar.gz?signature=${secret(place)}`;

test('every option that can hold a secret is planted', () => {
  const risky = OPTION_KEYS.map(optionSpec).filter(
    ({ name, kind }) => kind.name === 'URL' || /secret|token|key|password|auth|account|command/.test(name),
  );
  expect(PLACES).toEqual(expect.arrayContaining(risky.map(({ name }) => name)));
});

test('a closed cluster, its data and an outage leak nothing', async (context) => {
  skipWithout(context, 'etcdctl');
  const trial = await startRecoveryTrial(context);
  const failing = (option: string): string =>
    fileOption(trial, option, `#!/bin/sh\necho ${secret(option)} >&2\nexit 7`);
  trial.start(
    '--log-level=debug',
    `--archive=${trial.archive}`,
    `--archive-copy=${trial.archive}-copy`,
    fileOption(trial, 'archive-copy-key-file'),
    `--webui-url=${urlWith('webui-url', 'ui.example')}`,
    `--order-key-file=${join(trial.directory, 'given-order-key')}`,
    ...['api-token-file', 'archive-key-file', 'secret-file', 'etcd-password-file'].map((option) =>
      fileOption(trial, option),
    ),
    fileOption(
      trial,
      'api-roles-file',
      `${secret('api-roles-file')} reader read\n${ADMIN_TOKEN} admin destroy`,
    ),
    failing('fence-command'),
    failing('power-check-command'),
  );
  const [leader, follower, survivor] = await trial.members();
  const { flags } = await trial.issue('alice');
  const etcdctl = async (...args: readonly string[]) =>
    await run('etcdctl', [
      `--endpoints=https://${survivor.host}:${survivor.ports.client}`,
      ...flags,
      ...args,
    ]);
  await etcdctl('put', secret('key'), secret('value'));
  await etcdctl('user', 'add', `root:${secret('etcd-password-file')}`);
  // etcd logs the key of a request that fails.
  await expect(etcdctl('put', secret('key'), secret('value'), '--lease=1234')).rejects.toThrow(
    'lease not found',
  );
  const api = createSchedulerClient(trial.scheduler().apiUrl() ?? '', { token: ADMIN_TOKEN });
  await api.post('/v1/undo', { stage: 'preview', command: `--prefix ${secret('key')}` });
  expect(await api.text('/v1/space')).toContain('prefixes');
  const logs = (pattern: string): string =>
    globSync(join(trial.directory, pattern))
      .map((file) => readFileSync(file, 'utf8'))
      .join('');
  for (const pattern of ['mesos/**/stderr', 'scheduler.log'])
    await until(`the key in ${pattern}`, PHASE_MS_MAX, () => logs(pattern).includes(secret('key')));
  // The order key, the CA, alice and three members.
  expect(new Set(privateKeys(trial)).size).toBe(6);

  const healthy = await check(trial, secret('api-roles-file'));
  const member = {
    status: { phase: 'running' },
    logs: {
      supervisor: expect.arrayContaining([expect.objectContaining({ event: 'etcd started' })]),
      etcd: expect.arrayContaining([
        expect.objectContaining({ msg: 'failed to apply request', request: '(omitted)' }),
      ]),
    },
  };
  expect(healthy).toMatchObject({
    missing: [],
    status: { plans: expect.arrayContaining([expect.objectContaining({ name: 'deploy' })]) },
    timeline: { entries: expect.arrayContaining([expect.anything()]) },
    scheduler: {
      options: { tls: 'required', mem: '256MiB', 'webui-url': '(omitted)' },
      log: expect.arrayContaining([expect.objectContaining({ event: 'audit', details: '(omitted)' })]),
      members: [member, member, member],
    },
  });
  expect(await diagnose(trial, '')).toMatchObject({ missing: [{ part: 'scheduler' }], status: { size: 3 } });

  await trial.hosts.powerOff(leader);
  trial.hosts.freeze(follower);
  await until('the output of a command', PHASE_MS_MAX, async () =>
    (await api.text('/v1/view')).includes(secret('power-check-command')),
  );
  const outage = await check(trial, ADMIN_TOKEN);
  const silent = [leader, follower].flatMap(({ slot, hostname }) =>
    ['status', 'logs'].map((what) => `${what} of ${slot} on ${hostname}`),
  );
  expect(outage.missing.map(({ part }) => part).toSorted()).toEqual(silent.toSorted());

  await trial.scheduler().kill();
  const state = [
    `--state-dir=${join(trial.directory, 'state')}`,
    `--order-key-file=${join(trial.directory, 'given-order-key')}`,
  ];
  const direct = await diagnose(
    trial,
    '',
    '--direct',
    ...state,
    '--log',
    join(trial.directory, 'scheduler.log'),
  );
  expect(direct).toMatchObject({
    direct: {
      members: expect.arrayContaining([expect.objectContaining({ slot: survivor.slot, logs: member.logs })]),
    },
    logFile: expect.arrayContaining([expect.objectContaining({ event: 'story' })]),
  });
  trial.hosts.thaw(follower);
});

test.skipIf(lacksZooKeeper())('a scheduler that S3 refuses leaks nothing', async (context) => {
  skipWithout(context, 'openssl');
  const seen: string[] = [];
  const address = await startRefusingServer((authorization) => seen.push(authorization));
  const zooKeeper = await startZooKeeper();
  onTestFinished(() => zooKeeper.dispose());
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const pem = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const account = {
    uid: 'etcd',
    private_key: pem,
    login_endpoint: `http://user:${secret('service-account-file')}@${address}/login`,
  };
  const trial = await startRecoveryTrial(context, {
    isOpen: true,
    environment: {
      DCOS_SERVICE_ACCOUNT_CREDENTIAL: JSON.stringify(account),
      ETCD_MESOS_API_TOKEN: secret('api-token'),
      AWS_ACCESS_KEY_ID: 'the-access-key',
      AWS_SECRET_ACCESS_KEY: secret('aws-secret'),
      AWS_SESSION_TOKEN: secret('aws-session'),
      AWS_EC2_METADATA_DISABLED: 'true',
    },
  });
  const keyOption = fileOption(trial, 'api-key-file', pem);
  const certificate = join(trial.directory, 'api.crt');
  await run('openssl', [
    'req',
    '-x509',
    '-subj',
    '/CN=api',
    '-addext',
    'subjectAltName=IP:127.0.0.1',
    '-key',
    join(trial.directory, 'given-api-key-file'),
    '-out',
    certificate,
  ]);
  for (const option of ['archive-s3-endpoint', 'archive-copy-s3-endpoint']) {
    const refused = await trial.start(`--${option}=http://user:${secret(option)}@${address}`).ended;
    expect(refused.code).toBe(2);
    expectNoSecret(trial, refused.stderr);
  }
  trial.start(
    '--log-level=debug',
    keyOption,
    `--api-certificate-file=${certificate}`,
    `--zk-framework-persist=zk://${zooKeeper.address}/etcd-mesos`,
    fileOption(trial, 'zk-auth-file', `etcd:${secret('zk-auth-file')}`),
    `--order-key-file=${trial.directory}/order-key.pem`,
    '--archive=s3://bucket/etcd',
    `--archive-s3-endpoint=http://${address}`,
    '--archive-s3-region=eu-central-1',
  );
  await until('a refusal by S3', PHASE_MS_MAX, async () => {
    await trial.scheduler().view();
    return seen.filter((one) => one.includes('the-access-key')).length > 1;
  });
  expect(await check(trial, secret('api-token'))).toMatchObject({
    scheduler: { options: { 'api-token': '(omitted)' } },
  });

  // Without ZooKeeper, no scheduler is active.
  await zooKeeper.stop();
  await until('a standby', PHASE_MS_MAX, async () =>
    (await (await fetch(`${trial.scheduler().apiUrl()}/v1/liveness`)).text()).includes('standby'),
  );
  expect(await check(trial, secret('api-token'))).toMatchObject({
    status: null,
    scheduler: {
      log: expect.arrayContaining([expect.objectContaining({ event: 'zookeeper connection lost' })]),
    },
  });
});

test('downloads that fail leak nothing', async (context) => {
  const address = await startRefusingServer();
  const trial = await startRecoveryTrial(context, { environment: { ETCD_MESOS_ARTIFACT: '' } });
  const artifact = [
    `--artifact-uri=${urlWith('artifact-uri', address)}`,
    `--artifact-sha256=${'0'.repeat(64)}`,
  ];
  const snapshot = [
    `--initial-snapshot=${urlWith('initial-snapshot', address)}`,
    fileOption(trial, 'initial-snapshot-key-file'),
  ];
  expect((await trial.start(...artifact, ...snapshot).ended).code).not.toBe(0);
  const ended = await diagnose(trial, '', '--log', join(trial.directory, 'scheduler.log'));
  expect(ended['logFile']).toContainEqual(expect.objectContaining({ event: 'scheduler failed' }));

  trial.start(...artifact);
  await until(
    'a task to fail',
    PHASE_MS_MAX,
    async () => (await trial.scheduler().view()).counters.tasksFailed > 0,
  );
  expect(await check(trial, ADMIN_TOKEN)).toMatchObject({
    scheduler: { options: { 'artifact-uri': '(omitted)' } },
  });
});

test('a CA of the operator’s, and the credentials for a move, leak nothing', async (context) => {
  skipWithout(context, 'openssl');
  const trial = await startRecoveryTrial(context);
  const ca = makePki(trial.directory, 'given-ca');
  trial.start(
    ...ca.args,
    `--move-from=https://${await startRefusingServer()}`,
    `--move-from-certificate-file=${ca.certificate}`,
    fileOption(trial, 'move-from-key-file'),
  );
  await until('the key to be refused', PHASE_MS_MAX, async () =>
    (await trial.scheduler().view()).blocked.some(({ message }) => message.includes('--move-from-key-file')),
  );
  expect(await check(trial, ADMIN_TOKEN)).toMatchObject({ status: { move: { state: 'waiting' } } });
});
