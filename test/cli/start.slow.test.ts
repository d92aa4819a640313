import { once } from 'node:events';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { answerProofOf, isChallengeOf, PROOF_HEADER } from '../../src/protocol/api/api-trust.ts';
import { sampleView } from '../framework/sample-view.ts';
import { skipWithout } from '../needs.ts';
import { type DcosStandIn, writeDcos } from '../package/dcos-stand-in.ts';
import { runCli } from './run-cli.ts';

/* What needs no cluster. test/start has the rest. */

async function newDirectory(...flags: readonly string[]) {
  const home = mkdtempSync(join(tmpdir(), 'etcd-mesos-unit-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  const at = (file: string): string => join(home, file);
  const read = (file: string): string => readFileSync(at(file), 'utf8');
  const cli = (...words: readonly string[]) =>
    runCli([...words, '--config', at('etcd')], { PATH: `${home}:/usr/bin:/bin` });
  const { code, stderr } = await cli(
    'init',
    '--no-check',
    '--master=zk://127.0.0.1:1/mesos',
    `--archive=${at('archive')}`,
    ...flags,
  );
  expect(code, stderr).toBe(0);
  const replace = (file: string, old: string | RegExp, text: string): void =>
    writeFileSync(at(file), read(file).replace(old, text));
  return { home, at, read, replace, cli };
}

/** Its `dcos` keeps the options and the secrets, and its scheduler is always healthy. */
async function onDcos(standIn: Partial<DcosStandIn> = {}) {
  const directory = await newDirectory('--run-with=dcos-secret-store', '--user=etcd');
  const { home, at } = directory;
  writeFileSync(at('view'), JSON.stringify({ ...sampleView(), archive: null }));
  await writeDcos(home, {
    variant: 'enterprise',
    store: at('store'),
    install: `cp "$options" ${at('stored')}`,
    etcd: `case $2 in describe) cat ${at('stored')} ;; status) cat ${at('view')} ;; update) cp "\${5#*=}" ${at('stored')} ;; esac`,
    ...standIn,
  });
  return directory;
}

test('a token that is removed leaves the secret store, and a key there is never replaced', async () => {
  const { at, read, replace, cli } = await onDcos();
  appendFileSync(at('etcd/roles'), '0123456789abcdef bob destroy\n');
  expect(await cli('start')).toMatchObject({ code: 0 });
  expect(read('changes')).toMatch(/^package install etcd .*--package-version=\d/m);
  replace('etcd/roles', /.* bob .*\n/, '');
  expect(await cli('start')).toMatchObject({ code: 0 });
  expect(read('store/etcd/roles')).toBe(read('etcd/roles'));
  expect(read('changes')).toMatch(/marathon app restart --force \/etcd\n$/);

  const key = read('etcd/archive.key');
  writeFileSync(at('etcd/archive.key'), 'ab'.repeat(32));
  expect(await cli('start')).toMatchObject({ code: 1, stderr: expect.stringContaining('holds another key') });
  expect(read('store/etcd/archive-key')).toBe(key);
});

test.for(['bare', 'framed'] as const)(
  'a key is the same as a text secret, with other line ends, and if get prints a file %s',
  async (fileSecrets) => {
    const { at, read, cli } = await onDcos({ fileSecrets });
    mkdirSync(at('store/etcd'), { recursive: true });
    writeFileSync(at('store/etcd/archive-key.text'), read('etcd/archive.key').trim());
    writeFileSync(at('store/etcd/order-key-pem.text'), read('etcd/order-key.pem').replaceAll('\n', '\r\n'));
    const { code, stderr } = await cli('start');
    expect(code, stderr).toBe(0);
    expect(read('changes').match(/^security .*/gm)).toEqual([
      expect.stringContaining('etcd/zk-auth'),
      expect.stringContaining('etcd/roles'),
    ]);

    writeFileSync(at('store/etcd/archive-key.text'), 'ab'.repeat(32));
    expect((await cli('start')).stderr).toContain('etcd/archive-key holds another key');
  },
);

test('an installed service is not replaced with a path that it would refuse', async () => {
  const { read, replace, cli } = await onDcos();
  expect((await cli('start')).code).toBe(0);
  const installed = read('stored');

  replace('etcd/options.json', /("archive": "[^"]+)/, `$1/$\{CLUSTER}`);
  for (const command of ['start', 'check'])
    expect(await cli(command)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('no shell has replaced'),
    });
  expect(read('stored')).toBe(installed);
});

test('a variable in marathon.json that the scheduler refuses is found before Marathon is asked', async (context) => {
  skipWithout(context, 'curl');
  const { replace, cli } = await newDirectory('--run-with=marathon', '--artifact-image=image');
  replace('etcd/marathon.json', '"env": {', '"env": { "NODE_COUNT": "3", "NODE_MEM": "4096",');

  const { code, stderr } = await cli('start', '--marathon=http://127.0.0.1:1');
  expect([code, stderr]).toEqual([2, expect.stringContaining('NODE_MEM')]);
});

test('init and start name the option that the DC/OS package refuses', async () => {
  const { at, replace, cli } = await onDcos();
  const refusal = 'service.name (--framework-name) is "d", which the DC/OS package refuses';
  replace('etcd/options.json', '"framework-name": "etcd"', '"framework-name": "d"');
  replace('etcd/dcos.json', '"standby"', '"cpus": 0, "stand_by"');
  const { code, stderr } = await cli('start');
  expect([code, existsSync(at('stored'))]).toEqual([1, false]);
  for (const text of [refusal, 'has no option scheduler.stand_by', 'scheduler.cpus is 0, which'])
    expect(stderr).toContain(text);

  const flags = ['--run-with=dcos', '--no-check', '--archive=/mnt/archive', '--framework-name=d'];
  expect(await runCli(['init', '--config', at('other'), ...flags])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(refusal),
  });
  expect(existsSync(at('other'))).toBe(false);
});

test('options that only the cluster’s package refuses are not blamed on the repository', async () => {
  const { replace, cli } = await onDcos({ install: `fail 'Options JSON failed validation'` });
  // Before the first start, the file is only behind the options.
  replace('etcd/options.json', '"3GiB"', '"4GiB"');
  const { stderr } = await cli('start');
  expect(stderr).toContain('dcos package describe etcd --config');
  expect(stderr).not.toMatch(/Build and publish|To change it, edit/);
});

test.for<[string, string | null, string]>([
  ['has no instances', '{"instances": 0}', 'instances in marathon.json must be at least 1'],
  ['is damaged', '{"id": ', 'take it from another copy of the directory'],
  ['has 400,000 values', JSON.stringify({ args: Array(400_000).fill(0) }), 'more than 10000 values'],
  ['is deleted', null, 'it is unknown what runs the scheduler'],
])('the plan is refused if marathon.json %s', async ([, content, message], context) => {
  skipWithout(context, 'curl');
  const { at, cli } = await newDirectory('--run-with=marathon', '--artifact-image=image');
  if (content === null) rmSync(at('etcd/marathon.json'));
  else writeFileSync(at('etcd/marathon.json'), content);
  const server = createServer(({ url }, response) => {
    response.writeHead(url === '/v2/apps' ? 200 : 404).end('{"apps": []}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());

  const { port } = server.address() as AddressInfo;
  const { code, stderr } = await cli('start', '--dry-run', `--marathon=http://127.0.0.1:${port}`);
  expect(stderr).toContain(message);
  expect([1, 2]).toContain(code);
});

test('a scheduler with another order key than its options were written for exits before it acts', async () => {
  const { at } = await newDirectory();
  const words = ['scheduler', '--config', at('etcd'), `--state-dir=${at('state')}`];
  expect(await runCli(words, { ORDER_KEY_FINGERPRINT: '0123abcd' })).toMatchObject({
    code: 14,
    stderr: expect.stringContaining('is another order key than the one'),
  });
  expect([existsSync(at('state')), existsSync(at('archive'))]).toEqual([false, false]);

  rmSync(at('etcd/order-key.pem'));
  expect(await runCli(words, { ORDER_KEY_FINGERPRINT: '0123abcd' })).toMatchObject({ code: 2 });
  expect(existsSync(at('etcd/order-key.pem'))).toBe(false);
});

test('a task that lacks a key, or has another service’s, exits before it acts, and names the delivery', async () => {
  const { at } = await newDirectory();
  const words = ['scheduler', '--config', at('etcd'), `--state-dir=${at('state')}`];
  const asTask = { ORDER_KEY_FINGERPRINT: '0123abcd', MARATHON_APP_ID: '/etcd-mesos-etcd' };

  writeFileSync(at('etcd/service-name'), '/other\n');
  expect(await runCli(words, asTask)).toMatchObject({
    code: 14,
    stderr: expect.stringMatching(/belong to the service \/other, not to \/etcd.*etcd-mesos deliver/s),
  });

  rmSync(at('etcd/roles'));
  expect(await runCli(words, asTask)).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/--api-roles-file\) cannot be read.*etcd-mesos deliver/s),
  });
  expect([existsSync(at('state')), existsSync(at('archive'))]).toEqual([false, false]);
});

test('a dcos that lacks a command and exits with 0 does not count as a secret store', async () => {
  const { at, cli } = await onDcos({ store: '' });
  expect((await cli('start')).stderr).toContain('the secret store does not return etcd/');
  expect(existsSync(at('stored'))).toBe(false);
});

test('a DC/OS service that was installed otherwise is left alone', async () => {
  const { at, read, cli } = await onDcos();
  writeFileSync(at('changes'), 'package install etcd\n');
  writeFileSync(at('stored'), '{}');
  expect((await cli('start')).stderr).toContain('has another order key');
  expect([read('stored'), read('changes')]).toEqual(['{}', 'package install etcd\n']);
});

test('a new site’s master reaches the state and the proxy, and an edit of dcos.json is not dropped silently', async () => {
  const { at, read, replace, cli } = await onDcos();
  replace('etcd/options.json', '{', '{ // mine');
  replace('etcd/dcos.json', '"mem": 3072', '"mem": 4096');
  const { code, stderr } = await cli('start', '--master=zk://127.0.0.1:2/mesos', '--bootstrap=restore');
  expect(code, stderr).toBe(0);
  expect(stderr).toContain(
    `node.mem is 4096 in dcos.json, and becomes 3072. To change it, edit ${at('etcd/options.json')}`,
  );
  expect(read('etcd/options.json')).toMatch(/\/\/ mine.*1:2\/mesos.*1:2\/etcd-mesos/s);
  expect(read('etcd/proxy/proxy.json')).toContain('zk://127.0.0.1:2/mesos');
  expect(read('stored') + read('etcd/dcos.json')).not.toContain('restore');
});

test('an app of release 0.6 is known by a token, and Marathon’s refusal or absence is shown', async (context) => {
  skipWithout(context, 'curl');
  const { read, cli } = await newDirectory('--run-with=marathon', '--artifact-image=image');
  let token = 'that of another cluster';
  // It is both Marathon and the scheduler.
  const server = createServer(({ method, url, headers }, response) => {
    const challenge = String(headers[PROOF_HEADER]);
    const trust = JSON.stringify({ framework: 'etcd', ca: null, signer: null, allowsPlain: null });
    const tasks = [{ state: 'TASK_RUNNING', host: '127.0.0.1', ports: [port] }];
    if (method === 'PUT') response.writeHead(422).end('{"message":"Object is not valid"}');
    else if (url === '/v1/view') response.end(JSON.stringify(sampleView()));
    else if (url !== '/v1/trust')
      response.end(JSON.stringify({ app: { ...JSON.parse(read('etcd/marathon.json')), tasks } }));
    else if (!isChallengeOf(token, challenge)) response.writeHead(401).end();
    else response.writeHead(200, { [PROOF_HEADER]: answerProofOf(token, challenge, trust) }).end(trust);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const start = async (): Promise<string> =>
    (await cli('start', `--marathon=http://127.0.0.1:${port}`, '--master=zk://127.0.0.1:2/mesos')).stderr;
  expect(await start()).toContain('accepts none of the directory’s tokens');
  token = read('etcd/proxy/proxy.token').trim();
  expect(await start()).toContain('Object is not valid');
  await once(server.close(), 'close');
  expect(await start()).toContain('curl: (7)');
  expect(read('etcd/options.json')).not.toContain('127.0.0.1:2');
});

test('check advises start with the directory, but not with a service’s copy of it', async () => {
  const { at, cli } = await newDirectory();
  const flags = ['--master=127.0.0.1:1', `--state-dir=${at('state')}`, '--mem=1GiB'];
  expect((await cli('check', ...flags)).stdout).toContain(`etcd-mesos start --config ${at('etcd')}\n`);

  rmSync(at('etcd/admin.token'));
  expect((await cli('check', ...flags)).stdout).toContain('etcd-mesos start --config DIRECTORY\n');
});

test('check opens every file, and warns of backups on this disk', async () => {
  const { at, cli } = await newDirectory();
  rmSync(at('etcd/roles'));
  writeFileSync(at('etcd/order-key.pem'), 'nonsense');
  writeFileSync(at('password'), 'two\nlines\n');
  const flags = [
    '--master=127.0.0.1:1',
    `--state-dir=${at('state')}`,
    `--etcd-password-file=${at('password')}`,
    `--power-check-command=${at('absent')}`,
  ];
  const { stdout } = await cli('check', '--json', ...flags);
  for (const text of [
    '(--api-roles-file) cannot be read',
    'order-key.pem: ',
    'several lines',
    '--power-check-command cannot be run',
    'own disk',
  ])
    expect(stdout).toContain(text);
});

test('a server that answers everything is not Marathon, and its password is not shown', async (context) => {
  skipWithout(context, 'curl');
  const { cli } = await newDirectory('--run-with=marathon', '--artifact-image=image');
  const server = createServer((_, response) => response.end('{}')).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');

  const { port } = server.address() as AddressInfo;
  const { code, stdout, stderr } = await cli('start', `--marathon=http:/admin:hunter2@127.0.0.1:${port}`);
  expect(code).toBe(1);
  expect(stderr).toContain('is not Marathon');
  expect(`${stdout}${stderr}`).not.toMatch(/hunter2|invalid_type/);
});
