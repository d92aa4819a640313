import { type OptionAlias, VARIABLE_OF_2019 } from './option-spec.ts';

/** An obsolete option from an older DC/OS package. The scheduler ignores the option and logs `why` as a warning. */
export interface RetiredName extends Pick<OptionAlias, 'in' | 'name' | 'beside'> {
  readonly why: string;
  /** Values that are rejected because they enable a feature that this release does not support. */
  readonly rejects?: { readonly value: RegExp; readonly hint: string };
}

/** Matches any value except `false`, `no`, `off`, `0` and the empty string. */
const SWITCHED_ON = /^(?!(false|no|off|0|)$)/i;
const LOG = 'the log is written to stdout, as one JSON object per line';
const OWN_TASK = 'the scheduler’s image and resources are set in its Marathon app definition';
const NO_JAVA = 'the scheduler uses neither Java nor libmesos';
const CREDENTIALS = 'the scheduler authenticates directly with DCOS_SERVICE_ACCOUNT_CREDENTIAL';
const AGENT_NETWORK = 'members always use host networking';
const ONE_PER_HOST = '--placement decides whether members may share a host';
const NO_TLS =
  'etcd members use plain HTTP unless TLS is required, and the scheduler then issues all certificates';

const FLAGS: readonly (readonly [name: string, why: string])[] = [
  ...['logtostderr', 'alsologtostderr', 'log_dir', 'stderrthreshold', 'vmodule', 'log_backtrace_at'].map(
    (name) => [name, LOG] as const,
  ),
  ['executor-bin', 'members use the Mesos default executor'],
  ['driver-port', 'the scheduler uses the Mesos v1 HTTP API, which needs no driver port'],
  ['artifact-port', 'the scheduler serves the tarball on its API port (--port)'],
  ['mesos-authentication-provider', 'the scheduler uses HTTP Basic authentication'],
  [
    'mesos-offer-refuse-seconds',
    'the scheduler decides automatically how long Mesos waits before repeating a declined offer',
  ],
  ['single-instance-per-slave', ONE_PER_HOST],
];

/** Options of the 2015 DC/OS package that no longer have any effect. */
const KEYS_OF_2015: readonly (readonly [key: string, why: string])[] = [
  ['etcd.docker-image', OWN_TASK],
  ['etcd.dns-suffix', 'the scheduler does not build DNS names from a suffix'],
  ['etcd.cpus', OWN_TASK],
  ['etcd.mem', OWN_TASK],
];

/** Obsolete options of the 2019 DC/OS package. Each has a key in the options file, an environment variable, or both. */
const OF_2019: readonly {
  readonly key?: string;
  readonly variable?: string;
  readonly why: string;
  readonly rejects?: NonNullable<RetiredName['rejects']>;
}[] = [
  { key: 'service.service_account_secret', why: CREDENTIALS },
  {
    key: 'service.virtual_network_enabled',
    variable: 'ENABLE_VIRTUAL_NETWORK',
    why: AGENT_NETWORK,
    rejects: {
      value: SWITCHED_ON,
      hint: 'Remove this option. Clients connect to the addresses of the agents.',
    },
  },
  {
    key: 'service.virtual_network_name',
    variable: 'VIRTUAL_NETWORK_NAME',
    why: AGENT_NETWORK,
  },
  {
    key: 'service.virtual_network_plugin_labels',
    variable: 'VIRTUAL_NETWORK_PLUGIN_LABELS',
    why: AGENT_NETWORK,
  },
  {
    key: 'service.deploy_strategy',
    variable: 'DEPLOY_STRATEGY',
    why: 'the members of a new cluster start together',
  },
  {
    key: 'etcd.tls_enabled',
    variable: 'TLS_ENABLED',
    why: NO_TLS,
    rejects: {
      value: SWITCHED_ON,
      hint: 'Remove this option, and set --tls=required instead.',
    },
  },
  { key: 'etcd.use_auto_tls', variable: 'USE_AUTO_TLS', why: NO_TLS },
  {
    key: 'etcd.initial_cluster_token',
    variable: 'INITIAL_CLUSTER_TOKEN',
    why: 'the scheduler generates the initial cluster token automatically',
  },
  { variable: 'ETCD_URI', why: 'members download etcd from the scheduler (see --artifact)' },
  ...['JAVA_URI', 'BOOTSTRAP_URI', 'LIBMESOS_URI', 'MESOS_API_VERSION'].map((name) => ({
    variable: name,
    why: NO_JAVA,
  })),
  ...['MESOS_MODULES', 'MESOS_AUTHENTICATEE', 'MESOS_HTTP_AUTHENTICATEE'].map((name) => ({
    variable: name,
    why: CREDENTIALS,
  })),
];

const BEST_FORMAT = 'every backup location is written in the best format for its storage';

export const RETIRED_ARCHIVE_FORMAT: readonly RetiredName[] = [
  { in: 'flag', name: 'archive-format', why: BEST_FORMAT },
  { in: 'file', name: 'archive-format', why: BEST_FORMAT },
  { in: 'file', name: 'archive.format', why: BEST_FORMAT },
  { in: 'environment', name: 'ETCD_MESOS_ARCHIVE_FORMAT', why: BEST_FORMAT },
];

export const RETIRED: readonly RetiredName[] = [
  ...RETIRED_ARCHIVE_FORMAT,
  ...FLAGS.map(([name, why]) => ({ in: 'flag' as const, name, why })),
  { in: 'environment', name: 'SINGLE_INSTANCE_PER_SLAVE', why: ONE_PER_HOST },
  ...KEYS_OF_2015.map(([name, why]) => ({ in: 'file' as const, name, why })),
  ...OF_2019.flatMap(({ key, variable, ...rest }): readonly RetiredName[] => [
    ...(key === undefined ? [] : [{ in: 'file' as const, name: key, ...rest }]),
    ...(variable === undefined
      ? []
      : [{ in: 'environment' as const, name: variable, beside: VARIABLE_OF_2019, ...rest }]),
  ]),
];
