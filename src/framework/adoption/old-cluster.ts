import type { Resource } from '../../mesos/wire.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import type { FrameworkConfig } from '../config.ts';
import { ownerOf } from '../mesos/labels.ts';
import { SchedulerError } from '../scheduler-error.ts';
import { type MasterFacts, ownFrameworks } from './found-seats.ts';

/*
 * Detects clusters that were installed by an older revision of the DC/OS package `etcd`. Also detects any other
 * framework with our name. Such a cluster has no supervisors, so it cannot be adopted. A new cluster cannot run beside
 * it either, because both would use the same DNS names. Also, the scheduler of package revision 2 destroys all unknown
 * volumes in its role.
 */

/** A ZooKeeper node in which an older revision of the package has stored its framework ID. */
export interface OldNode {
  /** The `zk://` address of the node. */
  readonly url: string;
  readonly revision: '0 or 1' | '2';
  /** `null` if read access to the node is denied. Also `null` for revision 2, which never leaves a stale node. */
  readonly frameworkId: string | null;
}

export interface OldClusterPorts {
  /** Searches ZooKeeper. If absent, only Mesos is searched. Rejects with a `StateStoreError` or a `ZooKeeperError`. */
  readonly findOldNodes?: () => Promise<readonly OldNode[]>;
}

type Identity = Pick<FrameworkConfig, 'name' | 'role'>;

/** Volumes of package revision 2 are recognized by this mount path, because their reservations name no framework. */
const REVISION_2_VOLUME_PATH = 'etcd-data';

const MOVE_STEPS = [
  'It cannot be taken over, and was left untouched. To move its data (details in docs/migrate.md):',
  '1. Install etcd-mesos under another name (--framework-name, or service.name on DC/OS), in a role of its own.',
  '2. Stop the clients that write, and copy the keys to the new cluster.',
  '3. Point the clients at the new cluster.',
  '4. Remove the old cluster.',
];

/**
 * Throws a {@link SchedulerError} (`old-cluster`) if Mesos or ZooKeeper shows signs of an old cluster.
 * @param facts `null` if the master denies access
 */
export function refuseOldCluster(
  identity: Identity,
  facts: MasterFacts | null,
  nodes: readonly OldNode[],
): void {
  const inMesos = facts === null ? [] : [...otherFrameworks(facts, identity), ...oldVolumes(facts, identity)];
  const inZooKeeper = nodes
    .filter((node) => !isStale(node, facts))
    .map(({ url, revision }) => `ZooKeeper node ${url}, written by package revision ${revision}`);
  const signs = [...inMesos, ...inZooKeeper];
  if (signs.length === 0) return;
  const otherwise =
    inMesos.length > 0
      ? 'If you do not need the old cluster’s data, remove that cluster and start this scheduler again.'
      : 'The Mesos master does not show that cluster, but may be hiding it. If you are certain that it has been ' +
        'uninstalled, delete each node listed above (not its parent) and start this scheduler again.';
  const summary = `the name or role of '${identity.name}' is in use by an older etcd package or another framework:`;
  throw new SchedulerError('old-cluster', [summary, ...signs.map((sign) => `- ${sign}`)].join('\n'), {
    hint: [...MOVE_STEPS, otherwise].join('\n'),
  });
}

function otherFrameworks(facts: MasterFacts, { name }: Identity): readonly string[] {
  const tasks = [...facts.tasks.tasks, ...facts.tasks.unreachable_tasks];
  return facts.frameworks.frameworks.flatMap(({ framework_info: info, connected }) => {
    const id = info.id?.value ?? '';
    // `etcd` and `/etcd` are the same service on DC/OS.
    if (flattenFrameworkName(info.name) !== flattenFrameworkName(name)) return [];
    if (ownFrameworks(facts, info.name).some((own) => own.id === id)) return [];
    const count = tasks.filter((task) => task.framework_id.value === id).length;
    return `framework ${id} (scheduler ${connected ? 'connected' : 'not connected'}, tasks: ${count})`;
  });
}

function oldVolumes({ agents }: MasterFacts, { name, role }: Identity): readonly string[] {
  // Revision 2 of the old DC/OS package uses the role `<name>-role`, which may differ from ours. Check both.
  const roles = [role, `${flattenFrameworkName(name)}-role`];
  return agents.agents.flatMap(({ agent_info: { hostname }, total_resources: resources }) =>
    resources
      .filter((resource) => isOldVolume(resource) && roles.includes(roleOf(resource)))
      .map(
        (volume) =>
          `volume ${volume.disk?.persistence?.id} of role ${roleOf(volume)} on ${hostname}, ` +
          'created by package revision 2',
      ),
  );
}

const roleOf = ({ reservations }: Resource): string => reservations?.at(-1)?.role ?? '*';

function isOldVolume(resource: Resource): boolean {
  return resource.disk?.volume?.container_path === REVISION_2_VOLUME_PATH && ownerOf(resource) === null;
}

/**
 * Whether the node was left behind when revision 0 or 1 was uninstalled. True only if the master lists the node's
 * framework as completed. An unlisted framework may still exist: an ACL may hide it, or its agents may not have
 * re-registered with a new master yet.
 */
function isStale({ frameworkId }: OldNode, facts: MasterFacts | null): boolean {
  const completed = facts?.frameworks.completed_frameworks ?? [];
  return completed.some(({ framework_info: info }) => info.id?.value === frameworkId);
}
