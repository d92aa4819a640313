import type { Clock } from '../../src/base/ports.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Intent } from '../../src/protocol/record/open-changes.ts';
import type { Acknowledgement } from './ledger.ts';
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

/**
 * Rules that must always hold (docs/contributing/spec/invariants.md), checked from outside: by what the model's members
 * do, what agents do to disks, and which record is stored at that time. Nothing here uses the code that it checks.
 */
export interface Invariants {
  /** Connected to the model of etcd. */
  readonly observer: EtcdObserver;
  /** Call it after every step of the world. */
  step(): void;
  /** An agent is about to delete a directory. */
  removingVolume(host: string, path: string): void;
  /** A new record was stored. */
  recordStored(record: ClusterRecord): void;
  /**
   * The record is about to be lost or replaced by an older one. Changes that its intent has ordered may still be
   * committed.
   */
  recordGone(): void;
  /** An older record was restored. Its decisions were made earlier. */
  recordRestored(record: ClusterRecord): void;
  /** A supervisor or the scheduler is about to stop this etcd. */
  stopping(process: EtcdProcess, why: string): void;
  /** A scheduler has received this status. */
  reported(status: MemberStatus): void;
  /**
   * A scheduler was killed. Log positions that it has received and not stored are lost; only the members' volumes still
   * have them. If a disk is then restored from an old copy, the next scheduler cannot notice that.
   */
  schedulerGone(): void;
  /** Whether a quorum would remain if this host were lost now. */
  canLose(host: string): boolean;
  /** Returns what is not healthy or not finished; empty if all is well. */
  atRest(): readonly string[];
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
  /** The number of voters that was requested last. */
  readonly size: () => number;
  /** Returns the stored record. */
  readonly record: () => ClusterRecord | null;
  /** Every acknowledged write, by key. */
  readonly acknowledged: () => ReadonlyMap<string, Acknowledgement>;
  /** Every running name task, with the client port that it watches. */
  readonly names: () => Iterable<{ readonly task: string; readonly host: string; readonly port: number }>;
  /** Whether a supervisor runs for this seat. */
  readonly supervised: (seatId: string) => boolean;
  /** Whether the scheduler must know the state of this host's etcd, because a supervisor has run there for a while. */
  readonly watched: (host: string) => boolean;
  /** Seats whose supervisor runs on an agent that the master can reach. */
  readonly reachableSeats: () => Iterable<string>;
  /** How long a member may be unreachable before it is given up. */
  readonly unreachableTimeoutMs: number;
}

/**
 * The scheduler acts on what it saw a moment ago. A condition that held within this time counts as fulfilled: if a host
 * fails between observation and action, the scheduler has made no mistake.
 */
const RECENT_MS = 5_000;

/** After this time the master, and everyone who asks it, knows that an agent is reachable. */
const SETTLED_MS = 5_000;
/** After this time everyone who can ask a quorum knows of a removal. */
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
}

export function createInvariants(options: InvariantsOptions): Invariants {
  const { clock } = options;
  const violations: Violation[] = [];
  /** Cluster ID → its state according to the committed entries. */
  const clusters = new Map<string, DataDirectory>();
  /** Cluster ID → the token with which its first members were started. */
  const tokens = new Map<string, string>();
  /** Cluster/member → its health, and since when it has not changed. */
  const health = new Map<string, Health>();
  /** Cluster/member → the highest log index that it has reported to a scheduler. */
  const positions = new Map<string, number>();
  /** Name task → the last time at which etcd ran on its port. */
  const etcdSeenAtMs = new Map<string, number>();
  /** Cluster/member of those whose etcd has ended because they were removed. */
  const retired = new Set<string>();
  /** Cluster/member → the directory with which it was founded. */
  const foundations = new Map<string, DataDirectory>();
  /** Cluster/member → its slot. */
  const slots = new Map<string, string>();
  const removals = new Map<string, number>();
  /** Seat → since when it has been reachable without interruption. */
  const reachableSince = new Map<string, number>();
  const lastReachable = new Map<string, number>();
  /** Seat → when it was first in a stored record. */
  const recordedSince = new Map<string, number>();
  /** Seats that the stored record gives up because they are unreachable. */
  let givenUp: ReadonlySet<string> = new Set();
  /** Learner → how many entries it lacked when its promotion was granted, of those that the leader had applied. */
  const floors = new Map<DataDirectory, number>();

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
        return node.leader !== null && node.leader.role === 'leader' && !node.leader.stopped;
      }
    }
    return false;
  };
  const wasHealthy = (clusterId: string, memberId: string): boolean => {
    const known = health.get(`${clusterId}/${memberId}`);
    if (isHealthy(clusterId, memberId)) return true;
    return known !== undefined && (known.healthy || clock.monotonicMs() - known.sinceMs < RECENT_MS);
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
    for (const [clusterId, state] of clusters) {
      for (const id of state.members.keys()) {
        const key = `${clusterId}/${id}`;
        const now = isHealthy(clusterId, id);
        const known = health.get(key);
        if (known === undefined) health.set(key, { healthy: now, sinceMs: now ? nowMs : -RECENT_MS });
        else if (known.healthy !== now) health.set(key, { healthy: now, sinceMs: nowMs });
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

  /** A member must get the full timeout before it is given up, however the wall clocks jump. */
  const recordStored = (record: ClusterRecord) => {
    const nowMs = clock.monotonicMs();
    for (const { id } of record.seats) recordedSince.set(id, recordedSince.get(id) ?? nowMs);
    const absent = absentIn(record);
    for (const seat of absent.filter((id) => !givenUp.has(id))) {
      const awayMs = nowMs - Math.max(lastReachable.get(seat) ?? 0, recordedSince.get(seat) ?? 0);
      require(awayMs >= options.unreachableTimeoutMs - SAMPLE_MS, 'timeout', () =>
        `seat ${seat} is given up ${Math.round(awayMs)} ms after it was reachable`);
    }
    givenUp = new Set(absent);
  };

  const recordGone = () => {
    const intent = options.record()?.intent ?? null;
    if (intent !== null) lostIntents.push(intent);
  };

  const recordRestored = (record: ClusterRecord) => {
    givenUp = new Set(absentIn(record));
    // Later reports are only known to the members' volumes.
    schedulerGone();
  };

  /** Only one cluster may serve: the one in the record, or one that has acknowledged a write. */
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

  /** Without a reachable quorum nobody can know of the removal. Then raft prevents harm by a removed member. */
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
    const founded = foundations.get(key) ?? process.data;
    foundations.set(key, founded);
    require(founded === process.data, 'S5', () =>
      `${nameOf(process)} was already started in this attempt, but is founded again with an empty directory`);
    const record = options.record();
    const { token } = process.commandLine;
    require(record !== null && record.epoch.token === token && record.epoch.phase !== 'preparing', 'S5', () =>
      `${nameOf(process)} starts with the token ${token}, but the stored record has ${epochText(record)}`);
    require(record?.epoch.phase !== 'formed' || sharesToken(process), 'S5', () =>
      `${nameOf(process)} founds a cluster, but the record has one that has formed`);
    for (const [key, { clusterId }] of options.acknowledged()) {
      if (clusterId === process.data.clusterId) break;
      violate('S5', `${nameOf(process)} founds a second cluster, but ${clusterId} has acknowledged ${key}`);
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
    checkChange(leader, payload, { before, after: votersOf(state), wasLearner: member?.isLearner === true });
    checkIntent(payload, member?.peerUrl ?? null);
    if (payload.kind === 'remove') removals.set(`${clusterId}/${payload.memberId}`, clock.monotonicMs());
    if (payload.kind === 'promote') checkPromotion(leader, payload.memberId);
    if (payload.kind === 'remove' && member?.isLearner === false) checkSuccessor(payload.memberId);
  };

  /** The sizes in the stored record within the last few seconds, the newest last. */
  let sizes: readonly { readonly size: number; readonly untilMs: number }[] = [];
  const noteSize = (nowMs: number) => {
    const size = options.record()?.size;
    if (size === undefined) return;
    const older = sizes.filter((one) => one.size !== size && nowMs - one.untilMs < RECENT_MS);
    sizes = [...older, { size, untilMs: nowMs }];
  };
  /**
   * The highest size that the record has now or had a moment ago, plus the voters beyond the size that have not left
   * yet.
   */
  const votersMax = (clusterId: string, voters: readonly string[]): number => {
    noteSize(clock.monotonicMs());
    const record = options.record();
    const beyond = (record?.seats ?? []).filter(({ slot }) => indexOf(slot) >= (record?.size ?? 0));
    const members = clusters.get(clusterId)?.members;
    const staying = voters.filter((id) =>
      beyond.every(({ host, ports }) => members?.get(id)?.peerUrl !== `http://${host}:${ports.peer}`),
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

  /** Whether, as far as the scheduler could see, the replaced voter had to stay until its successor votes. */
  const mustOverlap = (clusterId: string, before: readonly string[]): boolean => {
    const leaving = options.record()?.intent?.remove?.memberId;
    const without = before.filter((id) => id !== leaving);
    return (
      without.length < before.length && seenHealthyAmong(clusterId, without).length < quorumOf(without.length)
    );
  };
  /** The voters that the scheduler must have seen healthy. */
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

  /** Intents of lost records. An old log may contain changes that they ordered, which a new leader commits. */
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
   * The leader may have applied more entries since the scheduler looked at it. What counts is what it had applied then.
   */
  const checkPromotion = (leader: RaftNode, memberId: string) => {
    const learner = [...options.etcd().running].find(
      (process) => process.data.memberId === memberId && process.data.clusterId === leader.data.clusterId,
    );
    if (learner === undefined) return;
    const floor = floors.get(learner.data) ?? 0;
    floors.delete(learner.data);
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
    floors.set(learner.data, index - learner.data.applied);
  };

  const checkSuccessor = (memberId: string) => {
    const record = options.record();
    const intent = record?.intent ?? null;
    if (intent?.remove?.memberId !== memberId || intent.add === null) return;
    const seat = record?.seats.find((other) => other.id === intent.add?.seat);
    require(seat !== undefined && options.supervised(seat.id), 'S1', () =>
      `voter ${memberId} is removed before its successor's supervisor runs (seat ${intent.add?.seat})`);
  };

  const elected = (leader: RaftNode) => {
    const held = new Set(
      leader.data.log.flatMap(({ payload }) => (payload.kind === 'put' ? [payload.key] : [])),
    );
    for (const [key, { clusterId }] of options.acknowledged()) {
      if (clusterId !== leader.data.clusterId || held.has(key)) continue;
      violate('durability', `the new leader ${leader.data.memberId} lacks the acknowledged write ${key}`);
      return;
    }
  };

  /** An operator has confirmed that all data may be destroyed, so the data and the service are no longer protected. */
  const isUninstallConfirmed = () => options.record()?.uninstall?.confirmed === true;

  /** Whether it is the recorded cluster, or one that has acknowledged a write. */
  const isProtected = (clusterId: string): boolean =>
    options.record()?.epoch.clusterId === clusterId ||
    [...options.acknowledged().values()].some((one) => one.clusterId === clusterId);

  const removingVolume = (host: string, path: string) => {
    for (const process of options.etcd().running) {
      const there = process.host === host && process.commandLine.dataDirectory.startsWith(`${path}/`);
      require(!there, 'S8', () => `the volume of ${nameOf(process)} is destroyed while it runs`);
    }
    const data = options.etcd().dataUnder(host, path)[0];
    if (data === undefined || !isProtected(data.clusterId) || isUninstallConfirmed()) return;
    const state = clusters.get(data.clusterId);
    if (state === undefined) return;
    require(!state.members.has(data.memberId), 'S8', () =>
      `the volume of ${data.memberId} is destroyed while it is a member`);
    const voters = votersOf(state);
    const { size, leaving } = options.record() ?? { size: 0, leaving: [] };
    const healthy = voters.filter((id) => wasHealthy(data.clusterId, id)).length;
    // A MOUNT disk is emptied under a path without the volume ID.
    const given = leaving.find(
      ({ seat }) =>
        seat.host === host && (path.endsWith(seat.volumeId) || seat.data?.memberId === data.memberId),
    )?.seat;
    const isSurplus = given?.lost?.cause === 'surplus' && given.data?.started === true;
    require(!isSurplus || healthy === voters.length, 'S8', () =>
      `the volume of the surplus member ${data.memberId} is destroyed while only ${healthy} of ${voters.length} voters serve`);
    const slot = slots.get(`${data.clusterId}/${data.memberId}`);
    // If a surplus slot is needed again in the meantime, it gets a new member on another seat.
    if (isSurplus || slot === undefined || Number(slot.split('-').at(-1)) >= size) return;
    // The replacement need not be healthy now: S3 checks that it had caught up.
    const replaced = voters.some((id) => slots.get(`${data.clusterId}/${id}`) === slot);
    require(replaced, 'S8', () =>
      `the volume of ${data.memberId} is destroyed, but ${slot} has no other voter`);
  };

  const stopping = (process: EtcdProcess, why: string) => {
    const { clusterId, memberId } = process.data;
    const state = clusters.get(clusterId);
    if (state === undefined || state.members.get(memberId)?.isLearner !== false) return;
    if (isUninstallConfirmed()) return;
    if (options.record()?.epoch.clusterId !== clusterId || !isHealthy(clusterId, memberId)) return;
    if (options.record()?.disruption?.forced === true) return;
    const voters = votersOf(state);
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
    const isFewSoon = options.record()?.scaling !== null && left.length - 1 < quorumOf(voters.length - 1);
    return left.length >= quorumOf(voters.length) && !isFewSoon;
  };

  const atRest = (): readonly string[] => {
    const record = options.record();
    const clusterId = record?.epoch.clusterId ?? null;
    if (record === null || clusterId === null) return ['no cluster has formed'];
    const state = clusters.get(clusterId);
    if (state === undefined) return [`the recorded cluster ${clusterId} does not exist`];
    const wrong: string[] = [];
    const voters = votersOf(state);
    const learners = state.members.size - voters.length;
    const size = options.size();
    if (record.size !== size) wrong.push(`the record has size ${record.size}, but ${size} was requested`);
    if (voters.length !== size) wrong.push(`${voters.length} of ${size} voters`);
    if (learners > 0) wrong.push(`${learners} members are still learners`);
    const unhealthy = voters.filter((id) => !isHealthy(clusterId, id));
    if (unhealthy.length > 0) wrong.push(`voters ${unhealthy.join(', ')} are not healthy`);
    for (const alarm of state.store.alarms) wrong.push(`the alarm ${alarm} is raised`);
    if (record.space !== null) wrong.push('maintenance of the database is not finished');
    if (record.disruption !== null)
      wrong.push(`a ${record.disruption.kind} of ${record.disruption.slot} is not finished`);
    if (record.intent !== null) wrong.push(`a membership change is not finished: ${record.intent.reason}`);
    // S8: a volume with data of another owner is kept until an operator confirms its removal.
    const leaving = record.leaving.filter(({ seat }) => seat.lost?.cause !== 'foreign-data');
    if (leaving.length > 0) wrong.push(`${leaving.length} seats are not released yet`);
    if (record.seats.length !== size) wrong.push(`${record.seats.length} of ${size} seats`);
    if (record.scaling !== null) wrong.push(`scaling from ${record.scaling.from} members is not finished`);
    for (const process of options.etcd().running) {
      if (process.data.clusterId !== clusterId || !state.members.has(process.data.memberId)) {
        wrong.push(`${nameOf(process)} runs, but is not a member of the recorded cluster`);
      }
      if (process.data.store.damage !== null) wrong.push(`${nameOf(process)} has damaged data`);
      wrong.push(...missingWrites(process));
    }
    return wrong;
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
    violations,
  };
}

function nameOf(process: EtcdProcess): string {
  return `etcd ${process.commandLine.name} (${process.data.memberId} on ${process.host})`;
}

const indexOf = (slot: string): number => Number(slot.slice('etcd-'.length));

/** Seats that the record gives up because they are unreachable. */
function absentIn({ seats }: ClusterRecord): string[] {
  return seats.filter(({ lost }) => lost?.cause === 'unreachable').map(({ id }) => id);
}

function epochText(record: ClusterRecord | null): string {
  return record === null ? 'nothing' : `${record.epoch.token}, ${record.epoch.phase}`;
}
