import { describeError } from '../../base/errors.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { Schedule } from '../../protocol/options/schedule.ts';
import type { Gap } from '../format/documents.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import type { Full } from '../log/full.ts';
import type { SegmentAuthor } from '../log/log-segments.ts';
import { type LogEntry, LogWriter } from '../log/log-writer.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { ARCHIVER_LIMITS, type ArchiverLimits } from './archiver-limits.ts';
import { type ArchiverStatus, backlogOf, createLagMeter } from './archiver-status.ts';
import { watchAuthFor } from './auth-watch.ts';
import { CatchUp } from './catch-up.ts';
import { FullTaker, type FullTakerOptions } from './full-taker.ts';
import type { HeadStart } from './head-start.ts';
import { LeaseGrants } from './lease-grants.ts';
import { LogQueue, type Spooling } from './log-queue.ts';
import { ProofTaker, type SpareHasher } from './proof-taker.ts';
import { Pruner } from './pruner.ts';
import { RestoreTester, type RestoreTesterOptions, type VerificationOptions } from './restore-tester.ts';
import { type ArchiveSource, RevisionWatcher, type RevisionWatcherOptions } from './revision-watcher.ts';
import { Shutdown } from './shutdown.ts';
import type { Spool, SpoolStorage } from './spool.ts';
import { type Stretch, withoutLogged } from './spool-files.ts';
import { openSpool } from './spool-recovery.ts';
import { StoreRetry, type StoreRetryOptions } from './store-retry.ts';
import { Timekeeper } from './timekeeper.ts';

/**
 * Keeps a cluster's archive up to date by logging every revision and taking full backups. The data flow is:
 *
 *     member ── watch ──► RevisionWatcher ──► LogQueue ──► LogWriter ──► log segment in the archive store
 *                                                │ ▲
 *                                                ▼ │ if memory is full or the store is unavailable
 *                                               Spool on the local disk
 *
 * The watcher adds complete revisions to the queue. An entry leaves the queue only after it is durably archived. While
 * the queue is full, the watcher closes its watch. A long backlog is read from a snapshot, by {@link CatchUp}.
 * If etcd compacts unread revisions during that time,
 * the archiver records a gap in the log and takes a full backup.
 */
export interface Archiver {
  status(): ArchiverStatus;
  /**
   * Takes a full backup soon, then repeats a failed or due test restore. Rejects if it fails or the archiver stops.
   * @param options.verify whether to verify the backup with a test restore. Defaults to `false`.
   */
  fullNow(reason: string, options?: { readonly verify?: boolean }): Promise<Full>;
  /**
   * Starts writing all buffered revisions. Returns the last revision received, or `null` if the archiver has not yet
   * read the spool at startup.
   */
  flush(): bigint | null;
  /** Returns what has reached neither the store nor the spool. */
  inMemory(): readonly Stretch[];
  /** `null` unless a spool has been opened. */
  readonly spool: Pick<Spool, 'kept'> | null;
  /**
   * Resolves once the archiver has shut down. During shutdown, the archiver has a few seconds to flush pending
   * revisions. Rejects with an `ArchiveError` on a fatal error, typically `fenced` because another scheduler has taken
   * over.
   */
  readonly ended: Promise<void>;
}

export interface ArchiverOptions {
  readonly archive: Archive;
  readonly epoch: Epoch;
  /** The generation of the active scheduler. */
  readonly generation: number;
  /**
   * A UUID that identifies the active scheduler's term. A restarted archiver must pass the same UUID to continue its
   * predecessor's log. Defaults to a new UUID.
   */
  readonly writer?: string;
  /** Lists the members in order of preference. Followers come first, to keep the read load off the leader. */
  readonly members: (signal: AbortSignal) => Promise<readonly ArchiveSource[]>;
  readonly connect: RevisionWatcherOptions['connect'];
  readonly spare?: SpareHasher | undefined;
  readonly admitFull?: FullTakerOptions['admitFull'];
  readonly pace?: FullTakerOptions['pace'];
  /** Without it, a slow store holds the snapshot for as long as etcd can bear that, and every backlog is replayed. */
  readonly createSnapshotFile?: FullTakerOptions['createSnapshotFile'];
  readonly clock: Clock;
  readonly ids: Ids;
  readonly logger: Logger;
  /**
   * Opens the spool, which buffers revisions on the local disk. If this throws an {@link ArchiveStoreError}, the
   * archiver reports the error in its status and buffers revisions only in memory.
   */
  readonly spool: (() => Promise<SpoolStorage | null>) | null;
  /** Called once the log is this archiver's, before the spool is opened. It is repeated like the opening of the log. */
  readonly onLocked?: (() => Promise<void>) | undefined;
  readonly onMissing?: StoreRetryOptions['onMissing'];
  readonly onLoss?: FullTakerOptions['onLoss'];
  /** The schedule for full backups. If `null`, they are taken only on request or when the archive requires one. */
  readonly fullSchedule: Schedule | null;
  /** Prunes old backups after each full backup. Errors are reported but not fatal. `null` disables pruning. */
  readonly retain: ((signal: AbortSignal) => Promise<void>) | null;
  readonly testRestore: FullTakerOptions['testRestore'];
  /** `null` disables scheduled verification. */
  readonly verification: VerificationOptions | null;
  readonly testsAtOnce?: RestoreTesterOptions['testsAtOnce'];
  /** Set if the epoch was created by a recovery. The first full backup is then verified and passed to `onFirstFull`. */
  readonly restored?:
    | { readonly firstRevision: bigint; readonly onFirstFull: (full: Full) => void }
    | undefined;
  readonly headStart?: HeadStart | undefined;
  readonly limits?: Partial<ArchiverLimits>;
}

/** Archives until `signal` aborts, or until another scheduler has taken over. */
export function startArchiver(options: ArchiverOptions, signal: AbortSignal): Archiver {
  return new RunningArchiver(options, signal);
}

const GAPS_SHOWN_MAX = 20;
/** An interval this short follows a write, so that a lone revision waits for nothing, and a stream shares its syncs. */
const REST_MS_MAX = 25;

class RunningArchiver implements Archiver {
  readonly ended: Promise<void>;
  readonly #options: ArchiverOptions;
  readonly #limits: ArchiverLimits;
  readonly #shutdown: Shutdown;
  readonly #store: StoreRetry;
  readonly #fulls: FullTaker;
  readonly #catchUp: CatchUp;
  readonly #proofs: ProofTaker;
  readonly #times: Timekeeper;
  readonly #pruner: Pruner;
  readonly #tester: RestoreTester;
  readonly #lagOf: (oldestAtMs: number | null) => number;
  spool: Spool | null = null;
  #log: LogWriter | null = null;
  #queue: LogQueue | null = null;
  #watcher: RevisionWatcher | null = null;
  #spoolProblem: string | null = null;
  #gaps: readonly Gap[] = [];

  constructor(options: ArchiverOptions, signal: AbortSignal) {
    const { epoch, members, clock, logger } = options;
    const limits = { ...ARCHIVER_LIMITS, ...options.limits };
    const shutdown = new Shutdown(signal, clock, logger);
    this.#options = options;
    this.#limits = limits;
    this.#shutdown = shutdown;
    this.#store = new StoreRetry({ ...options, shutdown, silenceMsMax: limits.silenceMsMax });
    this.#pruner = new Pruner(options.retain, logger);
    const { clusterId } = epoch.document;
    const seenRevision = (): bigint => this.#watcher?.status().seenRevision ?? 0n;
    const watched = { ...options, member: () => this.#memberUrl, seenRevision };
    this.#proofs = new ProofTaker({ ...watched, clusterId, intervalMs: limits.proofMs });
    this.#times = new Timekeeper(watched);
    this.#tester = new RestoreTester({
      ...options,
      epoch: epoch.document.epoch,
      catchUpMs: limits.testCatchUpMs,
      hasFull: () => this.#fulls.status().lastFull !== null,
      onFailure: (problem, gap) => this.#onFailedTest(problem, gap),
      onNoFullLeft: () => this.#fulls.noteNoneLeft(),
      closed: shutdown.closed,
    });
    this.#fulls = new FullTaker({
      ...options,
      member: async (within) => this.#memberUrl ?? (await members(within))[0]?.url ?? null,
      tester: this.#tester,
      schedule: options.fullSchedule,
      logBytesMax: limits.logBytesPerFull,
      onFirstFull: options.restored?.onFirstFull,
      onTaken: (within) => {
        this.#proofs.soon();
        this.#pruner.soon(within);
      },
    });
    this.#catchUp = new CatchUp({
      ...options,
      clusterId,
      fulls: this.#fulls,
      limits,
      stopping: shutdown.stopping,
    });
    this.#lagOf = createLagMeter(clock);
    this.ended = shutdown.limit(this.#run());
    // Avoid an unhandled rejection if the caller never awaits this promise.
    this.ended.catch(() => undefined);
  }

  async fullNow(reason: string, { verify = false } = {}): Promise<Full> {
    const full = await this.#fulls.now({ reason, verify }, this.#store.inUse);
    this.#tester.retry();
    return full;
  }

  flush(): bigint | null {
    this.#queue?.hurry();
    return this.#watcher?.status().seenRevision ?? null;
  }

  inMemory(): readonly Stretch[] {
    return (this.#queue?.inMemory() ?? []).map((stretch) => ({
      ...this.#options.epoch.document,
      ...stretch,
    }));
  }

  status(): ArchiverStatus {
    const following = this.#watcher?.status() ?? { url: null, seenRevision: 0n, problem: null };
    const fulls = this.#fulls.status();
    const problems = [
      this.#store.problem,
      this.#queue?.problem,
      this.#spoolProblem,
      following.problem,
      fulls.problem,
      this.#pruner.problem,
    ].filter((problem) => typeof problem === 'string');
    return {
      state: this.#state,
      archivedRevision: this.#log?.position.lastRevision ?? 0n,
      seenRevision: following.seenRevision,
      lagMs: this.#lagOf(this.#queue?.oldestAtMs ?? null),
      ...backlogOf(this.#queue),
      gaps: this.#gaps,
      lastFull: fulls.lastFull,
      fullWanted: fulls.wanted,
      work: this.#fulls.work ?? this.#proofs.work,
      nextFullAtMs: fulls.nextAtMs,
      lastProof: this.#proofs.last,
      ...this.#tester.status(),
      memberUrl: following.url,
      problem: problems.length === 0 ? null : problems.join('; '),
    };
  }

  get #state(): ArchiverStatus['state'] {
    if (this.#shutdown.ended.aborted) return 'ended';
    if (this.#store.problem !== null) return 'away';
    if (this.#log === null) return 'starting';
    return this.#memberUrl === null ? 'no-member' : 'following';
  }

  get #memberUrl(): string | null {
    return this.#watcher?.status().url ?? null;
  }

  async #run(): Promise<void> {
    const { archive, epoch, generation, clock, ids, logger, writer = ids.uuid() } = this.#options;
    const author = { archive, epoch, generation, writer, clock };
    const log = await this.#store.persist('opening', async () => await this.#openLog(author));
    if (log === null) return;
    this.#log = log;
    const { lastRevision, sequence } = log.position;
    const position = { epoch: epoch.document.epoch, revision: String(lastRevision), sequence };
    logger.info('resuming the archive log', position);
    const { batchBytesMax, waitingBytesMax: bytesMax } = this.#limits;
    await this.#times.resume(log.position, this.#shutdown.stopping);
    const spooling = await this.#openSpool(log, author);
    const queue = new LogQueue({ bytesMax, batchBytesMax, clock, spooling });
    this.#queue = queue;
    const { stopping, closed } = this.#shutdown;
    const { inUse } = this.#store;
    const onMissing = (revision: bigint): void => this.#fulls.needForLeases(revision);
    const member = (): string | null => this.#memberUrl;
    const leases = new LeaseGrants({ ...this.#options, queue, member, onMissing, stopping });
    const watcher = this.#createWatcher(queue, leases, spooling?.after ?? lastRevision);
    this.#watcher = watcher;
    watcher.adopt(this.#options.headStart?.take() ?? []);
    const parts = [
      watcher.run(stopping),
      leases.run(),
      this.#times.run(stopping),
      this.#writeQueue(queue, log),
      queue.spill(stopping),
      this.#proofs.run((proof) => {
        queue.addProof(proof);
        this.#fulls.needReadableBy(proof.etcdVersion);
      }, stopping),
      this.#catchUp.fullDelayMs(watcher.status().seenRevision).then((ms) => this.#fulls.run(inUse, ms)),
      watchAuthFor(this.#fulls, { ...this.#options, member, intervalMs: this.#limits.authMs }, stopping),
      this.#tester.run(inUse),
    ];
    let isComplete = false;
    try {
      await Promise.all(parts);
      if (queue.isEmpty) await this.#times.finish(closed);
      // If every received revision has been written, finish the log with a final HashKV result.
      const isQuick = this.#options.spare?.isLarge() !== true;
      const proof = queue.isEmpty && isQuick ? await this.#proofs.take(closed) : null;
      if (proof !== null) await this.#write(log, { kind: 'proof', proof });
      isComplete = true;
    } finally {
      this.#shutdown.stop();
      await Promise.allSettled([...parts, this.#pruner.idle()]);
      await queue.close(isComplete);
      await log.close().catch(() => undefined);
    }
  }

  async #openLog(author: SegmentAuthor): Promise<LogWriter> {
    const { segmentBytesMax, segmentAgeMsMax } = this.#limits;
    const log = await LogWriter.open({ ...author, segmentBytesMax, segmentAgeMsMax }, this.#shutdown.closed);
    try {
      await this.#tester.sync();
      await this.#fulls.load(log, this.#shutdown.stopping);
      await this.#options.onLocked?.();
      return log;
    } catch (error) {
      await log.close().catch(() => undefined);
      throw error;
    }
  }

  /** Returns `null` if no spool is configured or the disk fails. */
  async #openSpool(log: LogWriter, author: SegmentAuthor): Promise<Spooling | null> {
    const { logger } = this.#options;
    const { lastRevision } = log.position;
    try {
      const storage = (await this.#options.spool?.()) ?? null;
      if (storage === null) return null;
      const options = { ...author, storage, logger };
      const { spool, gaps, mark, problem } = await openSpool(options, lastRevision, this.#shutdown.stopping);
      [this.spool, this.#spoolProblem] = [spool, problem];
      if (mark !== null) this.#times.periods.note(mark);
      for (const gap of gaps) this.#onGap(gap);
      const onLost = (): bigint => {
        this.#watcher?.rewind(log.position.lastRevision);
        return log.position.lastRevision;
      };
      const isStoreAway = (): boolean => this.#store.problem !== null;
      return { spool, after: spool.lastRevision ?? lastRevision, isStoreAway, onLost, logger };
    } catch (error) {
      if (!(error instanceof ArchiveStoreError)) throw error;
      this.#spoolProblem = `the spool is unavailable: ${describeError(error)}`;
      logger.warn('the spool is unavailable', { problem: describeError(error) });
      return null;
    }
  }

  #createWatcher(queue: LogQueue, leases: LeaseGrants, after: bigint): RevisionWatcher {
    return new RevisionWatcher({
      ...this.#options,
      clusterId: this.#options.epoch.document.clusterId,
      start: after === 0n ? 0n : after + 1n,
      queue,
      leases,
      times: this.#times,
      catchUp: this.#catchUp,
      onGap: (gap) => this.#onGap(gap),
      restoredAt: this.#options.restored?.firstRevision,
      onFirstWatch: () => this.#fulls.needFirst(),
    });
  }

  /** Writes queued entries to the log. During shutdown, returns once the queue is empty or a write fails. */
  async #writeQueue(queue: LogQueue, log: LogWriter): Promise<void> {
    const { stopping, closed } = this.#shutdown;
    const { segmentMs } = this.#limits;
    const restMs = segmentMs <= REST_MS_MAX ? segmentMs : 0;
    for (;;) {
      await queue.ready(segmentMs - restMs, stopping);
      const entry = await queue.peek(closed);
      if (entry === null && stopping.aborted) return;
      if (entry === null) continue;
      if (!(await this.#write(log, entry))) return;
      await queue.drop();
      if (restMs > 0 && !queue.hasNext) await this.#options.clock.sleep(restMs, stopping);
    }
  }

  /** Resolves with `false` if the archiver stopped before the entry was written. */
  async #write(log: LogWriter, entry: LogEntry): Promise<boolean> {
    const bytesBefore = log.writtenBytes;
    const isWritten = await this.#store.persist('log', async () => {
      const gap = entry.kind === 'gap' ? withoutLogged(entry.gap, log.position.lastRevision) : null;
      if (entry.kind !== 'gap') await log.writeEntry(entry);
      else if (gap !== null) await log.writeGap(gap);
      return true;
    });
    this.#fulls.noteWritten(log.writtenBytes - bytesBefore, log.position.lastRevision);
    return isWritten === true;
  }

  #onGap(gap: Gap): void {
    this.#gaps = [...this.#gaps, gap].slice(-GAPS_SHOWN_MAX);
    this.#fulls.needAfterGap(gap);
  }

  #onFailedTest(problem: string, gap: Gap | null): void {
    if (gap !== null) {
      this.#options.logger.warn('revisions are missing from the archive', { ...gap });
      this.#queue?.addGap(gap);
      this.#onGap(gap);
    }
    this.#fulls.needAfterDamage(problem);
  }
}
