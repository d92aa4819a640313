import { basename } from 'node:path';
import { assert } from '../../src/base/assert.ts';
import type { Clock, ProcessExit, Processes, ProcessSpec, RunningProcess } from '../../src/base/ports.ts';
import { ProcessError } from '../../src/base/ports.ts';
import {
  type AlarmName,
  type EtcdClient,
  EtcdError,
  type EtcdStatus,
  type KeySizes,
} from '../../src/etcd/port.ts';
import type { EtcdMember } from '../../src/protocol/member-status.ts';
import { type EtcdCommandLine, parseEtcdCommandLine, portOf, schemeOf } from './etcd-command-line.ts';
import { hashOf } from './model-backend.ts';
import { differsFrom, mismatchLineOf } from './model-corruption.ts';
import { type CreateFounder, createFounding, memberIdOf } from './model-founding.ts';
import { createPeerPorts, type PeerPorts } from './model-peer-ports.ts';
import {
  copyOfData,
  createDataDirectory,
  createRaftGroup,
  type DatabaseDamage,
  type DataDirectory,
  type Entry,
  type Payload,
  quorumOf,
  type RaftGroup,
  type RaftNode,
  type Rejection,
  votersOf,
} from './model-raft.ts';
import { alarmsOf, exceedsQuota, hasAlarm, inUseOf, type KeyStore } from './model-store.ts';
import { createModelVersions, versionOfProgram } from './model-versions.ts';
import type { RandomStream } from './prng.ts';
import type { SimTls, TlsParty } from './sim-tls.ts';
import { swapHosts } from './swapped-hosts.ts';
import type { VirtualClock } from './virtual-clock.ts';

/**
 * Simulates all etcd instances of a run: processes that take etcd's real command line, data directories that outlive
 * the processes, and clients of etcd's API. Hosts are identified by address. The model follows the strictest supported
 * release (3.5.29). A member can be added only if every voter has been connected for five seconds. Promotion depends
 * only on the log. A joining member can be unresponsive for seven seconds.
 */
export interface ModelEtcd {
  processes(host: string): Processes;
  /** Creates a client on `fromHost`. In the URL, `127.0.0.1` and `localhost` refer to that host. */
  connect(fromHost: string, url: string): ModelEtcdClient;
  /** Whether this directory contains a member's data. */
  hasData(host: string, path: string): boolean;
  /** Removes every data directory at or under this path. */
  erase(host: string, path: string): void;
  /** Exchanges the files of two hosts. */
  swap(one: string, other: string): void;
  /** Copies every data directory at or under this path. */
  copyOf(host: string, path: string): DataCopy;
  /** Overwrites the data directories with their copies. */
  restore(copy: DataCopy): void;
  readonly createFounder: CreateFounder;
  /** Moves a finished data directory to this path. */
  install(host: string, path: string, data: DataDirectory): void;
  /** The members' data at or under this path. */
  dataUnder(host: string, path: string): readonly DataDirectory[];
  /**
   * Turns etcd authentication on or off in all existing data. Loopback clients, such as supervisors, are treated as
   * anonymous. All other clients are treated as authenticated.
   */
  requireUser(when: RequiresUser): void;
  /** Makes the disk of etcd's log on this host hang, until the returned function is called. */
  hangDisk(host: string): () => void;
  /** etcd will reject its database on this host at each further start, or accept it again if `damage` is `null`. */
  spoilDatabase(host: string, damage: DatabaseDamage | null): void;
  readonly peerPorts: PeerPorts;
  /** Must be called whenever the connectivity between hosts changes. */
  networkChanged(): void;
  /** All running etcd processes, in start order. */
  readonly running: ReadonlySet<EtcdProcess>;
  /** The data on which etcd's check at the start has ever failed. */
  readonly refused: ReadonlySet<DataDirectory>;
  /** Returns the leader with the highest term, or `null` if there is no leader. */
  leaderOf(clusterId: string): RaftNode | null;
  /** Whether the cluster could commit a write now. */
  hasQuorum(clusterId: string): boolean;
}

/** The etcd client, extended with calls that etcd-mesos itself never makes. */
export interface ModelEtcdClient extends EtcdClient {
  /** Resolves when the write is committed and applied. If the promise rejects, the outcome is unknown. */
  put(key: string, value: string, signal: AbortSignal): Promise<void>;
  delete(key: string, signal: AbortSignal): Promise<void>;
  memberAddVoter(peerUrl: string, signal: AbortSignal): Promise<unknown>;
  /** Raises an alarm, as a member does when its data differs from another member's. */
  raiseAlarm(memberId: string, alarm: AlarmName, signal: AbortSignal): Promise<void>;
}

/** Which requests need a user name: none, changes only (as in 3.4), or also status requests. */
export type RequiresUser = 'no' | 'for-changes' | 'always';

/** Directory → its data. */
export type DataCopy = ReadonlyMap<string, DataDirectory>;

/** A running etcd process, as exposed to the checkers. */
export interface EtcdProcess {
  readonly host: string;
  readonly pid: number;
  readonly spec: ProcessSpec;
  readonly commandLine: EtcdCommandLine;
  /** `null` if the process was started without TLS files. */
  readonly tls: TlsParty | null;
  readonly version: string;
  readonly mode: 'bootstrap' | 'join' | 'resume';
  readonly data: DataDirectory;
  /** `null` until the raft node has started. */
  node: RaftNode | null;
  /** Whether the process accepts client requests. */
  serving: boolean;
  /** Stays set when the process has ended. */
  hasServed?: true;
  /** Whether the process was stopped with SIGSTOP. It then accepts connections, but only reacts to SIGKILL. */
  isFrozen: boolean;
  /** Freezes a member that has started raft, until the returned function is called. */
  freeze(): () => void;
  kill(signal: 'SIGTERM' | 'SIGKILL' | 'SIGQUIT'): void;
  readonly exit: Promise<ProcessExit>;
  /** Listeners that are called when the process exits. */
  readonly onExit: Set<() => void>;
  /** Listeners that are called when the key-value store may have a new revision. */
  readonly onApplied: Set<() => void>;
}

export interface ModelEtcdOptions {
  readonly clock: Clock | VirtualClock;
  readonly random: RandomStream;
  readonly reachable: (fromHost: string, toHost: string) => boolean;
  readonly latencyMs: (fromHost: string, toHost: string) => number;
  readonly observer: EtcdObserver;
  readonly tls?: SimTls | undefined;
  /** Called when a member tells a client that its write has succeeded. */
  readonly onAcknowledged?: (node: RaftNode, key: string) => void;
  /** The extra write latency of this host's disk. Default: 0. */
  readonly diskMs?: (host: string) => number;
  /** `false` stands for a supervisor of an earlier release, which does not read that line. Default: `true`. */
  readonly logsRefusedHash?: boolean | undefined;
  /** Likewise for the line about a received snapshot. */
  readonly logsSnapshots?: boolean | undefined;
}

export interface EtcdObserver {
  started(process: EtcdProcess): void;
  exited(process: EtcdProcess, exit: ProcessExit): void;
  /** Called just before a removed member exits with code 0. The member's data can no longer be used. */
  removed(process: EtcdProcess): void;
  committed(leader: RaftNode, entry: Entry): void;
  elected(leader: RaftNode): void;
  /** etcd has accepted a promotion, but has not appended it to the log yet. */
  promotionGranted(leader: RaftNode, learner: RaftNode): void;
  /** Called just before a member defragments its database, which blocks all its requests. */
  defragmenting(node: RaftNode): void;
}

/** An observer that does nothing. */
export const silentObserver: EtcdObserver = {
  started: () => {},
  exited: () => {},
  removed: () => {},
  committed: () => {},
  elected: () => {},
  promotionGranted: () => {},
  defragmenting: () => {},
};

/** The default call timeout, as in the real client. */
const CALL_DEADLINE_MS = 2_000;
/** etcd's own timeout for a linearizable read. */
const READ_MS_MAX = 7_000;
/** The timeout for long-running calls. */
const LONG_CALL_MS = 600_000;
const ELECTION_TIMEOUT_MS = 1_000;
/** etcd's HealthInterval. */
const CONNECTED_MS_MIN = 5_000;
/**
 * A joining member's first proposal to publish itself may be lost. etcd retries after 5 s and two election timeouts.
 */
const PUBLISH_RETRY_MS = 7_000;
const LEARNER_READY_RATIO = 0.9;
/** The abort reason for timers. Without a reason, every `abort()` creates an Error, which is slow. */
const DONE = 'done';

export function createModelEtcd(options: ModelEtcdOptions): ModelEtcd {
  const { clock, random, observer } = options;
  const directories = new Map<string, DataDirectory>();
  const versions = createModelVersions();
  const createFounder = createFounding();
  const running = new Set<EtcdProcess>();
  const refused = new Set<DataDirectory>();
  /** Data of members that are being defragmented. */
  const rewriting = new Set<DataDirectory>();
  const hangs = new Set<{ readonly host: string }>();
  let requiresUser: RequiresUser = 'no';
  let pids = 1000;

  const peerPorts = createPeerPorts(() => raft.review());
  const reachesPeer = (from: string, to: string): boolean =>
    options.reachable(from, to) && peerPorts.connects(from, to);

  const raft: RaftGroup = createRaftGroup({
    clock,
    random,
    electionTimeoutMs: ELECTION_TIMEOUT_MS,
    diskMs: options.diskMs ?? (() => 0),
    snapshotMs: peerPorts.snapshotMs,
    reachable: reachesPeer,
    latencyMs: options.latencyMs,
    observer,
  });

  options.tls?.onChange.add(raft.review);

  const processes = (host: string): Processes => ({
    async start(spec) {
      const words = [spec.command, ...spec.args];
      const program = words.findIndex((word) => basename(word) === 'etcd');
      if (program < 0) throw new ProcessError('not-found', `no program ${spec.command} in the simulation`);
      await clock.sleep(random.between(2, 15));
      pids += 1;
      const args = words.slice(program + 1);
      const version = versionOfProgram(words[program] as string);
      if (args.includes('--version')) return printVersion(pids, version, spec);
      return startEtcd({ host, pid: pids, version, args }, spec);
    },
  });

  const printVersion = (pid: number, version: string, spec: ProcessSpec): RunningProcess => ({
    pid,
    exit: clock.sleep(random.between(5, 20)).then(() => {
      for (const line of [`etcd Version: ${version}`, 'Git SHA: 0000000', 'Go Version: go1.24']) {
        spec.onLine?.(line, 'stdout');
      }
      return { code: 0, signal: null };
    }),
    signal: () => {},
  });

  const startEtcd = (program: StartedProgram, spec: ProcessSpec): RunningProcess => {
    const { host, pid, version, args } = program;
    const { promise: exit, resolve } = Promise.withResolvers<ProcessExit>();
    let ending = false;
    let pendingSignal: 'SIGTERM' | 'SIGQUIT' | null = null;
    let current: EtcdProcess | null = null;
    const end = (result: ProcessExit) => {
      if (ending) return;
      ending = true;
      if (current !== null) {
        running.delete(current);
        current.serving = false;
        if (current.node !== null) raft.stop(current.node);
        observer.exited(current, result);
        for (const listener of current.onExit) listener();
      }
      void clock.sleep(1).then(() => resolve(result));
    };
    const fail = (line: string) => {
      spec.onLine?.(line, 'stderr');
      end({ code: 1, signal: null });
    };
    const kill = (signal: 'SIGTERM' | 'SIGKILL' | 'SIGQUIT') => {
      if (signal === 'SIGKILL') end({ code: null, signal });
      else if (current?.isFrozen === true) pendingSignal = signal;
      else if (signal === 'SIGQUIT') end({ code: 2, signal: null });
      else void leave(current).then(() => end({ code: null, signal }));
    };
    const freeze = () => {
      const process = current;
      if (process?.node == null || process.isFrozen) return () => {};
      process.isFrozen = true;
      Object.assign(process.node, { role: 'follower', leader: null });
      raft.stop(process.node);
      return () => {
        if (ending || !process.isFrozen) return;
        process.isFrozen = false;
        run(process, spec, end);
        if (pendingSignal !== null) kill(pendingSignal);
      };
    };
    const boot = async () => {
      let commandLine: EtcdCommandLine;
      try {
        commandLine = parseEtcdCommandLine(args);
      } catch (error) {
        fail(`error verifying flags: ${(error as Error).message}`);
        return;
      }
      await clock.sleep(random.between(10, 60));
      if (ending) return;
      const conflict = findConflict(host, commandLine);
      if (conflict !== null) {
        fail(conflict);
        return;
      }
      const tls = commandLine.caFile === null ? null : (options.tls?.load(host, commandLine.caFile) ?? null);
      if (tls === null && [commandLine.peerScheme, ...commandLine.clientSchemes].includes('https')) {
        fail('cannot listen on TLS: KeyFile and CertFile are not presented');
        return;
      }
      const opened = open(host, version, commandLine);
      if ('rejection' in opened) {
        await clock.sleep(random.between(5, 500));
        if (opened.store !== undefined && options.logsRefusedHash !== false)
          spec.onLine?.(await mismatchLineOf(opened.store), 'stderr');
        fail(opened.rejection);
        return;
      }
      if (opened.data.databaseDamage != null) {
        fail("panic: failed to find database snapshot file (snap: snapshot file doesn't exist)");
        return;
      }
      current = {
        host,
        pid,
        spec,
        commandLine,
        tls,
        version,
        mode: opened.mode,
        data: opened.data,
        node: null,
        serving: false,
        isFrozen: false,
        freeze,
        kill,
        exit,
        onExit: new Set(),
        onApplied: new Set(),
      };
      running.add(current);
      versions.started(opened.data, version);
      observer.started(current);
      await clock.sleep(random.between(10, 150));
      if (ending) return;
      spec.onLine?.('serving peer traffic', 'stderr');
      run(current, spec, end);
    };
    void boot();
    return { pid, exit, signal: kill };
  };

  /** Returns etcd's startup error if another process is using its ports or data directory, otherwise `null`. */
  const findConflict = (host: string, commandLine: EtcdCommandLine): string | null => {
    const ports = portsOf(commandLine);
    for (const other of running) {
      if (other.host !== host) continue;
      const taken = portsOf(other.commandLine).find((port) => ports.includes(port));
      if (taken !== undefined) return `listen tcp ${host}:${taken}: bind: address already in use`;
      if (other.commandLine.dataDirectory === commandLine.dataDirectory) {
        return 'cannot lock the data directory: it is used by another etcd process';
      }
    }
    return null;
  };

  const open = (
    host: string,
    version: string,
    commandLine: EtcdCommandLine,
  ):
    | { readonly data: DataDirectory; readonly mode: EtcdProcess['mode'] }
    | { readonly rejection: string; readonly store?: KeyStore } => {
    const key = directoryKey(host, commandLine.dataDirectory);
    const existing = directories.get(key);
    if (existing !== undefined) {
      if (!versions.serves(existing, version)) return { rejection: DOWNGRADE };
      if (commandLine.checksData && differsFromPeers(host, existing)) {
        refused.add(existing);
        return {
          rejection: 'checkInitialHashKV failed: found data inconsistency with peers',
          store: existing.store,
        };
      }
      return { data: existing, mode: 'resume' };
    }
    const opened = commandLine.isNew ? bootstrap(host, commandLine) : join(host, commandLine);
    if (typeof opened === 'string') return { rejection: opened };
    if (!versions.serves(opened, version)) return { rejection: DOWNGRADE };
    directories.set(key, opened);
    return { data: opened, mode: commandLine.isNew ? 'bootstrap' : 'join' };
  };

  /** Models etcd's initial corruption check, which compares HashKV results with every reachable peer. */
  const differsFromPeers = (host: string, { clusterId, memberId, members, store }: DataDirectory): boolean =>
    [...members.keys()].some((id) => {
      const peer = id === memberId ? null : raft.nodeOf(clusterId, id);
      return peer !== null && reachesPeer(host, peer.host) && differsFrom(store, peer.data.store);
    });

  const bootstrap = (host: string, commandLine: EtcdCommandLine): DataDirectory | string => {
    const { initialCluster, token, peerUrl } = commandLine;
    if (!initialCluster.some((member) => member.peerUrl === peerUrl)) {
      return `couldn't find local name "${commandLine.name}" in the initial cluster configuration`;
    }
    const ownId = memberIdOf(peerUrl, token);
    for (const peer of peersOf(host, commandLine)) {
      const known = peer.data.members.get(ownId);
      if (known !== undefined && known.clientUrls.length > 0) {
        return `member ${ownId} has already been bootstrapped`;
      }
    }
    return createFounder(commandLine, null);
  };

  const join = (host: string, commandLine: EtcdCommandLine): DataDirectory | string => {
    const peer = peersOf(host, commandLine).find((node) => node.data.members.size > 0);
    if (peer === undefined) {
      return 'cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs';
    }
    const listed = [...peer.data.members.values()];
    if (listed.length !== commandLine.initialCluster.length) {
      return 'error validating peerURLs: member count is unequal';
    }
    const urls = new Set(commandLine.initialCluster.map((member) => member.peerUrl));
    if (listed.some((member) => !urls.has(member.peerUrl))) {
      return 'error validating peerURLs: unmatched member while checking PeerURLs';
    }
    const own = listed.find((member) => member.peerUrl === commandLine.peerUrl);
    if (own === undefined) return `couldn't find local name "${commandLine.name}" in the cluster`;
    const data = createDataDirectory(peer.data.clusterId, own.id);
    data.store.authentication = peer.data.store.authentication;
    return data;
  };

  /** Returns the other members of the initial cluster that are running and reachable. */
  const peersOf = (host: string, commandLine: EtcdCommandLine): RaftNode[] =>
    commandLine.initialCluster.flatMap(({ peerUrl }) => {
      if (peerUrl === commandLine.peerUrl) return [];
      const node = [...raft.nodes].find((other) => other.peerUrl === peerUrl);
      return node !== undefined && reachesPeer(host, node.host) ? [node] : [];
    });

  const run = (process: EtcdProcess, spec: ProcessSpec, end: (exit: ProcessExit) => void) => {
    const joining = process.mode === 'join';
    const { peerScheme, peerPort } = process.commandLine;
    process.node = raft.start({
      data: process.data,
      host: process.host,
      peerUrl: `${peerScheme}://${process.host}:${peerPort}`,
      admits: ({ data }) =>
        peerScheme === 'http' ||
        [...running].some((caller) => caller.data === data && options.tls?.accept(caller.tls, process.tls)),
      startedAtMs: clock.monotonicMs(),
      firstApplyMs: joining ? random.between(20, 3_000) : random.between(1, 100),
      onApplied: () => {
        for (const listener of [...process.onApplied]) listener();
      },
      onSnapshot: (index) => {
        const line = { level: 'info', msg: 'applying snapshot', 'incoming-leader-snapshot-index': index };
        if (options.logsSnapshots !== false) spec.onLine?.(JSON.stringify(line), 'stderr');
      },
      onRemoved: () => {
        observer.removed(process);
        spec.onLine?.('the member has been permanently removed from the cluster', 'stderr');
        end({ code: 0, signal: null });
      },
    });
    applyHangs();
    void publish(process, process.node, spec);
  };

  const applyHangs = () => {
    for (const node of raft.nodes)
      raft.setHung(
        node,
        [...hangs].some(({ host }) => host === node.host),
      );
  };

  /** The client port opens when the cluster has accepted the member's name and URLs. */
  const publish = async (process: EtcdProcess, node: RaftNode, spec: ProcessSpec) => {
    if (process.mode === 'join' && random.chance(0.3)) await clock.sleep(PUBLISH_RETRY_MS);
    const { commandLine } = process;
    while (!node.stopped) {
      const payload: Payload = {
        kind: 'publish',
        memberId: node.data.memberId,
        name: commandLine.name,
        clientUrls: commandLine.clientUrls,
      };
      const outcome = await within(PUBLISH_RETRY_MS, raft.propose(node, payload));
      if (node.stopped) return;
      if (outcome === null) {
        process.serving = true;
        process.hasServed = true;
        spec.onLine?.('ready to serve client requests', 'stderr');
        return;
      }
      spec.onLine?.('failed to publish local member to cluster through raft', 'stderr');
      if (outcome !== 'late') await clock.sleep(PUBLISH_RETRY_MS);
    }
  };

  /** On SIGTERM, etcd first moves the leadership to another member. */
  const leave = async (process: EtcdProcess | null) => {
    const node = process?.node ?? null;
    if (node?.role === 'leader') {
      for (const id of votersOf(node.data)) {
        if (id !== node.data.memberId && raft.transferLeadership(node, id)) break;
      }
    }
    await clock.sleep(random.between(10, 200));
  };

  const within = async <T>(durationMs: number, work: Promise<T>): Promise<T | 'late'> => {
    const done = new AbortController();
    try {
      return await Promise.race([work, clock.sleep(durationMs, done.signal).then(() => 'late' as const)]);
    } finally {
      done.abort(DONE);
    }
  };

  const connect = (fromHost: string, url: string): ModelEtcdClient => {
    const target = new URL(url);
    const loopback = target.hostname === '127.0.0.1' || target.hostname === 'localhost';
    const host = loopback ? fromHost : target.hostname;
    const [scheme, port] = [schemeOf(url), portOf(url)];
    let isClosed = false;
    /** Aborts the calls in progress. */
    const aborts = new Set<() => void>();

    const rejectWithoutUser = ({ data }: RaftNode, when: RequiresUser): void => {
      if (!loopback || !data.store.authentication || (when === 'always' && requiresUser !== 'always')) return;
      throw new EtcdError('needs-user', 'etcdserver: user name is empty');
    };

    /** Clients on other hosts are taken to have a valid certificate. */
    const admits = ({ commandLine, tls }: EtcdProcess): boolean =>
      commandLine.clientSchemes.includes(scheme) &&
      (scheme === 'http' || !loopback || options.tls?.accept(tls?.supervisor() ?? null, tls) === true);

    const serverOf = (): EtcdProcess => {
      for (const process of running) {
        const listens = process.commandLine.clientPort === port && admits(process);
        if (process.host === host && listens && process.serving && options.reachable(fromHost, host)) {
          return process;
        }
      }
      throw new EtcdError('unavailable', `${url}: connection refused`);
    };

    /** This is a hot path, so each call uses just one timer, plus one listener. */
    const call = <T>(
      signal: AbortSignal,
      work: (node: RaftNode, caller: Caller) => Promise<T>,
      callMs = CALL_DEADLINE_MS,
    ): Promise<T> => {
      const caller: Caller = { hasLeft: false };
      const { promise, resolve, reject } = Promise.withResolvers<T>();
      let process: EtcdProcess | null = null;
      const onAbort = () => reject(new EtcdError('aborted', `${url}: the call was aborted`));
      const onDisconnect = () => reject(new EtcdError('unavailable', `${url}: the connection broke`));
      const respond = async (): Promise<T> => {
        await clock.sleep(loopback ? random.between(0.1, 0.5) : 2 * options.latencyMs(fromHost, host));
        process = serverOf();
        process.onExit.add(onDisconnect);
        if (process.isFrozen) return await promise;
        assert(process.node !== null, 'a member that serves runs raft');
        while (rewriting.has(process.node.data)) await clock.sleep(10);
        return await work(process.node, caller);
      };
      if (signal.aborted || isClosed) {
        onAbort();
        return promise;
      }
      signal.addEventListener('abort', onAbort);
      aborts.add(onAbort);
      const cancelTimeout = after(clock, callMs, () =>
        reject(new EtcdError('timeout', `${url}: no response within ${callMs} ms`)),
      );
      respond().then(resolve, reject);
      return promise.finally(() => {
        caller.hasLeft = true;
        cancelTimeout();
        signal.removeEventListener('abort', onAbort);
        aborts.delete(onAbort);
        process?.onExit.delete(onDisconnect);
      });
    };

    const withUserCheck =
      (when: RequiresUser): typeof call =>
      (signal, work, callMs) =>
        call(
          signal,
          (node, caller) => {
            rejectWithoutUser(node, when);
            return work(node, caller);
          },
          callMs,
        );
    const checkedRead = withUserCheck('always');
    const checkedChange = withUserCheck('for-changes');

    return {
      status: (signal) => checkedRead(signal, async (node) => statusOf(node)),
      clusterVersion: (signal) =>
        call(signal, async (node) => (node.leader === null ? null : versions.ofCluster(node.data))),
      confirmQuorum: (signal) =>
        call(
          signal,
          async (node, caller) => {
            await confirm(rejectLearner(node), caller);
            return { needsUser: loopback && node.data.store.authentication };
          },
          READ_MS_MAX,
        ),
      members: (signal) => checkedRead(signal, async (node) => membersOf(rejectLearner(node))),
      alarms: (signal) =>
        checkedRead(signal, async (node, caller) => {
          await confirm(rejectLearner(node), caller);
          return alarmsOf(node.data.store);
        }),
      memberAddLearner: (peerUrl, signal) =>
        checkedChange(signal, (node) => add(rejectLearner(node), peerUrl, true)),
      memberAddVoter: (peerUrl, signal) => call(signal, (node) => add(rejectLearner(node), peerUrl, false)),
      memberRemove: (memberId, signal) =>
        checkedChange(signal, (node) => remove(rejectLearner(node), memberId)),
      memberPromote: (memberId, signal) =>
        checkedChange(signal, (node) => promote(rejectLearner(node), memberId)),
      memberUpdate: (memberId, peerUrl, signal) =>
        checkedChange(signal, (node) => proposed(rejectLearner(node), { kind: 'update', memberId, peerUrl })),
      moveLeader: (memberId, signal) =>
        checkedRead(signal, async (node) => {
          if (node.role !== 'leader') throw new EtcdError('not-leader', 'etcdserver: not leader');
          if (memberId === node.data.memberId) return;
          if (!raft.transferLeadership(node, memberId)) {
            throw new EtcdError('other', 'etcdserver: bad leader transferee');
          }
        }),
      enableDowngrade: (to, signal) => checkedChange(signal, (node, caller) => downgrade(node, to, caller)),
      cancelDowngrade: (signal) => checkedChange(signal, (node, caller) => downgrade(node, null, caller)),
      defragment: (signal) => checkedChange(signal, async (node) => await defragment(node), LONG_CALL_MS),
      compact: (revision, _physical, signal) =>
        checkedRead(signal, async (node) => {
          await proposed(rejectLearner(node), { kind: 'compact', revision: Number(revision) });
        }),
      disarm: (memberId, alarm, signal) =>
        checkedRead(signal, async (node) => {
          await proposed(rejectLearner(node), { kind: 'alarm', memberId, alarm, raised: false });
        }),
      raiseAlarm: (memberId, alarm, signal) =>
        call(signal, async (node) => {
          await proposed(rejectLearner(node), { kind: 'alarm', memberId, alarm, raised: true });
        }),
      hashKv: (revision, signal) =>
        checkedChange(signal, async (node) => {
          const { store } = rejectLearner(node).data;
          const target = Number(revision);
          if (target > store.revision) throw rejected('future-revision');
          if (target <= store.compactRevision && target < store.revision) throw rejected('compacted');
          return { hash: await hashOf(store, target), compactRevision: String(store.compactRevision) };
        }),
      keySizes: (from, countMax, signal, to) =>
        checkedChange(signal, async (node) => {
          if (hasAlarm(node.data.store, 'CORRUPT')) throw rejected('corrupt-cluster');
          return keySizesOf(node, Buffer.from(from).toString(), countMax, to);
        }),
      put: (key, value, signal) =>
        call(signal, async (node) => {
          rejectWithoutSpace(rejectLearner(node), key, value);
          await proposed(node, { kind: 'put', key, value });
          options.onAcknowledged?.(node, key);
        }),
      delete: (key, signal) =>
        call(signal, async (node) => {
          await proposed(rejectLearner(node), { kind: 'delete', key });
        }),
      close: () => {
        isClosed = true;
        for (const abort of aborts) abort();
      },
    };
  };

  const keysUnder = (host: string, path: string): string[] => {
    const top = directoryKey(host, path);
    return [...directories.keys()].filter((key) => key === top || key.startsWith(`${top}/`));
  };

  const statusOf = (node: RaftNode): EtcdStatus => ({
    version: versions.ofMember(node.data),
    clusterId: node.data.clusterId,
    memberId: node.data.memberId,
    leaderId: node.leader?.data.memberId ?? null,
    isLearner: node.data.members.get(node.data.memberId)?.isLearner ?? false,
    raftTerm: String(node.data.term),
    raftIndex: String(node.data.commit),
    raftAppliedIndex: String(node.data.applied),
    revision: String(node.data.store.revision),
    dbSizeBytes: node.data.store.fileBytes,
    dbSizeInUseBytes: inUseOf(node.data.store),
    errors: [
      ...(node.leader === null ? ['etcdserver: no leader'] : []),
      ...alarmsOf(node.data.store).map(
        ({ memberId, alarm }) => `memberID:${BigInt(`0x${memberId}`)} alarm:${alarm} `,
      ),
    ],
    storageVersion: versions.ofCluster(node.data),
    downgradeTo: versions.downgradeOf(node.data),
  });

  const downgrade = async (node: RaftNode, to: string | null, caller: Caller): Promise<void> => {
    await confirm(rejectLearner(node), caller);
    const rejection = versions.downgrade(node.data, to);
    if (rejection !== null) throw new EtcdError(rejection, `etcdserver: ${rejection}`);
  };

  /** Rewrites the database. Client requests block in the meantime, but raft keeps running. */
  const defragment = async (node: RaftNode): Promise<void> => {
    const { data } = node;
    observer.defragmenting(node);
    rewriting.add(data);
    await clock.sleep(random.between(50, 1_500));
    // If etcd is killed meanwhile, the old file remains.
    rewriting.delete(data);
    if (!node.stopped) data.store.fileBytes = inUseOf(data.store);
  };

  /** The member that receives a write checks its own database size against the quota and raises the alarm. */
  const rejectWithoutSpace = (node: RaftNode, key: string, value: string): void => {
    const process = [...running].find((process) => process.node === node);
    if (process === undefined || !exceedsQuota(node.data.store, key, value, process.commandLine.quotaBytes))
      return;
    const { memberId } = node.data;
    void raft.propose(node, { kind: 'alarm', memberId, alarm: 'NOSPACE', raised: true });
    throw rejected('no-space');
  };

  const keySizesOf = (node: RaftNode, from: string, countMax: number, to?: Uint8Array): KeySizes => {
    const { values } = node.data.store;
    const after = [...values.keys()]
      .filter((key) => key >= from && (to === undefined || Buffer.from(key).compare(to) < 0))
      .toSorted();
    const page = after.slice(0, countMax);
    return {
      keys: page.map((key) => ({
        key: Uint8Array.from(Buffer.from(key)),
        bytes: key.length + (values.get(key)?.length ?? 0),
      })),
      more: page.length < after.length,
    };
  };

  const membersOf = (node: RaftNode): EtcdMember[] =>
    [...node.data.members.values()].map((member) => ({
      id: member.id,
      name: member.name,
      peerUrls: [member.peerUrl],
      clientUrls: [...member.clientUrls],
      isLearner: member.isLearner,
    }));

  const rejectLearner = (node: RaftNode): RaftNode => {
    if (node.data.members.get(node.data.memberId)?.isLearner === true) {
      throw new EtcdError('refused-on-learner', 'etcdserver: rpc not supported for learner');
    }
    return node;
  };

  /** Confirms the quorum with a ReadIndex request, retrying for as long as the caller is waiting. */
  const confirm = async (node: RaftNode, caller: Caller): Promise<void> => {
    // The pauses grow, because a supervisor has several reads open while there is no quorum.
    for (let tries = 1; !caller.hasLeft; tries += 1) {
      const index = await raft.readIndex(node);
      for (let pauseMs = 1; index !== null && !caller.hasLeft && node.data.applied < index; pauseMs *= 1.5)
        await clock.sleep(Math.min(pauseMs, 250));
      if (index !== null) return;
      await clock.sleep(tries < 10 ? 100 : 2_000);
    }
  };

  const proposed = async (node: RaftNode, payload: Payload): Promise<void> => {
    const rejection = await raft.propose(node, payload);
    if (rejection !== null) throw rejected(rejection);
  };

  const connectedLongEnough = (node: RaftNode, memberId: string): boolean => {
    const sinceMs =
      memberId === node.data.memberId ? node.startedAtMs : raft.connectedSinceMs(node, memberId);
    return sinceMs !== null && clock.monotonicMs() - sinceMs >= CONNECTED_MS_MIN;
  };

  const add = async (node: RaftNode, peerUrl: string, isLearner: boolean): Promise<{ memberId: string }> => {
    // The member that gets the request does not check its own connection time.
    const others = votersOf(node.data).filter((id) => id !== node.data.memberId);
    if (!others.every((id) => connectedLongEnough(node, id))) throw rejected('unhealthy-cluster');
    const memberId = memberIdOf(peerUrl, String(Math.floor(clock.wallMs() / 1000)));
    await proposed(node, { kind: 'add', memberId, peerUrl, isLearner });
    return { memberId };
  };

  const remove = async (node: RaftNode, memberId: string): Promise<void> => {
    const member = node.data.members.get(memberId);
    if (member === undefined) throw rejected('member-not-found');
    if (!member.isLearner) rejectUnsafeRemoval(node, memberId);
    await proposed(node, { kind: 'remove', memberId });
  };

  const rejectUnsafeRemoval = (node: RaftNode, memberId: string) => {
    const voters = votersOf(node.data);
    const rest = voters.filter((id) => id !== memberId);
    const started = rest.filter((id) => node.data.members.get(id)?.name !== '').length;
    if (node.data.members.size > 1 && started < quorumOf(rest.length)) {
      throw rejected('unhealthy-cluster');
    }
    const down = memberId !== node.data.memberId && raft.connectedSinceMs(node, memberId) === null;
    if (down) return;
    const active = voters.filter((id) => id === node.data.memberId || connectedLongEnough(node, id)).length;
    if (active - 1 < 1 + Math.floor((voters.length - 1) / 2)) throw rejected('unhealthy-cluster');
  };

  const promote = async (node: RaftNode, memberId: string): Promise<void> => {
    const { leader } = node;
    if (leader === null) throw new EtcdError('no-leader', 'etcdserver: no leader');
    if (leader !== node) await clock.sleep(options.latencyMs(node.host, leader.host));
    const member = leader.data.members.get(memberId);
    if (member === undefined) throw rejected('member-not-found');
    if (!member.isLearner) throw rejected('not-a-learner');
    const learner = raft.nodeOf(leader.data.clusterId, memberId);
    const match = leader.progress.get(memberId)?.match ?? 0;
    const ready = learner !== null && match >= LEARNER_READY_RATIO * leader.data.log.length;
    if (!ready) throw rejected('learner-not-ready');
    observer.promotionGranted(leader, learner);
    await proposed(leader, { kind: 'promote', memberId });
  };

  return {
    processes,
    connect,
    hasData: (host, path) => directories.has(directoryKey(host, path)),
    copyOf: (host, path) =>
      new Map(keysUnder(host, path).map((key) => [key, copyOfData(directories.get(key) as DataDirectory)])),
    restore: (copy) => {
      for (const [key, data] of copy) directories.set(key, copyOfData(data));
    },
    swap: (one, other) => swapHosts(directories, one, other),
    createFounder,
    install: (host, path, data) => void directories.set(directoryKey(host, path), data),
    dataUnder: (host, path) => keysUnder(host, path).map((key) => directories.get(key) as DataDirectory),
    erase: (host, path) => {
      for (const key of keysUnder(host, path)) directories.delete(key);
    },
    requireUser: (when) => {
      requiresUser = when;
      for (const { store } of directories.values()) store.authentication = when !== 'no';
    },
    hangDisk: (host) => {
      const hang = { host };
      hangs.add(hang);
      applyHangs();
      return () => {
        hangs.delete(hang);
        applyHangs();
      };
    },
    spoilDatabase: (host, damage) => {
      for (const [key, data] of directories)
        if (key.startsWith(directoryKey(host, ''))) data.databaseDamage = damage;
    },
    peerPorts,
    networkChanged: raft.review,
    running,
    refused,
    hasQuorum: (clusterId) =>
      [...raft.nodes].some((node) => node.data.clusterId === clusterId && raft.leadsQuorum(node)),
    leaderOf: (clusterId) => {
      const leaders = [...raft.nodes].filter(
        (node) => node.role === 'leader' && node.data.clusterId === clusterId,
      );
      return leaders.toSorted((left, right) => right.data.term - left.data.term)[0] ?? null;
    },
  };
}

/** An etcd that is being started. */
interface StartedProgram {
  readonly host: string;
  readonly pid: number;
  readonly version: string;
  readonly args: readonly string[];
}

const DOWNGRADE = 'invalid downgrade; server version is lower than determined cluster version';

/** Tracks whether the client has stopped waiting for the response. */
interface Caller {
  hasLeft: boolean;
}

const REJECTIONS: Partial<Record<Rejection, string>> = {
  'unhealthy-cluster': 'etcdserver: unhealthy cluster',
  'member-not-found': 'etcdserver: member not found',
  'member-exists': 'etcdserver: member ID already exist',
  'peer-url-exists': 'etcdserver: Peer URLs already exists',
  'too-many-learners': 'etcdserver: too many learner members in cluster',
  'learner-not-ready': 'etcdserver: can only promote a learner member which is in sync with leader',
  'not-a-learner': 'etcdserver: can only promote a learner member',
  'no-space': 'etcdserver: mvcc: database space exceeded',
  'corrupt-cluster': 'etcdserver: corrupt cluster',
  compacted: 'etcdserver: mvcc: required revision has been compacted',
  'future-revision': 'etcdserver: mvcc: required revision is a future revision',
};

function rejected(rejection: Rejection): EtcdError {
  return new EtcdError(rejection, REJECTIONS[rejection] ?? 'etcdserver: request refused');
}

function portsOf(commandLine: EtcdCommandLine): readonly number[] {
  return [commandLine.peerPort, commandLine.clientPort];
}

function directoryKey(host: string, path: string): string {
  return `${host}:${path.replace(/\/+$/, '')}`;
}

/** {@link VirtualClock.after} for any clock. The comparisons with real etcd run the model in real time. */
function after(clock: Clock | VirtualClock, durationMs: number, fire: () => void): () => void {
  if ('after' in clock) return clock.after(durationMs, fire);
  const timer = new AbortController();
  void clock.sleep(durationMs, timer.signal).then(() => (timer.signal.aborted ? undefined : fire()));
  return () => timer.abort(DONE);
}
