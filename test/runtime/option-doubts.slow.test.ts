import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { resolveFollowOptions } from '../../src/protocol/options/follower-rules.ts';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import { admitDoubts } from '../../src/runtime/option-doubts.ts';
import { openFileStateStore } from '../../src/runtime/state/file-state-store.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

type Environment = Readonly<Record<string, string>>;

async function admitFollower(home: string, environment: Environment, values: object = {}): Promise<string> {
  const content = { endpoints: 'a:1', archive: 'backups', ...values };
  const file = { name: join(home, 'follower.json'), content };
  const { options, doubts } = resolveFollowOptions({ argv: [], environment, file }, join(home, 'state'));

  const findings = await admitDoubts(doubts, options);
  return findings.map(({ message }) => String(message)).join('\n');
}

async function createUsedHome(context: TestContext): Promise<string> {
  const home = temporaryDirectory(context);
  const store = await openFileStateStore(join(home, 'state'));
  await store.save(Buffer.from('{}'), null);
  await store.close();
  return home;
}

test.for(['KEY_FILE', 'ENCRYPTION_KEY_FILE', 'BACKUP_KEY_FILE', 'ARCHIVE_KEY', 'ARCHIVE_KEYFILE'])(
  'ETCD_MESOS_%s gives no new archive without a key, and an old one is told how to get one',
  async (name, context) => {
    const environment = { [`ETCD_MESOS_${name}`]: '/key' };
    await expect(admitFollower(temporaryDirectory(context), environment)).rejects.toThrow(name);

    const warning = await admitFollower(await createUsedHome(context), environment);
    expect(warning).toMatch(/The archive is not encrypted.*--to-key-file/);
  },
);

test('another tool’s key does not matter to an archive that has its own', async (context) => {
  const values = { 'archive-key-file': 'key' };
  expect(await admitFollower(temporaryDirectory(context), { ETCD_MESOS_SSH_KEY: '/key' }, values)).toBe('');
});

test('a key file that is a port variable is not dropped in silence', () => {
  const inputs = (flag: string) => ({
    argv: [flag, '--archive=/backups', '--archive-key-file=$PORT0'],
    environment: {},
    file: null,
  });
  expect(resolveFollowOptions(inputs('--endpoints=a:1'), '/state').options.archiveKeyFile).toBe('$PORT0');
  expect(resolveOptions(inputs('--master=a:1')).doubts).toMatchObject([{ keyOf: 'archive' }]);
});

test('a mistaken folder that is in use must be moved', async (context) => {
  const home = temporaryDirectory(context);
  const folder = join(home, '$HOME/backups');
  mkdirSync(folder, { recursive: true });
  expect(await admitFollower(home, {}, { archive: '$HOME/backups' })).toContain(`move ${folder} to`);
});

test.for(['{BACKUP:-/srv}/x', '{CLUSTER}'])(
  'a new archive below the variable %s is refused',
  async (rest, context) => {
    const values = { archive: `backups/$${rest}` };
    await expect(admitFollower(temporaryDirectory(context), {}, values)).rejects.toThrow(
      'no shell has replaced',
    );
  },
);

test.for(['false', '$HOME/copy'])(
  'beside an existing archive, the second location %s is refused unless it exists too',
  async (name, context) => {
    const home = await createUsedHome(context);
    const values = { 'archive-copy': name };
    await expect(admitFollower(home, {}, values)).rejects.toThrow('archive-copy');

    mkdirSync(join(home, name), { recursive: true });
    expect(await admitFollower(home, {}, values)).toContain(`move ${join(home, name)} to`);
  },
);
