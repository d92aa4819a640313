import { expect, test } from 'vitest';
import { ETCD_ACCESS_OPTIONS } from '../../../src/protocol/options/etcd-access-options.ts';

const { endpoints, etcdUser } = ETCD_ACCESS_OPTIONS;

test.for([
  ['10.0.0.1:2379, etcd-2', ['10.0.0.1:2379', 'etcd-2:2379']],
  ['HTTPS://etcd/', ['https://etcd:2379']],
  ['https://etcd:443,etcd:80', ['https://etcd:443', 'etcd:80']],
  ['[::1]:4001', ['[::1]:4001']],
] as const)('--endpoints takes %s', ([text, value]) => {
  expect(endpoints.kind.parse(text)).toEqual({ value });
});

test.for([
  '',
  '2379',
  'a:1,,b:1',
  'a:1 b:1',
  'ftp://a:1',
  'http://root:secret@a:1',
  'http://a:1/v3',
  'a:65536',
])('--endpoints refuses "%s"', (text) => expect(endpoints.kind.parse(text)).toBeNull());

test('--etcd-user refuses a password, and keeps it out of messages', () => {
  expect(etcdUser.kind.parse('root:secret')).toEqual({
    problem: expect.stringContaining('--etcd-password-file'),
  });
  expect(etcdUser.kind.isSecret?.('root:secret')).toBe(true);
});
