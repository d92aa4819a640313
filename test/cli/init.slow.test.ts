import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, type TestContext, test } from 'vitest';
import { quote } from '../../src/base/shell-quote.ts';
import { PROGRAM } from '../built-program.ts';
import { skipWithout } from '../needs.ts';
import { makePki } from '../tls/company-pki.ts';
import { runCli } from './run-cli.ts';

function newPaths(): { readonly directory: string; readonly archive: string } {
  const parent = mkdtempSync(join(tmpdir(), 'etcd-mesos-unit-'));
  onTestFinished(() => rmSync(parent, { recursive: true, force: true }));
  return { directory: join(parent, 'my $etcd'), archive: join(parent, 'archive') };
}

async function initInTerminal(context: TestContext, answers: string[]): Promise<string> {
  skipWithout(context, 'script');
  const command = [process.execPath, PROGRAM, 'init', '--no-check'].map(quote).join(' ');
  const terminal = spawn('script', ['-qec', command, '/dev/null'], {
    env: { TERM: 'dumb' },
    signal: context.signal,
  });
  let printed = '';
  terminal.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed += text;
    if (text.endsWith(': ')) terminal.stdin.write(`${answers.shift()}\n`);
  });
  expect(await once(terminal, 'close'), printed).toEqual([0, null]);
  return printed;
}

const proxyValuesIn = (directory: string): Record<string, string> =>
  JSON.parse(readFileSync(join(directory, 'proxy/proxy.json'), 'utf8')) as Record<string, string>;

test('init asks in a terminal until an answer is valid, and other commands take the directory', async (context) => {
  const { directory, archive } = newPaths();
  const answers = [
    directory,
    'launchd',
    '',
    'kubernetes',
    '4GiB',
    '127.0.0.1:1',
    archive,
    '',
    '1y',
    'monthly=12',
    '',
  ];
  const printed = await initInTerminal(context, answers);
  expect(printed).toContain('Allowed choices are systemd');
  expect(printed).toContain(`etcd-mesos start --config '${directory}'`);
  const options: unknown = JSON.parse(readFileSync(join(directory, 'options.json'), 'utf8'));
  expect(options).toMatchObject({ mem: '5GiB', 'archive-keep-thinned': 'monthly=12', archive });
  // It would replace the period of an archive that exists.
  expect(options).not.toHaveProperty('archive-keep');

  const listed = await runCli(['backup', 'list'], { ETCD_MESOS_CONFIG: directory });
  expect(listed.stderr).toContain(archive);
});

test('init writes nothing if the check fails', async () => {
  const { directory, archive } = newPaths();
  const { code, stdout, stderr } = await runCli([
    'init',
    ...[
      '--config',
      directory,
      '--master=127.0.0.1:1',
      '--archive',
      archive,
      '--state-dir',
      `${archive}-state`,
    ],
  ]);
  expect(stdout).toMatch(/^master +failed/m);
  expect([code, stderr]).toEqual([1, expect.stringContaining('nothing was written')]);
  expect([directory, archive].filter((name) => existsSync(name))).toEqual([]);
});

test('init gives the proxies what they need to reach the old cluster of a move', async (context) => {
  skipWithout(context, 'openssl');
  const { directory, archive } = newPaths();
  const { certificate } = makePki(dirname(archive), 'old');
  const files = { ca: certificate, certificate, key: certificate.replace(/crt$/, 'key') };
  const { code, stderr } = await runCli([
    ...['init', '--no-check', '--config', directory, '--master=127.0.0.1:1', '--archive', archive],
    '--move-from=https://127.0.0.1:1',
    ...Object.entries(files).map(([name, file]) => `--move-from-${name}-file=${file}`),
  ]);
  expect(code, stderr).toBe(0);
  for (const options of [join(directory, 'options.json'), join(directory, 'proxy/proxy.json')]) {
    const values = JSON.parse(readFileSync(options, 'utf8')) as Record<string, string>;
    expect(values['move-from']).toBe('https://127.0.0.1:1');
    for (const [name, file] of Object.entries(files)) {
      const copy = join(dirname(options), values[`move-from-${name}-file`] ?? '');
      expect(readFileSync(copy, 'utf8').trim()).toBe(readFileSync(file, 'utf8').trim());
      expect(statSync(copy).mode & 0o077).toBe(0);
    }
  }
});

const SOCKET = 'unix:///var/lib/etcd-proxy-etcd/etcd.sock';

test.for([
  { flags: [], urls: SOCKET, says: `Only root can reach etcd at ${SOCKET}` },
  {
    flags: ['--socket-group', 'app'],
    urls: SOCKET,
    group: 'app',
    says: 'Root and the group app can reach etcd',
  },
  { flags: ['--loopback'], urls: `${SOCKET},http://127.0.0.1:2379`, says: 'Every user and task' },
  {
    flags: ['--loopback', '12379'],
    urls: `${SOCKET},http://127.0.0.1:12379`,
    says: 'at http://127.0.0.1:12379',
  },
])('init $flags says who can reach etcd', async ({ flags, urls, group, says }) => {
  const { directory, archive } = newPaths();
  const { stdout, stderr } = await runCli([
    'init',
    '--no-check',
    '--config',
    directory,
    '--master=127.0.0.1:1',
    ...flags,
    '--archive',
    archive,
  ]);
  expect(stdout, stderr).toContain(says);
  const values = proxyValuesIn(directory);
  expect([values['listen-client-urls'], values['socket-group']]).toEqual([urls, group]);
  const unit = readFileSync(join(directory, 'proxy/etcd-proxy-etcd.service'), 'utf8');
  expect(/^SupplementaryGroups=(.*)/m.exec(unit)?.[1]).toBe(group);
});

test.for([
  ['app', { 'socket-group': 'app' }],
  ['loopback', { 'listen-client-urls': `${SOCKET},http://127.0.0.1:2379` }],
] as const)(
  'init asks who connects if that is not Kubernetes, and takes %s',
  async ([answer, values], context) => {
    const { directory, archive } = newPaths();
    const earlier = [directory, '', '', '', '127.0.0.1:1', archive, '', '', ''];
    expect(await initInTerminal(context, [...earlier, 'two words', answer])).toContain(
      'the number of a group',
    );
    expect(proxyValuesIn(directory)).toMatchObject(values);
  },
);

test.for([
  [['--loopback=80'], '1024'],
  [['--loopback=25400', '--port=25400'], 'the scheduler’s own --port'],
] as const)('init refuses %j, at which no proxy could listen', async ([flags, says]) => {
  const { directory, archive } = newPaths();
  const place = [`--config=${directory}`, '--master=127.0.0.1:1', `--archive=${archive}`];
  expect(await runCli(['init', '--no-check', ...place, ...flags])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(says),
  });
});

test.for([
  ['archive-key-file', 'ETCD_MESOS_ARCHIVE_KEY_FILE', 'archive.key'],
  ['order-key-file', 'ETCD_MESOS_ORDER_KEY_FILE', 'order-key.pem'],
  ['api-roles-file', 'ETCD_MESOS_API_ROLES_FILE', 'roles'],
] as const)('init copies another cluster’s %s only if it is typed', async ([option, variable, file]) => {
  const [production, staging] = [newPaths(), newPaths()];
  const initOf = ({ directory, archive }: typeof staging): readonly string[] => [
    ...['init', '--no-check', '--master=127.0.0.1:1'],
    ...[`--config=${directory}`, `--archive=${archive}`],
  ];
  expect(await runCli(initOf(production))).toMatchObject({ code: 0 });
  const secret = join(dirname(production.directory), file);
  copyFileSync(join(production.directory, file), secret);
  const variables = { [variable]: secret };

  expect(await runCli(initOf(staging), variables)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(`--${option} from ${variable}`),
  });
  expect(existsSync(staging.directory)).toBe(false);

  expect(await runCli([...initOf(staging), `--${option}=${secret}`], variables)).toMatchObject({ code: 0 });
  expect(readFileSync(join(staging.directory, file), 'utf8')).toContain(readFileSync(secret, 'utf8'));
});

test('init takes a token from a variable in the way that its refusal says', async () => {
  const { directory, archive } = newPaths();
  const init = [
    'init',
    '--no-check',
    '--master=127.0.0.1:1',
    `--config=${directory}`,
    `--archive=${archive}`,
  ];
  const token = 'c3'.repeat(32);

  const { code, stderr } = await runCli(init, { ETCD_MESOS_API_TOKEN: token });
  expect([code, stderr]).toEqual([2, expect.stringMatching(/ETCD_MESOS_API_TOKEN.*--api-token-file/s)]);
  expect(stderr).not.toContain(token);

  const file = join(dirname(directory), 'token');
  writeFileSync(file, token);
  expect(await runCli([...init, `--api-token-file=${file}`])).toMatchObject({ code: 0 });
});

test('check names an option that is ignored', async () => {
  const { directory, archive } = newPaths();
  await runCli([
    'init',
    '--no-check',
    `--config=${directory}`,
    '--master=127.0.0.1:1',
    `--archive=${archive}`,
  ]);

  const { stderr } = await runCli(['check', `--config=${directory}`, '--archive-format=2']);
  expect(stderr).toContain('--archive-format has no effect');
});
