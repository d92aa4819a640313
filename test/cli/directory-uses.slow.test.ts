import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { COMMANDS, DCOS_COMMANDS } from '../../src/cli/commands.ts';
import { noteCircumstances } from '../../src/cli/common/advised-options.ts';
import { acceptDirectory, applyDirectory } from '../../src/cli/common/directory-defaults.ts';
import { DIRECTORY_USES, pathOf } from '../../src/cli/common/directory-uses.ts';
import { readSetup } from '../../src/install/setup/setup.ts';
import { runCli } from './run-cli.ts';

const root = mkdtempSync(join(tmpdir(), 'directory-uses-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));
beforeEach(() => {
  for (const name of Object.keys(process.env))
    if (name.startsWith('ETCD_MESOS_') || name === 'INVOCATION_ID') vi.stubEnv(name, undefined);
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

function directoryWith(options: object, proxy: object = {}): string {
  const made = mkdtempSync(join(root, 'etcd-'));
  mkdirSync(join(made, 'proxy'));
  writeFileSync(join(made, 'options.json'), JSON.stringify({ master: '127.0.0.1:1', port: 2, ...options }));
  writeFileSync(join(made, 'proxy/proxy.json'), JSON.stringify(proxy));
  return made;
}

const archive = join(root, 'archive');
const directory = directoryWith(
  {
    archive,
    'archive-key-file': 'archive.key',
    'archive-copy': 's3://bucket/etcd',
    'archive-copy-key-file': 'copy.key',
    'archive-copy-s3-endpoint': 'http://127.0.0.1:3',
    'archive-copy-s3-credentials-file': 'credentials',
    'etcd-password-file': 'password',
    uninstall: true,
    'destroy-data': true,
  },
  {
    'framework-name': 'ours',
    'proxy-token-file': 'proxy.token',
    zone: null,
    'data-dir': null,
    'secret-file': '',
  },
);
const CONNECTION = { scheduler: 'http://127.0.0.1:2', tokenFile: join(directory, 'admin.token') };
const KEY = { keyFile: join(directory, 'archive.key') };
const ARCHIVE = { archive, ...KEY };
const COPY = {
  keyFile: join(directory, 'copy.key'),
  s3Endpoint: 'http://127.0.0.1:3',
  s3CredentialsFile: join(directory, 'credentials'),
};
const TO_COPY = { toS3Endpoint: COPY.s3Endpoint, toS3CredentialsFile: COPY.s3CredentialsFile };
const BOTH = { ...CONNECTION, ...ARCHIVE, etcdPasswordFile: join(directory, 'password') };
const PROXY = { frameworkName: 'ours', proxyTokenFile: join(directory, 'proxy/proxy.token') };

const below = (command: Command): readonly Command[] =>
  command.commands.flatMap((inner) => [inner, ...below(inner)]);

async function programOf(): Promise<Command> {
  const program = new Command('etcd-mesos').exitOverride().configureOutput({ writeErr: () => undefined });
  for (const { name, load } of new Set([...COMMANDS, ...DCOS_COMMANDS])) {
    const command = program.command(name);
    (await load()).register(command);
    acceptDirectory(command);
  }
  return program;
}

/** Parses a command line and applies the directory, but runs no command. */
async function parsed(line: string, config: string | null = directory) {
  const program = await programOf();
  const write = vi.spyOn(process.stderr, 'write').mockClear().mockReturnValue(true);
  let running = program;
  for (const command of below(program)) {
    for (const argument of command.registeredArguments) argument.argOptional();
    command.action(() => {
      running = command;
    });
  }
  await program.parseAsync([...line.split(' '), ...(config === null ? [] : [`--config=${config}`])], {
    from: 'user',
  });
  await applyDirectory(running);
  const taken = Object.entries(running.optsWithGlobals()).filter(([name]) =>
    [running, running.parent].some((command) => command?.getOptionValueSource(name) === 'config'),
  );
  return { running, taken: Object.fromEntries(taken), said: write.mock.calls.join('') };
}

const each = (lines: readonly string[], taken: object) => lines.map((line) => [line, taken] as const);
const TAKEN = new Map([
  ...each(
    ['list', 'show', 'verify', 'pin', 'unpin', 'prune', 'log', 'get', 'diff'].map((name) => `backup ${name}`),
    ARCHIVE,
  ),
  ...each(['restore', 'drill run --no-scheduler'], ARCHIVE),
  ...each(['restore --into-cluster'], CONNECTION),
  ...each(['backup undo --to=1', 'drill run'], BOTH),
  ...each(
    [`recovery list --archive=${archive}`, `backup copy ${archive} s3://other/etcd --to-s3-endpoint=a`],
    KEY,
  ),
  ...each([`backup copy ${archive} s3://other/etcd`], { ...KEY, toS3Endpoint: COPY.s3Endpoint }),
  ...each([`backup copy ${archive} s3://bucket/etcd`], { ...KEY, ...TO_COPY, toKeyFile: COPY.keyFile }),
  ...each([`backup copy ${archive} s3://bucket/etcd --decrypt`], { ...KEY, ...TO_COPY }),
  ...each(['proxy', 'proxy status'], PROXY),
  ...each(
    ['drill list', 'recovery get', 'describe', 'init', 'start', 'deliver', 'remove-keys', 'backup follow'],
    {},
  ),
]);
const AS_SCHEDULER = ['scheduler', 'check', 'permissions', 'status --direct', 'diagnostics --direct'];
const paths = below(await programOf())
  .filter(({ commands }) => commands.length === 0)
  .map(pathOf);
const WITHOUT = paths.filter((path) => /^(local|run-member|control-plane|version|completion)/.test(path));
const special = [...TAKEN.keys(), ...AS_SCHEDULER, ...WITHOUT, 'backup undo', 'backup copy'];

// Other files share this module.
afterEach(() => noteCircumstances({ isFollower: false, scheduler: undefined, tokenFile: undefined }));

describe('with --config', () => {
  test('every command has a row, and every row a command', async () => {
    const program = await programOf();
    const rows = Object.keys(DIRECTORY_USES);
    expect(rows).toEqual(expect.arrayContaining(program.commands.map(pathOf)));
    expect(below(program).map(pathOf)).toEqual(expect.arrayContaining(rows));
  });

  test.for([
    ...TAKEN,
    ...each(
      paths.filter((path) => !special.includes(path)),
      CONNECTION,
    ),
  ])('%s takes its part, and no confirmation', async ([line, expected]) => {
    const { taken, said } = await parsed(line);
    expect([taken, said]).toEqual([expected, '']);
  });

  test.for(AS_SCHEDULER)('%s gets the directory among the scheduler’s options', async (line) => {
    const { running, taken, said } = await parsed(line);
    expect([running.args, taken, said]).toEqual([[`--config=${directory}`], {}, '']);
  });

  test.for(WITHOUT)('%s has no such option', async (line) => {
    const command = below(await programOf()).find((one) => pathOf(one) === line);
    expect(command?.options.map(({ long }) => long)).not.toContain('--config');
  });

  test('only the cluster’s own locations get its keys, however they are spelled', async () => {
    mkdirSync(archive);
    symlinkSync(archive, `${archive}-link`);
    const takenFor = async (words: string) => (await parsed(`backup list --archive=${words}`)).taken;
    for (const name of [`${archive}/`, `${archive}-link`]) expect(await takenFor(name)).toEqual(KEY);
    for (const name of ['s3://bucket/etcd', 's3://bucket/etcd/']) expect(await takenFor(name)).toEqual(COPY);
    for (const words of [root, 's3://bucket/etcd2', 's3://bucket/etcd --s3-endpoint=http://127.0.0.1:4'])
      expect(await takenFor(words)).toEqual({});
  });

  test('a quota that the disk cannot hold yet keeps nobody from the cluster or its backups', async () => {
    const unfinished = directoryWith({ archive, disk: 700, 'quota-backend-bytes': '8GiB' });

    expect((await parsed('recover', unfinished)).taken).toMatchObject({ scheduler: CONNECTION.scheduler });
    expect((await parsed('backup list', unfinished)).taken).toMatchObject({ archive });
    await expect(readSetup(unfinished)).rejects.toThrow('--disk');
  });

  test('a directory without an archive serves the commands that need none', async () => {
    const bare = directoryWith({});
    expect((await parsed('status', bare)).taken).toMatchObject({ scheduler: CONNECTION.scheduler });
    expect((await parsed('drill run --empty', bare)).taken).toMatchObject({
      scheduler: CONNECTION.scheduler,
    });
    await expect(parsed('backup list', bare)).rejects.toThrow('name no archive');
  });

  test('the proxy reads nothing but proxy.json, and refuses a value that is no text', async () => {
    const broken = directoryWith({ nonsense: 1 }, { zone: 'a' });
    expect((await parsed('proxy', broken)).taken).toEqual({ zone: 'a' });
    await expect(parsed('proxy', directoryWith({}, { zone: {} }))).rejects.toThrow(/zone in .* must be text/);
  });

  test('a mistyped directory is named', async () => {
    await expect(parsed('backup list', `${directory}x`)).rejects.toThrow('is not a directory');
  });
});

describe('the environment', () => {
  writeFileSync(CONNECTION.tokenFile, 'admin-token\n');
  const REFUSAL = /^error: --config .* may be another cluster than this, so nothing was changed/;

  test.for([
    ['status', 'SCHEDULER', 'http://127.0.0.1:5'],
    ['member list', 'TOKEN_FILE', '/other/token'],
    ['backup list', 'ARCHIVE', '/other/archive'],
    ['proxy status', 'FRAMEWORK_NAME', 'theirs'],
    ...AS_SCHEDULER.slice(1).map((line) => [line, 'FRAMEWORK_NAME', 'theirs'] as const),
  ] as const)('is named when %s prefers its %s to a typed --config', async ([line, name, value]) => {
    vi.stubEnv(`ETCD_MESOS_${name}`, value);
    expect((await parsed(line)).said).toMatch(
      new RegExp(`^Note: using --\\S+ ${value} from .* overrides --config .*\n$`),
    );
    vi.stubEnv('ETCD_MESOS_CONFIG', directory);
    expect((await parsed(line, null)).said).toBe('');
  });

  test.for([
    ['uninstall', 'SCHEDULER', 'http://127.0.0.1:5'],
    ['restore --into-cluster', 'SCHEDULER', 'http://127.0.0.1:5'],
    ['tls issue', 'SCHEDULER', 'http://127.0.0.1:5'],
    ['scale', 'TOKEN_FILE', '/other/token'],
    ['recover', 'API_TOKEN', 'other-token'],
    ['backup prune', 'ARCHIVE', '/other/archive'],
    ['backup undo --to=1', 'ARCHIVE', '/other/archive'],
    ['restore', 'ARCHIVE', '/other/archive'],
    ['proxy', 'FRAMEWORK_NAME', 'theirs'],
    ['scheduler', 'FRAMEWORK_NAME', 'theirs'],
    ['scheduler', 'MASTER', '127.0.0.1:9'],
    ['scheduler', 'ARCHIVE_COPY_S3_ENDPOINT', 'http://127.0.0.1:9'],
    ['scheduler', 'ARCHIVE_KEY_FILE', '/other/key'],
  ] as const)('stops %s if its %s contradicts a typed --config', async ([line, name, value]) => {
    vi.stubEnv(`ETCD_MESOS_${name}`, value);
    await expect(parsed(line)).rejects.toThrow(REFUSAL);
  });

  test('stops a follower that it would send to another etcd or archive', async () => {
    const config = mkdtempSync(join(root, 'follower-'));
    writeFileSync(
      join(config, 'follower.json'),
      JSON.stringify({ endpoints: 'http://127.0.0.1:4', archive }),
    );

    for (const variable of [{ ETCD_MESOS_ENDPOINTS: 'http://127.0.0.1:6' }, { ETCD_MESOS_ARCHIVE: root }]) {
      const { code, stderr } = await runCli(['backup', 'follow', '--config', config], variable);
      expect([code, stderr]).toEqual([2, expect.stringMatching(REFUSAL)]);
    }
  });

  test.for([
    ['ETCD_MESOS_ARCHIVE_S3_ENDPOINT', 'http://127.0.0.1:6'],
    ['ETCD_MESOS_ARCHIVE_KEY_FILE', 'none'],
  ] as const)('stops a follower whose backups %s would send elsewhere, or expose', async ([name, value]) => {
    const config = mkdtempSync(join(root, 'follower-'));
    const options = {
      endpoints: 'http://127.0.0.1:4',
      archive: 's3://bucket/etcd',
      'archive-s3-endpoint': 'http://127.0.0.1:5',
      'archive-key-file': 'archive.key',
    };
    writeFileSync(join(config, 'follower.json'), JSON.stringify(options));

    const { code, stderr } = await runCli(['backup', 'follow', '--config', config], { [name]: value });
    expect([code, stderr]).toEqual([2, expect.stringMatching(REFUSAL)]);
    expect(stderr).toContain(`${value} from the environment`);
  });

  test('stops a proxy with another source than its file’s, but supplies one that the file lacks', async () => {
    vi.stubEnv('ETCD_MESOS_SCHEDULER', 'http://127.0.0.1:5');
    await expect(parsed('proxy', directoryWith({}, { master: '127.0.0.1:1' }))).rejects.toThrow(REFUSAL);
    expect((await parsed('proxy')).said).toBe('');
  });

  test('of a systemd unit overrides the directory of its service, and of no other command', async () => {
    vi.stubEnv('INVOCATION_ID', 'id');
    vi.stubEnv('SYSTEMD_EXEC_PID', String(process.pid));
    vi.stubEnv('ETCD_MESOS_FRAMEWORK_NAME', 'theirs');
    vi.stubEnv('ETCD_MESOS_SCHEDULER', 'http://127.0.0.1:5');

    for (const line of ['scheduler', 'proxy'])
      expect((await parsed(line)).said).toContain('overrides --config');
    await expect(parsed('uninstall')).rejects.toThrow(REFUSAL);
  });

  test('stops a service that is typed into a shell which systemd has started', async () => {
    const shell = { INVOCATION_ID: 'id', ETCD_MESOS_FRAMEWORK_NAME: 'theirs' };

    for (const variables of [shell, { ...shell, SYSTEMD_EXEC_PID: String(process.pid) }]) {
      const { code, stderr } = await runCli(['scheduler', '--config', directoryWith({})], variables);
      expect([code, stderr]).toEqual([2, expect.stringMatching(REFUSAL)]);
    }
  });

  test('stops nothing if it names the directory’s own token or location, or if the option is typed', async () => {
    const copy = join(root, 'copied.token');
    writeFileSync(copy, 'admin-token');
    vi.stubEnv('ETCD_MESOS_TOKEN_FILE', copy);
    vi.stubEnv('ETCD_MESOS_ARCHIVE', 's3://bucket/etcd/');
    vi.stubEnv('ETCD_MESOS_SCHEDULER', 'http://127.0.0.1:5');

    for (const line of ['uninstall --scheduler=http://127.0.0.1:5', 'backup prune'])
      expect((await parsed(line)).said).toBe('');
  });

  test('is not named if it agrees, or if the command ignores it', async () => {
    vi.stubEnv('ETCD_MESOS_SCHEDULER', CONNECTION.scheduler);
    vi.stubEnv('ETCD_MESOS_ARCHIVE', '/other/archive');
    for (const line of ['status', 'recovery list', 'restore --into-cluster'])
      expect((await parsed(line)).said).toBe('');
    expect(await parsed('drill run')).toMatchObject({ said: '', taken: ARCHIVE });
  });

  test('has a token that is named, but not shown', async () => {
    vi.stubEnv('ETCD_MESOS_API_TOKEN', 'secret');
    const { said, taken } = await parsed('status');
    expect(said).toBe(
      `Note: using the token in ETCD_MESOS_API_TOKEN, which overrides --config ${directory}\n`,
    );
    expect(taken).not.toHaveProperty('tokenFile');
  });

  test('does not lead root’s password to another scheduler’s cluster', async () => {
    vi.stubEnv('ETCD_MESOS_SCHEDULER', 'http://127.0.0.1:5');
    vi.stubEnv('ETCD_MESOS_CONFIG', directory);
    expect((await parsed('backup undo --to=1', null)).taken).not.toHaveProperty('etcdPasswordFile');
  });

  test.for(['backup copy /a /b', 'proxy status'])(
    'stops %s by a directory that is unreadable',
    async (line) => {
      vi.stubEnv('ETCD_MESOS_CONFIG', root);
      await expect(parsed(line, null)).rejects.toThrow('cannot be read');
    },
  );
});

describe('with a follower’s directory', () => {
  const config = mkdtempSync(join(root, 'follower-'));
  const options = {
    endpoints: 'https://127.0.0.1:4',
    cacert: '/ca',
    cert: '/cert',
    archive,
    port: 5,
    'api-token-file': '/token',
  };
  writeFileSync(join(config, 'follower.json'), JSON.stringify(options));

  test.for<[string, object]>([
    ['backup now', { scheduler: 'http://127.0.0.1:5', tokenFile: '/token' }],
    ['backup now --scheduler=http://127.0.0.1:6', {}],
    ['drill run', { archive, scheduler: false }],
    ['backup undo --to=1 --endpoints=https://127.0.0.1:4', { archive, cacert: '/ca', cert: '/cert' }],
    ['backup undo --to=1 --endpoints=https://127.0.0.1:4 --cert=/other', { archive, cacert: '/ca' }],
    ['backup undo --to=1 --endpoints=https://127.0.0.1:6', { archive }],
  ])('%s gets only the credentials that are meant for its server', async ([line, expected]) => {
    expect((await parsed(line, config)).taken).toEqual(expected);
  });

  test.for(['backup undo --to=1', 'drill run --live', 'restore --into-cluster'])(
    '%s needs a scheduler',
    async (line) => {
      await expect(parsed(line, config)).rejects.toThrow('needs a scheduler');
    },
  );
});
