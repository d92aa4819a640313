import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, type TestContext, test } from 'vitest';
import { FOLLOWER_PREFIX } from '../../src/backup/follow/follower-names.ts';
import { createArchive } from '../../src/backup/log/archive.ts';
import { variableOf } from '../../src/protocol/options/options.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { never } from '../backup/sample-log.ts';
import { PROGRAM } from '../built-program.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { until } from '../wait.ts';

/* Gives the same mistakes to each service, in each way that it takes options. Nothing listens at their addresses. */

const START_MS_MAX = 60_000;
const NOWHERE = 'http://127.0.0.1:1';

type Source = 'flag' | 'variable' | 'key';

interface Service {
  readonly command: string;
  readonly file: string;
  readonly needed: Readonly<Record<string, string>>;
  /** An option that names a folder, and one that takes a list of addresses. */
  readonly folder: string;
  readonly list: string;
}

const SERVICES: readonly Service[] = [
  {
    command: 'scheduler',
    file: 'options.json',
    needed: { master: NOWHERE, port: '0' },
    folder: 'state-dir',
    list: 'master',
  },
  {
    command: 'proxy',
    file: 'proxy.json',
    needed: {
      master: NOWHERE,
      'listen-client-urls': 'http://127.0.0.1:0',
      'listen-metrics-urls': 'http://127.0.0.1:0',
    },
    folder: 'data-dir',
    list: 'master',
  },
  {
    command: 'backup follow',
    file: 'follower.json',
    needed: { endpoints: NOWHERE, archive: 'backups', port: '0' },
    folder: 'state-dir',
    list: 'endpoints',
  },
];

interface Setting {
  readonly source: Source;
  readonly name: string;
  readonly value: string;
}

/** Runs the service until it ends, or has logged its start and `awaited`. */
async function start(
  context: TestContext,
  service: Service,
  settings: readonly Setting[],
  { home = temporaryDirectory(context), awaited = '' } = {},
) {
  const values = { ...service.needed };
  const env: Record<string, string | undefined> = { PATH: process.env['PATH'], HOME: home };
  const argv = [PROGRAM, ...service.command.split(' '), '--config', home];
  for (const { source, name, value } of settings) {
    if (source === 'flag') argv.push(`--${name}=${value}`);
    else if (source === 'variable') env[variableOf(name)] = value;
    else values[name] = value;
  }
  writeFileSync(join(home, service.file), JSON.stringify(values));

  const child = spawn(process.execPath, argv, { cwd: home, env });
  context.onTestFinished(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
    });

  const hasStarted = (): boolean => /(scheduler|proxy|follower) starts/.test(output);
  await until(
    'the start',
    START_MS_MAX,
    () => child.exitCode !== null || (hasStarted() && output.includes(awaited)),
  );
  child.kill('SIGKILL');
  await closed;
  return { output, end: hasStarted() ? 'started' : child.exitCode, home };
}

describe.for(SERVICES)('$command', (service) => {
  describe.for<Source>(['flag', 'variable', 'key'])('as a %s', (source) => {
    test.for([
      ['false', 'name of a file or folder'],
      ['$HOME/state', 'no shell has replaced $HOME'],
    ])('refuses the path %s', async ([value = '', reason = ''], context) => {
      const { output, end, home } = await start(context, service, [{ source, name: service.folder, value }]);
      expect([end, existsSync(join(home, value))]).toEqual([2, false]);
      expect(output).toContain(reason);
    });

    test('goes on in such a folder if it has used it', async (context) => {
      const home = temporaryDirectory(context);
      mkdirSync(join(home, 'false'));
      const awaited = 'name of a file or folder';
      const settings = [{ source, name: service.folder, value: 'false' }];

      const { output, end } = await start(context, service, settings, { home, awaited });
      expect(end).toBe('started');
      expect(output).toContain(awaited);
    });

    test('names a misspelt option', async (context) => {
      const awaited = source === 'variable' ? 'ETCD_MESOS_LOGLEVEL' : 'loglevel';
      const { output, end } = await start(context, service, [{ source, name: 'loglevel', value: 'info' }], {
        awaited,
      });
      expect(end).toBe(service.command === 'proxy' && source === 'variable' ? 'started' : 2);
      expect(output).toContain(awaited);
    });

    test('takes a list that ends with a comma', async (context) => {
      const { end } = await start(context, service, [{ source, name: service.list, value: `${NOWHERE},` }]);
      expect(end).toBe('started');
    });
  });

  test('ignores the variables that Kubernetes sets for Services with names like ours', async (context) => {
    const links = Object.entries({
      'service-host': '127.0.0.1',
      'service-port': '80',
      'service-port-http': '80',
      port: 'tcp://127.0.0.1:80',
      'port-80-tcp': 'tcp://127.0.0.1:80',
      'port-80-tcp-addr': '127.0.0.1',
      'port-80-tcp-port': '80',
      'port-80-tcp-proto': 'tcp',
    });
    const settings = ['', 'archive-', 'keycloak-'].flatMap((prefix) =>
      links.map(([name, value]): Setting => ({ source: 'variable', name: prefix + name, value })),
    );

    const { output, end } = await start(context, service, settings);
    expect(end).toBe('started');
    expect(output).not.toContain('ETCD_MESOS_');
  });

  test('adds up a repeated list, and names any other repetition', async (context) => {
    const repeat = (name: string, values: readonly string[]): readonly Setting[] =>
      values.map((value) => ({ source: 'flag', name, value }));
    const settings = [
      ...repeat(service.list, [NOWHERE, 'http://127.0.0.1:2']),
      ...repeat('log-level', ['silent', 'info']),
    ];

    const { output, end } = await start(context, service, settings, { awaited: 'set twice' });
    expect(end).toBe(service.command === 'proxy' ? 'started' : 2);
    expect(output.match(/--[\w-]+ is set twice/g)).toEqual(['--log-level is set twice']);
  });
});

test('a misspelt key stops a follower although its archive exists', async (context) => {
  const home = temporaryDirectory(context);
  await createArchiveIn(join(home, 'backups'));
  const service = SERVICES.at(-1) ?? expect.unreachable();
  const settings: readonly Setting[] = [
    { source: 'variable', name: 'archive-keyfile', value: 'archive.key' },
  ];

  const { output, end } = await start(context, service, settings, { home });
  expect(end).toBe(2);
  expect(output).toContain('ETCD_MESOS_ARCHIVE_KEYFILE');
});

async function createArchiveIn(directory: string): Promise<void> {
  const store = await openDirectoryArchiveStore(directory);
  await createArchive(store, { archiveId: 'a', owner: `${FOLLOWER_PREFIX}a`, atMs: 1 }, never);
}

test('a usage error prints no password', async (context) => {
  const service = { command: 'start', file: 'options.json', needed: {}, folder: '', list: '' };
  const { output, end } = await start(context, service, [
    { source: 'flag', name: 'marathon', value: 'http://me:top#secret@127.0.0.1:1' },
  ]);
  expect(end).toBe(2);
  expect(output).not.toContain('secret');
});
