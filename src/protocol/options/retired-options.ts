import { type OptionAlias, VARIABLE_OF_2019 } from './option-spec.ts';
import { variableOf } from './options.ts';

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
const ONE_PER_HOST = '--placement decides whether members may share a host';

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

/** The variables of the 2019 DC/OS package that would change a cluster, each with the option that does so. */
const REPLACED_OF_2019 = {
  FRAMEWORK_PRINCIPAL: 'principal',
  FRAMEWORK_USER: 'user',
  NODE_CPUS: 'cpus',
  NODE_MEM: 'mem',
  NODE_DISK_TYPE: 'disk-type',
  NODE_PLACEMENT: 'placement',
  PORT_PEER: 'peer-port',
  PORT_CLIENT: 'client-port',
  HEARTBEAT_INTERVAL: 'heartbeat-interval',
  ELECTION_TIMEOUT: 'election-timeout',
  SNAPSHOT_COUNT: 'snapshot-count',
  TLS_ENABLED: 'tls',
};

const UNUSED_OF_2019 = `VIRTUAL_NETWORK_NAME VIRTUAL_NETWORK_PLUGIN_LABELS DEPLOY_STRATEGY USE_AUTO_TLS
  INITIAL_CLUSTER_TOKEN ETCD_URI JAVA_URI BOOTSTRAP_URI LIBMESOS_URI MESOS_API_VERSION MESOS_MODULES
  MESOS_AUTHENTICATEE MESOS_HTTP_AUTHENTICATEE`.split(/\s+/);

const of2019 = (name: string, hint?: string): RetiredName => ({
  in: 'environment',
  name,
  beside: VARIABLE_OF_2019,
  why: 'it belongs to the DC/OS package of 2019',
  ...(hint !== undefined && { rejects: { value: SWITCHED_ON, hint } }),
});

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
  ...Object.entries(REPLACED_OF_2019).map(([name, now]) => of2019(name, `Set ${variableOf(now)} instead.`)),
  of2019('ENABLE_VIRTUAL_NETWORK', 'Remove it. Members always use host networking.'),
  ...UNUSED_OF_2019.map((name) => of2019(name)),
];
