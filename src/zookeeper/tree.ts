import { isCode, ZooKeeperError } from './errors.ts';
import { aclOf, childPath, type FrameworkNodes, parentPath } from './nodes.ts';
import { ALL_PERMS, type CreateOptions, OPEN_ACL, PUBLIC_READ, type ZooKeeperSession } from './port.ts';

/** Maximum number of nodes to traverse. A framework never has more than about 700. */
const NODES_MAX = 5_000;
/** Each scheduler that completes an uninstall removes the folders once, and a service has only a few schedulers. */
const CREATIONS_MAX = 10;

type Owner = Pick<FrameworkNodes, 'base' | 'acl'>;

/**
 * Creates the node and any missing ancestors, even if another scheduler removes those meanwhile. `base` and its
 * descendants get `acl`. The ancestors of `base` get an open ACL, because frameworks with different credentials may share
 * them.
 */
export async function createNode(
  session: ZooKeeperSession,
  path: string,
  owner: Owner,
  { data, ...kind }: { readonly data: Uint8Array } & Omit<CreateOptions, 'acl'>,
): Promise<void> {
  const isOurs = path === owner.base || path.startsWith(`${owner.base}/`);
  for (let tries = 1; ; tries += 1) {
    await ensureNode(session, parentPath(path) ?? '/', owner);
    try {
      await session.create(path, data, { ...kind, acl: isOurs ? owner.acl : OPEN_ACL });
      return;
    } catch (error) {
      if (!isCode(error, 'no-node') || tries === CREATIONS_MAX) throw error;
    }
  }
}

/** Creates an empty node with {@link createNode}, unless the node exists. */
export async function ensureNode(session: ZooKeeperSession, path: string, owner: Owner): Promise<void> {
  if (path === '/' || (await session.stat(path)) !== null) return;
  try {
    await createNode(session, path, owner, { data: new Uint8Array() });
  } catch (error) {
    if (!isCode(error, 'node-exists')) throw error;
  }
}

/** Removes the node and all its descendants. Safe to call repeatedly or concurrently. */
export async function removeTree(session: ZooKeeperSession, path: string): Promise<void> {
  for (const node of await nodesBelow(session, path)) await removeIfEmpty(session, node);
}

/** Does nothing if the node is already gone, or has a child, which another client may just have added. */
export async function removeIfEmpty(session: ZooKeeperSession, path: string): Promise<void> {
  try {
    await session.remove(path, null);
  } catch (error) {
    if (!isCode(error, 'no-node', 'not-empty')) throw error;
  }
}

/**
 * Removes a framework's nodes, except for the cluster record, the logs and the note of an uninstall. The base node is
 * kept if it still has children, such as a standby scheduler's new election node. Safe to call repeatedly.
 */
export async function forgetFramework(session: ZooKeeperSession, nodes: FrameworkNodes): Promise<void> {
  for (const path of [nodes.endpoints, nodes.orderKey, nodes.election]) await removeTree(session, path);
  await removeIfEmpty(session, nodes.base);
}

/** Whether the node exists, and needs no login. */
export async function isOpenToAll(session: ZooKeeperSession, path: string): Promise<boolean> {
  if ((await session.stat(path)) === null) return false;

  const acl = await session.acl(path);
  return acl.some(({ scheme, perms }) => scheme === 'world' && perms === ALL_PERMS);
}

/**
 * Sets ACLs so that only this session's user can access the framework's nodes. Everyone may still read `endpoints`.
 * Returns the paths of the nodes that were unprotected. Rejects with a `ZooKeeperError` (`no-auth`) if the session is
 * not allowed to change an ACL.
 */
export async function restrictTree(
  session: ZooKeeperSession,
  nodes: FrameworkNodes,
): Promise<readonly string[]> {
  const open: string[] = [];
  // Restrict each node before listing its children, so that other clients cannot add a child after the listing.
  await nodesBelow(session, nodes.base, async (node) => {
    const isPublic = node === nodes.endpoints;
    const acl = (await session.acl(node)).filter(
      ({ scheme, perms }) => !(isPublic && scheme === PUBLIC_READ.scheme && perms === PUBLIC_READ.perms),
    );
    // If the ACL's only entry is a digest entry, it must belong to this session's user. Otherwise, reading
    // the base node's ACL would have failed.
    const isRestricted = acl.length === 1 && acl[0]?.scheme === 'digest' && acl[0].perms === ALL_PERMS;
    if (!isRestricted || isPublic) await session.setAcl(node, aclOf(nodes, node));
    if (!isRestricted) open.push(node);
  });
  return open;
}

/** Lists the node and all its descendants, children before their parents. Missing nodes are not an error. */
async function nodesBelow(
  session: ZooKeeperSession,
  path: string,
  visit: (node: string) => Promise<void> = () => Promise.resolve(),
): Promise<readonly string[]> {
  const found: string[] = [path];
  for (let at = 0; at < found.length; at += 1) {
    const node = found[at] as string;
    try {
      await visit(node);
      const names = await session.children(node);
      found.push(...names.map((name) => childPath(node, name)));
    } catch (error) {
      if (!isCode(error, 'no-node')) throw error;
    }
    if (found.length > NODES_MAX) {
      throw new ZooKeeperError('too-much', `ZooKeeper has more than ${NODES_MAX} nodes under ${path}`, {
        hint: 'Use a dedicated ZooKeeper path for this framework.',
      });
    }
  }
  return found.reverse();
}
