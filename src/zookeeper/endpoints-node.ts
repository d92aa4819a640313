import { aclOf, type FrameworkNodes } from './nodes.ts';
import type { ZooKeeper } from './port.ts';
import { ensureNode } from './tree.ts';

/** The node that publishes the cluster's endpoints. Everyone may read it. */
export interface EndpointsNode {
  /**
   * Replaces the node's content, unless `isActive` returns false. Even if this process is paused during the call, it
   * cannot overwrite what a newer scheduler has written. Rejects with a `ZooKeeperError`.
   */
  write(text: string, isActive: () => boolean): Promise<void>;
}

export function createEndpointsNode({
  zooKeeper,
  nodes,
}: {
  readonly zooKeeper: ZooKeeper;
  readonly nodes: FrameworkNodes;
}): EndpointsNode {
  const path = nodes.endpoints;
  return {
    async write(text, isActive) {
      const session = await zooKeeper.session();
      await ensureNode(session, path, nodes);
      const { stat } = await session.get(path);
      if (!isActive()) return;
      // Set the ACL on every write. The node starts out private, and a standby that runs an earlier release can make it
      // private again.
      if (nodes.isProtected) await session.setAcl(path, aclOf(nodes, path));
      await session.set(path, Buffer.from(text, 'utf8'), stat.version);
    },
  };
}
