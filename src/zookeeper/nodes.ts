import { CREATOR_ACL, OPEN_ACL, type Permission, PUBLIC_READ } from './port.ts';

/** The paths of one framework's nodes, all under {@link base}. */
export interface FrameworkNodes {
  readonly base: string;
  /** The path of the node that stores the cluster record. */
  readonly record: string;
  /** The parent node of the scheduler's `recoveries`, `plans` and `audit` logs. */
  readonly logs: string;
  /** The path of the node that stores the key for signing orders. */
  readonly orderKey: string;
  /** The parent node for the scheduler election. */
  readonly election: string;
  /** The node in which the cluster's client and peer URLs are published for service discovery. */
  readonly endpoints: string;
  /** The note that an uninstall leaves. */
  readonly uninstalled: string;
  /** Whether the scheduler has ZooKeeper credentials. If so, other users may read `endpoints` and nothing else. */
  readonly isProtected: boolean;
  readonly acl: readonly Permission[];
}

/**
 * @param path the path from the `zk://` address, or `/` for the root
 * @param flatName the framework name, flattened to a single path component
 */
export function frameworkNodes(path: string, flatName: string, isProtected = false): FrameworkNodes {
  const base = childPath(path, flatName);
  const below = (name: string): string => childPath(base, name);
  return {
    base,
    record: below('record'),
    logs: below('logs'),
    orderKey: below('order-key'),
    election: below('election'),
    endpoints: below('endpoints'),
    uninstalled: below('uninstalled'),
    isProtected,
    acl: isProtected ? CREATOR_ACL : OPEN_ACL,
  };
}

/** Returns the same nodes, which count as protected only while the condition holds. */
export function protectedWhile(nodes: FrameworkNodes, holds: () => boolean): FrameworkNodes {
  return {
    ...nodes,
    get isProtected() {
      return nodes.isProtected && holds();
    },
    get acl() {
      return holds() ? nodes.acl : OPEN_ACL;
    },
  };
}

/** Returns the ACL that one of the framework's nodes must have. */
export function aclOf(nodes: FrameworkNodes, path: string): readonly Permission[] {
  return nodes.isProtected && path === nodes.endpoints ? [...nodes.acl, PUBLIC_READ] : nodes.acl;
}

export function childPath(parent: string, name: string): string {
  return parent === '/' ? `/${name}` : `${parent}/${name}`;
}

/** Returns `null` for the root. */
export function parentPath(path: string): string | null {
  if (path === '/') return null;
  const end = path.lastIndexOf('/');
  return end === 0 ? '/' : path.slice(0, end);
}

/** Returns a sequential node's ten-digit suffix, which sorts correctly as a string. */
export function sequenceOf(name: string): string {
  return name.slice(-SEQUENCE_DIGITS);
}
const SEQUENCE_DIGITS = 10;
