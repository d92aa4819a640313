/**
 * A ZooKeeper client that holds one session at a time. The real implementation (`client.ts`) and the simulated one
 * (`test/sim/memory-zookeeper.ts`) pass the same contract tests.
 */
export interface ZooKeeper {
  /**
   * Waits for a connection and returns the session. An expired session is replaced with a new one. Rejects with
   * `not-connected` if `waitMs` passes first (default {@link SESSION_WAIT_MS}). Other possible error codes are
   * `auth-failed`, `aborted` and `closed`.
   */
  session(options?: SessionOptions): Promise<ZooKeeperSession>;
  /** Closes the session, which deletes its ephemeral nodes immediately. Resolves within one second. */
  close(): Promise<void>;
}
export interface SessionOptions {
  readonly signal?: AbortSignal;
  readonly waitMs?: number;
}
export const SESSION_WAIT_MS = 10_000;

/**
 * A ZooKeeper session. Every call resolves or rejects within half the session timeout, and all errors are
 * `ZooKeeperError`s. A read sees all writes that completed before the read was issued.
 */
export interface ZooKeeperSession {
  /** The session ID in hexadecimal, as in {@link NodeStat.owner}. */
  readonly id: string;
  /** The session timeout that the server granted. */
  readonly timeoutMs: number;
  /** Aborts when the session is closed or a server reports it as expired. All later calls reject. */
  readonly ended: AbortSignal;
  /**
   * Returns the earliest monotonic time at which the session could expire. This is one session timeout after the client
   * last sent a request that reached the ZooKeeper leader.
   */
  certainUntilMs(): number;
  get(path: string): Promise<NodeContent>;
  /** Like {@link get}, but also watches the node for changes. */
  watch(path: string): Promise<Watched<NodeContent>>;
  /** Returns `null` if the node does not exist. */
  stat(path: string): Promise<NodeStat | null>;
  /** Like {@link stat}, but also watches for the node to be created, changed or removed. */
  watchStat(path: string): Promise<Watched<{ readonly stat: NodeStat | null }>>;
  /** Returns the children's names (not full paths), in no particular order. */
  children(path: string): Promise<readonly string[]>;
  watchChildren(path: string): Promise<Watched<{ readonly names: readonly string[] }>>;
  /** Returns the path of the new node, which has a ten-digit suffix if the node is sequential. */
  create(path: string, data: Uint8Array, options?: CreateOptions): Promise<string>;
  /** @param version the expected version, or `null` to match any version */
  set(path: string, data: Uint8Array, version: number | null): Promise<NodeStat>;
  remove(path: string, version: number | null): Promise<void>;
  acl(path: string): Promise<readonly Permission[]>;
  setAcl(path: string, acl: readonly Permission[]): Promise<void>;
  /** Applies the changes atomically. Rejects with the error of the first change that fails. */
  multi(changes: readonly Change[]): Promise<void>;
}

/**
 * A value read with a watch. `changed` resolves when the value changes, or when the connection or session is lost. The
 * caller should then read the value again.
 */
export type Watched<T> = T & { readonly changed: Promise<void> };

export interface NodeContent {
  readonly data: Uint8Array;
  readonly stat: NodeStat;
}
export interface NodeStat {
  /** Starts at 0 and is incremented whenever the node's data changes. */
  readonly version: number;
  /** The hexadecimal ID of the transaction that created the node. A recreated node has a different ID. */
  readonly created: string;
  /** The session that owns this ephemeral node, or `null` for a persistent node. */
  readonly owner: string | null;
}
export interface CreateOptions {
  /** Whether the node is deleted when the session ends. Defaults to `false`. */
  readonly ephemeral?: boolean;
  /** Whether an increasing sequence number is appended to the name. Defaults to `false`. */
  readonly sequential?: boolean;
  /** Default {@link OPEN_ACL}. */
  readonly acl?: readonly Permission[];
}
export type Change =
  | {
      readonly kind: 'create';
      readonly path: string;
      readonly data: Uint8Array;
      readonly acl?: readonly Permission[];
    }
  | {
      readonly kind: 'set';
      readonly path: string;
      readonly data: Uint8Array;
      readonly version: number | null;
    }
  | { readonly kind: 'remove'; readonly path: string; readonly version: number | null }
  /** Asserts that the node exists and, unless `version` is `null`, has that version. */
  | { readonly kind: 'check'; readonly path: string; readonly version: number | null };

export interface Permission {
  /** A bit mask: read = 1, write = 2, create = 4, delete = 8, admin = 16. */
  readonly perms: number;
  readonly scheme: string;
  readonly id: string;
}
export const ALL_PERMS = 31;
/** Grants full access to everyone. */
export const OPEN_ACL: readonly Permission[] = [{ perms: ALL_PERMS, scheme: 'world', id: 'anyone' }];
/** Grants full access to the user who creates the node, and no access to anyone else. */
export const CREATOR_ACL: readonly Permission[] = [{ perms: ALL_PERMS, scheme: 'auth', id: '' }];
/** Lets everyone read the node. */
export const PUBLIC_READ: Permission = { perms: 1, scheme: 'world', id: 'anyone' };

export interface DigestCredentials {
  readonly user: string;
  readonly password: string;
}
