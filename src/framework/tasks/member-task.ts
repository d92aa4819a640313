import type { CommandInfo, Resource, TaskInfo } from '../../mesos/wire.ts';
import { isSameArtifact, readPin, sha256Of } from '../../protocol/artifact-pin.ts';
import { DISCOVERY, PORT_PROTOCOL } from '../../protocol/dns-names.ts';
import { IMAGE_LAYOUT } from '../../protocol/image-layout.ts';
import {
  FLAGS_VARIABLE,
  LAUNCH_VARIABLE,
  LAUNCH_VERSION,
  type Launch,
  MEMORY_VARIABLE,
} from '../../protocol/launch.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { TARBALL_LAYOUT } from '../../protocol/tarball-layout.ts';
import { withCredentials } from '../../protocol/uri-credentials.ts';
import type { Artifact, ImageArtifact, SchedulerConfig, VolumeCopy } from '../config.ts';
import { type Ownership, taskLabels } from '../mesos/labels.ts';
import { containerOf, nodeCommandIn } from './member-container.ts';
import { clientCheckOf } from './name-task.ts';
import {
  type MixedArtifact,
  mixedCommandOf,
  type Script,
  startSupervisor,
  tarballCommandOf,
} from './tarball-command.ts';
import { scriptAs, type TaskUser, taskUserOf } from './task-user.ts';
import { VOLUME_PATH, WAL_VOLUME_PATH } from './volume-paths.ts';

/** The environment variable that holds the task ID, so that the task's processes can be identified. */
export const TASK_VARIABLE = 'ETCD_MESOS_TASK';
/** The delay before the first health check. While etcd is starting, a check would fail and take CPU time from etcd. */
const FIRST_CHECK_S = 3;

export interface MemberTaskInput {
  readonly user: string;
  readonly artifact: Artifact | MixedArtifact | VolumeCopy;
  readonly owner: Ownership;
  readonly seat: Seat;
  /** The schedulers' public key in SPKI format, encoded as base64. */
  readonly schedulerKey: string;
  readonly killGraceMs: number;
  /** The reserved resources that the member task uses, including the volumes. */
  readonly resources: readonly Resource[];
}

/** Builds the TaskInfo for a member. The same input always produces byte-identical output. */
export function memberTaskInfoOf(input: MemberTaskInput): TaskInfo {
  const { seat, artifact, owner } = input;
  const user = taskUserOf(input.user, owner.cluster, foldersOf(seat));
  return {
    name: DISCOVERY.server,
    task_id: { value: seat.task },
    agent_id: { value: seat.agentId },
    resources: input.resources,
    command: commandOf(input, user),
    ...(artifact.kind === 'image' ? { container: containerOf(artifact, user) } : {}),
    health_check: { ...clientCheckOf(seat.ports.client), delay_seconds: FIRST_CHECK_S },
    kill_policy: { grace_period: { nanoseconds: input.killGraceMs * 1_000_000 } },
    labels: taskLabels(owner, seat),
    discovery: {
      visibility: 'EXTERNAL',
      name: DISCOVERY.server,
      ports: {
        ports: [
          { number: seat.ports.peer, name: 'peer', protocol: 'tcp', visibility: 'EXTERNAL' },
          { number: seat.ports.client, protocol: PORT_PROTOCOL.client, visibility: 'CLUSTER' },
          { number: seat.ports.supervisor, protocol: PORT_PROTOCOL.supervisor, visibility: 'CLUSTER' },
        ],
      },
    },
  };
}

/** A restarted agent gives the volumes to the owner of the sandbox again, so that must be the member too. */
function foldersOf({ storage, wal }: Seat): readonly string[] {
  const volumes = storage === 'sandbox' ? [] : [VOLUME_PATH, ...(wal === null ? [] : [WAL_VOLUME_PATH])];
  return ['.', ...volumes];
}

/** Builds the launch configuration that is passed to the supervisor. */
export function launchOf(input: MemberTaskInput): Launch {
  const { seat } = input;
  const { flags: _, ...etcd } = seat.pinned.etcd;
  return {
    protocol: LAUNCH_VERSION,
    framework: input.owner.framework,
    cluster: input.owner.cluster,
    slot: seat.slot,
    seat: seat.id,
    task: seat.task,
    schedulerKey: input.schedulerKey,
    volume: { path: VOLUME_PATH, id: seat.volumeId },
    ...(seat.wal === null ? {} : { wal: { path: WAL_VOLUME_PATH, id: seat.wal.volumeId } }),
    ...(seat.storage === 'sandbox' ? { storage: 'sandbox' } : {}),
    host: seat.host,
    ports: seat.ports,
    ...etcdIn(input.artifact),
    etcd,
  };
}

function etcdIn(artifact: MemberTaskInput['artifact']): Pick<Launch, 'etcdBinary' | 'etcdVersion'> {
  switch (artifact.kind) {
    case 'uri':
    case 'volume':
      return { etcdBinary: `./${TARBALL_LAYOUT.directory}/${TARBALL_LAYOUT.etcd}` };
    case 'image':
      return { etcdBinary: IMAGE_LAYOUT.etcdBinary, etcdVersion: artifact.etcdVersion ?? undefined };
    case 'checkout':
      return { etcdBinary: artifact.etcdBinary };
    case 'mixed':
      return etcdIn(artifact.etcd);
  }
}

function commandOf(input: MemberTaskInput, user: TaskUser): CommandInfo {
  const { artifact, seat } = input;
  const { supervisorHeapMb, etcdMb } = memorySharesOf(seat.resources.memMb);
  const { flags } = seat.pinned.etcd;
  const environment = {
    variables: [
      { name: LAUNCH_VARIABLE, value: JSON.stringify(launchOf(input)) },
      ...(flags === undefined ? [] : [{ name: FLAGS_VARIABLE, value: flags }]),
      { name: MEMORY_VARIABLE, value: String(seat.resources.memMb) },
      { name: TASK_VARIABLE, value: seat.task },
      // The Go runtime in newer etcd versions honors this memory limit.
      { name: 'GOMEMLIMIT', value: `${etcdMb}MiB` },
    ],
  };
  const heapOptions = [`--max-old-space-size=${supervisorHeapMb}`, '--max-semi-space-size=1'];
  const common = { shell: true, user: user.account, environment };
  if (artifact.kind === 'image') {
    const args = [...heapOptions, IMAGE_LAYOUT.entry, 'run-member'];
    return { ...common, ...nodeCommandIn(artifact, user, args) };
  }

  const script = scriptOf(artifact, seat, heapOptions.join(' '));
  return { ...common, ...script, value: scriptAs(user, script.value) };
}

function scriptOf(
  artifact: Exclude<MemberTaskInput['artifact'], ImageArtifact>,
  seat: Seat,
  heap: string,
): Script {
  if (artifact.kind === 'checkout') return { value: startSupervisor(artifact, heap) };
  return artifact.kind === 'mixed' ? mixedCommandOf(artifact, heap) : tarballCommandOf(artifact, seat, heap);
}

type ArtifactConfig = Pick<SchedulerConfig, 'spec' | 'artifact' | 'privateUris'>;

/**
 * Returns the tarball, image or source checkout that a seat is set to run, as named by `pinned`. Falls back to the
 * scheduler's configured artifact if `pinned` is no longer available.
 */
export function artifactOf(pinned: string, config: ArtifactConfig): Artifact | MixedArtifact {
  const [own, supervisor] = [locate(pinned, config), config.artifact];
  if (readPin(pinned).supervisor === undefined || own.kind === 'image' || supervisor.kind === 'image')
    return own;
  return { kind: 'mixed', supervisor, etcd: own };
}

function locate(pinned: string, { spec, artifact, privateUris = [] }: ArtifactConfig): Artifact {
  const pin = readPin(pinned);
  if (pin.source?.from === 'image' && pin.imageFailure === undefined) {
    const { image, containerizer } = pin.source;
    return { kind: 'image', image, containerizer, etcdVersion: pin.etcd };
  }
  if (isSameArtifact(pinned, spec.artifact)) return artifact;
  const sha256 = pin.fallbackSha256 ?? sha256Of(pin);
  const kept = sha256 === null ? undefined : spec.kept.get(sha256);
  if (sha256 !== null && kept !== undefined) return { kind: 'uri', uri: kept, sha256 };
  switch (pin.source?.from) {
    case 'uri':
      return sha256 === null
        ? artifact
        : { kind: 'uri', uri: withCredentials(pin.source.uri, privateUris), sha256 };
    case 'checkout': {
      const { node, entry, etcdBinary } = pin.source;
      return { kind: 'checkout', node, entry, etcdBinary };
    }
    default:
      return artifact;
  }
}

/**
 * How the task's memory is split between the supervisor and etcd. Both processes enforce their own limits to avoid
 * being OOM-killed. The remaining memory serves as page cache for the database.
 */
export interface MemoryShares {
  /** The supervisor's JavaScript heap limit (`--max-old-space-size`), in MiB. */
  readonly supervisorHeapMb: number;
  /** The memory limit of etcd's Go runtime, in MiB. It does not include the mapped database. */
  readonly etcdMb: number;
}

/** The supervisor's total memory, including its heap and the Node.js overhead. */
const SUPERVISOR_MB = 128;
/** Only a recovery needs more than the minimum, for large revisions. etcd is stopped then. */
const SUPERVISOR_HEAP = { minMb: 64, part: 1 / 8, maxMb: 1024 };
/** The fraction of available memory that etcd may use. The rest is headroom for dirty pages, stacks and sockets. */
const ETCD_PART = 0.9;
/** The lowest memory limit for etcd. With less memory, Go's garbage collector would run constantly. */
const ETCD_MB_MIN = 64;

export function memorySharesOf(memMb: number): MemoryShares {
  const etcdMb = Math.max(ETCD_MB_MIN, Math.floor((memMb - SUPERVISOR_MB) * ETCD_PART));
  const { minMb, part, maxMb } = SUPERVISOR_HEAP;
  return { supervisorHeapMb: Math.min(maxMb, Math.max(minMb, Math.floor(memMb * part))), etcdMb };
}
