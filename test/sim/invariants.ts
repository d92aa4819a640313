import type { Clock } from '../../src/base/ports.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Intent } from '../../src/protocol/record/open-changes.ts';
import type { Acknowledgement } from './ledger.ts';
import { isDamaged } from './model-corruption.ts';
import type { EtcdObserver, EtcdProcess, ModelEtcd } from './model-etcd.ts';
import {
  applyPayload,
  type ConfigurationChange,
  createDataDirectory,
  type DataDirectory,
  type Entry,
  quorumOf,
  type RaftNode,
  votersOf,
} from './model-raft.ts';
import { FOREIGN_NETWORK } from './sim-config.ts';

/**
 * Black-box checks of the invariants in docs/contributing/spec/invariants.md. The checks observe the simulated members,
 * the agents' disk operations and the stored cluster record. They do not use the code under test.
 */
export interface Invariants {
  /** Receives the events of the etcd model. */
  readonly observer: EtcdObserver;
  /** Must be called after every simulation step. */
  step(): void;
  /** Called just before an agent deletes a directory. */
  removingVolume(host: string, path: string): void;
  recordStored(record: ClusterRecord): void;
  /**
   * Called just before the cluster record is lost or rolled back. Membership changes that were already ordered may
   * still be committed afterwards.
   */
  recordGone(): void;
  /** Called when an older cluster record is restored, so that its decisions are not checked as if they were new. */
  recordRestored(record: ClusterRecord): void;
  /** Called just before a supervisor or the scheduler stops this etcd process. */
  stopping(process: EtcdProcess, why: string): void;
  /** Called when a scheduler receives a member status. */
  reported(status: MemberStatus): void;
  /**
   * Called when a scheduler is killed. Log positions that the scheduler had not stored now exist only on the members'
   * volumes, so the next scheduler may be unable to detect that a disk was restored from an old copy.
   */
  schedulerGone(): void;
  /** Whether a quorum would remain if this host were lost now. */
  canLose(host: string): boolean;
  /** Lists all health problems and unfinished work. The list is empty once the cluster has settled. */
  atRest(): readonly string[];
  /** Returns a cluster's state according to its committed entries. */
  stateOf(clusterId: string): DataDirectory | undefined;
  readonly violations: readonly Violation[];
}
export interface Violation {
  readonly invariant: string;
  readonly text: string;
  readonly atMs: number;
}

export interface InvariantsOptions {
  readonly clock: Clock;
  readonly etcd: () => ModelEtcd;
  /** The most recently requested number of voters. */
  readonly size: () => number;
  /** Returns the stored record. */
  readonly record: () => ClusterRecord | null;
  /** Every acknowledged write, by key. */
  readonly acknowledged: () => ReadonlyMap<string, Acknowledgement>;
  /** Every running name task, with the client port that it watches. */
  readonly names: () => Iterable<{ readonly task: string; readonly host: string; readonly port: number }>;
  readonly wasEndReported: (task: string) => boolean;
  /** Whether an operator has sent the command to discard this seat's volume. */
  readonly wasDiscarded: (seatId: string) => boolean;
  /** Whether a supervisor runs for this seat. */
  readonly supervised: (seatId: string) => boolean;
  /** Whether the host's supervisor has been reachable long enough that the scheduler must know its etcd's state. */
  readonly watched: (host: string) => boolean;
  /** Seats whose supervisor runs on an agent that the master can reach. */
  readonly reachableSeats: () => Iterable<string>;
  /** Whether somebody has declared this host to be switched off. */
  readonly isVouchedFor: (host: string) => boolean;
  /** How long a member may be unreachable before its seat is abandoned. */
  readonly unreachableTimeoutMs: number;
}

/**
 * A condition counts as met if it held at any point within this window. The scheduler acts on slightly stale
 * observations, so it is not at fault if a host fails between the observation and the action.
 */
const RECENT_MS = 5_000;
/** How long a member that names a leader may fail its reads before it counts as unhealthy. */
const FAILING_MS = 5_000;

/** The time allowed for the master and its clients to learn that an agent is reachable. */
const SETTLED_MS = 5_000;
/** The time allowed for a scheduler that can reach a quorum to learn that a member was removed. */
const REMOVAL_KNOWN_MS = 10_000;

/** Maximum time for which a client DNS name may point to a host without etcd, even if no scheduler runs. */
const NAME_WITHOUT_ETCD_MS = 45_000;
const NAMES_CHECK_MS = 1_000;
const APPLIED_WITHIN_MS = 2_000;
/** Minimum time between two samples of the members' health. */
const SAMPLE_MS = 20;

interface Health {
  healthy: boolean;
  sinceMs: number;
  /** Whether a disk has hung since the change. The member, or its leader, may then look healthy for longer. */
  hasHung?: boolean;
}

export function createInvariants(options: InvariantsOptions): Invariants {
  const { clock } = options;
  const violations: Violation[] = [];
  /** Cluster ID → its state according to the committed entries. */
  const clusters = new Map<string, DataDirectory>();
  /** Cluster ID → the token with which its first members were started. */
  const tokens = new Map<string, string>();
  /** Cluster/member → the member's health and the time of its last change. */
  const health = new Map<string, Health>();
  /** Cluster/member → the highest log index that it has reported to a scheduler. */
  const positions = new Map<string, number>();
  /** Name task → the last time at which etcd ran on its port. */
  const etcdSeenAtMs = new Map<string, number>();
  /** The cluster/member keys of members whose etcd exited because they were removed. */
  const retired = new Set<string>();
  /** Cluster/member → the data directory that the member was bootstrapped with. */
  const bootstrapDirectories = new Map<string, DataDirectory>();
  /** Cluster/member → its slot. */
  const slots = new Map<string, string>();
  const removals = new Map<string, number>();
  /** The cluster/member keys of members that were removed before they had a vote. */
  const removedLearners = new Set<string>();
  /** Seat → the time since which the seat has been continuously reachable. */
  const reachableSince = new Map<string, number>();
  const lastReachable = new Map<string, number>();
  /** Seat → the time at which the seat first appeared in a stored record. */
  const recordedSince = new Map<string, number>();
  /** The seats that the stored record marks as abandoned because they are unreachable. */
  let abandoned: ReadonlySet<string> = new Set();
  /** Learner → how many entries it was behind the leader's applied index when its promotion was granted. */
  const promotionLags = new Map<DataDirectory, number>();

  const violate = (invariant: string, text: string) => {
    violations.push({ invariant, text, atMs: clock.monotonicMs() });
  };
  const require = (condition: boolean, invariant: string, text: () => string) => {
    if (!condition) violate(invariant, text());
  };

  const isHealthy = (clusterId: string, memberId: string): boolean => {
    for (const process of options.etcd().running) {
      const { data, node } = process;
      if (data.clusterId === clusterId && data.memberId === memberId && node !== null) {
        return node.hungSinceMs === null && node.leader?.role === 'leader' && !node.leader.stopped;
      }
    }
    return false;
  };
  const wasHealthy = (clusterId: string, memberId: string): boolean => {
    const known = health.get(`${clusterId}/${memberId}`);
    if (isHealthy(clusterId, memberId)) return true;
    if (known === undefined) return false;
    return (
      known.healthy || clock.monotonicMs() - known.sinceMs < RECENT_MS + (known.hasHung ? FAILING_MS : 0)
    );
  };
  const healthyAmong = (clusterId: string, voters: readonly string[]) =>
    voters.filter((id) => wasHealthy(clusterId, id)).length;

  let sampledAtMs = Number.NEGATIVE_INFINITY;
  const step = () => {
    const nowMs = clock.monotonicMs();
    if (nowMs - sampledAtMs < SAMPLE_MS) return;
    sampledAtMs = nowMs;
    checkNames(nowMs);
    checkOneCluster();
    noteSize(nowMs);
    noteReachableSeats(nowMs);
    noteSuccessor(nowMs);
    const isAnyHung = [...options.etcd().running].some(({ node }) => node?.hungSinceMs != null);
    for (const [clusterId, state] of clusters) {
      for (const id of state.members.keys()) {
        const key = `${clusterId}/${id}`;
        const now = isHealthy(clusterId, id);
        const known = health.get(key);
        if (known === undefined) health.set(key, { healthy: now, sinceMs: now ? nowMs : -RECENT_MS });
        else if (known.healthy !== now) health.set(key, { healthy: now, sinceMs: nowMs });
        else known.hasHung ||= isAnyHung;
      }
    }
  };

  const noteReachableSeats = (nowMs: number) => {
    const reachableSeats = new Set(options.reachableSeats());
    for (const seat of reachableSince.keys()) if (!reachableSeats.has(seat)) reachableSince.delete(seat);
    for (const seat of reachableSeats) {
      const sinceMs = reachableSince.get(seat) ?? nowMs;
      reachableSince.set(seat, sinceMs);
      if (nowMs - sinceMs >= SETTLED_MS) lastReachable.set(seat, nowMs);
    }
  };

  /**
   * Checks that no seat is abandoned before the full timeout has elapsed, even if the wall clocks jump. A recovery need
   * not wait for a host that somebody has declared to be switched off, nor, on an operator's word, for a task whose end
   * Mesos has reported.
   */
  const recordStored = (record: ClusterRecord) => {
    const nowMs = clock.monotonicMs();
    for (const { id } of record.seats) recordedSince.set(id, recordedSince.get(id) ?? nowMs);
    const absent = absentIn(record);
    for (const { id: seat, host, task } of record.seats) {
      if (!absent.includes(seat) || abandoned.has(seat)) continue;
      if (record.recovery !== null && options.isVouchedFor(host)) continue;
      if (record.recovery?.by != null && options.wasEndReported(task)) continue;
      const unreachableMs = nowMs - Math.max(lastReachable.get(seat) ?? 0, recordedSince.get(seat) ?? 0);
      require(unreachableMs >= options.unreachableTimeoutMs - SAMPLE_MS, 'timeout', () =>
        `seat ${seat} is abandoned only ${Math.round(unreachableMs)} ms after it was last reachable`);
    }
    abandoned = new Set(absent);
  };

  const recordGone = () => {
    const intent = options.record()?.intent ?? null;
    if (intent !== null) lostIntents.push(intent);
  };

  const recordRestored = (record: ClusterRecord) => {
    abandoned = new Set(absentIn(record));
    // Log positions reported after this record was stored now exist only on the members' volumes.
    schedulerGone();
  };

  /** Checks that at most one cluster serves. Ignores clusters that are unrecorded and never acknowledged a write. */
  const checkOneCluster = () => {
    const serving = new Set<string>();
    for (const { data, node, serving: serves } of options.etcd().running) {
      if (serves && node?.role === 'leader' && isProtected(data.clusterId)) serving.add(data.clusterId);
    }
    require(serving.size <= 1, 'one cluster', () =>
      `the clusters ${[...serving].join(' and ')} serve at the same time`);
  };

  let namesCheckedAtMs = Number.NEGATIVE_INFINITY;
  const checkNames = (nowMs: number) => {
    if (nowMs - namesCheckedAtMs < NAMES_CHECK_MS) return;
    namesCheckedAtMs = nowMs;
    for (const { task, host, port } of options.names()) {
      const isRunning = [...options.etcd().running].some(
        (one) => one.host === host && one.commandLine.clientPort === port,
      );
      const sinceMs = isRunning ? nowMs : (etcdSeenAtMs.get(task) ?? nowMs);
      etcdSeenAtMs.set(task, sinceMs);
      require(nowMs - sinceMs <= NAME_WITHOUT_ETCD_MS, 'names', () =>
        `${task} still publishes port ${port} of ${host}, where no etcd runs`);
    }
  };

  const started = (process: EtcdProcess) => {
    const { data, commandLine } = process;
    if (process.mode === 'bootstrap') checkBootstrap(process);
    if (!clusters.has(data.clusterId)) {
      const state = createDataDirectory(data.clusterId, 'the cluster itself');
      for (const entry of data.log) applyPayload(state, entry.payload);
      clusters.set(data.clusterId, state);
      tokens.set(data.clusterId, commandLine.token);
    }
    const key = `${data.clusterId}/${data.memberId}`;
    slots.set(key, commandLine.name);
    checkListed(process, key);
    require(!retired.has(key), 'S4', () =>
      `${nameOf(process)} was removed, but is started again on its old data`);
    require(data.log.length >= (positions.get(key) ?? 0), 'S4', () =>
      `${nameOf(process)} starts with a log of ${data.log.length} entries, but has reported entry ${positions.get(key)}`);
  };

  /**
   * Checks that a removed member is not started. This is tolerated while no quorum is reachable, because the scheduler
   * cannot learn of the removal, and raft keeps the member from doing harm.
   */
  const checkListed = (process: EtcdProcess, key: string) => {
    const { clusterId, memberId } = process.data;
    const state = clusters.get(clusterId);
    if (state === undefined || state.members.has(memberId)) return;
    const removedMs = clock.monotonicMs() - (removals.get(key) ?? 0);
    const voters = votersOf(state);
    const known = seenHealthyAmong(clusterId, voters).length >= quorumOf(voters.length);
    require(!known || removedMs < REMOVAL_KNOWN_MS, 'S4', () =>
      `${nameOf(process)} starts, but was removed ${Math.round(removedMs / 1000)} s ago`);
  };

  const checkBootstrap = (process: EtcdProcess) => {
    const key = `${process.data.clusterId}/${process.data.memberId}`;
    const founded = bootstrapDirectories.get(key) ?? process.data;
    bootstrapDirectories.set(key, founded);
    require(founded === process.data, 'S5', () =>
      `${nameOf(process)} was already started in this attempt, but is bootstrapped again with an empty directory`);
    const record = options.record();
    const { token } = process.commandLine;
    require(record !== null && record.epoch.token === token && record.epoch.phase !== 'preparing', 'S5', () =>
      `${nameOf(process)} starts with the token ${token}, but the stored record has ${epochText(record)}`);
    require(record?.epoch.phase !== 'formed' || sharesToken(process), 'S5', () =>
      `${nameOf(process)} bootstraps a cluster, but the recorded cluster has already formed`);
    for (const [key, { clusterId }] of options.acknowledged()) {
      if (clusterId === process.data.clusterId) break;
      violate(
        'S5',
        `${nameOf(process)} bootstraps a second cluster, but ${clusterId} has acknowledged ${key}`,
      );
      break;
    }
  };
  const sharesToken = (process: EtcdProcess) =>
    [...tokens.values()].includes(process.commandLine.token) && clusters.has(process.data.clusterId);

  const committed = (leader: RaftNode, entry: Entry) => {
    const { clusterId } = leader.data;
    const state = clusters.get(clusterId);
    if (state === undefined) return;
    const before = votersOf(state);
    const { payload } = entry;
    const member = payload.kind === 'remove' ? state.members.get(payload.memberId) : undefined;
    const rejection = applyPayload(state, payload);
    if (rejection !== null) return;
    if (payload.kind !== 'add' && payload.kind !== 'remove' && payload.kind !== 'promote') return;
    if (isForeign(payload.kind === 'add' ? payload : member)) return;
    checkChange(leader, payload, { before, after: votersOf(state), wasLearner: member?.isLearner === true });
    checkIntent(payload, member?.peerUrl ?? null);
    if (payload.kind === 'remove') removals.set(`${clusterId}/${payload.memberId}`, clock.monotonicMs());
    if (member?.isLearner === true) removedLearners.add(`${clusterId}/${member.id}`);
    if (payload.kind === 'promote') checkPromotion(leader, payload.memberId);
    if (payload.kind === 'remove' && member?.isLearner === false) checkSuccessor(payload.memberId);
  };

  /** The cluster sizes that the stored record specified during the last few seconds, oldest first. */
  let sizes: readonly { readonly size: number; readonly untilMs: number }[] = [];
  const noteSize = (nowMs: number) => {
    const size = options.record()?.size;
    if (size === undefined) return;
    const older = sizes.filter((one) => one.size !== size && nowMs - one.untilMs < RECENT_MS);
    sizes = [...older, { size, untilMs: nowMs }];
  };
  /** The voter limit: the largest recent cluster size, plus any surplus voters that have not been removed yet. */
  const votersMax = (clusterId: string, voters: readonly string[]): number => {
    noteSize(clock.monotonicMs());
    const record = options.record();
    const beyond = (record?.seats ?? []).filter(({ slot }) => !isWanted(record, slot));
    const members = clusters.get(clusterId)?.members;
    const staying = voters.filter(
      (id) =>
        !isForeign(members?.get(id)) &&
        beyond.every(
          ({ host, ports }) => members?.get(id)?.peerUrl.endsWith(`//${host}:${ports.peer}`) !== true,
        ),
    );
    return Math.max(0, ...sizes.map(({ size }) => size)) + voters.length - staying.length;
  };

  const checkChange = (
    leader: RaftNode,
    change: ConfigurationChange,
    voters: { before: readonly string[]; after: readonly string[]; wasLearner: boolean },
  ) => {
    const { clusterId } = leader.data;
    const { before, after } = voters;
    if (change.kind === 'add' || voters.wasLearner) return;
    require(healthyAmong(clusterId, before) >= quorumOf(before.length), 'S1', () =>
      `${change.kind} ${change.memberId} without a healthy quorum of the ${before.length} voters`);
    require(healthyAmong(clusterId, after) >= quorumOf(after.length), 'S1', () =>
      `${change.kind} ${change.memberId} leaves ${healthyAmong(clusterId, after)} of ${after.length} voters healthy`);
    if (change.kind === 'remove') return;
    const votersAllowed = votersMax(clusterId, after);
    require(after.length <= votersAllowed || mustOverlap(clusterId, before), 'target', () =>
      `${after.length} voters after ${change.kind} ${change.memberId}, but at most ${votersAllowed} are allowed`);
  };

  /** Whether, from the scheduler's view, the quorum needed the old voter until its successor was promoted. */
  const mustOverlap = (clusterId: string, before: readonly string[]): boolean => {
    const leaving = options.record()?.intent?.remove?.memberId;
    const without = before.filter((id) => id !== leaving);
    return (
      without.length < before.length && seenHealthyAmong(clusterId, without).length < quorumOf(without.length)
    );
  };
  /** Returns the voters that have been healthy and reachable long enough for the scheduler to have noticed. */
  const seenHealthyAmong = (clusterId: string, voters: readonly string[]) =>
    voters.filter((id) => {
      const known = health.get(`${clusterId}/${id}`);
      const host = hostOf(clusterId, id);
      if (known?.healthy !== true || host === null || !options.watched(host)) return false;
      return clock.monotonicMs() - known.sinceMs >= RECENT_MS;
    });
  const hostOf = (clusterId: string, memberId: string): string | null => {
    for (const { data, host } of options.etcd().running) {
      if (data.clusterId === clusterId && data.memberId === memberId) return host;
    }
    return null;
  };

  /** The intents of lost records. Their changes may still be in a raft log, and a new leader may commit them. */
  const lostIntents: Intent[] = [];
  const checkIntent = (change: ConfigurationChange, peerUrl: string | null) => {
    const intent = options.record()?.intent ?? null;
    const explains = ({ add, remove }: Intent): boolean =>
      change.kind === 'add'
        ? add?.peerUrl === change.peerUrl
        : remove?.memberId === change.memberId ||
          add?.memberId === change.memberId ||
          (peerUrl !== null && add?.peerUrl === peerUrl);
    const open = intent === null ? lostIntents : [intent, ...lostIntents];
    require(open.some(explains), 'S2', () =>
      `${change.kind} ${change.memberId} is not explained by a stored intent (${JSON.stringify(intent)})`);
  };

  /**
   * Checks that a promoted learner had caught up. Entries that the leader applied in the last few seconds are ignored,
   * because the scheduler may not have seen them.
   */
  const checkPromotion = (leader: RaftNode, memberId: string) => {
    const learner = [...options.etcd().running].find(
      (process) => process.data.memberId === memberId && process.data.clusterId === leader.data.clusterId,
    );
    if (learner === undefined) return;
    const floor = promotionLags.get(learner.data) ?? 0;
    promotionLags.delete(learner.data);
    require(floor <= 0, 'S3', () =>
      `${nameOf(learner)} is promoted, but lacks ${floor} entries that the leader had applied`);
  };

  const defragmenting = (node: RaftNode) => {
    const { clusterId, memberId } = node.data;
    const voters = [...(clusters.get(clusterId)?.members.values() ?? [])]
      .filter((member) => !member.isLearner)
      .map(({ id }) => id);
    const others = voters.filter((id) => id !== memberId);
    if (options.record()?.disruption?.forced === true) return;
    require(healthyAmong(clusterId, others) >= quorumOf(voters.length), 'S9', () =>
      `member ${memberId} is defragmented while the others have no quorum`);
  };

  const promotionGranted = (leader: RaftNode, learner: RaftNode) => {
    const sinceMs = clock.monotonicMs() - RECENT_MS;
    let index = leader.data.applied;
    while (index > 0 && (leader.data.log[index - 1]?.committedAtMs ?? 0) > sinceMs) index -= 1;
    promotionLags.set(learner.data, index - learner.data.applied);
  };

  /** Seat ID → when the supervisor of that successor was last seen running. */
  const supervisedAtMs = new Map<string, number>();
  const noteSuccessor = (nowMs: number) => {
    const seat = options.record()?.intent?.add?.seat;
    if (seat !== undefined && options.supervised(seat)) supervisedAtMs.set(seat, nowMs);
  };

  /** A successor may die while the order to remove is on its way, as may the voters that `checkChange` counts. */
  const checkSuccessor = (memberId: string) => {
    const record = options.record();
    const intent = record?.intent ?? null;
    if (intent?.remove?.memberId !== memberId || intent.add === null) return;
    const seat = record?.seats.find((other) => other.id === intent.add?.seat);
    noteSuccessor(clock.monotonicMs());
    const goneMs = clock.monotonicMs() - (supervisedAtMs.get(intent.add.seat) ?? -RECENT_MS);
    require(seat !== undefined && goneMs < RECENT_MS, 'S1', () =>
      `voter ${memberId} is removed before its successor's supervisor runs (seat ${intent.add?.seat})`);
  };

  const elected = (leader: RaftNode) => {
    const held = new Set(
      leader.data.log.flatMap(({ payload }) => (payload.kind === 'put' ? [payload.key] : [])),
    );
    for (const [key, { clusterId }] of options.acknowledged()) {
      if (clusterId !== leader.data.clusterId || held.has(key) || leader.data.store.values.has(key)) continue;
      violate('durability', `the new leader ${leader.data.memberId} lacks the acknowledged write ${key}`);
      return;
    }
  };

  /** Once an operator has confirmed the uninstall, the scheduler may stop members and destroy their data. */
  const isUninstallConfirmed = () => options.record()?.uninstall?.confirmed === true;

  /** Whether the cluster is the one in the cluster record, or has acknowledged a write. */
  const isProtected = (clusterId: string): boolean =>
    options.record()?.epoch.clusterId === clusterId ||
    [...options.acknowledged().values()].some((one) => one.clusterId === clusterId);

  /** The scheduler cannot see an etcd that outlives its supervisor. Once that member is removed, S8 frees its volume. */
  const isRemovedOrphan = ({ data, commandLine }: EtcdProcess): boolean => {
    const leaving = options
      .record()
      ?.leaving.find(({ seat }) => commandLine.dataDirectory.includes(`/${seat.volumeId}/`));
    const isRemoved = clusters.get(data.clusterId)?.members.has(data.memberId) === false;
    return isRemoved && leaving !== undefined && !options.supervised(leaving.seat.id);
  };

  const removingVolume = (host: string, path: string) => {
    for (const process of options.etcd().running) {
      const there = process.host === host && process.commandLine.dataDirectory.startsWith(`${path}/`);
      require(!there || isRemovedOrphan(process), 'S8', () =>
        `the volume of ${nameOf(process)} is destroyed while it runs`);
    }
    const data = options
      .etcd()
      .dataUnder(host, path)
      .find(({ clusterId }) => isProtected(clusterId));
    if (data === undefined || isUninstallConfirmed()) return;
    const state = clusters.get(data.clusterId);
    if (state === undefined) return;
    require(!state.members.has(data.memberId), 'S8', () =>
      `the volume of ${data.memberId} is destroyed while it is a member`);
    const voters = votersOf(state);
    const leaving = options.record()?.leaving ?? [];
    const healthy = voters.filter((id) => wasHealthy(data.clusterId, id)).length;
    // Also match by member ID, because the path of a MOUNT disk does not contain the volume ID.
    const leavingSeat = leaving.find(
      ({ seat }) =>
        seat.host === host && (path.endsWith(seat.volumeId) || seat.data?.memberId === data.memberId),
    )?.seat;
    const isSurplus = leavingSeat?.lost?.cause === 'surplus' && leavingSeat.data?.started === true;
    require(!isSurplus || healthy === voters.length, 'S8', () =>
      `the volume of the surplus member ${data.memberId} is destroyed while only ${healthy} of ${voters.length} voters serve`);
    const slot = slots.get(`${data.clusterId}/${data.memberId}`);
    // A surplus member needs no replacement. If its slot is needed again, a new member is created on another seat.
    if (isSurplus || slot === undefined || !isWanted(options.record(), slot)) return;
    if (leaving.some(({ seat }) => seat.host === host && options.wasDiscarded(seat.id))) return;
    // No write has ever depended on a learner (rule E4).
    if (removedLearners.has(`${data.clusterId}/${data.memberId}`)) return;
    // The replacement need not be healthy now, because invariant S3 already checked that it had caught up.
    const replaced = voters.some((id) => slots.get(`${data.clusterId}/${id}`) === slot);
    require(replaced, 'S8', () =>
      `the volume of ${data.memberId} is destroyed, but ${slot} has no other voter`);
  };

  const stopping = (process: EtcdProcess, why: string) => {
    const { clusterId, memberId } = process.data;
    const state = clusters.get(clusterId);
    if (state === undefined || state.members.get(memberId)?.isLearner !== false) return;
    if (isUninstallConfirmed() || options.record()?.recovery?.kind === 'restore') return;
    if (options.record()?.epoch.clusterId !== clusterId || !isHealthy(clusterId, memberId)) return;
    if (options.record()?.disruption?.forced === true) return;
    // Left alone, etcd would not be running on this data.
    if (options.etcd().refused.has(process.data)) return;
    const voters = votersOf(state);
    // A recovery stops the survivors. It is not at fault if the quorum has returned too recently to be noticed.
    const isQuorumKnown = seenHealthyAmong(clusterId, voters).length >= quorumOf(voters.length);
    if (options.record()?.recovery != null && !isQuorumKnown) return;
    const others = voters.filter((id) => id !== memberId);
    require(healthyAmong(clusterId, others) >= quorumOf(voters.length), 'S9', () =>
      `${nameOf(process)} is stopped (${why}) while the others have no quorum`);
  };

  const reported = ({ identity, floor }: MemberStatus) => {
    if (identity?.clusterId == null || identity.memberId === null || floor === null) return;
    const key = `${identity.clusterId}/${identity.memberId}`;
    positions.set(key, Math.max(positions.get(key) ?? 0, Number(floor.index)));
  };

  const schedulerGone = () => {
    const { epoch, seats = [] } = options.record() ?? {};
    positions.clear();
    for (const { data } of seats) {
      if (epoch?.clusterId == null || data?.memberId == null || data.floor === null) continue;
      positions.set(`${epoch.clusterId}/${data.memberId}`, Number(data.floor.index));
    }
  };

  const canLose = (host: string): boolean => {
    const clusterId = options.record()?.epoch.clusterId ?? null;
    const state = clusterId === null ? undefined : clusters.get(clusterId);
    if (clusterId === null || state === undefined) return options.acknowledged().size === 0;
    const there = new Set(
      [...options.etcd().running].filter((one) => one.host === host).map((one) => one.data.memberId),
    );
    const voters = votersOf(state);
    const left = voters.filter((id) => !there.has(id) && isHealthy(clusterId, id));
    // Another voter may be leaving at this moment because the size was reduced.
    const mayLoseQuorumSoon =
      options.record()?.scaling !== null && left.length - 1 < quorumOf(voters.length - 1);
    return left.length >= quorumOf(voters.length) && !mayLoseQuorumSoon;
  };

  const atRest = (): readonly string[] => {
    const record = options.record();
    const clusterId = record?.epoch.clusterId ?? null;
    if (record === null || clusterId === null) return ['no cluster has formed'];
    const state = clusters.get(clusterId);
    if (state === undefined) return [`the recorded cluster ${clusterId} does not exist`];
    const problems: string[] = [];
    const voters = votersOf(state);
    const learners = state.members.size - voters.length;
    const size = options.size();
    if (record.size !== size) problems.push(`the record has size ${record.size}, but ${size} was requested`);
    if (voters.length !== size) problems.push(`${voters.length} of ${size} voters`);
    if (learners > 0) problems.push(`${learners} members are still learners`);
    const unhealthy = voters.filter((id) => !isHealthy(clusterId, id));
    if (unhealthy.length > 0) problems.push(`voters ${unhealthy.join(', ')} are not healthy`);
    for (const alarm of state.store.alarms) problems.push(`the alarm ${alarm} is raised`);
    if (record.space !== null) problems.push('maintenance of the database is not finished');
    if (record.disruption !== null)
      problems.push(`a ${record.disruption.kind} of ${record.disruption.slot} is not finished`);
    if (record.intent !== null) problems.push(`a membership change is not finished: ${record.intent.reason}`);
    // Invariant S8 keeps a volume with another owner's data until an operator confirms its removal.
    const leaving = record.leaving.filter(({ seat }) => seat.lost?.cause !== 'foreign-data');
    if (leaving.length > 0) problems.push(`${leaving.length} seats are not released yet`);
    if (record.seats.length !== size) problems.push(`${record.seats.length} of ${size} seats`);
    if (record.scaling !== null) problems.push(`scaling from ${record.scaling.from} members is not finished`);
    for (const process of options.etcd().running) {
      if (process.data.clusterId !== clusterId || !state.members.has(process.data.memberId)) {
        problems.push(`${nameOf(process)} runs, but is not a member of the recorded cluster`);
      }
      if (isDamaged(process.data.store)) problems.push(`${nameOf(process)} has damaged data`);
      problems.push(...missingWrites(process));
    }
    return problems;
  };

  const missingWrites = (process: EtcdProcess): readonly string[] => {
    for (const [key, { clusterId, atMs }] of options.acknowledged()) {
      if (clusterId !== process.data.clusterId)
        return [`${key} was acknowledged by another cluster, ${clusterId}`];
      // A follower applies a write a moment after the leader has acknowledged it.
      if (clock.monotonicMs() - atMs < APPLIED_WITHIN_MS) continue;
      if (!process.data.store.values.has(key))
        return [`${nameOf(process)} lacks the acknowledged write ${key}`];
    }
    return [];
  };

  return {
    observer: {
      started,
      exited: () => {},
      removed: ({ data }) => retired.add(`${data.clusterId}/${data.memberId}`),
      committed,
      elected,
      promotionGranted,
      defragmenting,
    },
    step,
    recordStored,
    recordGone,
    recordRestored,
    removingVolume,
    stopping,
    reported,
    schedulerGone,
    canLose,
    atRest,
    stateOf: (clusterId) => clusters.get(clusterId),
    violations,
  };
}

function nameOf(process: EtcdProcess): string {
  return `etcd ${process.commandLine.name} (${process.data.memberId} on ${process.host})`;
}

/** An operator adds and removes such members, so the scheduler's rules for changes do not apply. */
const isForeign = (member: { readonly peerUrl: string } | undefined): boolean =>
  member?.peerUrl.includes(`//${FOREIGN_NETWORK}`) === true;

/** Whether the record names the slot as one of the cluster's. */
function isWanted(record: ClusterRecord | null, slot: string): boolean {
  return record?.slots?.includes(slot) ?? Number(slot.split('-').at(-1)) < (record?.size ?? 0);
}

/** Returns the seats that the record marks as abandoned because they are unreachable. */
function absentIn({ seats }: ClusterRecord): string[] {
  return seats.filter(({ lost }) => lost?.cause === 'unreachable').map(({ id }) => id);
}

function epochText(record: ClusterRecord | null): string {
  return record === null ? 'nothing' : `${record.epoch.token}, ${record.epoch.phase}`;
}
