import { expect, test } from 'vitest';
import { etcdArguments } from '../../../src/etcd/arguments.ts';
import { etcdOptions } from '../../../src/protocol/launch.ts';
import { etcdFlagsKind } from '../../../src/protocol/options/etcd-flags.ts';
import { readAppOptions } from '../../../src/runtime/dcos/app-options.ts';

test.for([4, 5, 6])(
  'of the flags that the supervisor gives etcd 3.%i, only --metrics can be changed',
  (minor) => {
    const own = etcdArguments({
      ...{ version: { minor, patch: 40 }, name: 'a', dataDirectory: '/d', logDirectory: '/w', token: 't' },
      ...{ listenPeerUrls: [], listenClientUrls: [], peerUrl: 'p', clientUrl: 'c', initialCluster: [] },
      state: 'new',
      options: etcdOptions.parse({}),
      tls: { files: { key: 'k', server: 's', peer: 'p', ca: 'c', revocationList: 'r' }, peerName: 'n' },
    });
    expect(own.filter((flag) => 'value' in (etcdFlagsKind.parse(flag) ?? {}))).toEqual(['--metrics=basic']);
  },
);

test.for([
  ['-unsafe-no-fsync', '--unsafe-no-fsync is refused: it endangers the data'],
  ['--force-new-cluster=true', '--force-new-cluster is refused'],
  ['--auto-compaction-mode=revision', 'it would not wait for the archive'],
  ['--config-file=/etc/etcd.yml', '--config-file is refused'],
  // The supervisor would take the exit code 0 for a removal.
  ['--version', '--version is refused'],
  ['-h', '--h is refused'],
  ['--max-request-bytes=10MiB', 'a number from 65536 to 33554432'],
  ['--max-request-bytes=33554433', 'a number from 65536 to 33554432'],
  ['--max-request-bytes 10485760', '"10485760" does not have the form --name=value'],
  ['--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_AES_128_GCM_SHA256', 'a TLS_ECDHE_ECDSA suite'],
  ['--listen-metrics-urls=http://127.0.0.1:2381', '/v1/metrics/targets'],
  [
    '--name=a --snapshot-count=1 --max-txn-ops=1 --data-dir=/a',
    '--name, --data-dir are refused: the scheduler chooses each member’s name, files and addresses; --snapshot-count is refused',
  ],
  ['--max-txn-ops=1 --max-txn-ops=2', '--max-txn-ops is given twice'],
])('%s is refused', ([text = '', problem = '']) => {
  expect(etcdFlagsKind.parse(text)).toMatchObject({ problem: expect.stringContaining(problem) });
});

test('the package quotes a refused flag as it was typed, and advises its own key', () => {
  const template = '"ETCD_MESOS_AUTO_COMPACTION_RETENTION": "{{{etcd.retention}}}"';
  const environment = { ETCD_MESOS_ETCD_FLAGS: '--auto-compaction-retention=1h' };

  expect(readAppOptions(environment, template)).toEqual({
    problems: expect.stringMatching(/ --auto-compaction-retention is refused.*and set etcd\.retention\./s),
  });
});
