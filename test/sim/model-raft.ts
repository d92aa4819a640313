import { assert } from '../../src/base/assert.ts';
import type { Clock } from '../../src/base/ports.ts';
import type { EtcdError } from '../../src/etcd/port.ts';
import type { PeerPorts } from './model-peer-ports.ts';
import { applyToStore, createKeyStore, type KeyStore, type StorePayload } from './model-store.ts';
import type { RandomStream } from './prng.ts';

/**
 * A model of etcd's raft group, with terms, separate commit and apply indexes, and learners. The most complete log wins
 * an election, and membership changes take effect when they are applied. The model sends no heartbeats, so call
 * {@link RaftGroup.review} whenever members or connections change.
 */

export type Payload =
  | { readonly kind: 'noop' }
  /** The first entry of a restored cluster. It stands for the snapshot that the leader sends to a new member. */
  | { readonly kind: 'restore'; readonly store: KeyStore }
  | StorePayload
  | {
      readonly kind: 'publish';
      readonly memberId: string;
      readonly name: string;
      readonly clientUrls: readonly string[];
    }
  | ConfigurationChange;
export type ConfigurationChange =
  | { readonly kind: 'add'; readonly memberId: string; readonly peerUrl: string; readonly isLearner: boolean }
  | { readonly kind: 'update'; readonly memberId: string; readonly peerUrl: string }
  | { readonly kind: 'promote'; readonly memberId: string }
  | { readonly kind: 'remove'; readonly memberId: string };

/** Entry objects are shared between logs, so two logs agree at an index if they hold the same object there. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly payload: Payload;
  /** The time at which a leader first committed the entry, or `null` if the entry is uncommitted. */
  committedAtMs: number | null;
}

export interface MemberState {
  readonly id: string;
  name: string;
  peerUrl: string;
  clientUrls: readonly string[];
  isLearner: boolean;
}

/**
 * Why etcd rejects a database whose log is intact.
 * - `old`: a salvage can apply the log to it.
 * - `torn`: it cannot be read, but the log can be applied to the last full backup.
 * - `torn-and-purged`: it cannot be read, and the log begins after the last full backup.
 */
export type DatabaseDamage = 'old' | 'torn' | 'torn-and-purged';

/** The content of a member's disk. It survives every kill, and appended entries are never lost. */
export interface DataDirectory {
  readonly clusterId: string;
  readonly memberId: string;
  readonly log: Entry[];
  term: number;
  commit: number;
  applied: number;
  /** How many entries etcd has dropped from the start of the log. A follower that lacks one gets a snapshot. */
  droppedEntries?: number;
  databaseDamage?: DatabaseDamage | null;
  /** Set while the snapshot that fills a new member is on its way. */
  isReceiving?: boolean;
  readonly store: KeyStore;
  readonly members: Map<string, MemberState>;
  readonly removed: Set<string>;
}

/** A running member. */
export interface RaftNode {
  readonly data: DataDirectory;
  readonly host: string;
  /** The URL on which the member listens for peers. */
  readonly peerUrl: string;
  /** Whether the peer port lets this node in. */
  readonly admits: (caller: RaftNode) => boolean;
  readonly callers: WeakSet<RaftNode>;
  readonly startedAtMs: number;
  /** Duration of the first apply after the start. A joining member has to load a snapshot. */
  readonly firstApplyMs: number;
  role: 'leader' | 'follower';
  leader: RaftNode | null;
  stopped: boolean;
  /**
   * Since when the member has been waiting for its log's disk, or `null`. Meanwhile it sends and applies nothing, and
   * keeps naming the leader that it last knew, even if that was itself.
   */
  hungSinceMs: number | null;
  applying: boolean;
  hasApplied: boolean;
  electionArmed: boolean;
  leaderDoubted: boolean;
  /** The replication progress of every other member. Used only on the leader. */
  readonly progress: Map<string, Progress>;
  /** The index of the pending membership change, or 0 if there is none. Used only on the leader. */
  pendingChange: number;
  readonly proposals: Map<Payload, Proposal>;
  /** Called when the member has been removed from the cluster. Terminates the member's process. */
  readonly onRemoved: () => void;
  readonly onSnapshot: (index: number) => void;
  readonly onApplied: (entry: Entry) => void;
}
interface Progress {
  match: number;
  next: number;
  commitSent: number;
  sending: boolean;
}
interface Proposal {
  sent: boolean;
  readonly settle: (rejection: Rejection | null) => void;
}
export type Rejection = EtcdError['code'];

export interface RaftOptions {
  readonly clock: Clock;
  readonly random: RandomStream;
  readonly electionTimeoutMs: number;
  readonly reachable: (fromHost: string, toHost: string) => boolean;
  readonly latencyMs: (fromHost: string, toHost: string) => number;
  readonly observer: RaftObserver;
  /** The extra write latency of this host's disk. */
  readonly diskMs: (host: string) => number;
  readonly snapshotMs: PeerPorts['snapshotMs'];
}
export interface RaftObserver {
  /** Called once per entry, when the leader has replicated the entry to a majority. */
  committed(leader: RaftNode, entry: Entry): void;
  elected(leader: RaftNode): void;
}

export interface RaftGroup {
  start(node: StartedNode): RaftNode;
  stop(node: RaftNode): void;
  setHung(node: RaftNode, isHung: boolean): void;
  /** Must be called whenever a member starts or stops, or the connectivity between hosts changes. */
  review(): void;
  /**
   * Resolves once this node has applied the payload, with `null` on success or with the reason for the rejection. The
   * promise may never resolve.
   */
  propose(node: RaftNode, payload: Payload): Promise<Rejection | null>;
  /** Returns the index that a read must wait for, or `null` if no quorum has confirmed the leader. */
  readIndex(node: RaftNode): Promise<number | null>;
  /** Returns the time at which the two members last connected, or `null` if they are disconnected. */
  connectedSinceMs(left: RaftNode, memberId: string): number | null;
  transferLeadership(from: RaftNode, memberId: string): boolean;
  /** Whether the node leads, and is connected to a majority of the voters that can write to their logs. */
  leadsQuorum(node: RaftNode): boolean;
  nodeOf(clusterId: string, memberId: string): RaftNode | null;
  readonly nodes: ReadonlySet<RaftNode>;
}
export type StartedNode = Pick<
  RaftNode,
  | 'data'
  | 'host'
  | 'peerUrl'
  | 'admits'
  | 'startedAtMs'
  | 'firstApplyMs'
  | 'onRemoved'
  | 'onSnapshot'
  | 'onApplied'
>;

const BATCH_ENTRIES = 256;
const APPEND_MS_PER_ENTRY = 0.02;

export function createRaftGroup(options: RaftOptions): RaftGroup {
  const { clock, random, observer } = options;
  const nodes = new Set<RaftNode>();
  /** `left|right` → the time at which the two members connected. Contains only connected pairs. */
  const connected = new Map<string, number>();

  const after = (durationMs: number, work: () => void) => {
    void clock.sleep(durationMs).then(work);
  };
  const electionMs = () => options.electionTimeoutMs * random.between(1, 2);

  const start = (started: StartedNode): RaftNode => {
    const node: RaftNode = {
      ...started,
      callers: new WeakSet(),
      role: 'follower',
      leader: null,
      stopped: false,
      hungSinceMs: null,
      applying: false,
      hasApplied: false,
      electionArmed: false,
      leaderDoubted: false,
      progress: new Map(),
      pendingChange: 0,
      proposals: new Map(),
    };
    nodes.add(node);
    scheduleApply(node);
    review();
    return node;
  };

  const stop = (node: RaftNode) => {
    node.stopped = true;
    nodes.delete(node);
    review();
  };

  const setHung = (node: RaftNode, isHung: boolean) => {
    if (isHung === (node.hungSinceMs !== null)) return;
    node.hungSinceMs = isHung ? clock.monotonicMs() : null;
    node.role = 'follower';
    if (!isHung && node.leader === node) stepDown(node);
    scheduleApply(node);
    review();
  };

  const nodeOf = (clusterId: string, memberId: string): RaftNode | null => {
    for (const node of nodes) {
      if (node.data.memberId === memberId && node.data.clusterId === clusterId) return node;
    }
    return null;
  };

  /** Whether both nodes are running in the same cluster, and at least one knows the other's peer URL. */
  const linked = (left: RaftNode, right: RaftNode): boolean =>
    isActive(left) &&
    isActive(right) &&
    left.data.clusterId === right.data.clusterId &&
    !left.data.removed.has(right.data.memberId) &&
    !right.data.removed.has(left.data.memberId) &&
    (knows(left, right) || knows(right, left)) &&
    options.reachable(left.host, right.host) &&
    options.reachable(right.host, left.host);

  const review = () => {
    for (const left of nodes) {
      for (const right of nodes) {
        if (left !== right) reviewPair(left, right);
      }
    }
    for (const node of nodes) reviewNode(node);
  };

  const reviewPair = (left: RaftNode, right: RaftNode) => {
    const key = pairOf(left, right.data.memberId);
    if (!linked(left, right)) connected.delete(key);
    else if (!connected.has(key)) connected.set(key, clock.monotonicMs());
    if (
      left.data.removed.has(right.data.memberId) &&
      left.data.clusterId === right.data.clusterId &&
      knows(right, left) &&
      options.reachable(right.host, left.host)
    ) {
      notifyRemoved(right);
    }
  };

  const reviewNode = (node: RaftNode) => {
    for (const key of connected.keys()) {
      const [id, other] = key.split('|') as [string, string];
      if (id === nodeKey(node) && nodeOf(node.data.clusterId, other) === null) connected.delete(key);
    }
    if (node.role === 'leader') {
      for (const memberId of node.progress.keys()) pump(node, memberId);
      if (!hasQuorum(node)) doubtLeader(node);
      return;
    }
    if (node.leader === null) armElection(node);
    else if (node.leader.role !== 'leader' || !linked(node, node.leader)) doubtLeader(node);
  };

  /**
   * Waits for an election timeout. A follower that is still disconnected then forgets its leader, and a leader that
   * still has no quorum steps down.
   */
  const doubtLeader = (node: RaftNode) => {
    if (node.leaderDoubted) return;
    node.leaderDoubted = true;
    after(electionMs(), () => {
      node.leaderDoubted = false;
      if (!isActive(node)) return;
      if (node.role === 'leader') {
        if (!hasQuorum(node)) stepDown(node);
      } else if (
        node.leader !== null &&
        (node.leader.role !== 'leader' ||
          !linked(node, node.leader) ||
          node.leader.data.term < node.data.term)
      ) {
        node.leader = null;
        armElection(node);
      }
    });
  };

  const stepDown = (node: RaftNode) => {
    node.role = 'follower';
    node.leader = null;
    node.progress.clear();
    node.pendingChange = 0;
    armElection(node);
    review();
  };

  const hasQuorum = (leader: RaftNode): boolean => {
    const voters = votersOf(leader.data);
    const reached = voters.filter((id) => id === leader.data.memberId || linkedTo(leader, id));
    return reached.length >= quorumOf(voters.length);
  };
  const linkedTo = (node: RaftNode, memberId: string): boolean => {
    const other = nodeOf(node.data.clusterId, memberId);
    return other !== null && linked(node, other);
  };

  const armElection = (node: RaftNode) => {
    if (node.electionArmed || node.stopped) return;
    if (!votersOf(node.data).includes(node.data.memberId)) return;
    node.electionArmed = true;
    after(electionMs(), () => {
      node.electionArmed = false;
      if (!isActive(node) || node.role === 'leader' || node.leader !== null) return;
      if (!campaign(node)) armElection(node);
    });
  };

  /** Pre-vote and vote in one step. The candidate needs a majority of voters that have no leader. */
  const campaign = (node: RaftNode, forced = false): boolean => {
    const voters = votersOf(node.data);
    if (!voters.includes(node.data.memberId)) return false;
    const granting = voters
      .map((id) => (id === node.data.memberId ? node : nodeOf(node.data.clusterId, id)))
      .filter(
        (other): other is RaftNode =>
          other !== null &&
          (other === node || linked(node, other)) &&
          (forced || other.leader === null) &&
          compareLogs(other.data, node.data) <= 0,
      );
    if (granting.length < quorumOf(voters.length)) return false;
    const term = Math.max(...granting.map((other) => other.data.term)) + 1;
    for (const other of granting) {
      if (other.role === 'leader') stepDown(other);
      other.data.term = term;
    }
    lead(node);
    return true;
  };

  const lead = (node: RaftNode) => {
    node.role = 'leader';
    node.leader = node;
    node.pendingChange = 0;
    node.progress.clear();
    for (const entry of node.data.log.slice(node.data.applied)) {
      if (isChange(entry.payload)) node.pendingChange = entry.index;
    }
    for (const id of node.data.members.keys()) addProgress(node, id);
    observer.elected(node);
    append(node, { kind: 'noop' });
    flushProposals(node);
    review();
  };

  const addProgress = (leader: RaftNode, memberId: string) => {
    if (memberId === leader.data.memberId || leader.progress.has(memberId)) return;
    leader.progress.set(memberId, {
      match: 0,
      next: leader.data.log.length + 1,
      commitSent: 0,
      sending: false,
    });
  };

  const append = (leader: RaftNode, payload: Payload) => {
    const { data } = leader;
    const change = isChange(payload);
    // Raft allows only one pending configuration change. etcd replaces any further change with an empty entry.
    const isRejected = change && leader.pendingChange > data.applied;
    const entry: Entry = {
      index: data.log.length + 1,
      term: data.term,
      payload: isRejected ? { kind: 'noop' } : payload,
      committedAtMs: null,
    };
    data.log.push(entry);
    if (change && !isRejected) leader.pendingChange = entry.index;
    advanceCommit(leader);
    for (const memberId of leader.progress.keys()) pump(leader, memberId);
  };

  const advanceCommit = (leader: RaftNode) => {
    const { data } = leader;
    const voters = votersOf(data);
    const matches = voters
      .map((id) => (id === data.memberId ? data.log.length : (leader.progress.get(id)?.match ?? 0)))
      .toSorted((left, right) => right - left);
    const agreed = matches[quorumOf(voters.length) - 1] ?? 0;
    if (agreed <= data.commit || data.log[agreed - 1]?.term !== data.term) return;
    for (let index = data.commit + 1; index <= agreed; index += 1) {
      const entry = data.log[index - 1] as Entry;
      if (entry.committedAtMs !== null) continue;
      entry.committedAtMs = clock.monotonicMs();
      observer.committed(leader, entry);
    }
    data.commit = agreed;
    scheduleApply(leader);
    for (const memberId of leader.progress.keys()) pump(leader, memberId);
  };

  /** Sends the member its missing entries, one message at a time. */
  const pump = (leader: RaftNode, memberId: string) => {
    const progress = leader.progress.get(memberId);
    const follower = nodeOf(leader.data.clusterId, memberId);
    if (progress === undefined || progress.sending || follower === null || !linked(leader, follower)) return;
    const upToDate =
      progress.next > leader.data.log.length &&
      progress.commitSent >= leader.data.commit &&
      follower.leader === leader;
    const isFilling = follower.data.log.length === 0 && progress.next === 1;
    const snapshotMs = isFilling ? options.snapshotMs(follower.host) : 0;
    if (upToDate || snapshotMs === null) return;
    if (isFilling) follower.data.isReceiving = true;
    progress.sending = true;
    const first = progress.next;
    const entries = leader.data.log.slice(first - 1, first - 1 + BATCH_ENTRIES);
    const { term, commit } = leader.data;
    const isStillLeader = () =>
      leader.role === 'leader' && leader.data.term === term && leader.progress.get(memberId) === progress;
    const writeMs = entries.length * APPEND_MS_PER_ENTRY + options.diskMs(follower.host);
    const sendMs = options.latencyMs(leader.host, follower.host) + writeMs + snapshotMs;
    after(sendMs, () => {
      if (isFilling) follower.data.isReceiving = false;
      if (!isStillLeader() || !linked(leader, follower)) {
        progress.sending = false;
        return;
      }
      if (follower.data.term > term) {
        stepDown(leader);
        return;
      }
      const match = receive(follower, leader, first, entries, commit);
      after(options.latencyMs(follower.host, leader.host), () => {
        progress.sending = false;
        if (!isStillLeader()) return;
        if (match === null) progress.next = commonLength(leader.data, follower.data) + 1;
        else {
          progress.match = Math.max(progress.match, match);
          progress.next = match + 1;
          progress.commitSent = commit;
          advanceCommit(leader);
        }
        pump(leader, memberId);
      });
    });
  };

  /**
   * The follower's side of an append. Returns the index up to which the logs agree, or `null` if they differ before the
   * first new entry.
   */
  const receive = (
    follower: RaftNode,
    leader: RaftNode,
    first: number,
    entries: readonly Entry[],
    commit: number,
  ): number | null => {
    const { data } = follower;
    if (follower.role === 'leader') stepDown(follower);
    // A new member gets the leader's database, including any damage in it.
    const { damage, lostKey } = leader.data.store;
    if (data.log.length === 0) Object.assign(data.store, { damage, lostKey });
    else if (data.log.length < (leader.data.droppedEntries ?? 0)) {
      // The model replays the entries in place of the snapshot, which differs from them only by its damage.
      data.store.damage = damage;
      follower.onSnapshot(leader.data.applied);
    }
    data.term = leader.data.term;
    if (follower.leader !== leader) {
      follower.leader = leader;
      flushProposals(follower);
    }
    const previous = first - 1;
    if (previous > 0 && data.log[previous - 1] !== leader.data.log[previous - 1]) return null;
    for (const entry of entries) {
      if (data.log[entry.index - 1] === entry) continue;
      assert(entry.index > data.commit, `the model lost the committed entry ${entry.index}`);
      data.log.length = entry.index - 1;
      data.log.push(entry);
    }
    const match = previous + entries.length;
    data.commit = Math.max(data.commit, Math.min(commit, match));
    scheduleApply(follower);
    return match;
  };

  const scheduleApply = (node: RaftNode) => {
    if (node.applying || !isActive(node) || node.data.applied >= node.data.commit) return;
    node.applying = true;
    const target = node.data.commit;
    const usualMs = node.hasApplied ? random.between(0.1, 2) : node.firstApplyMs;
    const durationMs = usualMs + options.diskMs(node.host);
    after(durationMs, () => {
      node.applying = false;
      if (node.stopped) return;
      node.hasApplied = true;
      while (node.data.applied < target && !node.stopped) apply(node);
      scheduleApply(node);
    });
  };

  const apply = (node: RaftNode) => {
    const { data } = node;
    const entry = data.log[data.applied] as Entry;
    data.applied = entry.index;
    const rejection = applyPayload(data, entry.payload);
    node.onApplied(entry);
    const proposal = node.proposals.get(entry.payload);
    node.proposals.delete(entry.payload);
    proposal?.settle(rejection);
    if (rejection === null && isChange(entry.payload)) applyChange(node, entry.payload);
  };

  const applyChange = (node: RaftNode, change: ConfigurationChange) => {
    if (change.kind === 'remove' && change.memberId === node.data.memberId) notifyRemoved(node);
    if (node.role === 'leader') {
      if (change.kind === 'add') addProgress(node, change.memberId);
      if (change.kind === 'remove') node.progress.delete(change.memberId);
      advanceCommit(node);
    }
    review();
  };

  const notified = new WeakSet<RaftNode>();
  const notifyRemoved = (node: RaftNode) => {
    if (notified.has(node)) return;
    notified.add(node);
    after(random.between(50, 800), () => {
      if (!node.stopped) node.onRemoved();
    });
  };

  const propose = (node: RaftNode, payload: Payload): Promise<Rejection | null> => {
    const { promise, resolve } = Promise.withResolvers<Rejection | null>();
    node.proposals.set(payload, { sent: false, settle: resolve });
    flushProposals(node);
    return promise;
  };

  const flushProposals = (node: RaftNode) => {
    const { leader } = node;
    if (leader === null || node.hungSinceMs !== null) return;
    for (const [payload, proposal] of node.proposals) {
      if (proposal.sent) continue;
      proposal.sent = true;
      if (leader === node) append(node, payload);
      else {
        after(options.latencyMs(node.host, leader.host), () => {
          if (leader.role === 'leader' && linked(node, leader)) append(leader, payload);
        });
      }
    }
  };

  const readIndex = async (node: RaftNode): Promise<number | null> => {
    const { leader } = node;
    if (leader === null) return null;
    if (leader !== node) await clock.sleep(options.latencyMs(node.host, leader.host));
    if (leader.role !== 'leader' || (leader !== node && !linked(node, leader))) return null;
    const index = leader.data.commit;
    if (leader.data.log[index - 1]?.term !== leader.data.term) return null;
    if (votersOf(leader.data).length > 1) await clock.sleep(2 * options.latencyMs(leader.host, node.host));
    if (leader.stopped || leader.role !== 'leader' || !hasQuorum(leader)) return null;
    if (leader !== node && !linked(node, leader)) return null;
    return index;
  };

  const transferLeadership = (from: RaftNode, memberId: string): boolean => {
    const target = nodeOf(from.data.clusterId, memberId);
    if (target === null || !linked(from, target)) return false;
    return campaign(target, true);
  };

  return {
    start,
    stop,
    setHung,
    review,
    propose,
    readIndex,
    connectedSinceMs: (left, memberId) => connected.get(pairOf(left, memberId)) ?? null,
    transferLeadership,
    leadsQuorum: (node) => node.role === 'leader' && hasQuorum(node),
    nodeOf,
    nodes,
  };
}

const isActive = ({ stopped, hungSinceMs }: RaftNode): boolean => !stopped && hungSinceMs === null;

export const hasReceived = ({ log, isReceiving }: DataDirectory): boolean =>
  log.length > 0 || isReceiving === true;

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

export function votersOf(data: DataDirectory): string[] {
  return [...data.members.values()].filter((member) => !member.isLearner).map((member) => member.id);
}

/** Creates an empty data directory of a member. */
export function createDataDirectory(clusterId: string, memberId: string): DataDirectory {
  return {
    clusterId,
    memberId,
    log: [],
    term: 0,
    commit: 0,
    applied: 0,
    store: createKeyStore(),
    members: new Map(),
    removed: new Set(),
  };
}

/** Copies a data directory. Log entries are not cloned, because they are compared by identity. */
export function copyOfData(data: DataDirectory): DataDirectory {
  return {
    ...data,
    log: [...data.log],
    store: structuredClone(data.store),
    members: structuredClone(data.members),
    removed: new Set(data.removed),
  };
}

/**
 * Writes the initial log entries of a new cluster, one per member, committed in term 1. Every founding member does this
 * before it starts.
 */
export function bootstrapLog(data: DataDirectory, entries: readonly Entry[]): void {
  for (const entry of entries) {
    data.log.push(entry);
    applyPayload(data, entry.payload);
  }
  data.term = 1;
  data.commit = entries.length;
  data.applied = entries.length;
}

/** Applies an entry as etcd does. Every member gets the same result. */
export function applyPayload(data: DataDirectory, payload: Payload): Rejection | null {
  switch (payload.kind) {
    case 'noop':
      return null;
    case 'restore':
      Object.assign(data.store, structuredClone(payload.store), {
        authentication: data.store.authentication,
      });
      return null;
    case 'put':
    case 'delete':
    case 'compact':
    case 'alarm':
      return applyToStore(data.store, payload);
    case 'publish': {
      const member = data.members.get(payload.memberId);
      if (member === undefined) return 'member-not-found';
      member.name = payload.name;
      member.clientUrls = payload.clientUrls;
      return null;
    }
    case 'add':
      return applyAdd(data, payload);
    case 'promote': {
      const member = data.members.get(payload.memberId);
      if (member === undefined) return 'member-not-found';
      if (!member.isLearner) return 'not-a-learner';
      member.isLearner = false;
      return null;
    }
    case 'update': {
      const member = data.members.get(payload.memberId);
      if (member === undefined) return 'member-not-found';
      member.peerUrl = payload.peerUrl;
      // As before etcd 3.5.31.
      member.isLearner = false;
      return null;
    }
    case 'remove':
      if (!data.members.delete(payload.memberId)) return 'member-not-found';
      data.removed.add(payload.memberId);
      return null;
  }
}

function applyAdd(data: DataDirectory, change: ConfigurationChange & { kind: 'add' }): Rejection | null {
  if (data.removed.has(change.memberId) || data.members.has(change.memberId)) return 'member-exists';
  const members = [...data.members.values()];
  if (members.some((member) => member.peerUrl === change.peerUrl)) return 'peer-url-exists';
  if (change.isLearner && members.some((member) => member.isLearner)) return 'too-many-learners';
  data.members.set(change.memberId, {
    id: change.memberId,
    name: '',
    peerUrl: change.peerUrl,
    clientUrls: [],
    isLearner: change.isLearner,
  });
  return null;
}

/** Raft's rule: the log with the higher last term wins, then the longer one. */
function compareLogs(left: DataDirectory, right: DataDirectory): number {
  const difference = (left.log.at(-1)?.term ?? 0) - (right.log.at(-1)?.term ?? 0);
  return difference === 0 ? left.log.length - right.log.length : difference;
}

function commonLength(left: DataDirectory, right: DataDirectory): number {
  let length = Math.min(left.log.length, right.log.length);
  while (length > 0 && left.log[length - 1] !== right.log[length - 1]) length -= 1;
  return length;
}

function isChange(payload: Payload): payload is ConfigurationChange {
  return ['add', 'update', 'promote', 'remove'].includes(payload.kind);
}

/** Whether the node can open a connection to the other one. */
function knows(node: RaftNode, other: RaftNode): boolean {
  const url = node.data.members.get(other.data.memberId)?.peerUrl;
  // A connection outlasts a change of the listed URL.
  const isKept = url !== undefined && other.callers.has(node);
  if (!(url === other.peerUrl || isKept) || !other.admits(node)) return false;
  other.callers.add(node);
  return true;
}

function nodeKey(node: RaftNode): string {
  return `${node.data.clusterId}/${node.data.memberId}`;
}

function pairOf(left: RaftNode, memberId: string): string {
  return `${nodeKey(left)}|${memberId}`;
}
