import type { FrameworkInfo } from '../mesos/wire.ts';
import type { DrillSettings } from '../protocol/api/drill-routes.ts';
import { API_LABEL } from '../protocol/api/endpoint-view.ts';
import { accountOf } from '../protocol/member-user.ts';
import type { Deployment } from '../protocol/options/package-app.ts';
import type { PlacementConstraint } from '../protocol/options/placement-constraint.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { Seat } from '../protocol/record/seat.ts';
import type { Spec } from '../reconcile/observation.ts';

/** The scheduler configuration, built from the options at startup. Its only secrets are credentials in tarball URIs. */
export interface SchedulerConfig {
  readonly framework: FrameworkConfig;
  /** How long to wait for a master to accept the first subscription. 0 disables the timeout. */
  readonly masterTimeoutMs: number;
  readonly placement: PlacementRules;
  readonly storage: StorageConfig;
  readonly ports: FixedPorts;
  readonly spec: Spec;
  /**
   * The binaries that members run. If `spec.artifact` is an image, this field may hold a fallback tarball for agents
   * that cannot start the image.
   */
  readonly artifact: Artifact;
  /** The tarball URIs with credentials. The cluster record stores them without the credentials. */
  readonly privateUris?: readonly string[];
  readonly bootstrap: BootstrapMode;
  /** Set with `--rehearse-into`. */
  readonly isRehearsal?: boolean;
  /** Only the API uses these. */
  readonly drillSettings?: DrillSettings;
  /** The uninstall options, or `null` if no uninstall was requested. */
  readonly uninstall: { readonly destroyData: boolean } | null;
  readonly deployment?: Deployment;
}

/** The placement constraints and defaults that determine where members may run. */
export interface PlacementRules {
  /**
   * The operator's constraints. `hostname:UNIQUE` is added unless one of them controls the number of members per host.
   */
  readonly constraints: readonly PlacementConstraint[];
  /** The agent attributes that the constraints refer to. */
  readonly attributes: readonly string[];
  /** Whether any constraint refers to the region. If not, members stay in the master's region. */
  readonly namesRegion: boolean;
  readonly isOnePerHost: boolean;
}

export interface FrameworkConfig {
  /** Must be unique per cluster, because the name is used to label reservations and to find an existing cluster. */
  readonly name: string;
  /** The user that is assumed for seats of which neither the state nor Mesos tells one. */
  readonly user: string;
  readonly role: string;
  /**
   * An ancestor of {@link role} in the role hierarchy. If set, members use only resources that are already reserved for
   * the ancestor role (Mesos reservation refinement). If `null`, any agent may be used.
   */
  readonly preReservedRole: string | null;
  readonly principal?: string;
  /** How long Mesos keeps the members running while no scheduler is connected. */
  readonly failoverTimeoutMs: number;
  readonly webuiUrl?: string;
  readonly hostname?: string;
  /** The base URL at which proxies reach this scheduler's API. */
  readonly apiUrl?: string;
  /** The `zk://` address of the ZooKeeper node `endpoints`. Absent if the state is stored in files. */
  readonly endpointsNodeUrl?: string;
}

export interface MemberResources {
  readonly cpus: number;
  readonly memMb: number;
  readonly diskMb: number;
}

export interface StorageConfig {
  /** With `sandbox`, nothing is reserved and the data is lost when the task terminates. */
  readonly kind: 'persistent' | 'sandbox';
  /** A `mount` disk is a dedicated disk that Mesos cannot split. */
  readonly diskType: 'root' | 'mount';
  /** A separate volume for etcd's WAL, or `null` to keep the WAL on the data volume. */
  readonly wal: { readonly diskMb: number; readonly diskType: 'root' | 'mount' } | null;
}

/** Ports that every member must use. A `null` value allows any offered port. */
export interface FixedPorts {
  readonly peer: number | null;
  readonly client: number | null;
  readonly supervisor: number | null;
}

/** Where an agent gets the binaries that a member needs. */
export type Artifact =
  | TarballArtifact
  | ImageArtifact
  /** Members run directly from a source checkout on the scheduler's machine. All paths are absolute. */
  | { readonly kind: 'checkout'; readonly node: string; readonly entry: string; readonly etcdBinary: string };

/** A tarball that contains Node.js, etcd-mesos and etcd. The checksum is verified before unpacking. */
export interface TarballArtifact {
  readonly kind: 'uri';
  readonly uri: string;
  readonly sha256: string;
}

/** The files of a tarball that an earlier task unpacked onto the member's volume. */
export interface VolumeCopy {
  readonly kind: 'volume';
  /** See `ArtifactPin.filesSha256`. */
  readonly filesSha256: string;
}

/** A container image built from `docker/Dockerfile`. */
export interface ImageArtifact {
  readonly kind: 'image';
  readonly image: string;
  readonly containerizer: 'mesos' | 'docker';
  /** The version of etcd that the image must contain, or `null` if it is unknown. */
  readonly etcdVersion: string | null;
}

/**
 * Controls startup when no cluster record is stored. `auto`, `adopt` and `restore` all adopt an existing cluster. If
 * there is none, `auto` creates one, `adopt` fails, and `restore` recovers the cluster from the archive. `new` always
 * creates a new cluster.
 */
export type BootstrapMode = 'auto' | 'adopt' | 'restore' | 'new';

/** Returns the user of a seat, or of the next seats if the record is given in its place. */
export function userOf(
  { user }: Pick<Seat, 'user'>,
  { firstUser }: Pick<ClusterRecord, 'firstUser'>,
  config: FrameworkConfig,
): string {
  return user ?? firstUser ?? config.user;
}

/** Builds the FrameworkInfo to register with. The Mesos connection adds the framework ID and the cluster's label. */
export function frameworkInfoOf(
  config: FrameworkConfig,
  record: Pick<ClusterRecord, 'user' | 'firstUser'>,
): FrameworkInfo {
  return {
    // Mesos keeps the user with which a framework first registered, but each task names its own.
    user: accountOf(userOf(record, record, config)),
    name: config.name,
    roles: [config.role],
    failover_timeout: config.failoverTimeoutMs / 1000,
    checkpoint: true,
    capabilities: CAPABILITIES.map((type) => ({ type })),
    ...(config.principal === undefined ? {} : { principal: config.principal }),
    ...(config.webuiUrl === undefined ? {} : { webui_url: config.webuiUrl.replace(/\/+$/, '') }),
    ...(config.hostname === undefined ? {} : { hostname: config.hostname }),
    ...(config.apiUrl === undefined
      ? {}
      : { labels: { labels: [{ key: API_LABEL, value: config.apiUrl }] } }),
  };
}

const CAPABILITIES = [
  'MULTI_ROLE',
  'PARTITION_AWARE',
  'TASK_KILLING_STATE',
  'RESERVATION_REFINEMENT',
  'REGION_AWARE',
] as const;
