import { execFile } from 'node:child_process';
import { createPrivateKey, randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { readProcessTable } from '../../src/local/containers/process-table.ts';
import { createKeyPair, TLS_PATHS } from '../../src/protocol/api/tls.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { memberKeysOf } from '../e2e/etcd-on-mesos.ts';
import { skipWithout } from '../needs.ts';
import { releaseFrom } from '../operations/releases.ts';
import { ADMIN_TOKEN, PROXY_TOKEN } from '../readme-set-up.ts';
import { loseMajority, type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';

/* Secrets are given as files, and the cluster makes more of them. None may show up anywhere else. */

/** The only files that may hold a secret: those of the operator, and the scheduler's keys. */
const SECRET_FILES = /^(given-|roles$|\w+\.token$|issued\/.*\.key$|state\/(ca-\w+|order-key)\.pem$)/;
const ZEROS = Buffer.alloc(65_536);
const PRIVATE_KEY = /-----BEGIN PRIVATE KEY-----([^-]+)-----END PRIVATE KEY-----/g;

function readFiles({ directory }: RecoveryTrial): ReadonlyMap<string, string> {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((one) =>
    one.isFile(),
  );
  return new Map(
    files.map(({ parentPath, name }) => [
      relative(directory, join(parentPath, name)),
      read(join(parentPath, name)),
    ]),
  );
}

/** A file or a process may disappear at any time. */
function read(file: string): string {
  try {
    let bytes = readFileSync(file);
    // etcd's logs are mostly preallocated.
    while (bytes.subarray(-ZEROS.length).equals(ZEROS)) bytes = bytes.subarray(0, -ZEROS.length);
    return bytes.toString('latin1');
  } catch {
    return '';
  }
}

/** The forms in which a key could leak: its first line in PEM, and its secret number in three encodings. */
function formsOfKeysIn(text: string): readonly (readonly string[])[] {
  return [...text.replaceAll(/\\+n/g, '\n').matchAll(PRIVATE_KEY)].map(([pem, body = '']) => {
    const secret = Buffer.from(createPrivateKey(pem).export({ format: 'jwk' }).d ?? '', 'base64url');
    const encodings = ['hex', 'base64', 'base64url'] as const;
    return [body.trim().slice(0, 64), ...encodings.map((encoding) => secret.toString(encoding))];
  });
}

/** The command lines and environments of the scheduler, the tasks and etcd, which all work in the trial's directory. */
function readProcesses({ directory }: RecoveryTrial): ReadonlyMap<string, string> {
  const table = readProcessTable();
  const isOurs = (pid: number): boolean => {
    const parent = table.get(pid)?.parentPid;
    return read(`/proc/${pid}/cmdline`).includes(directory) || (parent !== undefined && isOurs(parent));
  };
  return new Map(
    [...table.keys()]
      .filter(isOurs)
      .map((pid) => [`process ${pid}`, read(`/proc/${pid}/cmdline`) + read(`/proc/${pid}/environ`)]),
  );
}

async function readAnswers(trial: RecoveryTrial): Promise<ReadonlyMap<string, string>> {
  const client = createSchedulerClient(trial.scheduler().apiUrl() ?? '', { token: ADMIN_TOKEN });
  const answers = new Map<string, string>();
  for (const type of ['GET_TASKS', 'GET_FRAMEWORKS', 'GET_AGENTS']) {
    answers.set(type, JSON.stringify(await trial.callMaster({ type })));
  }
  for (const path of ['/', '/v1/view', '/v1/tls', '/v1/pod/etcd-0/info', '/v1/metrics/prometheus']) {
    answers.set(path, await client.text(path));
  }
  return answers;
}

function fileOption({ directory }: RecoveryTrial, name: string, content: string): string {
  const file = join(directory, `given-${name}`);
  writeFileSync(file, `${content}\n`, { mode: 0o600 });
  return `--${name}-file=${file}`;
}

test('no key, password or token appears outside its file', async (context) => {
  const trial = await startRecoveryTrial(context);
  const given = {
    proxy: PROXY_TOKEN,
    wrong: randomBytes(16).toString('hex'),
    'archive-key': randomBytes(32).toString('hex'),
    secret: randomBytes(16).toString('hex'),
  };
  trial.start(
    '--log-level=debug',
    `--archive=${trial.archive}`,
    fileOption(trial, 'archive-key', given['archive-key']),
    fileOption(trial, 'secret', given.secret),
  );
  const clients = await trial.startClients();
  await trial.issue('alice');
  await trial.command('tls', 'revoke', 'alice');
  const askAsProxy = async (token: string): Promise<string> =>
    await createSchedulerClient(trial.scheduler().apiUrl() ?? '', { token }).post(TLS_PATHS.proxy, {
      publicKey: createKeyPair().publicKey,
    });
  await askAsProxy(given.proxy);
  await expect(askAsProxy(given.wrong)).rejects.toThrow('token');
  const [filesBefore, processesBefore] = [readFiles(trial), readProcesses(trial)];
  const keysBefore = memberKeysOf(trial.record().cluster);
  await loseMajority(trial, clients);

  const files = [...filesBefore, ...readFiles(trial)];
  const keyFiles = files.filter(([name]) => SECRET_FILES.test(name)).map(([, text]) => text);
  const keys = [...keyFiles, ...keysBefore, ...memberKeysOf(trial.record().cluster)].flatMap(formsOfKeysIn);
  // The order key, the CA, alice, three members and two successors.
  expect(new Set(keys.map(([line]) => line)).size).toBe(8);
  const places = [
    ...files.filter(([name]) => !SECRET_FILES.test(name)),
    ...processesBefore,
    ...readProcesses(trial),
    ...(await readAnswers(trial)),
  ];
  const placesWith = (text: string): readonly string[] =>
    places.filter(([, content]) => content.includes(text)).map(([name]) => name);
  // The search does reach the record, the logs, etcd's command line and the tasks' environments.
  expect(placesWith('alice')).toEqual(
    expect.arrayContaining(['state/record', 'state/audit.jsonl', '/v1/view']),
  );
  expect(placesWith('api listens')).toContain('scheduler.log');
  for (const text of ['--peer-cert-file', 'MESOS_SANDBOX='])
    expect(placesWith(text).join()).toContain('process ');
  expect(placesWith('etcd-0__')).toContain('GET_TASKS');

  // The scheduler's own keys are in no file, so only the marker can give them away.
  const secrets = [ADMIN_TOKEN, ...Object.values(given), ...keys.flat(), 'PRIVATE KEY-----'];
  expect(secrets.flatMap(placesWith)).toEqual([]);
});

test('the password of etcd’s user root appears nowhere, not even on the volumes', async (context) => {
  skipWithout(context, 'etcdctl');
  // etcd 3.4 itself writes the password of `user add` to its log.
  const etcd = releaseFrom(context, 5).path;
  const trial = await startRecoveryTrial(context);
  const password = randomBytes(16).toString('hex');
  trial.start(
    '--tls=off',
    `--etcd-binary=${etcd}`,
    '--log-level=debug',
    `--archive=${trial.archive}`,
    fileOption(trial, 'etcd-password', password),
  );
  const [leader] = await trial.members();
  const etcdctl = async (...args: readonly string[]) =>
    await promisify(execFile)('etcdctl', ['--endpoints', clientUrlOf(leader), ...args]);
  await etcdctl('user', 'add', `root:${password}`);
  await etcdctl('auth', 'enable');
  const { stdout } = await etcdctl('--user', `root:${password}`, 'put', 'key', 'value', '-w', 'json');
  await trial.awaitArchived(BigInt((JSON.parse(stdout) as { header: { revision: number } }).header.revision));
  await trial.command('pod', 'restart', leader.slot);

  const places = [...readFiles(trial), ...readProcesses(trial), ...(await readAnswers(trial))];
  const forms = [password, Buffer.from(password).toString('base64')];
  const found = places.filter(([, content]) => forms.some((form) => content.includes(form)));
  expect(found.map(([name]) => name)).toEqual(['given-etcd-password']);
});
