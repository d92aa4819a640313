import { expect, test } from 'vitest';
import type { FollowOptions } from '../../../src/protocol/options/follower-options.ts';
import {
  resolveFollowOptions,
  resolveStoredFollowOptions,
} from '../../../src/protocol/options/follower-rules.ts';
import type { OptionInputs } from '../../../src/protocol/options/option-reader.ts';

const NEEDED = { endpoints: 'https://a:2379', archive: 'backups' };

function resolve(content: unknown, more: Partial<OptionInputs> = {}): FollowOptions {
  const file = { name: '/etc/backup/follower.json', content };
  return resolveFollowOptions({ argv: [], environment: {}, file, ...more }, '/state').options;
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

  expect(resolve(content, { environment, argv: ['--cacert=/flag'] }).cacert).toBe('/flag');
  expect(resolve(content, { environment }).cacert).toBe('/own');
  expect(resolve(content, { environment: etcdctl }).cacert).toBe('/file');
  expect(resolve(NEEDED, { environment: etcdctl }).cacert).toBe('/etcdctl');
});

test('the scheduler’s aliases do not count', () => {
  const environment = { PORT0: '31000', VERBOSITY: '2' };
  expect(resolve(NEEDED, { environment })).toMatchObject({
    port: 23_410,
    logLevel: 'info',
  });
});

test('repeated endpoints add up, and another option must not be repeated', () => {
  const argv = ['--endpoints=a:1,', '--endpoints=b:2'];
  expect(resolve(NEEDED, { argv })).toMatchObject({ endpoints: ['a:1', 'b:2'] });
  expect(() => resolve(NEEDED, { argv: ['--port=1', '--port=2'] })).toThrow('--port is set twice');
});

test('other commands demand no option of the file', () => {
  const file = { name: '/etc/backup/follower.json', content: { 'archive-key-file': 'key' } };
  expect(resolveStoredFollowOptions(file, '/state')).toMatchObject({
    endpoints: null,
    archive: null,
    archiveKeyFile: '/etc/backup/key',
  });
});

test.for<[unknown, string]>([
  [[], 'must be a JSON object'],
  [Object.fromEntries(Array.from({ length: 1_001 }, (_, at) => [`k${at}`, 1])), 'has 1001 keys'],
  [{ archive: 'backups' }, '--endpoints is required'],
  [{ endpoints: 'https://a:2379' }, '--archive is required'],
  [{ ...NEEDED, 'rehearse-into': '/tmp' }, 'unknown option'],
  [{ ...NEEDED, port: 'high' }, 'port in /etc/backup/follower.json'],
  [{ ...NEEDED, cert: {} }, 'cert in /etc/backup/follower.json must be'],
  [{ ...NEEDED, 'api-key-file': 'api.key' }, '--api-certificate-file'],
])('refuses the file %#', ([content, message]) => {
  expect(() => resolve(content)).toThrow(message);
});

test.for<Partial<OptionInputs>>([
  { argv: ['--archive-format', '3'] },
  { environment: { ETCD_MESOS_ARCHIVE_FORMAT: '2' } },
  { file: { name: '/etc/backup/follower.json', content: { ...NEEDED, 'archive-format': 1 } } },
])('archive-format is ignored with a warning: %j', (inputs) => {
  const file = { name: '/etc/backup/follower.json', content: NEEDED };
  const { warnings } = resolveFollowOptions({ argv: [], environment: {}, file, ...inputs }, '/state');
  expect(warnings).toEqual([expect.stringContaining('has no effect: every backup location is written in')]);
});

test('a saved file with null opens for the commands, and tells a follower what to do', () => {
  const content = { endpoints: 'http://127.0.0.1:1', archive: '/archive', 'archive-copy': null };
  const file = { name: '/etc/follower.json', content };
  expect(resolveStoredFollowOptions(file, '/state')).toMatchObject({
    archive: '/archive',
    archiveCopy: null,
  });

  expect(() => resolveFollowOptions({ argv: [], environment: {}, file }, '/state')).toThrow(
    expect.objectContaining({ hint: expect.stringContaining('Remove the key') }),
  );
});
