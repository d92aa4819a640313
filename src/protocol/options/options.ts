import { DAY_MS, formatDuration, HOUR_MS, MINUTE_MS, SECOND_MS } from '../../base/duration.ts';
import { CLUSTER_SIZES, DEFAULT_CLUSTER_SIZE } from '../identifiers.ts';
import { OWN_USER } from '../member-user.ts';
import { ACCESS_OPTIONS } from './access-options.ts';
import { ARCHIVE_OPTIONS } from './archive-options.ts';
import { ARTIFACT_OPTIONS } from './artifact-options.ts';
import type { Declined } from './declined.ts';
import { ETCD_TUNING } from './etcd-tuning.ts';
import { MASTER_OPTIONS } from './master-options.ts';
import { MOVE_OPTIONS } from './move-options.ts';
import {
  choiceKind,
  decimalKind,
  durationKind,
  hostKind,
  integerKind,
  oneOfNumbersKind,
  pathKind,
  placementKind,
  sizeKind,
  switchKind,
  textKind,
  tokenKind,
  urlKind,
  zooKeeperKind,
} from './option-kinds.ts';
import { flag, key, type OptionSpec, option, platform, variable, variable2019 } from './option-spec.ts';
import { DEFAULT_SILENCE_MS, DEFAULT_UNREACHABLE_MS, RECOVERY_OPTIONS } from './recovery-options.ts';
import { TLS_OPTIONS } from './tls-options.ts';

const ROLE = /^(?!\*$|\.\.?$|-|\/)(?!.*\/\/)(?!.*\/$)[^\s\\]{1,200}$/;

const levelKind = choiceKind(['debug', 'info', 'warn', 'error', 'silent']);

/** The DC/OS package offers the levels of log4j, as its neighbours in the catalog do. */
const LEVELS_OF_LOG4J = new Map([
  ['OFF', 'silent'],
  ['FATAL', 'error'],
  ['TRACE', 'debug'],
  ['ALL', 'debug'],
]);

const logLevelKind: typeof levelKind = {
  ...levelKind,
  parse: (text) => levelKind.parse(LEVELS_OF_LOG4J.get(text.trim().toUpperCase()) ?? text),
};

/**
 * All scheduler options. The flags, environment variables, keys of the options file, help text and
 * `docs/reference/options.md` are all derived from this table. `option-sources.ts` reads the values, and
 * `option-rules.ts` checks them for conflicts. The options are kept in one long table because the reference lists them
 * in this order.
 */
export const OPTIONS = {
  ...MASTER_OPTIONS,
  frameworkName: option({
    name: 'framework-name',
    group: 'usual',
    kind: textKind(
      /^(?!.*__)(?!.*([^./]\/?){64})\/?[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?(\/[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?)*$/,
      'letters, digits, dots, dashes and single underscores, optionally with folders, such as etcd or /team/etcd; ' +
        'DNS allows at most 63 characters between dots, not counting slashes',
    ),
    initial: 'etcd',
    about: 'Mesos framework name. It is also used in the cluster’s DNS names.',
    changes: 'never',
    aliases: [
      flag('cluster-name'),
      variable('FRAMEWORK_NAME'),
      { ...variable('CLUSTER_NAME'), weak: true },
      key('etcd.framework-name'),
      { ...key('etcd.cluster-name'), weak: true },
    ],
  }),
  size: option({
    name: 'cluster-size',
    group: 'usual',
    kind: oneOfNumbersKind(CLUSTER_SIZES),
    whenAbsent: `${DEFAULT_CLUSTER_SIZE} for a new cluster; an existing cluster keeps its size`,
    about:
      'Number of members. Changing it adds or removes members one at a time, just like ' +
      '`etcd-mesos scale`.',
    aliases: [variable('CLUSTER_SIZE'), variable('NODE_COUNT'), key('etcd.cluster-size')],
  }),
  role: option({
    name: 'role',
    group: 'mesos',
    kind: textKind(ROLE, 'a Mesos role other than *, with no spaces, leading dash or empty path segments'),
    otherwise: '--group-role if it is set, else <framework-name>-role',
    about: 'Mesos role for the members’ reservations.',
    changes: 'never',
  }),
  preReservedRole: option({
    name: 'pre-reserved-role',
    group: 'mesos',
    kind: textKind(ROLE, 'a Mesos role other than *, with no spaces, leading dash or empty path segments'),
    whenAbsent: 'members can run on any agent',
    about:
      'A role that already has reservations, such as slave_public on the public agents of DC/OS. ' +
      'Members only run on agents that offer resources reserved for this role. The members’ own ' +
      'reservations use the role <pre-reserved-role>/<role>.',
    changes: 'never',
  }),
  groupRole: option({
    name: 'group-role',
    group: 'mesos',
    kind: textKind(/^[^\s]{1,200}$/, 'a Mesos role'),
    whenAbsent: 'none',
    about:
      'Role of the Marathon group that the scheduler runs in; set by DC/OS. Any value other than * or ' +
      'slave_public becomes the default for --role.',
    changes: 'never',
    aliases: [platform('MESOS_ALLOCATION_ROLE')],
  }),
  enforceGroupRole: option({
    name: 'enforce-group-role',
    group: 'mesos',
    kind: switchKind,
    initial: 'false',
    about:
      'Reject a --role that differs from --group-role. This ensures that the members count towards ' +
      'the Marathon group’s quota.',
    changes: 'never',
    aliases: [platform('MARATHON_APP_ENFORCE_GROUP_ROLE')],
  }),
  user: option({
    name: 'user',
    group: 'mesos',
    kind: textKind(/^[A-Za-z_][A-Za-z0-9_.-]{0,31}\$?$/, 'the name of a user that exists on the agents'),
    whenAbsent: `${OWN_USER} for a new cluster; an existing one keeps its user`,
    about:
      `User that the members run as. With ${OWN_USER}, each task starts as root, and at once takes an ID that only ` +
      'this cluster has. Any other user must exist on the agents. A change replaces the members, one at a time.',
    changes: 'update',
  }),
  failoverTimeoutMs: option({
    name: 'failover-timeout',
    group: 'mesos',
    kind: durationKind(SECOND_MS),
    initial: 28 * DAY_MS,
    about: 'How long Mesos waits for a disconnected scheduler before it kills all members.',
    aliases: [
      flag('failover-timeout-seconds', 'seconds'),
      variable('FRAMEWORK_FAILOVER_TIMEOUT_SECONDS', 'seconds'),
    ],
  }),
  zkState: option({
    name: 'zk-framework-persist',
    group: 'state',
    kind: zooKeeperKind,
    whenAbsent: 'the state is in --state-dir, and only one scheduler can run',
    about:
      'ZooKeeper ensemble and path for the scheduler’s state. Set this to run standby ' +
      'schedulers alongside the active scheduler.',
    changes: 'never',
    aliases: [variable('ZK_PERSIST'), key('etcd.zk')],
  }),
  zkAuthFile: option({
    name: 'zk-auth-file',
    group: 'state',
    holds: 'credential',
    kind: pathKind,
    whenAbsent: 'no authentication: anyone who can reach ZooKeeper can read the state',
    about:
      'File with `user:password` for ZooKeeper’s digest authentication. Only these credentials can ' +
      'then access the state. They are also used if --master is a `zk://` URL.',
  }),
  zkSessionTimeoutMs: option({
    name: 'zk-session-timeout',
    group: 'state',
    kind: durationKind(2 * SECOND_MS, 2 * MINUTE_MS),
    initial: 10 * SECOND_MS,
    about:
      'If the active scheduler is unresponsive for this long, its ZooKeeper session expires and a ' +
      'standby takes over. ZooKeeper limits the timeout to between 2 and 20 times its tickTime.',
  }),
  stateDir: option({
    name: 'state-dir',
    group: 'usual',
    kind: pathKind,
    otherwise: '/var/lib/etcd-mesos/<framework-name>',
    about:
      'Directory for the scheduler’s state. It must be on persistent storage unless you use ' +
      '--zk-framework-persist.',
    changes: 'never',
  }),
  orderKeyFile: option({
    name: 'order-key-file',
    group: 'state',
    holds: 'key',
    kind: pathKind,
    whenAbsent: 'a ZooKeeper node if --zk-framework-persist is set, else order-key.pem in --state-dir',
    about:
      'File with the key that signs requests to members. All schedulers of a cluster need the same key. The file is ' +
      'created if it does not exist.',
    changes: 'never',
  }),
  listen: option({
    name: 'listen',
    group: 'api',
    kind: hostKind,
    initial: '0.0.0.0',
    about:
      'IP address on which the HTTP API listens. 0.0.0.0 includes IPv6 if --hostname is an IPv6 address.',
  }),
  port: option({
    name: 'port',
    group: 'api',
    kind: integerKind(0, 65535),
    initial: 23400,
    about: 'Port of the HTTP API; 0 uses any free port.',
    aliases: [flag('admin-port'), platform('PORT_API'), platform('PORT0'), key('etcd.admin-port')],
  }),
  hostname: option({
    name: 'hostname',
    group: 'api',
    kind: hostKind,
    whenAbsent:
      '--listen if it is a specific address, else the address that the machine uses to reach the ' + 'master',
    about:
      'Host name or IP address at which agents and users can reach the scheduler. It is published in ' +
      'Mesos-DNS. Wildcard addresses such as 0.0.0.0 are ignored.',
    aliases: [flag('address'), platform('LIBPROCESS_IP')],
  }),
  webuiUrl: option({
    name: 'webui-url',
    group: 'api',
    kind: urlKind(['http', 'https']),
    whenAbsent: 'http://<hostname>:<port>',
    about: 'Scheduler URL that Mesos and DC/OS show to users.',
    aliases: [flag('framework-weburi'), variable('WEBURI')],
  }),
  apiTokenFile: option({
    name: 'api-token-file',
    group: 'api',
    holds: 'credential',
    kind: pathKind,
    whenAbsent: 'only root and the service’s user, on its host, can do more than read the status',
    about: 'File with the API token, which allows every change from any machine.',
  }),
  apiToken: option({
    name: 'api-token',
    group: 'api',
    holds: 'credential',
    kind: tokenKind,
    whenAbsent: 'the token is read from --api-token-file, if that is set',
    about:
      'The API token itself, for platforms that cannot provide --api-token-file. Set it in the environment or ' +
      'the options file. It is rejected as a flag, because other users can read the command line.',
  }),
  cpus: option({
    name: 'cpus',
    group: 'usual',
    kind: decimalKind(0.01, 256),
    initial: 1,
    about: 'CPUs for each member.',
    changes: 'update',
    aliases: [flag('sandbox-cpu-limit'), variable('CPU_LIMIT'), key('etcd.cpu-limit')],
  }),
  memMb: option({
    name: 'mem',
    group: 'usual',
    kind: sizeKind('MiB', 256, 1024 * 1024),
    initial: 2048,
    about:
      'Memory for each member, shared by etcd, its supervisor (about 100 MiB) and the database cache. ' +
      'A database that does not fit is slow. Must be at least 192 MiB plus an eighth of --quota-backend-bytes.',
    changes: 'update',
    aliases: [flag('sandbox-mem-limit'), variable('MEM_LIMIT'), key('etcd.mem-limit')],
  }),
  diskMb: option({
    name: 'disk',
    group: 'usual',
    kind: sizeKind('MiB', 64, 64 * 1024 * 1024),
    initial: 6656,
    about:
      'Size of each member’s volume. It must hold three copies of the database: the live copy, a ' +
      'snapshot from the leader, and a temporary copy for defragmentation. Add 512 MiB for the ' +
      'write-ahead log, or only 64 MiB if --wal-disk is set.',
    changes: 'update',
    aliases: [
      flag('sandbox-disk-limit'),
      variable('DISK_LIMIT'),
      { ...variable2019('NODE_DISK'), unfitDefault: '100' },
      key('etcd.disk-limit'),
    ],
  }),
  diskType: option({
    name: 'disk-type',
    group: 'members',
    kind: choiceKind(['root', 'mount']),
    initial: 'root',
    about:
      '`root` creates the volume on the agent’s root disk. `mount` takes an entire MOUNT disk, ' +
      'choosing the smallest one that satisfies --disk.',
    changes: 'new members',
  }),
  walDiskMb: option({
    name: 'wal-disk',
    group: 'members',
    kind: sizeKind('MiB', 64, 1024 * 1024),
    whenAbsent: 'the write-ahead log is on the same volume as the database',
    about: 'Size of a second volume for etcd’s write-ahead log, at least 512 MiB.',
    changes: 'new members',
  }),
  walDiskType: option({
    name: 'wal-disk-type',
    group: 'members',
    kind: choiceKind(['root', 'mount']),
    otherwise: 'the same as --disk-type',
    about: 'Disk type for the write-ahead log volume.',
    changes: 'new members',
  }),
  storage: option({
    name: 'storage',
    group: 'members',
    kind: choiceKind(['persistent', 'sandbox']),
    initial: 'persistent',
    about:
      '`persistent` stores data on volumes that outlive the tasks. `sandbox` stores data in the task ' +
      'sandbox and reserves nothing, so a member loses its data when its task exits.',
    changes: 'never',
  }),
  peerPort: option({
    name: 'peer-port',
    group: 'members',
    kind: integerKind(0, 65535),
    initial: 0,
    about: 'etcd peer port. Agents must offer this port. Use 0 for any offered port.',
    changes: 'new members',
  }),
  clientPort: option({
    name: 'client-port',
    group: 'members',
    kind: integerKind(0, 65535),
    initial: 0,
    about: 'etcd client port. Agents must offer this port. Use 0 for any offered port.',
    changes: 'new members',
  }),
  supervisorPort: option({
    name: 'supervisor-port',
    group: 'members',
    kind: integerKind(0, 65535),
    initial: 0,
    about:
      'Port that each member’s supervisor listens on. Agents must offer this port. Use 0 for any offered port.',
    changes: 'new members',
  }),
  placement: option({
    name: 'placement',
    group: 'members',
    kind: placementKind,
    initial: [],
    about:
      'Marathon-style placement constraints on hostname, @zone, @region and agent attributes, such as ' +
      '[["rack","GROUP_BY","3"]] or rack:GROUP_BY:3. All constraints must be met. By default, members ' +
      'run on separate hosts in the master’s region and are spread across zones.',
    changes: 'new members',
    aliases: [variable('PLACEMENT_CONSTRAINT')],
  }),
  ...ETCD_TUNING,
  ...ARTIFACT_OPTIONS,
  updateStrategy: option({
    name: 'update-strategy',
    group: 'programs',
    kind: choiceKind(['serial', 'canary']),
    initial: 'serial',
    about:
      'Controls when a rolling update starts. With `serial`, changes to resources and etcd ' +
      'options apply immediately, but a new version waits for `etcd-mesos update start`. With `canary`, all ' +
      'changes wait for `update start`, and the rollout pauses after the first member.',
    aliases: [variable('UPDATE_STRATEGY', 'update-strategy-2019')],
  }),
  updateStepTimeoutMs: option({
    name: 'update-step-timeout',
    isHidden: true,
    group: 'programs',
    kind: durationKind(10 * SECOND_MS, 6 * HOUR_MS),
    initial: 10 * MINUTE_MS,
    about: 'How long an updated member may take to catch up with the leader before the update fails.',
  }),
  bootstrap: option({
    name: 'bootstrap',
    group: 'start',
    kind: choiceKind(['auto', 'adopt', 'restore', 'new']),
    initial: 'auto',
    about:
      'How the scheduler starts if it has no stored state. `auto` adopts an existing cluster with the ' +
      'same name, or creates one if none exists. `adopt` exits if there is no cluster to adopt. `restore` ' +
      'also adopts a cluster that has lost its majority, and recovers it from --archive if there is none to adopt. `new` ' +
      'creates a new cluster without adopting one.',
  }),
  uninstall: option({
    name: 'uninstall',
    group: 'start',
    kind: switchKind,
    initial: 'false',
    about:
      'Uninstall the service: stop the members, destroy their data, release the reservations, tear ' +
      'down the framework and delete the state. The uninstall starts only after you confirm it with ' +
      '--destroy-data or SDK_UNINSTALL=true.',
    aliases: [variable('SDK_UNINSTALL')],
  }),
  destroyData: option({
    name: 'destroy-data',
    group: 'start',
    kind: switchKind,
    initial: 'false',
    about: 'Confirm that --uninstall may destroy the data.',
  }),
  bootstrapWindowMs: option({
    name: 'bootstrap-window',
    isHidden: true,
    group: 'start',
    kind: durationKind(0, 10 * MINUTE_MS),
    initial: 5 * SECOND_MS,
    about:
      'How long a new cluster waits for all members to be ready. After this time, a majority is ' +
      'enough to start the cluster, and the other members join later.',
  }),
  unreachableTimeoutMs: option({
    name: 'unreachable-timeout',
    group: 'repair',
    kind: durationKind(SECOND_MS, 7 * DAY_MS),
    whenAbsent: `${formatDuration(DEFAULT_UNREACHABLE_MS)}, or ${formatDuration(DEFAULT_SILENCE_MS)} of silence if it is the only missing member`,
    about: 'How long an agent may be unreachable, or its etcd may hang, before the member is replaced.',
  }),
  volumeTimeoutMs: option({
    name: 'volume-timeout',
    group: 'repair',
    kind: durationKind(SECOND_MS, 7 * DAY_MS),
    initial: 15 * MINUTE_MS,
    about:
      'How long to wait for Mesos to offer a member’s volume after the member’s task exits. After ' +
      'this time, the member is replaced.',
  }),
  launchTimeoutMs: option({
    name: 'launch-timeout',
    isHidden: true,
    group: 'repair',
    kind: durationKind(5 * SECOND_MS, 6 * HOUR_MS),
    initial: 5 * MINUTE_MS,
    about: 'How long a task may take to download the tarball and start.',
  }),
  killGraceMs: option({
    name: 'kill-grace',
    isHidden: true,
    group: 'repair',
    kind: durationKind(0, 10 * MINUTE_MS),
    initial: 10 * SECOND_MS,
    about: 'Time between SIGTERM and SIGKILL when a task is stopped.',
  }),
  ...TLS_OPTIONS,
  ...ACCESS_OPTIONS,
  ...RECOVERY_OPTIONS,
  ...MOVE_OPTIONS,
  allowDrills: option({
    name: 'allow-drills',
    group: 'repair',
    kind: switchKind,
    initial: 'false',
    about:
      'Allow a live drill to kill or replace one member of the healthy cluster. Such a drill also needs the API ' +
      'token. See docs/drills.md.',
  }),
  ...ARCHIVE_OPTIONS,
  logLevel: option({
    name: 'log-level',
    group: 'api',
    kind: logLevelKind,
    initial: 'info',
    about: 'Minimum log level.',
    aliases: [
      flag('v', 'verbosity'),
      variable('VERBOSITY', 'verbosity'),
      variable2019('FRAMEWORK_LOG_LEVEL'),
      key('etcd.logging-verbosity', 'verbosity'),
    ],
  }),
} as const;

export type OptionKey = keyof typeof OPTIONS;
type ValueOf<S> = S extends OptionSpec<infer T> ? T : never;
type Given = { readonly [K in OptionKey]: ValueOf<(typeof OPTIONS)[K]> | null };
/** The option values before `withDefaults` fills in the defaults that depend on other options. */
export type GivenOptions = Given;
/** The options with all defaults applied. Property names include the unit, as in `memMb`. */
export type SchedulerOptions = {
  readonly [K in OptionKey]: (typeof OPTIONS)[K] extends { readonly mayBeAbsent: true }
    ? Given[K]
    : NonNullable<Given[K]>;
} & Declined;

export const ENVIRONMENT_PREFIX = 'ETCD_MESOS_';
export function variableOf(name: string): string {
  return ENVIRONMENT_PREFIX + name.toUpperCase().replaceAll('-', '_');
}
export const OPTION_KEYS = Object.keys(OPTIONS) as readonly OptionKey[];
/** Returns an option's definition with the value type erased, for code that handles all options generically. */
export function optionSpec(optionKey: OptionKey): OptionSpec<unknown> {
  return OPTIONS[optionKey] as OptionSpec<unknown>;
}
