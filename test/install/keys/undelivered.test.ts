import { expect, test } from 'vitest';
import { failureOf } from '../../../src/runtime/dcos/absent-scheduler.ts';
import { createSystemClock } from '../../../src/runtime/machine/clock.ts';

test.for([
  ["Failed to create executor directory '/a': Failed to chown directory to 'b': No such user 'b'", true],
  ["Failed to launch container: Path '/etc/etcd-mesos-etcd' in HOST_PATH volume does not exist", true],
  ['Command exited with status 3', false],
] as const)('after “%s”, dcos etcd names the delivery: %s', ([message, isNamed]) => {
  const app = { instances: 1, tasks: [], lastTaskFailure: { taskId: 'etcd.1', message } };
  const advice = String(failureOf(app, createSystemClock())?.advice);

  expect(advice.includes('etcd-mesos deliver --config DIRECTORY'), advice).toBe(isNamed);
});
