import { expect, test } from 'vitest';
import { resolveFollowOptions } from '../../../src/protocol/options/follower-rules.ts';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { type MemberDefaults, unchosenForCluster } from '../../../src/protocol/options/unchosen.ts';

const SOUND: MemberDefaults = { etcdVersion: '3.6.18' };

function lacking(flags: string, members: Partial<MemberDefaults> = {}): readonly string[] {
  const argv = `--master=m ${flags}`.trim().split(' ');
  const { options } = resolveOptions({ argv, environment: {}, file: null });
  return unchosenForCluster(options, { ...SOUND, ...members }).map(({ where }) => where);
}

test('lists all that a new cluster lacks', () => {
  expect(
    lacking('--zk-framework-persist=zk://a:2181/b', { sharesUser: true, etcdVersion: '3.4.23' }),
  ).toEqual([
    '--archive',
    '--archive-key-file',
    '--zk-auth-file',
    '--order-key-file',
    '--user',
    '--etcd-binary',
  ]);
});

test.for([
  '--archive=none',
  '--archive=backups --archive-key-file=none',
  '--archive=backups --archive-key-file=key',
])('asks no more after %s', (backups) => {
  const members = { sharesUser: true, etcdVersion: '3.4.23' };
  expect(lacking(`${backups} --user=nobody --allow-defective-etcd`, members)).toEqual([]);
});

test.for([
  ['3.5.27', ['--etcd-binary']],
  ['3.5.28', []],
  ['3.4.42', []],
  ['3.6.8', ['--etcd-binary']],
  ['3.6.9', []],
] as const)('with etcd %s asks for %j', ([etcdVersion, expected]) => {
  expect(lacking('--archive=none', { etcdVersion })).toEqual(expected);
});

test('none is no path, as a variable or as a key', () => {
  const environment = { ETCD_MESOS_ARCHIVE: 'none' };
  const { options } = resolveOptions({ argv: ['--master=m'], environment, file: null });
  expect(options).toMatchObject({ archive: null, declined: ['archive'] });

  const content = { endpoints: 'a:2379', archive: './none', 'archive-key-file': 'none' };
  const file = { name: '/backup/follower.json', content };
  expect(resolveFollowOptions({ argv: [], environment: {}, file }, '/state').options).toMatchObject({
    archive: '/backup/none',
    archiveKeyFile: null,
    declined: ['archiveKeyFile'],
  });
});
