import { expect, test } from 'vitest';
import { nested, renderApp, schedulerOptions } from './cosmos.ts';
import { oldDefaults } from './old-options.ts';

test.for([0, 1])(
  'the defaults of revision %i map, and the scheduler gets enough memory',
  (revision, context) => {
    expect(renderApp(oldDefaults(context, revision))).toMatchObject({ id: 'etcd', cpus: 0.2, mem: 1024 });
    expect(schedulerOptions(oldDefaults(context, revision))).toMatchObject({
      size: 3,
      diskMb: 4096,
      autoReseed: 'terminal',
    });
  },
);

test.for([
  ['etcd.framework-name', 'old', { frameworkName: 'old' }],
  ['etcd.cluster-size', 5, { size: 5 }],
  ['etcd.cpu-limit', 0.5, { cpus: 0.5 }],
  ['etcd.mem-limit', 512, { memMb: 512 }],
  ['etcd.disk-limit', 1024, { diskMb: 1024 }],
  ['etcd.zk', 'zk://zk.example:2181/a', { zkState: 'zk://zk.example:2181/a' }],
  ['etcd.reseed-timeout', 60, { reseedTimeoutMs: 60_000 }],
  ['etcd.auto-reseed', false, { autoReseed: 'false' }],
  ['etcd.logging-verbosity', 0, { logLevel: 'info' }],
  ['etcd.logging-verbosity', 2, { logLevel: 'debug' }],
  ['mesos.master', 'a:5050,b:5050', { masterUrls: ['http://a:5050', 'http://b:5050'] }],
  ['service.log_level', 'OFF', { logLevel: 'silent' }],
  ['service.log_level', 'TRACE', { logLevel: 'debug' }],
  ['node.disk_type', 'MOUNT', { diskType: 'mount' }],
  ['node.placement_constraint', '', { placement: [] }],
  ['etcd.heartbeat_interval', 50, { heartbeatIntervalMs: 50 }],
  ['etcd.election_timeout', 5000, { electionTimeoutMs: 5000 }],
] as const)('%s: %j reaches the scheduler', ([key, value, expected]) => {
  expect(schedulerOptions(nested({ [key]: value }))).toMatchObject(expected);
});

test.for([256, 512, 1024])('etcd.mem: %i is covered by the default memory of the scheduler', (mem) => {
  expect(renderApp({ etcd: { mem } }).mem).toBe(1024);
});

test('the app sets no variable of the 2019 package', () => {
  expect(JSON.stringify(renderApp({}))).not.toMatch(/"(NODE_\w+|FRAMEWORK_LOG_LEVEL|UPDATE_STRATEGY)"/);
});

test('etcd.framework-name produces the same app as service.name', () => {
  expect(renderApp({ etcd: { 'framework-name': 'old' } })).toEqual(renderApp({ service: { name: 'old' } }));
});

test.for([
  [{ etcd: { tls_enabled: true } }, 'unknown option etcd.tls_enabled'],
  [{ service: { update_strategy: 'parallel' } }, 'must be one of'],
  [{ node: { disk: 100 } }, 'Raise node.disk'],
  [{ etcd: { mem: 1025 } }, 'Use scheduler.mem'],
  [{ etcd: { 'admin-port': '8080' } }, 'Marathon chooses the port'],
  [{ etcd: { 'dns-suffix': '.example' } }, 'Use scheduler.webui_url'],
  [{ etcd: { 'disk-limit': 100 } }, 'Raise etcd.disk-limit'],
  [{ etcd: { 'reseed-timeout': 5 } }, 'must be >= 10'],
  [{ etcd: { 'cluster-size': 3 }, node: { count: 5 } }, 'Set either node.count or etcd.cluster-size'],
  [{ etcd: { 'auto-reseed': false }, recovery: { auto_reseed: 'terminal' } }, 'not both'],
] as const)('%j is rejected with a reason', ([options, reason]) => {
  expect(() => renderApp(options)).toThrow(reason);
});
