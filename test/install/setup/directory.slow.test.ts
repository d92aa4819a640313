import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { OFFERED_OPTIONS } from '../../../scripts/package/package-keys.ts';
import { readRows } from '../../../src/cli/common/read-rows.ts';
import { proxyOptions } from '../../../src/cli/proxy/proxy-flags.ts';
import type { Facts } from '../../../src/install/setup/choices.ts';
import { archiveDefaults, readProxyFile } from '../../../src/install/setup/command-defaults.ts';
import { packageKeysFor } from '../../../src/install/setup/dcos.ts';
import { marathonAppOf } from '../../../src/install/setup/marathon.ts';
import { assertUnused, createDirectory } from '../../../src/install/setup/new-directory.ts';
import { assertComplete, gapsOf, readSetup, type Setup } from '../../../src/install/setup/setup.ts';
import { unitWord, userOf } from '../../../src/install/setup/systemd.ts';
import { givenOptions, resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { OPTION_KEYS } from '../../../src/protocol/options/options.ts';
import { skipWithout } from '../../needs.ts';
import { renderApp, schedulerOptions } from '../../package/cosmos.ts';

const ODD = `it's 100% "$HOME" \\`;
const NEEDED = ['--master=zk://127.0.0.1:1/mesos', '--archive=/mnt/archive'];

let parent = '';
let directory = '';
beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'etcd-mesos-unit-'));
  directory = join(parent, ODD);
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(parent, { recursive: true, force: true });
});

function init(
  argv: readonly string[] = NEEDED,
  facts: Partial<Facts> = {},
  check = async (): Promise<void> => {},
): Promise<Setup> {
  const given = givenOptions({ argv, environment: {}, file: null });
  return createDirectory(
    directory,
    { runWith: 'systemd', client: 'other', dataSize: 2 * 1024 ** 3, ...facts, given },
    check,
  );
}
const textOf = (name: string): string => readFileSync(join(directory, name), 'utf8');
function outside(name: string, text: string): string {
  writeFileSync(join(parent, name), text);
  return join(parent, name);
}

describe('a new directory', () => {
  test('keeps the choice of an archive without a key, unless the DC/OS package would take it for a file', async () => {
    const argv = [...NEEDED, '--archive-key-file=none'];
    await expect(init(argv, { runWith: 'dcos' })).rejects.toThrow('has no --archive-key-file=none');
    expect((await init(argv)).options).toMatchObject({ archiveKeyFile: null, declined: ['archiveKeyFile'] });
  });

  test('gives none to the DC/OS package in the key that mounts nothing', async () => {
    await init([...NEEDED, '--archive-copy=none'], { runWith: 'dcos' });
    expect(JSON.parse(textOf('dcos.json')).archive).toMatchObject({ copy_s3_url: 'none' });
  });

  test('is private, and its proxy’s folder has no secret but the proxy’s token', async () => {
    await init();
    for (const file of ['.', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })])
      expect(statSync(join(directory, file)).mode & 0o077, file).toBe(0);
    expect(readdirSync(join(directory, 'proxy'))).toEqual([
      'etcd-proxy-etcd.service',
      'proxy.json',
      'proxy.token',
    ]);
    expect(textOf('roles')).toBe(
      `${textOf('admin.token').trim()} admin destroy\n${textOf('proxy/proxy.token').trim()} client proxy\n`,
    );
  });

  test.for([
    { gib: 2, sizes: { cpus: 1, memMb: 3072, diskMb: 6656 } },
    { gib: 8, sizes: { cpus: 2, memMb: 10_240, diskMb: 25_088 } },
  ])('has the manual’s sizes for $gib GiB', async ({ gib, sizes }) => {
    const { options } = await init(NEEDED, { dataSize: gib * 1024 ** 3, client: 'kubernetes' });
    expect(options).toMatchObject({
      ...sizes,
      tls: 'required',
      autoCompactionRetentionMs: 0,
      etcdFlags: '--watch-progress-notify-interval=5s',
      defragmentThreshold: 50,
    });
  });

  test('keeps what the user has chosen, with copies of the files', async () => {
    const key = outside('my.key', 'ab'.repeat(32));
    const { options } = await init([
      ...NEEDED,
      '--mem=4GiB',
      `--archive-key-file=${key}`,
      '--archive-copy=copy',
    ]);
    expect(options).toMatchObject({ memMb: 4096, archiveCopy: join(process.cwd(), 'copy') });
    expect(textOf('archive.key')).toBe('ab'.repeat(32));
  });

  test('has a copy of a snapshot that the scheduler’s user could not read, and of no other', async () => {
    const snapshot = outside('etcd.db', 'data');
    const withSnapshot = async (folderMode: number, fileMode: number): Promise<string | null> => {
      rmSync(directory, { recursive: true, force: true });
      chmodSync(parent, folderMode);
      chmodSync(snapshot, fileMode);
      return (await init([...NEEDED, `--initial-snapshot=${snapshot}`])).options.initialSnapshot;
    };

    expect(await withSnapshot(0o755, 0o644)).toBe(snapshot);
    expect(await withSnapshot(0o700, 0o644)).toBe(join(directory, 'initial-snapshot'));
    expect(await withSnapshot(0o755, 0o600)).toBe(join(directory, 'initial-snapshot'));
    expect(textOf('initial-snapshot')).toBe('data');
  });

  test('is not written if the check fails, or an option is missing or must not last', async () => {
    await expect(init(NEEDED, {}, () => Promise.reject(new Error('too few agents')))).rejects.toThrow(
      'too few',
    );
    await expect(init(['--master=m:5050', '--bootstrap=restore'], { runWith: 'marathon' })).rejects.toThrow(
      'init needs --archive\ninit needs --zk-framework-persist\ninit needs --artifact-image\ninit does not keep --bootstrap',
    );
    expect(readdirSync(parent)).toEqual([]);
  });

  test('overwrites nothing, not even what appears meanwhile', async () => {
    const appear = async (): Promise<void> => {
      mkdirSync(directory);
      writeFileSync(join(directory, 'roles'), 'mine');
    };
    await expect(init(NEEDED, {}, appear)).rejects.toThrow('ENOTEMPTY');
    await expect(assertUnused(directory)).rejects.toMatchObject({
      message: expect.stringContaining('overwrites nothing'),
      hintParts: expect.arrayContaining([{ command: 'start --config', values: [directory] }]),
    });
    expect(readdirSync(parent, { recursive: true })).toEqual([ODD, `${ODD}/roles`]);
    expect(textOf('roles')).toBe('mine');
  });

  test('does not exist after a crash, and the next init removes the draft', async () => {
    const reached = Promise.withResolvers<void>();
    void init(NEEDED, {}, () => {
      reached.resolve();
      return new Promise(() => {});
    });
    await reached.promise;
    expect(readdirSync(parent)).toEqual([expect.stringContaining('.unfinished-')]);
    await init();
    expect(readdirSync(parent)).toEqual([ODD]);
  });
});

describe('a directory', () => {
  test('can be moved, and only its own paths are relative to it', async () => {
    await init([...NEEDED, '--fence-command=fence', '--etcd-binary=/opt/etcd']);
    const moved = join(parent, 'moved');
    cpSync(directory, moved, { recursive: true });
    expect((await readSetup(moved, ['--state-dir=state'])).options).toMatchObject({
      orderKeyFile: join(moved, 'order-key.pem'),
      fenceCommand: 'fence',
      etcdBinary: '/opt/etcd',
      stateDir: 'state',
    });
    const proxy = new Command();
    for (const option of proxyOptions()) proxy.addOption(option);
    readRows(proxy, {}, await readProxyFile(moved));
    expect(proxy.opts()).toMatchObject({ proxyTokenFile: join(moved, 'proxy/proxy.token') });
  });

  test('says what it lacks', async () => {
    const setup = await init([
      ...NEEDED,
      '--archive-copy=s3://bucket/etcd',
      '--power-check-command=/opt/ipmi',
    ]);
    expect(gapsOf(setup).join('\n')).toMatch(/lacks \/opt\/ipmi.*\n.*no credentials for s3:\/\/bucket\/etcd/);
    rmSync(join(directory, 'archive.key'));
    expect(() => assertComplete(setup)).toThrow('lacks archive.key');
  });

  test('gives a place’s key and credentials only to that place', async () => {
    await init([
      ...NEEDED,
      '--archive-copy=s3://bucket/etcd',
      `--archive-copy-s3-credentials-file=${outside('aws', 'text')}`,
    ]);
    const keyFile = join(directory, 'archive.key');
    expect(await archiveDefaults(directory, {})).toMatchObject({ archive: '/mnt/archive', keyFile });
    expect(await archiveDefaults(directory, { archive: 's3://bucket/etcd' })).toMatchObject({
      keyFile,
      s3CredentialsFile: join(directory, 'archive-copy-s3-credentials'),
    });
    expect(await archiveDefaults(directory, { archive: 's3://other/etcd' })).not.toHaveProperty('keyFile');
  });

  test('gives a rehearsal nothing that acts on the real cluster, and no master unasked', async () => {
    await init([
      ...NEEDED,
      '--zk-framework-persist=zk://127.0.0.1:1/real',
      '--fence-command=fence',
      '--hostname=real',
    ]);
    const { options } = await readSetup(directory, ['--rehearse-into=/tmp/try', '--master=other:5050']);
    expect(options).toMatchObject({
      zkState: null,
      fenceCommand: null,
      hostname: null,
      frameworkName: 'etcd-rehearsal',
      // The ACLs of `permissions` allow only these.
      role: 'etcd-role',
      principal: 'etcd-principal',
      stateDir: '/tmp/try-state',
      port: 23_401,
      bootstrap: 'restore',
      archiveKeyFile: join(directory, 'archive.key'),
    });
    await expect(readSetup(directory, ['--rehearse-into=/tmp/try'])).rejects.toThrow('needs --master');
  });

  test('holds no backups', async () => {
    await expect(init([...NEEDED, `--archive-copy=${directory}/backups`])).rejects.toThrow(
      'lies in the cluster’s directory',
    );
  });
});

test('no two services share a user', () => {
  const users = ['etcd', 'Etcd', 'a.b', 'a-b', 'kubernetes-production-eu', 'kubernetes-production-us'].map(
    (name) => userOf(`etcd-mesos-${name}`),
  );
  expect(users[0]).toBe('etcd-mesos-etcd');
  expect([...new Set(users)].filter((user) => /^[a-z\d-]{1,31}$/.test(user))).toEqual(users);
});

test('a word of a unit stays text for systemd', (context) => {
  expect(unitWord(ODD)).toBe(`"it's 100%% \\"$$HOME\\" \\\\"`);
  skipWithout(context, 'systemd-analyze');
  const unit = outside('odd.service', `[Service]\nExecStart=/usr/bin/env ${unitWord(ODD)}\n`);
  expect(
    execFileSync('sh', ['-c', 'systemd-analyze verify "$0" 2>&1', unit], { encoding: 'utf8' }),
  ).not.toContain('odd');
});

test('the Marathon app has the directory’s options, no secret, and keeps the user’s fields', async () => {
  const setup = await init([...NEEDED, '--artifact-image=image'], { runWith: 'marathon' });
  const app = marathonAppOf(setup, {
    mem: 2048,
    env: { HTTPS_PROXY: 'proxy', ETCD_MESOS_BOOTSTRAP: 'restore', ETCD_MESOS_ARCHIVE: '/mnt/former' },
    container: {
      volumes: [{ containerPath: '/mnt/former' }, { hostPath: '/opt/mine', containerPath: 'mine' }],
    },
  });
  expect(app).toMatchObject({
    mem: 2048,
    env: { HTTPS_PROXY: 'proxy' },
    container: {
      volumes: [
        { hostPath: '/etc/etcd-mesos-etcd' },
        { hostPath: '/mnt/archive' },
        { hostPath: '/opt/mine' },
      ],
    },
  });
  const { options } = resolveOptions({
    argv: [],
    environment: app['env'] as Record<string, string>,
    file: null,
  });
  const onAgent = Object.entries(setup.files).map(([key, file]) => [key, `/etc/etcd-mesos-etcd/${file}`]);
  expect(options).toEqual({ ...setup.options, ...Object.fromEntries(onAgent), stateDir: 'state' });
  expect(textOf('marathon.json')).not.toMatch(/[\da-f]{64}/);
});

describe('on DC/OS', () => {
  test.for(['dcos', 'dcos-secret-store'] as const)(
    'the package gives the scheduler the same options, with %s',
    async (runWith) => {
      const aws = `--archive-s3-credentials-file=${outside('aws', '[default]\n')}`;
      const more = [
        '--framework-name=/team/etcd',
        '--disk-type=mount',
        '--archive-s3-path-style',
        '--log-level=warn',
        '--user=keeper',
      ];
      const setup = await init(['--archive=s3://bucket/etcd', '--archive-copy=/mnt/copy', aws, ...more], {
        runWith,
      });
      const written: object = JSON.parse(textOf('dcos.json'));
      const settings = Object.entries(setup.given).filter(([key]) => !(key in setup.files));
      expect(schedulerOptions(written)).toMatchObject(Object.fromEntries(settings));
      const { env, secrets } = renderApp(written);
      expect(env['AWS_SHARED_CREDENTIALS_FILE']).toBe('secrets/archive-s3-credentials');
      expect(Object.keys(secrets)).toHaveLength(runWith === 'dcos' ? 0 : Object.keys(setup.files).length);
    },
  );

  test.for([[[]], [['--user=own']]] as const)(
    'a secret store needs a typed user, and %j is none',
    async ([flags]) => {
      await expect(init([...NEEDED, ...flags], { runWith: 'dcos-secret-store' })).rejects.toThrow(
        'needs a user for its scheduler',
      );
    },
  );

  test('every option that the package offers gets its key, and any other is refused', async () => {
    const keys = await packageKeysFor({ archive: 's3://bucket/etcd', archiveCopy: 's3://bucket/copy' });
    for (const { option, key } of OFFERED_OPTIONS) expect(keys[OPTION_KEYS.indexOf(option)]).toBe(key);
    await expect(init([...NEEDED, '--port=1'], { runWith: 'dcos' })).rejects.toThrow('package has no --port');
  });
});
