import { isCode } from '../../zookeeper/errors.ts';
import type { FrameworkNodes } from '../../zookeeper/nodes.ts';
import type { ZooKeeper } from '../../zookeeper/port.ts';
import { createNode } from '../../zookeeper/tree.ts';

/** Where the schedulers share their keys. */
export interface SecretNodes {
  readonly zooKeeper: ZooKeeper;
  readonly nodes: FrameworkNodes;
}

/** Returns `null` if the node does not exist. */
export async function readSecretNode({ zooKeeper }: SecretNodes, node: string): Promise<string | null> {
  try {
    const session = await zooKeeper.session();
    const { data } = await session.get(node);
    return Buffer.from(data).toString('utf8');
  } catch (error) {
    if (isCode(error, 'no-node')) return null;
    throw error;
  }
}

/** Creates or replaces a child of the framework's base node, with the framework's ACL. */
export async function writeSecretNode(
  { zooKeeper, nodes }: SecretNodes,
  node: string,
  text: string,
): Promise<void> {
  const session = await zooKeeper.session();
  const data = Buffer.from(text, 'utf8');
  try {
    await createNode(session, node, nodes, { data });
  } catch (error) {
    if (!isCode(error, 'node-exists')) throw error;
    // The node may be older than the credentials.
    if (nodes.isProtected) await session.setAcl(node, nodes.acl);
    await session.set(node, data, null);
  }
}
