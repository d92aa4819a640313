import { type Clock, type Logger, ProcessError, type Processes } from '../base/ports.ts';
import { runningClock } from '../base/running-clock.ts';
import {
  compactionHashIn,
  refusedHashIn,
  reportsDiskFull,
  reportsInconsistency,
  reportsLeaderChange,
  snapshotIndexIn,
} from '../etcd/log-line.ts';
import type { EtcdClient } from '../etcd/port.ts';
import type { EtcdVersion } from '../protocol/etcd-versions.ts';
import { peerUrlOf, securestClientUrlOf } from '../protocol/launch.ts';
import type { OrderKind } from '../protocol/orders.ts';
import { quoteLastWords } from '../protocol/released-sentences.ts';
import type { TlsSetup } from '../protocol/tls/member-tls.ts';
import { createAppliedIndexRepair } from './applied-index-repair.ts';
import { commandOf, type EtcdCommandOptions, setupOf } from './etcd-command.ts';
import { EtcdMonitor, type PollResult, UNSETTLED_MS } from './etcd-monitor.ts';
import { EtcdProcess, type LastExit } from './etcd-process.ts';
import { FileWatch } from './file-watch.ts';
import { checkPollResult, type MemberView, type Work } from './member-decisions.ts';
import { type OperatorFlags, operatorFlagsOf, withoutRejected } from './operator-flags.ts';
import { describeHolder, type Orphans, type PortHolder } from './orphans.ts';
import type { PasswordHolder } from './password-holder.ts';
import type { ExitDecision } from './restart-policy.ts';
import type { StatusDraft } from './status-board.ts';
import type { StoredIdentity } from './volume.ts';
import type { VolumeState } from './volume-state.ts';

export interface MemberEtcdOptions extends EtcdCommandOptions {
  readonly clock: Clock;
  readonly processes: Processes;
  readonly orphans: Orphans;
  /** Creates an etcd client for the given URL. The supervisor closes the client. */
  readonly etcd: (url: string) => EtcdClient | Promise<EtcdClient>;
  readonly password?: PasswordHolder;
  readonly log: Logger;
  /** Called for every etcd log line. */
  readonly etcdLog: (line: string) => void;
  readonly etcdVersion: EtcdVersion;
  /** The limit of open files that etcd inherits, if there is one. */
  readonly openFilesMax?: number | undefined;
}

/** How long etcd may take to shut down when its data directory is being replaced or the task is being killed. */
const STOP_GRACE_MS = 8_000;
/** The delay before retrying an unreadable volume. */
export const VOLUME_RETRY_MS = 5_000;

/**
 * Orders that cannot affect the quorum. The result of the last quorum check is kept after these orders. Otherwise a
 * single member would look degraded.
 */
const KEEP_QUORUM: ReadonlySet<OrderKind> = new Set(['compact', 'hash-kv', 'measure-space']);

const NEVER = new AbortController().signal;

/** Manages this member's etcd process and its ports. Checks etcd's status against the volume's metadata files. */
export class MemberEtcd {
  readonly process: EtcdProcess;
  readonly #options: MemberEtcdOptions;
  readonly #volume: VolumeState;
  readonly #onChange: () => void;
  readonly #files: FileWatch;
  #running: { readonly monitor: EtcdMonitor; readonly client: EtcdClient } | null = null;
  /** Describes etcd's last exit. Cleared once etcd is serving again. */
  #exitTrouble: string | null = null;
  #portHolders: readonly PortHolder[] = [];
  #flags: OperatorFlags;
  #compactionHash: StatusDraft['compactionHash'];
  #refusal: StatusDraft['refusal'];
  #snapshotIndex: StatusDraft['snapshotIndex'];
  #isClosing = false;
  /** What the latest etcd process was started with. */
  #setup: TlsSetup = setupOf(undefined);
  /** When the last successful quorum check began, in monotonic time. Reset when the data is replaced. */
  #quorumAtMs: number | null = null;

  constructor(options: MemberEtcdOptions, volume: VolumeState, onChange: () => void) {
    this.#options = options;
    this.#volume = volume;
    this.#flags = operatorFlagsOf(options.launch.etcd.flags, options.etcdVersion);
    this.#onChange = onChange;
    this.#files = new FileWatch({ ...options, listFiles: () => volume.listFiles(), onChange });
    this.process = new EtcdProcess({
      clock: runningClock(options.clock),
      processes: options.processes,
      onLine: (line) => {
        if (reportsLeaderChange(line)) this.#running?.monitor.noteElection();
        this.#compactionHash = compactionHashIn(line) ?? this.#compactionHash;
        this.#refusal = refusedHashIn(line) ?? this.#refusal;
        this.#noteSnapshot(snapshotIndexIn(line));
        options.etcdLog(line);
      },
      onStarted: (pid, ended) => {
        options.log.info('etcd started', { pid, restarts: this.process.restarts });
        this.#compactionHash = undefined;
        this.#files.noteStart();
        void this.#awaitLog(ended);
        void this.#monitor(ended);
      },
      onEnded: async (exit, decision) => await this.#noteEnd(exit, decision),
      mayRestart: async () => await this.#mayRestart(),
      onChange,
    });
  }

  view(): MemberView {
    const { launch, credentials } = this.#options;
    return {
      ...this.#volume.known,
      draft: this.#volume.known.recovery.draft,
      slot: launch.slot,
      cluster: launch.cluster,
      peerUrl: peerUrlOf({ ...launch, tls: setupOf(credentials) }),
      etcd: this.process.state,
      dataProblem: this.#volume.known.dataTrouble?.dataProblem ?? null,
    };
  }

  status(): Pick<
    StatusDraft,
    | 'etcd'
    | 'probe'
    | 'needsUser'
    | 'program'
    | 'portsTaken'
    | 'differs'
    | 'refusal'
    | 'openFilesMax'
    | 'tls'
    | 'login'
    | 'flagProblem'
    | 'compactionHash'
    | 'snapshotIndex'
    | 'lostFiles'
  > {
    const { state, pid, restarts, lastExit, servesPeers } = this.process;
    const version = this.#options.etcdVersion.text;
    const { credentials, password } = this.#options;
    const running = state === 'running' ? this.#setup : null;
    const wasStarted = state !== 'down' || lastExit !== null;
    return {
      etcd: wasStarted ? { version, pid, restarts, lastExit, servesPeers } : null,
      probe: this.#running?.monitor.probe() ?? null,
      needsUser: this.#running?.monitor.needsUser() ?? null,
      program: version,
      flagProblem: this.#flags.problem,
      compactionHash: this.#compactionHash,
      snapshotIndex: this.#snapshotIndex,
      lostFiles: this.#files.loss,
      openFilesMax: this.#options.openFilesMax,
      portsTaken: this.#portHolders.map(({ port }) => port),
      differs: state === 'backing-off' && reportsInconsistency(lastExit?.line ?? ''),
      refusal: this.#refusal,
      ...(password && {
        login: {
          publicKey: password.publicKey,
          passwordId: password.id(),
          isRequired: this.#running?.monitor.isAuthEnabled() ?? null,
        },
      }),
      ...(credentials && {
        tls: { publicKey: credentials.publicKey(), stored: credentials.stored(), running },
      }),
    };
  }

  quorumAgeMs(): number | null {
    return this.#quorumAtMs === null ? null : this.#options.clock.monotonicMs() - this.#quorumAtMs;
  }

  /** Returns a human-readable reason why etcd is not serving. */
  problem(): string | null {
    return this.#portTrouble() ?? this.#exitTrouble;
  }

  /** True once the supervisor is shutting down and will no longer start etcd. */
  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Kills processes left behind by a previous supervisor. Rejects with an `OrphanError` if they do not exit. */
  async sweep(signal: AbortSignal): Promise<void> {
    const { orphans, log } = this.#options;
    const { killed, foreign } = await orphans.sweep(signal);
    for (const { pid, command } of killed) log.warn('orphan killed', { pid, command });
    this.#portHolders = foreign;
    if (foreign.length > 0) log.error('port taken', { problem: this.#portTrouble() });
  }

  /** Starts etcd. On failure, rejects with a `ProcessError` or a `VolumeError`. */
  async start(work: Work & { readonly kind: 'start' }): Promise<void> {
    if (this.#portHolders.length > 0) await this.sweep(NEVER);
    const taken = this.#portTrouble();
    if (taken !== null) throw new ProcessError('start-failed', taken);
    await this.#volume.storeIdentity(work.identity);
    if (this.#isClosing) throw new ProcessError('start-failed', 'the supervisor is shutting down');
    // Cancel any pending restart, because it would start etcd with the arguments from an earlier order.
    await this.process.stop(STOP_GRACE_MS);
    await this.process.start((hasServed) => {
      this.#volume.forgetLogEnd();
      this.#setup = setupOf(this.#options.credentials);
      const command = commandOf(this.#options, work, hasServed);
      return { ...command, args: [...command.args, ...this.#flags.used] };
    });
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await this.process.stop(STOP_GRACE_MS);
  }

  /** Stops etcd and creates an empty data directory. On failure, rejects with a `VolumeError`. */
  async replaceData(identity: StoredIdentity): Promise<void> {
    await this.process.stop(STOP_GRACE_MS);
    this.#quorumAtMs = null;
    this.#snapshotIndex = undefined;
    this.#files.forget();
    await this.#volume.createData(identity);
    this.#exitTrouble = null;
  }

  /** Stops etcd and turns the draft into etcd's data directory. On failure, rejects with a `VolumeError`. */
  async adoptDraft(identity: StoredIdentity): Promise<void> {
    await this.kill();
    this.#quorumAtMs = null;
    this.#snapshotIndex = undefined;
    this.#files.forget();
    await this.#volume.adoptDraft(identity);
    this.#exitTrouble = null;
  }

  /**
   * Stops etcd at once. Without a quorum, a graceful stop would wait for a leadership transfer and for hanging
   * requests. Killing etcd loses no data, because etcd writes each entry to its WAL before acknowledging the entry.
   */
  async kill(): Promise<void> {
    await this.process.stop(0);
  }

  /** Runs `work` with an etcd client, then polls etcd more often for a while. Returns `null` if etcd is not running. */
  async use<T>(kind: OrderKind, work: (client: EtcdClient) => Promise<T>): Promise<T | null> {
    if (this.#running === null) return null;
    const { client, monitor } = this.#running;
    try {
      return await work(client);
    } finally {
      monitor.noteChange({ keepsQuorum: KEEP_QUORUM.has(kind) });
    }
  }

  #portTrouble(): string | null {
    return this.#portHolders.length === 0 ? null : this.#portHolders.map(describeHolder).join('; ');
  }

  storePassword(delivery: Parameters<PasswordHolder['store']>[0]): void {
    this.#options.password?.store(delivery);
    this.#running?.monitor.noteChange({ keepsQuorum: true });
  }

  async #monitor(ended: AbortSignal): Promise<void> {
    const { clock, launch } = this.#options;
    const url = securestClientUrlOf({ ...launch, host: '127.0.0.1', tls: this.#setup });
    const client = await this.#options.etcd(url);
    const repairAppliedIndex = createAppliedIndexRepair(this.#options, url.startsWith('https:'), ended);
    const monitor = new EtcdMonitor({
      clock,
      client,
      hasUser: () => url.startsWith('https:') || this.#options.password?.id() != null,
      onPoll: async (look) => {
        repairAppliedIndex(look);
        await this.#noteLook(look);
      },
      onRefused: () => this.#noteServing(),
      onQuorum: (atMs) => {
        this.#quorumAtMs = atMs;
      },
      onChange: this.#onChange,
    });
    const running = { monitor, client };
    if (!ended.aborted) this.#running = running;
    // Wait for etcd's port. After a refused connection, the gRPC client would wait longer than etcd takes to start.
    await this.process.whenListening();
    await monitor.run(ended);
    client.close();
    if (this.#running === running) this.#running = null;
  }

  /** Polls the volume until etcd has created its WAL. etcd does this well before it starts serving requests. */
  async #awaitLog(ended: AbortSignal): Promise<void> {
    while (!ended.aborted) {
      await this.#volume.readData();
      const { trouble, logSeen } = this.#volume.known;
      if (logSeen && trouble === null) return;
      await this.#options.clock.sleep(trouble === null ? UNSETTLED_MS : VOLUME_RETRY_MS, ended);
    }
  }

  #noteSnapshot(index: string | null): void {
    if (index === null) return;
    this.#snapshotIndex = index;
    // That hash describes the database that has just been replaced.
    this.#compactionHash = undefined;
  }

  #noteServing(): void {
    this.process.noteServing();
    this.#files.noteServing();
    this.#refusal = undefined;
    this.#exitTrouble = null;
    this.#portHolders = [];
  }

  async #noteLook(look: PollResult): Promise<void> {
    this.#noteServing();
    const verdict = checkPollResult(this.view(), look);
    switch (verdict.kind) {
      case 'learned':
        await this.#volume.learnIdentity(verdict.identity);
        break;
      case 'rolled-back':
        this.#volume.noteDataProblem('data-rolled-back', verdict.message);
        break;
      case 'foreign':
        this.#endForeign(verdict.message).catch((error: unknown) =>
          this.#options.log.error('failed to stop etcd', { error }),
        );
        return;
      case 'fine':
        break;
    }
    const { leaderId, raftTerm, raftIndex } = look.status;
    if (leaderId !== null) await this.#volume.notePosition({ term: raftTerm, index: raftIndex });
  }

  /**
   * Stops etcd because a status response had the wrong cluster or member ID. If etcd's port is still in use afterwards,
   * the response came from an unrelated process. If the port is free, the volume's data is marked as belonging to
   * another member.
   */
  async #endForeign(message: string): Promise<void> {
    await this.process.stop(STOP_GRACE_MS);
    this.#quorumAtMs = null;
    await this.sweep(NEVER);
    if (this.#portHolders.length === 0) this.#volume.noteDataProblem('data-foreign', message);
    this.#onChange();
  }

  async #noteEnd({ code, signal, line }: LastExit, decision: ExitDecision): Promise<void> {
    this.#options.log.warn('etcd exited', { code, signal, line, next: decision.kind });
    await this.#volume.readData();
    // A restart does not wait for this. The backoff soon leaves enough time.
    void this.#volume.readLogEnd().then(this.#onChange);
    if (decision.kind === 'removed') await this.#volume.markRemoved();
    if (decision.kind !== 'restart') return;
    this.#flags = withoutRejected(this.#flags, line);
    const how = code === null ? `with ${signal ?? 'no signal'}` : `with code ${code}`;
    const full = reportsDiskFull(line)
      ? 'the volume’s disk is full (free up space or use a larger disk); '
      : '';
    this.#exitTrouble = full + quoteLastWords('exited', how, line);
  }

  /**
   * Prevents a restart if the WAL or its end has disappeared. Postpones the restart while the volume is unreadable,
   * because etcd would treat an unreadable WAL as missing.
   */
  async #mayRestart(): Promise<'yes' | 'later' | 'no'> {
    await this.#volume.readData();
    const { trouble, identity, logSeen, data } = this.#volume.known;
    if (identity === null) return 'no';
    if (trouble !== null) return trouble.dataProblem === null ? 'later' : 'no';
    if (logSeen && data !== 'present') {
      this.#volume.noteDataProblem('data-missing');
      return 'no';
    }
    const cut = await this.#files.findCutLog();
    if (cut !== null) {
      this.#volume.noteDataProblem('data-rolled-back', `etcd must not start again, because ${cut}`);
      return 'no';
    }
    if (this.process.lastExit?.line.includes('address already in use') === true) {
      // Find out which process is using the port, so that the status can report it.
      await this.sweep(NEVER).catch((error: unknown) => this.#options.log.error('sweep failed', { error }));
    }
    return 'yes';
  }
}
