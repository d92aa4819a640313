import { expect, test } from 'vitest';
import { readLaunch } from '../../src/runtime/run-member.ts';

const launch = {
  protocol: 1,
  framework: 'framework-1',
  cluster: 'cluster-1',
  slot: 'etcd-0',
  seat: 'seat-1',
  task: 'etcd-0__1',
  schedulerKey: 'abc',
  volume: { path: 'volume', id: 'volume-1' },
  host: '127.0.0.1',
  ports: { peer: 1, client: 2, supervisor: 3 },
  etcdBinary: 'etcd',
  etcd: {},
};

test('a launch configuration is completed with the default etcd settings', () => {
  expect(readLaunch(JSON.stringify(launch)).etcd).toMatchObject({ heartbeatIntervalMs: 100 });
});

test.for([
  ['nothing', undefined, 'ETCD_MESOS_LAUNCH is not set'],
  ['an empty variable', '', 'ETCD_MESOS_LAUNCH is not set'],
  ['no JSON', '{', 'not JSON'],
  ['another protocol', JSON.stringify({ ...launch, protocol: 2 }), 'protocol'],
  ['a wrong port', JSON.stringify({ ...launch, ports: { ...launch.ports, peer: 0 } }), 'ports.peer'],
  ['an unknown field', JSON.stringify({ ...launch, colour: 'red' }), 'colour'],
  ['a wrong slot', JSON.stringify({ ...launch, slot: 'member-1' }), 'etcd-0'],
] as const)('a launch configuration with %s is rejected', ([, text, message]) => {
  expect(() => readLaunch(text)).toThrow(
    expect.objectContaining({ code: 'launch-unusable', message: expect.stringContaining(message) }) as Error,
  );
});
