import { assert } from '../../src/base/assert.ts';
import type { SchedulerConfig } from '../../src/framework/config.ts';
import { placementRulesOf } from '../../src/framework/placement/placement-rules.ts';
import type { AgentDescription } from '../../src/local/messages/messages.ts';
import type { Resource } from '../../src/mesos/wire.ts';
import { readPin, writePin } from '../../src/protocol/artifact-pin.ts';
import { type EtcdOptions, etcdOptions } from '../../src/protocol/launch.ts';
import type { Spec } from '../../src/reconcile/observation.ts';
import { RECOVERY_SPEC } from '../reconcile/recovery-spec.ts';
import { USUAL_VERSION } from './model-versions.ts';
import { WORK_DIRECTORY } from './sim-mesos.ts';

/* Configuration of the agents and schedulers of a simulated world. */

/**
 * With `mount`, members use MOUNT disks, and all resources of the agents are reserved for the parent of the scheduler's
 * role.
 */
export type SimStorage = 'persistent' | 'sandbox' | 'mount';
const PARENT_ROLE = 'public';

export const UNREACHABLE_TIMEOUT_MS = 20_000;
export const LAUNCH_TIMEOUT_MS = 100_000;

export function describeAgent(
  host: string,
  index: number,
  storage: SimStorage,
  zone?: string,
): AgentDescription {
  const disks = [3_000, 5_000].map((value, at): Resource => {
    const root = `${WORK_DIRECTORY}/disks/${at}`;
    return {
      name: 'disk',
      type: 'SCALAR',
      scalar: { value },
      disk: { source: { type: 'MOUNT', mount: { root } } },
    };
  });
  const plain: readonly Resource[] = [
    { name: 'cpus', type: 'SCALAR', scalar: { value: 4 } },
    { name: 'mem', type: 'SCALAR', scalar: { value: 8192 } },
    { name: 'disk', type: 'SCALAR', scalar: { value: 20_000 } },
    { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 31_000, end: 31_099 }] } },
  ];
  const reservations = [{ type: 'STATIC', role: PARENT_ROLE }] as const;
  return {
    hostname: `agent-${index + 1}.example`,
    ip: host,
    port: 5051,
    resources:
      storage === 'mount' ? [...plain, ...disks].map((resource) => ({ ...resource, reservations })) : plain,
    attributes: [],
    domain: zone === undefined ? null : { fault_domain: { region: { name: 'local' }, zone: { name: zone } } },
  };
}

/** Options with which a scheduler may be restarted. */
export type SimOptions = Partial<
  Pick<
    Spec,
    | 'artifact'
    | 'autoCompactionRetentionMs'
    | 'etcd'
    | 'hasPassword'
    | 'moveFrom'
    | 'resources'
    | 'silenceTimeoutMs'
    | 'unreachableTimeoutMs'
    | 'updateStrategy'
    | 'user'
    | 'volumeTimeoutMs'
    | 'recovery'
    | 'tls'
  >
>;

export const KEEP_REVISIONS = 5;

export const PUBLISHER = { build: 'simulation', scheduler: { url: '', elected: false, terms: 1 } };

/** etcd's options in the simulation, with a quota that is small enough to be reached. */
export function simEtcdOptions(changes: Partial<EtcdOptions> = {}): EtcdOptions {
  return etcdOptions.parse({ quotaBytes: 16 * 1024 * 1024, ...changes });
}

/** Returns a simulated member artifact. Each `number` stands for a different supervisor build. */
export function simArtifact(number: number, etcd = USUAL_VERSION): string {
  const etcdBinary = etcd === USUAL_VERSION ? '/usr/bin/etcd' : `/opt/etcd-${etcd}/etcd`;
  return writePin({
    id: `checkout:${number}${etcd === USUAL_VERSION ? '' : `-${etcd}`}`,
    etcd,
    source: { from: 'checkout', node: '/usr/bin/node', entry: '/etcd-mesos.ts', etcdBinary },
  });
}

/** The programs that an agent runs for this artifact. */
function programsOf(artifact: string): SchedulerConfig['artifact'] {
  const { source } = readPin(artifact);
  assert(source?.from === 'checkout', 'simulated members must run from a checkout');
  const { node, entry, etcdBinary } = source;
  return { kind: 'checkout', node, entry, etcdBinary };
}

export function configOf(options: {
  readonly size: number;
  readonly storage: SimStorage;
  readonly changes: SimOptions;
}): SchedulerConfig {
  const { size, storage, changes } = options;
  const onMount = storage === 'mount';
  return {
    framework: {
      name: 'etcd',
      user: 'root',
      role: onMount ? `${PARENT_ROLE}/etcd` : 'etcd',
      preReservedRole: onMount ? PARENT_ROLE : null,
      principal: 'etcd',
      failoverTimeoutMs: 28 * 86_400_000,
    },
    masterTimeoutMs: 0,
    placement: placementRulesOf([]),
    storage: {
      kind: storage === 'sandbox' ? 'sandbox' : 'persistent',
      diskType: onMount ? 'mount' : 'root',
      wal: null,
    },
    ports: { peer: null, client: null, supervisor: null },
    spec: {
      size,
      bootstrapWindowMs: 5_000,
      unreachableTimeoutMs: UNREACHABLE_TIMEOUT_MS,
      volumeTimeoutMs: 60_000,
      launchTimeoutMs: LAUNCH_TIMEOUT_MS,
      killGraceMs: 10_000,
      autoCompactionRetentionMs: 60_000,
      compactKeepRevisions: KEEP_REVISIONS,
      artifact: simArtifact(1),
      kept: new Map(),
      etcd: simEtcdOptions(),
      resources: { cpus: 1, memMb: 512, diskMb: 2048 },
      updateStrategy: 'serial',
      updateStepTimeoutMs: 600_000,
      recovery: RECOVERY_SPEC,
      ...changes,
    },
    artifact: programsOf(changes.artifact ?? simArtifact(1)),
    bootstrap: 'auto',
    uninstall: null,
  };
}

/** The addresses of hosts that run no agent, and on which an operator starts etcd by hand. */
export const FOREIGN_NETWORK = '10.0.9.';
