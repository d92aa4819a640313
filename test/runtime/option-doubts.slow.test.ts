import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { resolveFollowOptions } from '../../src/protocol/options/follower-rules.ts';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import { admitDoubts } from '../../src/runtime/option-doubts.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

type Environment = Readonly<Record<string, string>>;

function admitFollower(home: string, environment: Environment, values: object = {}): string {
  const content = { endpoints: 'a:1', archive: 'backups', ...values };
  const file = { name: join(home, 'follower.json'), content };
  const { doubts } = resolveFollowOptions({ argv: [], environment, file }, join(home, 'state'));
  return admitDoubts(doubts).join('\n');
}

test.for(['KEY_FILE', 'ENCRYPTION_KEY_FILE', 'BACKUP_KEY_FILE', 'ARCHIVE_KEY', 'ARCHIVE_KEYFILE'])(
  'ETCD_MESOS_%s is refused beside an archive without a key',
  (name, context) => {
    const environment = { [`ETCD_MESOS_${name}`]: '/key' };
    expect(() => admitFollower(temporaryDirectory(context), environment)).toThrow(name);
  },
);

test('another tool’s key does not matter to an archive that has its own', (context) => {
  const values = { 'archive-key-file': 'key' };
  expect(admitFollower(temporaryDirectory(context), { ETCD_MESOS_SSH_KEY: '/key' }, values)).toBe('');
});

test('a key file that is a port variable is not dropped in silence', () => {
  const inputs = (flag: string) => ({
    argv: [flag, '--archive=/backups', '--archive-key-file=$PORT0'],
    environment: {},
    file: null,
  });
  const services = [
    resolveFollowOptions(inputs('--endpoints=a:1'), '/state'),
    resolveOptions(inputs('--master=a:1')),
  ];
  for (const { doubts } of services) expect(() => admitDoubts(doubts)).toThrow('looks like a key');
});

test('null in the file is refused', (context) => {
  expect(() => admitFollower(temporaryDirectory(context), {}, { 'archive-key-file': null })).toThrow(
    'not null',
  );
});

test.for(['{BACKUP:-/srv}/x', '{CLUSTER}'])(
  'an archive below the variable %s is refused',
  (rest, context) => {
    const values = { archive: `backups/$${rest}` };
    expect(() => admitFollower(temporaryDirectory(context), {}, values)).toThrow('no shell has replaced');
  },
);

test.for([
  ['archive', '$HOME/backups'],
  ['archive-copy', 'false'],
  ['archive-copy', '$HOME/copy'],
] as const)('%s in %s is refused unless that exists, and must then be moved', ([name, folder], context) => {
  const home = temporaryDirectory(context);
  expect(() => admitFollower(home, {}, { [name]: folder })).toThrow(name);

  mkdirSync(join(home, folder), { recursive: true });
  expect(admitFollower(home, {}, { [name]: folder })).toContain(`move ${join(home, folder)} to`);
});
