import { Command } from 'commander';
import { expect, test } from 'vitest';
import { readRows } from '../../src/cli/common/read-rows.ts';
import {
  conflictIn,
  type ProxyFlags,
  proxyOptions,
  roleOptionsOf,
  withTwoDashes,
} from '../../src/cli/proxy/proxy-flags.ts';
import { statusUrlsOf } from '../../src/runtime/proxy/read-proxy-status.ts';

function flagsOf(line: string): ProxyFlags {
  const command = new Command().exitOverride().configureOutput({ writeErr: () => undefined });
  for (const option of proxyOptions()) command.addOption(option);
  readRows(command.parse(withTwoDashes(line.split(' ').filter(Boolean)), { from: 'user' }), {});
  return command.opts<ProxyFlags>();
}
const optionsOf = (line: string) => roleOptionsOf(flagsOf(line), {});

test('without options, the proxy looks for "etcd" on this machine’s master', () => {
  expect(optionsOf('')).toMatchObject({
    frameworkName: 'etcd',
    masterUrls: ['http://127.0.0.1:5050'],
    listen: null,
  });
});

test.for(['--scheduler 10.0.0.1', '--discovery-srv=etcd.mesos.'])(
  '%s needs neither a master nor a name',
  (line) => {
    expect(optionsOf(line)).toMatchObject({ frameworkName: null, masterUrls: [] });
  },
);

test('the command line of 2015 works', () => {
  const line =
    '-master=zk://a:2181,b:2181/mesos -framework-name k8s -etcd-bin=./bin/etcd -data-dir=default.etcd -v=1 -alsologtostderr=true ' +
    '-logtostderr -listen-client-urls=http://localhost:2379,http://localhost:4001,http://127.0.0.1:4001/,https://[::1]:80';
  expect(optionsOf(line)).toMatchObject({
    frameworkName: 'k8s',
    masterUrls: ['zk://a:2181,b:2181/mesos'],
    dataDir: 'default.etcd',
    listen: [
      { host: '127.0.0.1', port: 2379 },
      { host: '127.0.0.1', port: 4001 },
      { scheme: 'https', host: '::1', port: 80 },
    ],
  });
});

test.for([
  ['--listen-client-urls=2379', 'URLs with a port from 0 to 65535'],
  ['--listen-client-urls=http://127.0.0.1', 'URLs with a port'],
  ['--listen-client-urls=http://127.0.0.1:70000', 'from 0 to 65535'],
  ['--listen-client-urls=unix://', 'socket files'],
  ['--listen-client-urls=unix:///run/', 'socket files'],
  [`--listen-client-urls=unix:///${'é'.repeat(53)}`, 'at most 105 bytes'],
  ['--listen-metrics-urls=unix:///run/status.sock', 'URL with a port'],
  ['--listen-metrics-urls=https://127.0.0.1:2381', 'one http:// URL'],
  ['--scheduler=zk://a/etcd', '16 addresses'],
  [`--scheduler=${'a,'.repeat(16)}a`, 'up to 16'],
  ['--master=zk://a:2181', 'ZooKeeper address'],
  ['--discovery-srv=_etcd-client._tcp.etcd.mesos', 'without _etcd-client._tcp'],
  ['--allow-origins=admin.example', 'origins without a path'],
  ['--allow-origins=https://admin.example/page', 'origins without a path'],
  ['--allow-origins=https://*.example', 'origins without a path'],
  ['--dns-servers=dns.example', 'IP addresses'],
  ['--framework-name=a__b', 'single underscores'],
  ['--max-connections=0', 'from 1 to 1000000'],
] as const)('%s is refused', ([line, reason]) => {
  expect(() => flagsOf(line)).toThrow(reason);
});

test('proxy status finds a proxy by the same options', () => {
  const lines = ['', '--listen-client-urls=0.0.0.0:2479', '--listen-metrics-urls=10.0.0.1:9000'];
  expect(lines.map((line) => statusUrlsOf(optionsOf(line)))).toEqual([
    ['http://127.0.0.1:23481', 'http://127.0.0.1:2381'],
    ['http://127.0.0.1:2481'],
    ['http://10.0.0.1:9000'],
  ]);
});

test('a Unix socket has an absolute or a relative path, and no effect on the status port', () => {
  const line = '--listen-client-urls=unix:///run/etcd.sock,unix://etcd.sock,unix:other.sock';
  expect(optionsOf(line).listen).toEqual([
    { path: '/run/etcd.sock' },
    { path: 'etcd.sock' },
    { path: 'other.sock' },
  ]);
  expect([line, `${line},127.0.0.1:2479`].map((one) => statusUrlsOf(optionsOf(one))[0])).toEqual([
    'http://127.0.0.1:23481',
    'http://127.0.0.1:2481',
  ]);
});

test.for([
  ['', null],
  ['--listen-client-urls=unix://etcd.sock,[::1]:2379,https://0.0.0.0:2379', null],
  ['--listen-client-urls=unix://etcd.sock,0.0.0.0:2379', 'http://0.0.0.0:2379 would open the cluster'],
  ['--listen-client-urls=http://[::]:2379', 'would open the cluster'],
  ['--listen-client-urls=http://host.example:2379', 'would open the cluster'],
  ['--discovery-srv=etcd.mesos', 'needs --master or --scheduler'],
] as const)('a token with "%s"', ([line, conflict]) => {
  expect(conflictIn(flagsOf(`--proxy-token-file=t ${line}`))).toEqual(
    conflict && expect.stringContaining(conflict),
  );
});

test('a secret needs its principal', () => {
  expect(conflictIn(flagsOf('--secret-file s'))).toBe('--secret-file needs --principal');
  expect(conflictIn(flagsOf('--secret-file s --principal p'))).toBeNull();
});

test('repeated lists add up', () => {
  const line =
    '--scheduler=a:1 --scheduler=b:1 --listen-client-urls=0.0.0.0:1 --listen-client-urls=127.0.0.1:1 ' +
    '--allow-origins=* --allow-origins=https://a.example';
  expect(optionsOf(line)).toMatchObject({
    schedulers: ['http://a:1', 'http://b:1'],
    listen: [
      { host: '0.0.0.0', port: 1 },
      { host: '127.0.0.1', port: 1 },
    ],
    allowedOrigins: ['*', 'https://a.example'],
  });
});
