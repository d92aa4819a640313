import { expect, test } from 'vitest';
import type { FollowOptions } from '../../../src/protocol/options/follower-options.ts';
import { type FollowerInputs, resolveFollowOptions } from '../../../src/protocol/options/follower-sources.ts';

const NEEDED = { endpoints: 'https://a:2379', archive: 'backups' };

function resolve(content: unknown, more: Partial<FollowerInputs> = {}): FollowOptions {
  const file = { name: '/etc/backup/follower.json', content };
  return resolveFollowOptions({ flags: {}, environment: {}, file, defaultStateDir: '/state', ...more });
}

test('a follower listens on loopback, and the paths in its file start at the directory', () => {
  expect(resolve({ ...NEEDED, cacert: 'ca.crt', 'archive-copy': 's3://bucket/etcd' })).toMatchObject({
    listen: '127.0.0.1',
    port: 23_410,
    stateDir: '/state',
    archive: '/etc/backup/backups',
    archiveCopy: 's3://bucket/etcd',
    cacert: '/etc/backup/ca.crt',
  });
});

test('a flag comes before our variable, that before the file, and that before etcdctl’s variable', () => {
  const content = { ...NEEDED, cacert: '/file' };
  const etcdctl = { ETCDCTL_CACERT: '/etcdctl' };
  const environment = { ...etcdctl, ETCD_MESOS_CACERT: '/own' };

  expect(resolve(content, { environment, flags: { cacert: '/flag' } }).cacert).toBe('/flag');
  expect(resolve(content, { environment }).cacert).toBe('/own');
  expect(resolve(content, { environment: etcdctl }).cacert).toBe('/file');
  expect(resolve(NEEDED, { environment: etcdctl }).cacert).toBe('/etcdctl');
});

test.for<[unknown, string]>([
  [[], 'must be a JSON object'],
  [{ archive: 'backups' }, '--endpoints is required'],
  [{ endpoints: 'https://a:2379' }, '--archive is required'],
  [{ ...NEEDED, 'rehearse-into': '/tmp' }, 'unknown option'],
  [{ ...NEEDED, port: 'high' }, 'port in /etc/backup/follower.json'],
  [{ ...NEEDED, cert: {} }, 'cert in /etc/backup/follower.json must be'],
  [{ ...NEEDED, 'api-key-file': 'api.key' }, '--api-certificate-file'],
])('refuses %j', ([content, message]) => {
  expect(() => resolve(content)).toThrow(message);
});
