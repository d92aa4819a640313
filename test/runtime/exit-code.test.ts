import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { RestoreError } from '../../src/backup/restore/restore-error.ts';
import { OperatorError } from '../../src/base/errors.ts';
import { SchedulerError } from '../../src/framework/scheduler-error.ts';
import { MesosError } from '../../src/mesos/errors.ts';
import { EtcdBinaryError } from '../../src/protocol/etcd-versions.ts';
import { RecordError } from '../../src/protocol/record/stored-record.ts';
import { ProxyError } from '../../src/proxy/proxy-error.ts';
import { EXIT, exitCodeOf } from '../../src/runtime/exit-code.ts';
import { StartError } from '../../src/runtime/start-error.ts';

test.each<[number, Error]>([
  [1, new RestoreError('no-room', 'the disk is full')],
  [2, new RestoreError('bad-output', 'the target exists')],
  [2, new StartError('secret-unreadable', 'the token cannot be read')],
  [1, new OperatorError('it did not succeed', { hint: 'Try again.', exitCode: 1 })],
  [2, new OperatorError('the file is too large', { hint: 'Check the path.', exitCode: 2 })],
  [3, new MesosError('no-master', 'no master has answered')],
  [4, new StartError('port-in-use', 'the port is in use')],
  [5, new RecordError('newer-schema', 'the state is too new')],
  [5, new StartError('order-key-missing', 'the order key is missing')],
  [6, new MesosError('framework-removed', 'the framework was removed')],
  [6, new SchedulerError('mesos-too-old', 'Mesos is too old')],
  [7, new EtcdBinaryError('not-found', 'etcd is missing')],
  [8, new SchedulerError('not-a-first-start', 'a cluster may exist')],
  [9, new StartError('artifact-unusable', 'the tarball cannot be read')],
  [10, new SchedulerError('option-frozen', 'the role has changed')],
  [13, new StartError('few-open-files', 'too few files may be open')],
  [14, new StartError('other-cluster', 'another cluster has this name')],
  [15, new ProxyError('new-epoch', 'another epoch serves')],
  [70, new TypeError('a bug')],
])('exits with %i after %s', (code, error) => {
  expect(exitCodeOf(error)).toBe(code);
});

test('the manual explains every exit code', () => {
  const page = readFileSync(new URL('../../docs/reference/exit-codes.md', import.meta.url), 'utf8');

  for (const code of Object.values(EXIT)) expect(page).toContain(`\n| ${code} | `);
});
