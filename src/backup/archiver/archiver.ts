import { orAborted } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap } from '../format/documents.ts';
import type { Full } from '../log/full.ts';
import type { SegmentAuthor } from '../log/log-segments.ts';
import { type LogEntry, LogWriter } from '../log/log-writer.ts';
import {
  AFTER_RESTORE,
  afterDamage,
  afterGap,
  type FullRequest,
  forLeases,
  readableBy,
} from '../pass/full-needs.ts';
import { UpkeepPass } from '../pass/upkeep-pass.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { ARCHIVER_LIMITS, type ArchiverLimits } from './archiver-limits.ts';
import type { ArchiverOptions } from './archiver-options.ts';
import { type ArchiverStatus, backlogOf, createLagMeter } from './archiver-status.ts';
import { watchAuth } from './auth-watch.ts';
import { CatchUp } from './catch-up.ts';
import { LeaseGrants } from './lease-grants.ts';
import { LogQueue, type Spooling } from './log-queue.ts';
import { ProofTaker } from './proof-taker.ts';
import { RevisionWatcher } from './revision-watcher.ts';
import { Shutdown } from './shutdown.ts';
import type { Spool } from './spool.ts';
import { type Stretch, withoutLogged } from './spool-files.ts';
import { openSpool } from './spool-recovery.ts';
import { StoreRetry } from './store-retry.ts';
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
  /** Leaves it to the upkeep when the backup is taken. */
  request(request: FullRequest): void;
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
  readonly #upkeep: UpkeepPass;
  readonly #catchUp: CatchUp;
  readonly #proofs: ProofTaker;
  readonly #times: Timekeeper;
  readonly #lagOf: (oldestAtMs: number | null) => number;
  spool: Spool | null = null;
  #log: LogWriter | null = null;
  #queue: LogQueue | null = null;
  #watcher: RevisionWatcher | null = null;
  #spoolProblem: string | null = null;
  #gaps: readonly Gap[] = [];

  constructor(options: ArchiverOptions, signal: AbortSignal) {
    const { source, target, policy, clock, logger } = options;
    const { members, connect, spare, createSnapshotFile } = source;
    const { archive, epoch, generation, admitFull, onMissing } = target;
    const limits = { ...ARCHIVER_LIMITS, ...options.limits };
    const shutdown = new Shutdown(signal, clock, logger);
    this.#options = options;
    this.#limits = limits;
    this.#shutdown = shutdown;
    this.#store = new StoreRetry({ shutdown, silenceMsMax: limits.silenceMsMax, onMissing, clock, logger });

    const { clusterId } = epoch.document;
    const member = (): string | null => this.#memberUrl;
    const seenRevision = (): bigint => this.#watcher?.status().seenRevision ?? 0n;
    this.#proofs = new ProofTaker({
      clusterId,
      member,
      seenRevision,
      connect,
      spare,
      intervalMs: limits.proofMs,
      clock,
      logger,
    });
    this.#times = new Timekeeper({ archive, epoch, member, members, connect, seenRevision, clock, logger });

    const anyMember = async (within: AbortSignal): Promise<string | null> =>
      member() ?? (await members(within))[0]?.url ?? null;
    this.#upkeep = new UpkeepPass({
      source: { member: anyMember, connect, createSnapshotFile, generation, admitFull },
      target,
      policy,
      limits,
      onFailedTest: (problem, gap) => this.#onFailedTest(problem, gap),
      onFull: () => this.#proofs.soon(),
      clock,
      logger,
      closed: shutdown.closed,
    });
    this.#catchUp = new CatchUp({
      clusterId,
      members,
      connect,
      createSnapshotFile,
      fulls: this.#upkeep,
      limits,
      clock,
      logger,
      stopping: shutdown.stopping,
    });

    this.#lagOf = createLagMeter(clock);
    this.ended = shutdown.limit(this.#run());
    // Avoid an unhandled rejection if the caller never awaits this promise.
    this.ended.catch(() => undefined);
  }

  async fullNow(reason: string, { verify = false } = {}): Promise<Full> {
    const answer = new Promise<Full | Error>((settle) => this.request({ reason, verify, settle }));
    const result = await orAborted(this.#store.inUse, answer).catch(
      () => new ArchiveError('missing', 'the archiver has stopped'),
    );
    if (result instanceof Error) throw result;
    return result;
  }

  request(request: FullRequest): void {
    this.#upkeep.request(request);
  }

  flush(): bigint | null {
    this.#queue?.hurry();
    return this.#watcher?.status().seenRevision ?? null;
  }

  inMemory(): readonly Stretch[] {
    return (this.#queue?.inMemory() ?? []).map((stretch) => ({
      ...this.#options.target.epoch.document,
      ...stretch,
    }));
  }

  status(): ArchiverStatus {
    const following = this.#watcher?.status() ?? { url: null, seenRevision: 0n, problem: null };
    const upkeep = this.#upkeep.status();
    const problems = [
      this.#store.problem,
      this.#queue?.problem,
      this.#spoolProblem,
      following.problem,
      upkeep.problem,
    ].filter((problem) => typeof problem === 'string');
    return {
      state: this.#state,
      archivedRevision: this.#log?.position.lastRevision ?? 0n,
      seenRevision: following.seenRevision,
      lagMs: this.#lagOf(this.#queue?.oldestAtMs ?? null),
      resumedAtMs: this.#times.resumedAtMs,
      ...backlogOf(this.#queue),
      gaps: this.#gaps,
      ...upkeep,
      work: upkeep.work ?? this.#proofs.work,
      lastProof: this.#proofs.last,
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
    const { source, target, clock, ids, logger } = this.#options;
    const { connect } = source;
    const { archive, epoch, generation, writer = ids.uuid() } = target;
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
    const upkeep = this.#upkeep;
    const onMissing = (revision: bigint): void => upkeep.need(forLeases(revision));
    const member = (): string | null => this.#memberUrl;
    const leases = new LeaseGrants({ member, connect, queue, clock, logger, stopping, onMissing });
    const watcher = this.#createWatcher(queue, leases, spooling?.after ?? lastRevision);
    this.#watcher = watcher;
    watcher.adopt(source.headStart?.take() ?? []);
    const parts = [
      watcher.run(stopping),
      leases.run(),
      this.#times.run(stopping),
      this.#writeQueue(queue, log),
      queue.spill(stopping),
      this.#proofs.run((proof) => {
        queue.addProof(proof);
        if (upkeep.newest !== null) upkeep.need(readableBy(proof.etcdVersion));
      }, stopping),
      this.#catchUp.fullDelayMs(watcher.status().seenRevision).then((ms) => upkeep.run(inUse, ms)),
      watchAuth({ member, connect, upkeep, intervalMs: this.#limits.authMs, clock, logger }, stopping),
    ];
    let isComplete = false;
    try {
      await Promise.all(parts);
      if (queue.isEmpty) await this.#times.finish(closed);
      // If every received revision has been written, finish the log with a final HashKV result.
      const isQuick = source.spare?.isLarge() !== true;
      const proof = queue.isEmpty && isQuick ? await this.#proofs.take(closed) : null;
      if (proof !== null) await this.#write(log, { kind: 'proof', proof });
      isComplete = true;
    } finally {
      this.#shutdown.stop();
      await Promise.allSettled([...parts, upkeep.idle()]);
      await queue.close(isComplete);
      await log.close().catch(() => undefined);
    }
  }

  async #openLog(author: SegmentAuthor): Promise<LogWriter> {
    const { segmentBytesMax, segmentAgeMsMax } = this.#limits;
    const log = await LogWriter.open({ ...author, segmentBytesMax, segmentAgeMsMax }, this.#shutdown.closed);
    try {
      await this.#upkeep.load(log, this.#shutdown.stopping);
      await this.#options.target.onLocked?.();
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
      const storage = (await this.#options.target.spool?.()) ?? null;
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
    const { source, target, clock, logger } = this.#options;
    const { members, connect, restoredAt } = source;

    return new RevisionWatcher({
      clusterId: target.epoch.document.clusterId,
      members,
      connect,
      start: after === 0n ? 0n : after + 1n,
      queue,
      leases,
      times: this.#times,
      catchUp: this.#catchUp,
      onGap: (gap) => this.#onGap(gap),
      restoredAt,
      onFirstWatch: () => {
        if (restoredAt !== undefined) this.#upkeep.need(AFTER_RESTORE);
      },
      clock,
      logger,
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
    this.#upkeep.noteWritten(log.writtenBytes - bytesBefore, log.position.lastRevision);
    return isWritten === true;
  }

  #onGap(gap: Gap): void {
    this.#gaps = [...this.#gaps, gap].slice(-GAPS_SHOWN_MAX);
    this.#upkeep.need(afterGap(gap));
  }

  #onFailedTest(problem: string, gap: Gap | null): void {
    if (gap !== null) {
      this.#options.logger.warn('revisions are missing from the archive', { ...gap });
      this.#queue?.addGap(gap);
      this.#onGap(gap);
    }
    this.#upkeep.need(afterDamage(problem));
  }
}
