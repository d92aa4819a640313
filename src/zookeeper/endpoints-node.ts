import { isCode } from './errors.ts';
import type { FrameworkNodes } from './nodes.ts';
import type { ZooKeeper } from './port.ts';
import { ensureNode } from './tree.ts';

/** The node that publishes the cluster's endpoints to clients that use ZooKeeper for discovery. */
export interface EndpointsNode {
  /** Replaces the node's content. Rejects with a `ZooKeeperError`. */
  write(text: string): Promise<void>;
}

export function createEndpointsNode({
  zooKeeper,
  nodes,
}: {
  readonly zooKeeper: ZooKeeper;
  readonly nodes: FrameworkNodes;
}): EndpointsNode {
  return {
    async write(text) {
      const session = await zooKeeper.session();
      const data = Buffer.from(text, 'utf8');
      try {
        await session.set(nodes.endpoints, data, null);
      } catch (error) {
        if (!isCode(error, 'no-node')) throw error;
        await ensureNode(session, nodes.endpoints, nodes);
        await session.set(nodes.endpoints, data, null);
      }
    },
  };
}
