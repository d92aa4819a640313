import { describeError } from '../../base/errors.ts';
import { StateStoreError } from '../../base/ports.ts';
import { formatZooKeeperUrl, type ZooKeeperUrl } from '../../base/zookeeper-url.ts';
import type { OldNode } from '../../framework/adoption/old-cluster.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { isCode, isTransient } from '../../zookeeper/errors.ts';
import { childPath } from '../../zookeeper/nodes.ts';
import type { ZooKeeper } from '../../zookeeper/port.ts';

export interface OldNodeSearch {
  readonly frameworkName: string;
  /** Where this scheduler stores its state, or `null` if it uses files. */
  readonly state: ZooKeeperUrl | null;
  /** The ZooKeeper URL of the Mesos masters, or `null` if the options list the masters' own addresses. */
  readonly masters: ZooKeeperUrl | null;
  readonly connect: (url: ZooKeeperUrl) => ZooKeeper;
}

/** The ZooKeeper path that revisions 0 and 1 of the DC/OS package use by default (option `etcd.zk`). */
const OLD_DEFAULT_PATH = '/etcd';

/**
 * Finds the framework IDs that older revisions of the DC/OS package have stored under this framework name. Changes
 * nothing. Rejects with a `StateStoreError` (`unavailable`) if a retry may help, and otherwise with a `ZooKeeperError`.
 */
export async function findOldNodes({
  frameworkName,
  state,
  masters,
  connect,
}: OldNodeSearch): Promise<readonly OldNode[]> {
  const name = flattenFrameworkName(frameworkName);
  const parents = new Set([OLD_DEFAULT_PATH, state?.path ?? OLD_DEFAULT_PATH]);
  const candidates = [
    ...[...parents].map(
      (parent) => ({ revision: '0 or 1', path: childPath(parent, `${name}_framework_id`) }) as const,
    ),
    // Check this node rather than its parent, because uninstalling package revision 2 leaves the parent behind.
    { revision: '2', path: `/dcos-service-${name}/FrameworkID` } as const,
  ];
  const ensembles = new Map(
    [state, masters].filter((url) => url !== null).map((url) => [connect(url), url.servers]),
  );
  const found = await Promise.all(
    [...ensembles].flatMap(([zooKeeper, servers]) =>
      candidates.map(async ({ revision, path }) => await readNode(zooKeeper, { servers, path }, revision)),
    ),
  );
  return found.filter((node) => node !== null);
}

async function readNode(
  zooKeeper: ZooKeeper,
  at: ZooKeeperUrl,
  revision: OldNode['revision'],
): Promise<OldNode | null> {
  const url = formatZooKeeperUrl(at);
  try {
    const session = await zooKeeper.session();
    const { data } = await session.get(at.path);
    return { url, revision, frameworkId: revision === '2' ? null : Buffer.from(data).toString('utf8') };
  } catch (cause) {
    if (isCode(cause, 'no-node')) return null;
    if (isCode(cause, 'no-auth')) return { url, revision, frameworkId: null };
    if (!isTransient(cause)) throw cause;
    const message = `cannot check whether an older etcd package left a cluster at ${url}: ${describeError(cause)}`;
    throw new StateStoreError('unavailable', message, {
      cause,
      hint: 'Check that a majority of the ZooKeeper servers are running, and start the scheduler again.',
    });
  }
}
