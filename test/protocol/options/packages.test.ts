import { describe, expect, it } from 'vitest';
import { type ResolvedOptions, resolveOptions } from '../../../src/protocol/options/option-sources.ts';

/*
 * The fixtures are the default options of the DC/OS etcd packages (from mesosphere/universe, repo/packages/E/etcd) and
 * the environment of the Marathon apps that these packages create.
 */

const MASTER = { master: 'zk://master.mesos:2181/mesos' };

const OPTIONS_OF_2015 = {
  etcd: {
    'docker-image': 'mesosphere/etcd-mesos:latest',
    'dns-suffix': '.marathon.mesos',
    'framework-name': 'etcd',
    'admin-port': '$PORT0',
    cpus: 0.2,
    mem: 128.0,
    'reseed-timeout': 240,
    'auto-reseed': true,
    'cpu-limit': 4,
    'mem-limit': 2048,
    'disk-limit': 4096,
    'cluster-size': 5,
    'cluster-name': '1',
    'logging-verbosity': 1,
    zk: 'zk://master.mesos:2181/etcd',
  },
  mesos: MASTER,
};
const ENVIRONMENT_OF_2015 = {
  FRAMEWORK_NAME: 'etcd',
  CLUSTER_SIZE: '5',
  MESOS_MASTER: 'zk://master.mesos:2181/mesos',
  ZK_PERSIST: 'zk://master.mesos:2181/etcd',
  VERBOSITY: '1',
  AUTO_RESEED: 'true',
  RESEED_TIMEOUT: '240',
  DISK_LIMIT: '4096',
  CPU_LIMIT: '4',
  MEM_LIMIT: '2048',
  WEBURI: 'http://etcd.marathon.mesos:$PORT0/stats',
  PORT0: '15294',
  PORTS: '15294,15295,15296',
};

const fromFile = (content: object, environment: Record<string, string> = {}): ResolvedOptions =>
  resolveOptions({ argv: [], environment, file: { name: 'options.json', content } });
const fromEnvironment = (environment: Record<string, string>): ResolvedOptions =>
  resolveOptions({ argv: [], environment, file: null });

const EXPECTED_OF_2015 = {
  frameworkName: 'etcd',
  size: 5,
  port: 15_294,
  cpus: 4,
  memMb: 2048,
  diskMb: 4096,
  logLevel: 'info',
  autoReseed: 'terminal',
  reseedTimeoutMs: 240_000,
  zkState: 'zk://master.mesos:2181/etcd',
  masterUrls: ['zk://master.mesos:2181/mesos'],
};

describe('the options of the 2015 package', () => {
  it('are accepted as a file', () => {
    const { options, warnings } = fromFile(OPTIONS_OF_2015, { PORT0: '15294' });
    expect(options).toMatchObject(EXPECTED_OF_2015);
    expect(warnings).toEqual([
      'etcd.docker-image in options.json has no effect: the scheduler’s image and resources are set in its Marathon app definition',
      'etcd.dns-suffix in options.json has no effect: the scheduler does not build DNS names from a suffix',
      'etcd.cpus in options.json has no effect: the scheduler’s image and resources are set in its Marathon app definition',
      'etcd.mem in options.json has no effect: the scheduler’s image and resources are set in its Marathon app definition',
      expect.stringContaining('etcd.auto-reseed in options.json=true is treated as "terminal"'),
    ]);
  });

  it('are accepted if Marathon sets no ports', () => {
    const { options, warnings } = fromFile(OPTIONS_OF_2015);
    expect(options.port).toBe(23_400);
    expect(warnings).toContain(
      'etcd.admin-port in options.json is "$PORT0", which is ignored because the environment does not set PORT0',
    );
  });

  it('are accepted as environment variables', () => {
    const { options } = fromEnvironment(ENVIRONMENT_OF_2015);
    expect(options).toMatchObject(EXPECTED_OF_2015);
    expect(options.webuiUrl).toBe('http://etcd.marathon.mesos:15294/stats');
  });
});

describe('the variables of the 2019 package', () => {
  const app = { MESOS_MASTER: 'm', NODE_COUNT: '5' };

  it('work if the app of release 0.9 sets them', () => {
    const environment = {
      ...app,
      NODE_DISK: '8192',
      FRAMEWORK_LOG_LEVEL: 'ALL',
      UPDATE_STRATEGY: 'parallel',
    };
    expect(fromEnvironment(environment).options).toMatchObject({
      size: 5,
      diskMb: 8192,
      logLevel: 'debug',
      updateStrategy: 'serial',
    });
    expect(fromEnvironment({ ...app, NODE_DISK: '100' }).options.diskMb).toBe(6656);
  });

  it.each([
    ['NODE_MEM', '4096', 'ETCD_MESOS_MEM'],
    ['NODE_PLACEMENT', 'hostname:UNIQUE', 'ETCD_MESOS_PLACEMENT'],
    ['TLS_ENABLED', 'true', 'ETCD_MESOS_TLS'],
    ['ENABLE_VIRTUAL_NETWORK', 'yes', 'host networking'],
  ])('are otherwise refused if they would change the cluster: %s', (name, value, advice) => {
    expect(() => fromEnvironment({ ...app, [name]: value })).toThrow(
      expect.objectContaining({
        message: expect.stringContaining(name),
        hint: expect.stringContaining(advice),
      }),
    );
  });

  it('are named if they would not', () => {
    const { warnings } = fromEnvironment({ ...app, TLS_ENABLED: 'false', JAVA_URI: 'https://java.example' });
    expect(warnings.join()).toMatch(/JAVA_URI has no effect.*TLS_ENABLED has no effect/);
  });

  it('are ignored if they belong to another program', () => {
    const { options } = fromEnvironment({
      MESOS_MASTER: 'm',
      PORT_CLIENT: '31005',
      HEARTBEAT_INTERVAL: 'often',
    });
    expect(options).toMatchObject({ clientPort: 0, heartbeatIntervalMs: 100 });
  });
});

it('the keys of the 2019 package are refused in the scheduler’s file', () => {
  expect(() => fromFile({ master: 'm', node: { count: 3 } })).toThrow('unknown option node.count');
});
