import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { LocalMasterInfo } from '../../local/master/state/master-io.ts';
import type { LeaderWatch, MasterElection } from '../../local/processes/leadership.ts';
import { childPath, sequenceOf } from '../../zookeeper/nodes.ts';
import { OPEN_ACL, type ZooKeeper, type ZooKeeperSession } from '../../zookeeper/port.ts';
import { ensureNode } from '../../zookeeper/tree.ts';

/** Each master's node is named with this prefix followed by a sequence number. */
const NODE_PREFIX = 'json.info_';
/** An extra ZooKeeper node that real Mesos masters create next to their election nodes. Clients must ignore it. */
const OTHER_NODE = 'log_replicas';
/** The delay between attempts to open a ZooKeeper session. */
const RETRY_MS = 200;
/** The timeout for opening a ZooKeeper session. */
const SESSION_MS = 250;

export interface LocalElectionOptions {
  /** Closing the election also closes this client. */
  readonly zooKeeper: ZooKeeper;
  /** The parent path of the masters' election nodes. */
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Elects a master the way Mesos does. Each master creates a sequential ephemeral node that holds its MasterInfo. The
 * master with the lowest sequence number is the leader. The leader steps down if its ZooKeeper session may have
 * expired.
 */
export function createLocalElection(options: LocalElectionOptions): MasterElection {
  const closed = new AbortController();
  return {
    stand: (self, onLeader) => void followLeader(options, { self, onLeader, closed: closed.signal }),
    close: async () => {
      closed.abort();
      await options.zooKeeper.close();
    },
  };
}

/** Watches ZooKeeper so that an agent can find the leading master. */
export function createLocalLeaderWatch(options: LocalElectionOptions): LeaderWatch {
  const closed = new AbortController();
  const urlOf = ({ address, hostname, port }: LocalMasterInfo) => `http://${address?.ip ?? hostname}:${port}`;
  return {
    follow: (onUrl) =>
      void followLeader(options, {
        self: null,
        onLeader: (leader) => onUrl(leader === null ? null : urlOf(leader)),
        closed: closed.signal,
      }),
    close: async () => {
      closed.abort();
      await options.zooKeeper.close();
    },
  };
}

interface Follower {
  /** The candidate's MasterInfo, or `null` to observe the election without taking part. */
  readonly self: LocalMasterInfo | null;
  readonly onLeader: (leader: LocalMasterInfo | null) => void;
  readonly closed: AbortSignal;
}

/** Reports each leader change until `closed` aborts. Reports `null` while the leader is unknown. */
async function followLeader(options: LocalElectionOptions, follower: Follower): Promise<void> {
  const { zooKeeper, clock, logger } = options;
  const { closed } = follower;
  let reported: string | null | undefined;
  const report = (leader: LocalMasterInfo | null): void => {
    const id = leader?.id ?? null;
    if (closed.aborted || reported === id) return;
    reported = id;
    follower.onLeader(leader);
  };
  let last: ZooKeeperSession | null = null;
  while (!closed.aborted) {
    const iteration = new AbortController();
    try {
      const session = await zooKeeper.session({ signal: closed, waitMs: SESSION_MS });
      if (last !== null && session.id !== last.id) report(null);
      last = session;
      const { leader, changed } = await readLeader(session, options.path, follower.self);
      report(leader);
      await Promise.race([
        changed,
        whenUncertain(session, clock, AbortSignal.any([closed, iteration.signal])),
      ]);
    } catch (error) {
      if (closed.aborted) return;
      logger.debug('leader unknown', { error: describeError(error) });
      await clock.sleep(RETRY_MS, closed);
    } finally {
      iteration.abort();
    }
    // Report the leader as unknown, because the session may have expired and another master may have been elected.
    if (last !== null && isUncertain(last, clock)) report(null);
  }
}

/** Returns the leading master and a watch for leader changes. If `self` is set, joins the election first. */
async function readLeader(session: ZooKeeperSession, path: string, self: LocalMasterInfo | null) {
  if (self !== null) await joinElection(session, path, self);
  const { names, changed } = await session.watchChildren(path);
  const [lowest] = masterNodes(names);
  if (lowest === undefined) return { leader: null, changed };
  const { data } = await session.get(childPath(path, lowest));
  return { leader: JSON.parse(Buffer.from(data).toString('utf8')) as LocalMasterInfo, changed };
}

async function joinElection(session: ZooKeeperSession, path: string, self: LocalMasterInfo): Promise<void> {
  await ensureNode(session, childPath(path, OTHER_NODE), { base: path, acl: OPEN_ACL });
  // Check whether this session already owns a node, in case the response to an earlier create request was lost.
  for (const name of masterNodes(await session.children(path))) {
    const stat = await session.stat(childPath(path, name));
    if (stat?.owner === session.id) return;
  }
  const data = new TextEncoder().encode(JSON.stringify(sortKeys(self)));
  await session.create(childPath(path, NODE_PREFIX), data, { ephemeral: true, sequential: true });
}

/** Returns the masters' node names, sorted by sequence number. */
function masterNodes(names: readonly string[]): readonly string[] {
  return names
    .filter((name) => name.startsWith(NODE_PREFIX))
    .sort((left, right) => (sequenceOf(left) < sequenceOf(right) ? -1 : 1));
}

function sortKeys(info: LocalMasterInfo): unknown {
  return Object.fromEntries(Object.entries(info).sort(([left], [right]) => (left < right ? -1 : 1)));
}

function isUncertain(session: ZooKeeperSession, clock: Clock): boolean {
  return session.ended.aborted || clock.monotonicMs() >= session.certainUntilMs();
}

/** Resolves once the session has ended, or once ZooKeeper has been silent long enough for the session to expire. */
async function whenUncertain(session: ZooKeeperSession, clock: Clock, done: AbortSignal): Promise<void> {
  const over = AbortSignal.any([session.ended, done]);
  while (!over.aborted && !isUncertain(session, clock)) {
    await clock.sleep(Math.max(1, session.certainUntilMs() - clock.monotonicMs()), over);
  }
}
