import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import type { Operation, Resource } from '../../src/mesos/wire.ts';
import { OPEN_ACL, type ZooKeeperSession } from '../../src/zookeeper/port.ts';
import { ensureNode } from '../../src/zookeeper/tree.ts';
import { startScheduler } from '../local/scheduler-client.ts';
import { until } from '../wait.ts';
import { PHASE_MS_MAX } from './trial.ts';

/**
 * Imitates what an older revision of the DC/OS package `etcd` leaves in Mesos and ZooKeeper, with a single task on the
 * first agent. Revision 1 follows mesosphere/etcd-mesos, and revision 2 follows MaibornWolff/dcos-etcd on version 0.55
 * of mesosphere/dcos-commons. Revision 0 leaves the same traces as revision 1.
 */
export interface OldPackage {
  readonly frameworkId: string;
  /** The ZooKeeper node that holds the framework ID. */
  readonly idNode: string;
  readonly nodes: readonly string[];
  /** Stops the scheduler. The task keeps running. */
  disconnect(): Promise<void>;
}

const principal = 'etcd-principal';
const REVISIONS = {
  1: {
    role: '*',
    taskName: 'etcd-server',
    nodes: ['/etcd/etcd_framework_id', '/etcd/etcd_reconciliation'],
  },
  2: {
    role: 'etcd-role',
    taskName: 'etcd-0-node',
    nodes: ['/dcos-service-etcd/FrameworkID', '/dcos-service-etcd/servicename', '/dcos-service-etcd/lock'],
  },
} as const;

export async function installOldPackage(
  revision: 1 | 2,
  mesos: LocalCluster,
  zooKeeper: ZooKeeperSession,
): Promise<OldPackage> {
  const { role, taskName, nodes } = REVISIONS[revision];
  const scheduler = startScheduler(mesos.masterUrl, null, { name: 'etcd', roles: [role], principal });
  const offer = await until('an offer', PHASE_MS_MAX, () =>
    [...scheduler.offers.values()].find(({ hostname }) => hostname === mesos.agents[0]?.hostname),
  );
  const unreserved = Object.entries({ cpus: 0.1, mem: 32, disk: 100 }).map(
    ([name, value]): Resource => ({ name, type: 'SCALAR', scalar: { value }, allocation_info: { role } }),
  );
  const { resources, operations } =
    revision === 2 ? reserve(unreserved) : { resources: unreserved, operations: [] };
  const command = { shell: true, value: 'exec sleep 600' };
  const task = { name: taskName, task_id: { value: taskName }, agent_id: offer.agent_id, resources, command };
  await scheduler.call({
    type: 'ACCEPT',
    accept: {
      offer_ids: [offer.id],
      operations: [...operations, { type: 'LAUNCH', launch: { task_infos: [task] } }],
      filters: { refuse_seconds: 0 },
    },
  });
  await scheduler.awaitUpdate(taskName, { state: 'TASK_RUNNING' });

  const frameworkId = scheduler.frameworkId() ?? '';
  const [idNode] = nodes;
  for (const node of nodes) await ensureNode(zooKeeper, node, { base: node, acl: OPEN_ACL });
  const protobufHeader = revision === 2 ? [0x0a, frameworkId.length] : [];
  await zooKeeper.set(idNode, Buffer.from([...protobufHeader, ...Buffer.from(frameworkId)]), null);
  let closed: Promise<void> | null = null;
  return { frameworkId, idNode, nodes, disconnect: () => (closed ??= scheduler.close()) };
}

function reserve(unreserved: readonly Resource[]): {
  readonly resources: readonly Resource[];
  readonly operations: readonly Operation[];
} {
  const reserved = unreserved.map((resource): Resource => {
    const labels = { labels: [{ key: 'resource_id', value: `old-${resource.name}` }] };
    return { ...resource, reservations: [{ type: 'DYNAMIC', role: REVISIONS[2].role, principal, labels }] };
  });
  const disk = {
    persistence: { id: 'old-volume', principal },
    volume: { mode: 'RW', container_path: 'etcd-data' },
  } as const;
  const resources = reserved.map((resource) => (resource.name === 'disk' ? { ...resource, disk } : resource));
  return {
    resources,
    operations: [
      ...reserved.map((resource): Operation => ({ type: 'RESERVE', reserve: { resources: [resource] } })),
      { type: 'CREATE', create: { volumes: resources.filter(({ name }) => name === 'disk') } },
    ],
  };
}
