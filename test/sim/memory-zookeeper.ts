import { createHash } from 'node:crypto';
import { orAborted, startDeadline } from '../../src/base/deadline.ts';
import type { Clock } from '../../src/base/ports.ts';
import { ZooKeeperError } from '../../src/zookeeper/errors.ts';
import { childPath, parentPath } from '../../src/zookeeper/nodes.ts';
import {
  type Change,
  type CreateOptions,
  type DigestCredentials,
  type NodeStat,
  OPEN_ACL,
  type Permission,
  SESSION_WAIT_MS,
  type ZooKeeper,
  type ZooKeeperSession,
} from '../../src/zookeeper/port.ts';
import { createWatches, type Watches } from '../../src/zookeeper/watches.ts';

/** An in-memory ZooKeeper with a node tree, expiring sessions, and clients that can be disconnected. */
export interface MemoryZooKeeper {
  client(options: {
    readonly timeoutMs: number;
    readonly credentials?: DigestCredentials | null;
    /** The clock of the client's process. Default: the clock of the servers. */
    readonly clock?: Clock;
    /** The latency of each request and each response. Default: none. */
    readonly latencyMs?: () => number;
  }): MemoryClient;
  /** Removes all nodes and sessions. */
  wipe(): void;
  /** Returns a node's content, or `null` if the node does not exist. */
  contentOf(path: string): Uint8Array | null;
  /** Returns a copy of all nodes for {@link restore}. */
  copy(): TreeCopy;
  /** Restores the nodes of an old copy and ends all sessions. */
  restore(copy: TreeCopy): void;
}
export type TreeCopy = Readonly<Record<'tree of nodes', unknown>>;
export interface MemoryClient {
  readonly zooKeeper: ZooKeeper;
  /** Disconnects the client from the servers. */
  cut(): void;
  heal(): void;
  /** Expires the session on the servers without notifying the client. */
  expire(): void;
  /** Simulates a paused or killed client process, which receives no more events. */
  freeze(): void;
  /** Resumes the process. */
  thaw(): void;
}

interface Node {
  readonly data: Uint8Array;
  readonly version: number;
  readonly created: string;
  readonly owner: string | null;
  readonly acl: readonly Permission[];
  /** The number of the next sequential child. */
  readonly sequence: number;
}
interface ServerSession {
  readonly id: string;
  readonly timeoutMs: number;
  touchedMs: number;
}
type Tree = Map<string, Node>;
type Event = { readonly path: string; readonly kind: 'created' | 'removed' | 'changed' | 'children' };

const READ = 1;
const WRITE = 2;
const CREATE = 4;
const DELETE = 8;
const ADMIN = 16;
/** Number of heartbeats within a session timeout. */
const HEARTBEATS_PER_TIMEOUT = 8;

export function createMemoryZooKeeper(clock: Clock): MemoryZooKeeper {
  const server = createServer(clock);
  return {
    wipe: () => server.reset(emptyTree()),
    contentOf: (path) => server.tree.get(path)?.data ?? null,
    copy: () => ({ 'tree of nodes': new Map(server.tree) }),
    restore: (copy) => {
      const old = new Map(copy['tree of nodes'] as Tree);
      // Drop the ephemeral nodes, because their sessions have expired.
      for (const [path, node] of [...old]) if (node.owner !== null) old.delete(path);
      server.reset(old);
    },
    client: (options) => createClient({ clock, credentials: null, latencyMs: null, ...options, server }),
  };
}

// --- the server ------------------------------------------------------------------------------------------------

interface Server {
  tree: Tree;
  readonly watchers: Set<Watches>;
  open(timeoutMs: number): string;
  /** Extends a session. Returns whether it still exists. */
  touch(id: string): boolean;
  end(id: string): void;
  /** Applies the changes atomically. Returns the path of the last node. */
  commit(changes: readonly ServerChange[], identity: Identity): string;
  /** Replaces all nodes and ends all sessions. */
  reset(tree: Tree): void;
}
type ServerChange =
  | Change
  | ({ readonly kind: 'create'; readonly path: string; readonly data: Uint8Array } & CreateOptions);
interface Identity {
  readonly session: string;
  /** The digest of the client's credentials, or `null` if the client has none. */
  readonly digest: string | null;
}

function createServer(clock: Clock): Server {
  const sessions = new Map<string, ServerSession>();
  let transactions = 0;
  const fresh = (): string => {
    transactions += 1;
    return transactions.toString(16);
  };
  const fire = (events: readonly Event[]): void => {
    for (const event of events) for (const watches of server.watchers) watches.fire(event);
  };
  const end = (id: string): void => {
    if (!sessions.delete(id)) return;
    const events: Event[] = [];
    for (const [path, node] of [...server.tree]) {
      if (node.owner === id) events.push(...drop(server.tree, path));
    }
    fire(events);
  };
  const expireWhenIdle = async (session: ServerSession): Promise<void> => {
    while (sessions.has(session.id)) {
      const leftMs = session.touchedMs + session.timeoutMs - clock.monotonicMs();
      if (leftMs <= 0) end(session.id);
      else await clock.sleep(leftMs);
    }
  };

  const server: Server = {
    tree: emptyTree(),
    watchers: new Set(),
    open: (timeoutMs) => {
      const session = { id: `5e55${fresh()}`, timeoutMs, touchedMs: clock.monotonicMs() };
      sessions.set(session.id, session);
      void expireWhenIdle(session);
      return session.id;
    },
    touch: (id) => {
      const session = sessions.get(id);
      if (session !== undefined) session.touchedMs = clock.monotonicMs();
      return session !== undefined;
    },
    end,
    commit: (changes, identity) => {
      const tree: Tree = new Map(server.tree);
      const events: Event[] = [];
      let path = '';
      for (const change of changes) {
        path = change.path;
        if (change.kind === 'create') {
          path = add(tree, change, identity, fresh());
          events.push({ path, kind: 'created' }, { path: parentPath(path) ?? '/', kind: 'children' });
        } else {
          events.push(...alter(tree, change, identity));
        }
      }
      server.tree = tree;
      fire(events);
      return path;
    },
    reset: (tree) => {
      sessions.clear();
      server.tree = tree;
      for (const watches of server.watchers) watches.fireAll();
    },
  };
  return server;
}

function emptyTree(): Tree {
  const root = { data: new Uint8Array(), version: 0, created: '0', owner: null, acl: OPEN_ACL, sequence: 0 };
  return new Map([['/', root]]);
}

function add(
  tree: Tree,
  change: { readonly path: string; readonly data: Uint8Array } & CreateOptions,
  identity: Identity,
  created: string,
): string {
  const parent = parentPath(change.path) ?? '/';
  const parentNode = nodeAt(tree, parent);
  allow(parentNode, CREATE, identity, parent);
  const path =
    change.sequential === true ? change.path + String(parentNode.sequence).padStart(10, '0') : change.path;
  if (tree.has(path)) throw new ZooKeeperError('node-exists', `${path}: the node already exists`);
  tree.set(parent, { ...parentNode, sequence: parentNode.sequence + 1 });
  tree.set(path, {
    data: Uint8Array.from(change.data),
    version: 0,
    created,
    owner: change.ephemeral === true ? identity.session : null,
    acl: stored(change.acl ?? OPEN_ACL, identity),
    sequence: 0,
  });
  return path;
}

function alter(
  tree: Tree,
  change: Exclude<Change, { kind: 'create' }>,
  identity: Identity,
): readonly Event[] {
  const { path, version } = change;
  const node = nodeAt(tree, path);
  const parent = parentPath(path) ?? '/';
  if (change.kind === 'set') allow(node, WRITE, identity, path);
  if (change.kind === 'remove') allow(nodeAt(tree, parent), DELETE, identity, parent);
  if (version !== null && version !== node.version) {
    throw new ZooKeeperError('bad-version', `${path}: the node’s version does not match`);
  }
  switch (change.kind) {
    case 'check':
      return [];
    case 'set':
      tree.set(path, { ...node, data: Uint8Array.from(change.data), version: node.version + 1 });
      return [{ path, kind: 'changed' }];
    case 'remove':
      if (namesIn(tree, path).length > 0)
        throw new ZooKeeperError('not-empty', `${path}: the node has children`);
      return drop(tree, path);
  }
}

function drop(tree: Tree, path: string): readonly Event[] {
  tree.delete(path);
  return [
    { path, kind: 'removed' },
    { path: parentPath(path) ?? '/', kind: 'children' },
  ];
}

function nodeAt(tree: Tree, path: string): Node {
  const node = tree.get(path);
  if (node === undefined) throw new ZooKeeperError('no-node', `${path}: there is no such node`);
  return node;
}

function namesIn(tree: Tree, path: string): readonly string[] {
  const prefix = childPath(path, '');
  return [...tree.keys()]
    .filter(
      (other) => other.startsWith(prefix) && other !== path && !other.slice(prefix.length).includes('/'),
    )
    .map((other) => other.slice(prefix.length));
}

function allow(node: Node, perms: number, { digest }: Identity, path: string): void {
  const isAllowed = node.acl.some(
    (entry) => (entry.perms & perms) !== 0 && (entry.scheme === 'world' || entry.id === digest),
  );
  if (!isAllowed) throw new ZooKeeperError('no-auth', `${path}: the node’s ACL denies access`);
}

/** ZooKeeper stores the scheme "auth" as the digest of the authenticated client. */
function stored(acl: readonly Permission[], { digest }: Identity): readonly Permission[] {
  return acl.map((entry) => {
    if (entry.scheme !== 'auth') return entry;
    if (digest === null) throw new ZooKeeperError('refused', 'the "auth" scheme requires credentials');
    return { perms: entry.perms, scheme: 'digest', id: digest };
  });
}

const statOf = ({ version, created, owner }: Node): NodeStat => ({ version, created, owner });

// --- a client --------------------------------------------------------------------------------------------------

interface ClientOptions {
  readonly clock: Clock;
  readonly server: Server;
  readonly timeoutMs: number;
  readonly credentials: DigestCredentials | null;
  readonly latencyMs: (() => number) | null;
}

function createClient(options: ClientOptions): MemoryClient {
  const { clock, server, credentials } = options;
  const closed = new AbortController();
  let isCut = false;
  let isFrozen = false;
  let current: ClientSession | null = null;
  let healed = Promise.withResolvers<void>();

  /** Continues the previous session if the server still has it, and otherwise opens a new one. */
  const connect = (): ClientSession => {
    if (current !== null && !server.touch(current.view.id)) {
      current.end();
      current = null;
    }
    current ??= createClientSession({ ...options, digest: digestOf(credentials), isCut: () => isCut });
    current.prove();
    return current;
  };

  const reconnect = () => {
    if (current !== null) connect();
    healed.resolve();
    healed = Promise.withResolvers();
  };

  return {
    cut: () => {
      isCut = true;
      if (!isFrozen) current?.watches.fireAll();
    },
    heal: () => {
      isCut = false;
      if (!isFrozen) reconnect();
    },
    expire: () => {
      if (current !== null) server.end(current.view.id);
    },
    freeze: () => {
      isFrozen = true;
      if (current !== null) server.watchers.delete(current.watches);
    },
    thaw: () => {
      isFrozen = false;
      if (current !== null) {
        server.watchers.add(current.watches);
        current.watches.fireAll();
      }
      if (!isCut) reconnect();
    },
    zooKeeper: {
      session: async ({ signal = new AbortController().signal, waitMs = SESSION_WAIT_MS } = {}) => {
        const deadline = startDeadline(clock, waitMs, signal);
        try {
          for (;;) {
            if (closed.signal.aborted) throw new ZooKeeperError('closed', 'the session was closed');
            if (signal.aborted) throw new ZooKeeperError('aborted', 'waiting was aborted');
            if (deadline.passed)
              throw new ZooKeeperError('not-connected', `no connection within ${waitMs} ms`);
            if (!isCut) return connect().view;
            await orAborted(deadline.signal, healed.promise).catch(() => undefined);
          }
        } finally {
          deadline.release();
        }
      },
      close: () => {
        closed.abort();
        healed.resolve();
        if (current !== null && !isCut) server.end(current.view.id);
        current?.end();
        return Promise.resolve();
      },
    },
  };
}

interface ClientSession {
  readonly view: ZooKeeperSession;
  readonly watches: Watches;
  /** Records that the server has just confirmed the session. */
  prove(): void;
  end(): void;
}
interface ClientSessionOptions extends ClientOptions {
  readonly digest: string | null;
  readonly isCut: () => boolean;
}

function createClientSession({
  clock,
  server,
  timeoutMs,
  latencyMs,
  digest,
  isCut,
}: ClientSessionOptions): ClientSession {
  const id = server.open(timeoutMs);
  const identity: Identity = { session: id, digest };
  const ended = new AbortController();
  const watches = createWatches();
  server.watchers.add(watches);
  let confirmedAtMs = clock.monotonicMs();
  const prove = (): void => {
    confirmedAtMs = clock.monotonicMs();
  };
  const end = (): void => {
    server.watchers.delete(watches);
    watches.fireAll();
    ended.abort(new ZooKeeperError('session-ended', 'the ZooKeeper session has ended'));
  };
  const beat = async (): Promise<void> => {
    while (!ended.signal.aborted) {
      await clock.sleep(timeoutMs / HEARTBEATS_PER_TIMEOUT, ended.signal);
      if (isCut() || ended.signal.aborted) continue;
      if (server.touch(id)) prove();
      else end();
    }
  };
  /** Simulates network latency. If the connection breaks meanwhile, the request's outcome is unknown to the client. */
  const travel = async (): Promise<void> => {
    if (latencyMs === null) return;
    await clock.sleep(latencyMs());
    if (isCut()) throw new ZooKeeperError('connection-lost', 'the connection broke');
  };
  /** Sends a request to the server. It arrives one turn of the event loop later, as over a network. */
  const request = async <T>(work: () => T): Promise<T> => {
    await Promise.resolve();
    if (ended.signal.aborted) throw new ZooKeeperError('session-ended', 'the ZooKeeper session has ended');
    if (isCut()) throw new ZooKeeperError('not-connected', 'no server can be reached');
    const sentMs = clock.monotonicMs();
    await travel();
    if (!server.touch(id)) {
      end();
      throw new ZooKeeperError('session-ended', 'the ZooKeeper session has ended');
    }
    const response = work();
    await travel();
    confirmedAtMs = Math.max(confirmedAtMs, sentMs);
    return response;
  };
  const read = (path: string): Node => {
    const node = nodeAt(server.tree, path);
    allow(node, READ, identity, path);
    return node;
  };
  const content = (path: string) => {
    const node = read(path);
    return { data: Uint8Array.from(node.data), stat: statOf(node) };
  };
  const stat = (path: string): NodeStat | null => {
    const node = server.tree.get(path);
    return node === undefined ? null : statOf(node);
  };
  const names = (path: string): readonly string[] => {
    read(path);
    return namesIn(server.tree, path);
  };
  void beat();

  const view: ZooKeeperSession = {
    id,
    timeoutMs,
    ended: ended.signal,
    certainUntilMs: () => confirmedAtMs + timeoutMs,
    get: (path) => request(() => content(path)),
    watch: (path) => request(() => ({ ...content(path), changed: watches.data(path) })),
    stat: (path) => request(() => stat(path)),
    watchStat: (path) => request(() => ({ stat: stat(path), changed: watches.data(path) })),
    children: (path) => request(() => names(path)),
    watchChildren: (path) => request(() => ({ names: names(path), changed: watches.children(path) })),
    create: (path, data, options = {}) =>
      request(() => server.commit([{ kind: 'create', path, data, ...options }], identity)),
    set: (path, data, version) =>
      request(() => {
        server.commit([{ kind: 'set', path, data, version }], identity);
        return statOf(nodeAt(server.tree, path));
      }),
    remove: (path, version) =>
      request(() => void server.commit([{ kind: 'remove', path, version }], identity)),
    acl: (path) =>
      request(() => {
        const node = nodeAt(server.tree, path);
        allow(node, READ + ADMIN, identity, path);
        return node.acl;
      }),
    setAcl: (path, acl) =>
      request(() => {
        const node = nodeAt(server.tree, path);
        allow(node, ADMIN, identity, path);
        server.tree.set(path, { ...node, acl: stored(acl, identity) });
      }),
    multi: (changes) => request(() => void server.commit(changes, identity)),
  };
  return { view, watches, prove, end };
}

function digestOf(credentials: DigestCredentials | null): string | null {
  if (credentials === null) return null;
  const { user, password } = credentials;
  return `${user}:${createHash('sha1').update(`${user}:${password}`).digest('base64')}`;
}
