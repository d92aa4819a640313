import { DEFAULT_CLUSTER_SIZE } from '../../src/protocol/identifiers.ts';
import { OWN_USER } from '../../src/protocol/member-user.ts';
import { LOG_MB } from '../../src/protocol/options/disk-and-memory.ts';
import { OPTIONS, type OptionKey } from '../../src/protocol/options/options.ts';
import { PACKAGE_ZK_PATH } from '../../src/protocol/options/package-app.ts';
import type { Property } from './json-schema.ts';
import { placeKeys } from './place-keys.ts';

/** How the package offers a scheduler option. */
export interface PackageKey {
  /** The section and the name, such as `node.count`. */
  readonly key: string;
  /** Set if the option is a file. The key then holds the name of a secret, and this text describes its content. */
  readonly secret?: string;
  /** Replaces parts of the property that is derived from the option. */
  readonly property?: Partial<Property>;
}

const SERVICE_NAME_RULES = [
  // Marathon allows only lower-case letters, digits, dots and dashes in an app ID.
  '(?=/?[a-z0-9]+((-+|[./])[a-z0-9]+)*$)',
  // The Admin Router drops a last segment of one character, looks at ten segments, and keeps two names for itself.
  '(?!(.*/)?.$)',
  '(?!/?([^/]+/){10})',
  '(?!/?(marathon|metronome)(/|$))',
];
/** The default path of earlier releases. Since DC/OS 2.1, the etcd of DC/OS itself uses it. */
export const FORMER_ZK_PATH = '/etcd';
export const DCOS_ZOOKEEPER = 'zk://master.mesos:2181';
const DISK_TYPES = ['ROOT', 'MOUNT'];

/** The package key of every scheduler option, or `null` if the package does not offer the option. */
export const PACKAGE_KEYS: Readonly<Record<OptionKey, PackageKey | null>> = {
  frameworkName: {
    key: 'service.name',
    property: {
      description:
        'Name of the service, its Marathon app and its Mesos framework, such as etcd or /team/etcd. ' +
        'Use lower-case letters, digits, dots and dashes. DC/OS cannot route requests to a name that ends in a part ' +
        'of one character, has more than ten parts, or whose first part is marathon or metronome. Each installation needs its own name.',
      pattern: `^${SERVICE_NAME_RULES.join('')}${OPTIONS.frameworkName.kind.schema.pattern?.slice(1)}`,
    },
  },
  user: {
    key: 'service.user',
    property: {
      description:
        'User that the members run as, and the scheduler unless scheduler.user is set. It must exist on the agents. ' +
        `With ${OWN_USER}, the members start as root, and at once take an ID that only this cluster has. That is the ` +
        'default for a new cluster, and an existing one keeps its user.',
    },
  },
  principal: {
    key: 'service.service_account',
    property: {
      description:
        'Name of the service account, which is also the Mesos principal. Default: the account in ' +
        'service.service_account_secret, else <service.name>-principal.',
      media: { type: 'application/x-service-account+string' },
    },
  },
  serviceAccount: {
    key: 'service.service_account_secret',
    secret: 'the credentials of the service account. Required in strict mode',
  },
  role: {
    key: 'service.role',
    property: {
      description:
        "Mesos role for the members' reservations. Default: the role of the Marathon group if it has one, " +
        'else <service.name>-role.',
    },
  },
  preReservedRole: { key: 'service.pre_reserved_role' },
  apiTokenFile: {
    key: 'service.api_token_secret',
    secret: 'the API token. Without a token, `dcos etcd` can only read the status',
  },
  apiToken: {
    key: 'service.api_token',
    property: {
      description:
        'The API token itself, as an alternative to service.api_token_secret. Everyone who can read the ' +
        'Marathon app can see it.',
    },
  },
  apiRolesFile: {
    key: 'service.api_roles_secret',
    secret: 'further API tokens, one `TOKEN NAME ROLE` on each line',
  },
  apiCertificateFile: {
    key: 'service.api_certificate_secret',
    secret: 'your own certificate for the API, followed by its chain (PEM)',
  },
  apiKeyFile: { key: 'service.api_key_secret', secret: 'the key of service.api_certificate_secret (PEM)' },
  // The app's labels depend on this key, and a template can only test whether a key is set.
  tls: { key: 'service.tls', property: { enum: ['', 'required'], default: '' } },
  tlsCaCertificateFile: {
    key: 'service.tls_ca_certificate_secret',
    secret: 'your own CA for this cluster, followed by its chain (PEM)',
  },
  tlsCaKeyFile: {
    key: 'service.tls_ca_key_secret',
    secret: 'the key of service.tls_ca_certificate_secret (PEM)',
  },
  tlsLifetimeMs: { key: 'service.tls_lifetime_seconds' },
  logLevel: {
    key: 'service.log_level',
    property: { enum: ['OFF', 'FATAL', 'ERROR', 'WARN', 'INFO', 'DEBUG', 'TRACE', 'ALL'] },
  },
  updateStrategy: { key: 'service.update_strategy' },
  updateStepTimeoutMs: { key: 'service.update_step_timeout_seconds' },
  bootstrap: { key: 'service.bootstrap' },
  bootstrapWindowMs: { key: 'service.bootstrap_window_seconds' },

  size: { key: 'node.count', property: { default: DEFAULT_CLUSTER_SIZE } },
  cpus: { key: 'node.cpus' },
  memMb: { key: 'node.mem' },
  diskMb: { key: 'node.disk' },
  diskType: { key: 'node.disk_type', property: { enum: DISK_TYPES, default: 'ROOT' } },
  walDiskMb: { key: 'node.wal_disk', property: { minimum: LOG_MB } },
  walDiskType: { key: 'node.wal_disk_type', property: { enum: DISK_TYPES } },
  storage: { key: 'node.storage' },
  placement: {
    key: 'node.placement_constraint',
    property: { media: { type: 'application/x-zone-constraints+json' } },
  },
  supervisorPort: { key: 'node.supervisor_port' },
  launchTimeoutMs: { key: 'node.launch_timeout_seconds' },
  killGraceMs: { key: 'node.kill_grace_seconds' },

  clientPort: { key: 'etcd.client_port' },
  peerPort: { key: 'etcd.peer_port' },
  heartbeatIntervalMs: { key: 'etcd.heartbeat_interval' },
  electionTimeoutMs: { key: 'etcd.election_timeout' },
  snapshotCount: { key: 'etcd.snapshot_count' },
  quotaBytes: { key: 'etcd.quota_backend_bytes' },
  autoCompactionRetentionMs: { key: 'etcd.auto_compaction_retention_hours' },
  etcdPasswordFile: {
    key: 'etcd.root_password_secret',
    secret: 'the password of etcd’s user root, for a cluster with authentication but without TLS',
  },
  compactKeepRevisions: { key: 'etcd.compact_keep' },
  defragmentThreshold: { key: 'etcd.defragment_threshold' },
  defragmentWindow: { key: 'etcd.defragment_window' },
  etcdFlags: { key: 'etcd.flags' },

  archive: { key: 'archive.s3_url' },
  ...placeKeys('archive'),
  archiveS3Region: {
    key: 'archive.s3_region',
    property: { description: 'Region of the bucket. Default: us-east-1.' },
  },
  archiveSegmentIntervalMs: { key: 'archive.segment_interval_seconds' },
  archiveFullSchedule: { key: 'archive.full_schedule' },
  archiveFullAfterBytes: { key: 'archive.full_after_bytes' },
  archiveProofIntervalMs: { key: 'archive.proof_interval_seconds' },
  archiveVerifySchedule: { key: 'archive.verify_schedule' },
  archiveSpoolBytes: { key: 'archive.spool_size_bytes' },
  archiveKeepFulls: { key: 'archive.keep_fulls' },
  archiveKeepMs: { key: 'archive.keep_seconds' },
  archiveKeepThinned: { key: 'archive.keep_thinned' },
  rehearseInto: { key: 'archive.rehearse_into' },
  takeOverEpoch: { key: 'archive.take_over_epoch' },
  restoreWithNewCa: { key: 'archive.restore_with_new_ca' },
  archiveGivenUp: { key: 'archive.given_up' },
  archiveCopy: { key: 'archive.copy_s3_url' },
  ...placeKeys('archiveCopy'),
  archiveCopyS3Region: {
    key: 'archive.copy_s3_region',
    property: { description: 'Region of the second backup location’s bucket. Default: us-east-1.' },
  },
  archiveCopyKeepMs: { key: 'archive.copy_keep_seconds' },

  unreachableTimeoutMs: { key: 'recovery.unreachable_timeout_seconds' },
  volumeTimeoutMs: { key: 'recovery.volume_timeout_seconds' },
  reseedTimeoutMs: { key: 'recovery.reseed_timeout_seconds' },
  allowDrills: { key: 'recovery.allow_drills' },
  autoReseed: { key: 'recovery.auto_reseed' },
  autoReseedMaxLossMs: { key: 'recovery.auto_reseed_max_loss_seconds' },
  autoReseedIntervalMs: { key: 'recovery.auto_reseed_interval_seconds' },
  prepareTimeoutMs: { key: 'recovery.prepare_timeout_seconds' },
  awaitNewAgents: { key: 'recovery.await_new_agents' },
  powerCheckCommand: {
    key: 'recovery.power_check_command',
    property: {
      description: `${OPTIONS.powerCheckCommand.about} The program must be in the scheduler's image.`,
    },
  },
  fenceCommand: {
    key: 'recovery.fence_command',
    property: { description: `${OPTIONS.fenceCommand.about} The program must be in the scheduler's image.` },
  },
  initialSnapshot: { key: 'recovery.initial_snapshot' },
  initialSnapshotKeyFile: {
    key: 'recovery.initial_snapshot_key_secret',
    secret: 'the key of the archive at recovery.initial_snapshot, if that archive is encrypted',
  },
  moveFrom: { key: 'recovery.move_from' },
  moveFromCaFile: {
    key: 'recovery.move_from_ca_secret',
    secret: 'the CA of the etcd at recovery.move_from (PEM)',
  },
  moveFromCertificateFile: {
    key: 'recovery.move_from_certificate_secret',
    secret: 'a client certificate for the etcd at recovery.move_from (PEM)',
  },
  moveFromKeyFile: {
    key: 'recovery.move_from_key_secret',
    secret: 'the key of recovery.move_from_certificate_secret (PEM)',
  },

  artifactImage: {
    key: 'artifact.image',
    property: { description: "Container image that members run from. Default: the scheduler's image." },
  },
  containerizer: { key: 'artifact.containerizer' },
  artifactUri: { key: 'artifact.uri' },
  artifactSha256: { key: 'artifact.sha256' },
  artifactEtcdVersion: { key: 'artifact.etcd_version' },
  allowUntestedEtcd: { key: 'artifact.allow_untested_etcd' },
  allowDefectiveEtcd: { key: 'artifact.allow_defective_etcd' },

  masterUrls: {
    key: 'mesos.master',
    property: {
      description: 'ZooKeeper address of the Mesos masters, or a comma-separated list of their addresses.',
      default: `${DCOS_ZOOKEEPER}/mesos`,
    },
  },
  masterTimeoutMs: { key: 'mesos.master_timeout_seconds' },
  failoverTimeoutMs: { key: 'mesos.failover_timeout_seconds' },
  secretFile: {
    key: 'mesos.password_secret',
    secret: 'the password of service.service_account, for masters that require HTTP Basic authentication',
  },
  masterCaFile: {
    key: 'mesos.ca_secret',
    secret: 'the CA certificates of the masters (PEM), to use instead of the DC/OS CA. It turns on HTTPS',
  },

  zkState: {
    key: 'scheduler.zk',
    property: {
      description:
        "ZooKeeper ensemble and path for the scheduler's state. Installations can share a path. " +
        `With the path ${PACKAGE_ZK_PATH}, a service whose state is in ${FORMER_ZK_PATH} keeps it there.`,
      default: DCOS_ZOOKEEPER + PACKAGE_ZK_PATH,
    },
  },
  zkAuthFile: {
    key: 'scheduler.zk_auth_secret',
    secret: '`user:password` for ZooKeeper. Without it, anyone who can reach ZooKeeper can read the state',
  },
  zkSessionTimeoutMs: { key: 'scheduler.zk_session_timeout_seconds' },
  orderKeyFile: {
    key: 'scheduler.order_key_secret',
    secret: 'the Ed25519 key that signs requests to members (PEM). By default, a key is created in ZooKeeper',
  },
  webuiUrl: { key: 'scheduler.webui_url' },

  // Marathon and Mesos provide the role of the group, the address and the sandbox.
  groupRole: null,
  enforceGroupRole: null,
  listen: null,
  port: null,
  hostname: null,
  stateDir: null,
  // The programs come from the image.
  artifact: null,
  artifactFile: null,
  etcdBinary: null,
  etcdctlBinary: null,
  // `dcos package uninstall` sets SDK_UNINSTALL instead.
  uninstall: null,
  destroyData: null,
};

export const OFFERED_OPTIONS: readonly (PackageKey & { readonly option: OptionKey })[] = Object.entries(
  PACKAGE_KEYS,
).flatMap(([option, offered]) => (offered === null ? [] : [{ option: option as OptionKey, ...offered }]));
