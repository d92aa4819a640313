import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, type TestContext, test, vi } from 'vitest';
import { commandWithRaise } from '../../src/cli/backup/restore-command.ts';
import { noteCircumstances } from '../../src/cli/common/advised-options.ts';
import { applyDirectory } from '../../src/cli/common/directory-defaults.ts';
import { pathOf } from '../../src/cli/common/directory-uses.ts';
import { variableOf } from '../../src/protocol/options/options.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { descendantsOf, loadProgram } from './all-commands.ts';

/* Gives the same settings to each command that opens an archive, in each way that it takes options. No action runs. */

type Values = Readonly<Record<string, string>>;

interface Settings {
  readonly flag?: Values;
  readonly variable?: Values;
  /** Of follower.json, in a directory that `--config` names. */
  readonly key?: Values;
}

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const OURS = 's3://bucket/ours';
const OTHER = 's3://bucket/other';
const ENDPOINTS = 'http://127.0.0.1:1';

/** `ARCHIVE` stands for the location, where a command must be told it. */
const LINES: Values = {
  'backup list': '',
  'backup show': 'name',
  'backup verify': '',
  'backup pin': 'name latest',
  'backup unpin': 'name',
  'backup prune': '',
  'backup copy': 'ARCHIVE /copy',
  'backup log': '',
  'backup get': '/key',
  'backup diff': '1 2',
  'backup undo': `/key --to=1 --endpoints=${ENDPOINTS}`,
  restore: '',
  'recovery list': '--archive=ARCHIVE',
  'recovery show': '--archive=ARCHIVE',
  'drill run': 'all --no-scheduler',
};

async function resolve(context: TestContext, line: string, { flag = {}, variable = {}, key }: Settings) {
  vi.unstubAllEnvs();
  for (const name of Object.keys(process.env)) if (name.startsWith('ETCD')) vi.stubEnv(name, undefined);
  for (const [name, value] of Object.entries(variable)) vi.stubEnv(variableOf(name), value);

  const { archive, ...others } = flag;
  const words = line
    .replace('ARCHIVE', archive ?? OURS)
    .trim()
    .split(' ');
  for (const [name, value] of Object.entries(line.includes('ARCHIVE') ? others : flag))
    words.push(`--${name}=${value}`);

  const home = temporaryDirectory(context);
  if (key !== undefined) {
    writeFileSync(join(home, 'follower.json'), JSON.stringify(key));
    words.push(`--config=${home}`);
  }

  const program = await loadProgram();
  const write = vi.spyOn(process.stderr, 'write').mockClear().mockReturnValue(true);
  let running = program;
  for (const command of descendantsOf(program))
    command.action(() => {
      running = command;
    });

  await program
    .hook('preAction', (_, command) => applyDirectory(command))
    .parseAsync(words, { from: 'user' });
  return { running, options: running.opts<Record<string, unknown>>(), said: write.mock.calls.join('') };
}

test('the table has every command that opens an archive', async () => {
  const commands = descendantsOf(await loadProgram()).filter(({ options }) =>
    options.some(({ long }) => long === '--key-file'),
  );
  expect(commands.map(pathOf).toSorted()).toEqual(Object.keys(LINES).toSorted());
});

describe.for(Object.entries(LINES))('%s', ([path, rest]) => {
  const line = `${path} ${rest}`;

  describe.for(['flag', 'variable', 'key'] as const)('as a %s', (source) => {
    const given = (values: Values): Settings => ({ [source]: { archive: OURS, ...values } });

    test('takes the names of the configuration', async (context) => {
      const values = {
        'archive-key-file': '/key',
        'archive-s3-endpoint': 's3.example',
        'archive-s3-path-style': 'true',
      };
      const { 'archive-s3-path-style': _, ...withoutSwitch } = values;
      const typed = source === 'flag' ? `${line.trim()} --archive-s3-path-style` : line;

      const { options, said } = await resolve(
        context,
        typed,
        given(source === 'flag' ? withoutSwitch : values),
      );
      expect(options).toMatchObject({ keyFile: '/key', s3Endpoint: 'https://s3.example', s3PathStyle: true });
      expect(said).toBe('');
    });

    test('refuses a path that the shell has not completed', async (context) => {
      const refusal = resolve(context, line, given({ 'archive-key-file': '~/key' }));
      await expect(refusal).rejects.toThrow('did not replace ~');
    });

    test('names a misspelt option', async (context) => {
      const outcome = resolve(context, line, given({ 'archive-keyfile': '/key' }));
      if (source === 'variable')
        expect((await outcome).said).toContain('Did you mean ETCD_MESOS_ARCHIVE_KEY_FILE');
      else await expect(outcome).rejects.toThrow('archive-keyfile');
    });
  });

  test.for(['flag', 'variable'] as const)('refuses the path false in a %s', async (source, context) => {
    const refusal = resolve(context, line, { [source]: { archive: OURS, 'archive-key-file': 'false' } });
    await expect(refusal).rejects.toThrow('name of a file or folder');
  });

  test('prefers a flag to a variable, in either spelling', async (context) => {
    const variable = { archive: OURS, 'archive-key-file': '/variable' };
    for (const name of ['key-file', 'archive-key-file']) {
      const { options } = await resolve(context, line, { variable, flag: { [name]: '/flag' } });
      expect(options['keyFile']).toBe('/flag');
    }
  });

  test.for<[string, Values]>([
    ['location', { archive: OTHER }],
    ['server', { archive: OURS, 's3-endpoint': 'other.example' }],
  ])('gives another %s nothing that is in a variable', async ([, flag], context) => {
    const variable = {
      archive: OURS,
      'archive-key-file': '/key',
      'archive-s3-endpoint': 's3.example',
      'archive-s3-credentials-file': '/credentials',
    };

    const { options, said } = await resolve(context, line, { variable, flag });
    expect(JSON.stringify(options)).not.toMatch(/"\/key"|\/credentials|s3\.example/);
    expect(said).toContain('ETCD_MESOS_ARCHIVE_KEY_FILE is not used');
  });

  test('gives another server than the directory’s no credentials that are in a variable', async (context) => {
    const settings = {
      key: { archive: OURS, 'archive-s3-endpoint': 's3.example' },
      variable: { 'archive-s3-credentials-file': '/credentials' },
    };

    expect((await resolve(context, line, settings)).options['s3CredentialsFile']).toBe('/credentials');

    const { options, said } = await resolve(context, line, {
      ...settings,
      flag: { 's3-endpoint': 'other.example' },
    });
    expect(JSON.stringify(options)).not.toContain('/credentials');
    expect(said).toContain('ETCD_MESOS_ARCHIVE_S3_CREDENTIALS_FILE is not used');
  });

  test('is not led to another server in silence, and never with the directory’s credentials', async (context) => {
    const key = { archive: OURS, 'archive-s3-credentials-file': '/credentials' };
    const settings = { key, variable: { 'archive-s3-endpoint': 'other.example' } };

    const { options, said } = await resolve(context, line, settings).catch((error: unknown) => ({
      options: {},
      said: String(error),
    }));
    expect(said).toContain('https://other.example from ETCD_MESOS_ARCHIVE_S3_ENDPOINT');
    expect(JSON.stringify(options)).not.toContain('/credentials');
  });
});

test('a mistaken folder that exists is still opened', async (context) => {
  const archive = join(temporaryDirectory(context), `$\{CLUSTER}`);
  mkdirSync(archive);
  expect((await resolve(context, 'backup list', { flag: { archive } })).options).toMatchObject({ archive });
});

test('the second location keeps its own key beside a variable for the first', async (context) => {
  const key = { archive: OURS, 'archive-copy': OTHER, 'archive-copy-key-file': '/copy' };
  const settings = { key, variable: { 'archive-key-file': '/first' }, flag: { archive: OTHER } };
  expect((await resolve(context, 'backup list', settings)).options['keyFile']).toBe('/copy');
});

test('the target of a copy gets the variables of the second location, and no credentials of the first', async (context) => {
  const variable = {
    archive: OURS,
    'archive-s3-credentials-file': '/credentials',
    'archive-copy-key-file': '/new',
  };
  const { options } = await resolve(context, `backup copy ${OURS} ${OTHER}`, { variable });
  expect([options['toKeyFile'], options['toS3CredentialsFile']]).toEqual(['/new', undefined]);
});

test('a copy gets a variable’s key in place of the directory’s only if a variable names the target', async (context) => {
  const line = `backup copy ${OURS} ${OTHER}`;
  const key = { archive: OURS, 'archive-key-file': '/key' };
  const variable = { 'archive-copy-key-file': '/stray' };
  await expect(resolve(context, line, { key, variable })).rejects.toThrow('ETCD_MESOS_ARCHIVE_COPY_KEY_FILE');

  const { options } = await resolve(context, line, { key, variable: { ...variable, 'archive-copy': OTHER } });
  expect(options['toKeyFile']).toBe('/stray');
});

test.for(['archive', 'scheduler'])(
  'an empty variable for the %s does not mean the default',
  async (name, context) => {
    const refusal = resolve(context, 'backup undo /key --to=1', { variable: { [name]: '' } });
    await expect(refusal).rejects.toThrow(`${variableOf(name)} must not be empty`);
  },
);

test('a restore for other hosts spells out the key that a variable names', async (context) => {
  const variable = { archive: OURS, 'archive-key-file': '/key' };
  const { running } = await resolve(context, 'restore', { variable });

  const printed = commandWithRaise(running, { kind: 'head' }, { epoch: 1, revision: 5n }, 9n);
  expect(printed).toContain(`--archive ${OURS} --key-file /key`);
});

// Other files share this module.
afterEach(() => noteCircumstances({ isFollower: false, scheduler: undefined, tokenFile: undefined }));

describe('backup undo', () => {
  const line = 'backup undo /key --to=1';
  const variable = { archive: OURS, endpoints: ENDPOINTS, cert: '/cert', 'etcd-password-file': '/password' };

  test('adds up repeated endpoints', async (context) => {
    const repeated = `${line} --endpoints=a:1 --endpoints=b:1,c:1`;
    const { options } = await resolve(context, repeated, { flag: { archive: OURS } });
    expect(options['endpoints']).toEqual(['a:1', 'b:1', 'c:1']);
  });

  test('takes the credentials in variables for their own endpoints', async (context) => {
    const { options } = await resolve(context, line, { variable, flag: { endpoints: ENDPOINTS } });
    expect(options).toMatchObject({ cert: '/cert', etcdPasswordFile: '/password' });
  });

  test.for<Values>([{}, { endpoints: 'other:1' }])('takes no variable for %o', async (flag, context) => {
    const { options } = await resolve(context, line, { variable, flag });
    expect(JSON.stringify(options)).not.toMatch(/\/cert|\/password|127\.0\.0\.1:1"/);
  });
});
