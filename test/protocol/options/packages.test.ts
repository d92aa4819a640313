import { describe, expect, it } from 'vitest';
import {
  OptionsError,
  type ResolvedOptions,
  resolveOptions,
} from '../../../src/protocol/options/option-sources.ts';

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

const OPTIONS_OF_2019 = {
  service: {
    name: 'etcd',
    user: 'root',
    service_account: '',
    service_account_secret: '',
    virtual_network_enabled: false,
    virtual_network_name: 'dcos',
    virtual_network_plugin_labels: '',
    log_level: 'INFO',
    deploy_strategy: 'parallel',
    update_strategy: 'serial',
  },
  node: {
    count: 3,
    placement_constraint: '[["hostname", "UNIQUE"]]',
    cpus: 1.0,
    mem: 256,
    disk: 100,
    disk_type: 'ROOT',
  },
  etcd: {
    client_port: 2379,
    peer_port: 2380,
    tls_enabled: false,
    use_auto_tls: false,
    initial_cluster_token: 'dcos',
    heartbeat_interval: 100,
    election_timeout: 1000,
    snapshot_count: 100_000,
  },
};
const ENVIRONMENT_OF_2019 = {
  PACKAGE_NAME: 'etcd',
  PACKAGE_VERSION: '0.1.0-3.3.12',
  FRAMEWORK_NAME: 'etcd',
  FRAMEWORK_USER: 'root',
  FRAMEWORK_PRINCIPAL: '',
  FRAMEWORK_LOG_LEVEL: 'INFO',
  MESOS_API_VERSION: 'V1',
  NODE_COUNT: '3',
  NODE_PLACEMENT: '[["hostname", "UNIQUE"]]',
  NODE_CPUS: '1.0',
  NODE_MEM: '256',
  NODE_DISK: '100',
  NODE_DISK_TYPE: 'ROOT',
  JAVA_URI: 'https://downloads.example/jre.tar.gz',
  ETCD_URI: 'https://downloads.example/etcd.tar.gz',
  DEPLOY_STRATEGY: 'parallel',
  UPDATE_STRATEGY: 'serial',
  PORT_CLIENT: '2379',
  PORT_PEER: '2380',
  TLS_ENABLED: 'false',
  USE_AUTO_TLS: 'false',
  INITIAL_CLUSTER_TOKEN: 'dcos',
  HEARTBEAT_INTERVAL: '100',
  ELECTION_TIMEOUT: '1000',
  SNAPSHOT_COUNT: '100000',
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
const EXPECTED_OF_2019 = {
  frameworkName: 'etcd',
  user: 'root',
  principal: 'etcd-principal',
  size: 3,
  cpus: 1,
  memMb: 256,
  diskMb: 6656,
  quotaBytes: 512 * 1024 ** 2,
  diskType: 'root',
  clientPort: 2379,
  peerPort: 2380,
  heartbeatIntervalMs: 100,
  electionTimeoutMs: 1000,
  snapshotCount: 100_000,
  updateStrategy: 'serial',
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

describe('the options of the 2019 package', () => {
  it('are accepted as a file', () => {
    const { options, warnings } = fromFile({ ...OPTIONS_OF_2019, ...MASTER });
    expect(options).toMatchObject(EXPECTED_OF_2019);
    expect(warnings).toContain(
      'node.disk in options.json is 100, an outdated default that is too small for a member; ' +
        'the current default is used instead',
    );
  });

  it('are accepted as environment variables', () => {
    const { options } = fromEnvironment({ ...ENVIRONMENT_OF_2019, MESOS_MASTER: MASTER.master });
    expect(options).toMatchObject(EXPECTED_OF_2019);
  });

  it('are ignored if the variables belong to another program', () => {
    const { options } = fromEnvironment({
      MESOS_MASTER: 'm',
      PORT_CLIENT: '31005',
      HEARTBEAT_INTERVAL: 'often',
    });
    expect(options).toMatchObject({ clientPort: 0, heartbeatIntervalMs: 100 });
  });

  it.each([
    { etcd: { tls_enabled: true }, named: 'etcd.tls_enabled', why: 'etcd members use plain HTTP' },
    {
      service: { virtual_network_enabled: true },
      named: 'service.virtual_network_enabled',
      why: 'members always use host networking',
    },
  ])('are rejected if this release does not support them: $named', ({ named, why, ...file }) => {
    const message = `${named} in options.json is "true", which this release does not support: ${why}`;
    expect(() => fromFile({ ...file, ...MASTER })).toThrow(
      new OptionsError([problem(named, message)]).message,
    );
  });

  it('are accepted with the parallel update strategy, with a warning', () => {
    const { options, warnings } = fromFile({
      service: { update_strategy: 'parallel', log_level: 'ALL' },
      ...MASTER,
    });
    expect(options).toMatchObject({ updateStrategy: 'serial', logLevel: 'debug' });
    expect(warnings.join()).toContain('members are always updated one at a time');
  });
});

const problem = (where: string, message: string) => ({
  code: 'bad-value' as const,
  where,
  message,
  hint: '',
});
