import { ARCHIVER_LIMITS } from '../backup/archiver/archiver-limits.ts';
import type { ArchiverStatus } from '../backup/archiver/archiver-status.ts';
import { reportIfUnresponsive } from '../backup/archiver/store-retry.ts';
import { ArchiveError, isMissing } from '../backup/errors.ts';
import type { Archive } from '../backup/log/archive.ts';
import type { KnownFull } from '../backup/pass/upkeep-status.ts';
import { type ArchiveStore, ArchiveStoreError } from '../backup/store/store-port.ts';
import { backoffMs } from '../base/backoff.ts';
import { hasCode } from '../base/errors.ts';
import { readHint, sentences } from '../base/message.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { ClusterFacts } from './host.ts';
import { keepSpoolSettled } from './kept-spool.ts';
import {
  endOf,
  type Halt,
  type PlaceKeeper,
  publishedTest,
  type Role,
  refusedBecause,
  WAITING,
} from './place-keeper.ts';
import { unreadable } from './places.ts';
import { SpoolKeeper } from './spool-keeper.ts';
import { openKnown } from './store-opening.ts';

/** What outlasts a turn, but not an epoch. A turn that ends late still writes to its own epoch's. */
interface EpochFacts {
  opened: Pick<PublishedArchive, 'id' | 'format'>;
  /** The status of the last archiver that has stopped. */
  last: { readonly numbers: ArchiverStatus; readonly atMs: number } | null;
}

const STARTING: Halt = { state: 'starting', problem: null };
const STEADY_MS = 5 * 60_000;
const FLUSH_CHECK_MS = 20;
const FLUSH_STALL_MS = 15_000;
const LOOK_FIRST_MS = 500;
const LOOK_MS_MAX = 10_000;

/** `--archive` is always written from the members. It alone has the spool. */
export class ArchiveRole implements Role {
  readonly backoff = { msMax: 60_000, isResetByReopen: true };
  readonly spool: SpoolKeeper;
  readonly #keeper: PlaceKeeper;
  #epoch: EpochFacts = { opened: { id: null }, last: null };
  /** The refusal that has been reported, so that a retry does not repeat it. */
  #refusal: string | null = null;
  /** Whether that refusal may only be a mount that is missing or wrong. */
  #isUnmounted = false;
  /** Why the spool has files that are not on their way to the archive. */
  #keptSpool: string | null = null;

  constructor(keeper: PlaceKeeper) {
    this.#keeper = keeper;
    this.spool = new SpoolKeeper(keeper.shared);
    keeper.halt(WAITING);
  }

  async write(signal: AbortSignal): Promise<void> {
    const [keeper, facts] = [this.#keeper, this.#epoch];
    const { access, passes, writer, clock, report } = keeper.shared;
    await passes.first(({ hasData }) => hasData || null, signal);
    if (keeper.halted?.state === 'waiting') keeper.halt(STARTING);
    const store = await this.#openStore(signal);
    const opened = await keeper.shared.openArchive(store, facts.last === null, signal);
    const archive = await keeper.admit(opened.archive, signal);

    const ended = new AbortController();
    const running = AbortSignal.any([signal, ended.signal]);
    const onMissing = async (error: Error): Promise<void> => {
      const wasAway = await this.#awaitArchive(archive, running);
      if (running.aborted) return;

      if (wasAway) return keeper.reopen();

      // Only a part of the archive is missing. That may happen again, so the next turn must not begin at once.
      ended.abort(error);
    };
    const held = new AbortController();
    const onLocked = (): Promise<void> => this.spool.handOver(archive, held.signal, running);
    const own = { writer, spool: access.openSpool, onLocked, onMissing };
    const archiver = keeper.startArchiver({ ...opened, archive }, own, running);
    facts.opened = { id: archive.id, format: archive.format };
    [keeper.halted, this.#refusal] = [null, null];
    const text = `${keeper.shared.name} generation ${opened.generation} is archiving to ${access.location}`;
    report(text, `archive ${archive.id} belongs to this cluster`);
    const spool = { ...keeper.shared, archive, epoch: opened.epoch.document.epoch };
    void keepSpoolSettled(spool, archiver, (why) => (this.#keptSpool = why), ended.signal);
    try {
      await endOf(archiver, clock, running);
      ended.signal.throwIfAborted();
    } finally {
      ended.abort();
      held.abort();
      facts.last = { numbers: archiver.status(), atMs: clock.monotonicMs() };
    }
  }

  onFailure(error: unknown, tookMs: number): ReturnType<Role['onFailure']> {
    const { access, log } = this.#keeper.shared;
    if (error instanceof ArchiveError) {
      this.#keeper.halt(this.#reportRefusal(error));
      if (error.code === 'fenced') return 'fenced';
    } else {
      const { problem } = unreadable(error, access);
      this.#keeper.halt({ state: error instanceof ArchiveStoreError ? 'away' : 'starting', problem });
      log.error('archiving failed; retrying', { error });
    }
    return tookMs >= STEADY_MS ? 'steady' : 'failing';
  }

  beforeReopen(): void {
    const { archiver, halted, phase, shared } = this.#keeper;
    if (archiver) this.#epoch.last = { numbers: archiver.status(), atMs: shared.clock.monotonicMs() };
    // A keeper that is fenced never starts again.
    if (halted?.state !== 'refused' || phase === 'pause') this.#keeper.halt(STARTING);
  }

  afterPass(cluster: ClusterFacts, isNewEpoch: boolean): void {
    const keeper = this.#keeper;
    if (isNewEpoch) {
      this.#epoch = { opened: { id: null }, last: null };
      keeper.halt(STARTING);
      keeper.reopen();
    }
    keeper.lag.note(cluster.revision, this.numbers()?.archivedRevision ?? 0n);
  }

  /** Whether the place takes no writes, and may come back as it was. */
  get isAway(): boolean {
    const { state } = this.progress();
    return state === 'away' || (state === 'refused' && this.#isUnmounted);
  }

  async flush(signal: AbortSignal): Promise<void> {
    const keeper = this.#keeper;
    const { access, passes, clock } = keeper.shared;
    if (!(await passes.first(({ hasData }) => hasData, signal))) return;
    if (keeper.phase === 'pause') keeper.reopen();
    let progress = { revision: '', atMs: 0 };
    // Wait only for the revisions received so far, because a running cluster keeps producing new ones.
    for (let last: bigint | null = null; ; ) {
      signal.throwIfAborted();
      // Return instead of rejecting. In this state nothing can be stored, but the archive may still be readable.
      if (keeper.halted?.state === 'refused') return;
      const received = keeper.archiver?.flush() ?? null;
      last ??= received;
      const { archivedRevision: revision, problem } = this.progress();
      if (last !== null && BigInt(revision) >= last) return;
      if (revision !== progress.revision) progress = { revision, atMs: clock.monotonicMs() };
      if (
        (keeper.phase === 'pause' && problem !== null) ||
        clock.monotonicMs() - progress.atMs >= FLUSH_STALL_MS
      )
        throw new ArchiveStoreError(
          'unavailable',
          `cannot write to ${access.location}: ${problem ?? 'no response'}`,
        );
      await clock.sleep(FLUSH_CHECK_MS, signal);
    }
  }

  /** The last archiver's status stands until a new one has opened the log. `null` until the epoch has had one. */
  numbers(): ArchiverStatus | null {
    const [now, { last }] = [this.#keeper.archiver?.status(), this.#epoch];
    if (last === null || (now !== undefined && now.state !== 'starting')) return now ?? null;
    const { seenRevision, archivedRevision, lagMs } = last.numbers;
    const sinceMs = seenRevision > archivedRevision ? this.#keeper.shared.clock.monotonicMs() - last.atMs : 0;
    return { ...last.numbers, state: 'starting', lagMs: lagMs + sinceMs };
  }

  progress(): PublishedArchive {
    const { halted, lag, shared } = this.#keeper;
    const numbers: Partial<ArchiverStatus> = this.numbers() ?? {};
    const { state = 'starting', problem = null, archivedRevision = 0n, lastFull, lastProof, work } = numbers;
    return {
      place: shared.access.location,
      ...this.#epoch.opened,
      ...(halted ?? { state: state === 'ended' ? 'starting' : state, problem }),
      archivedRevision: String(archivedRevision),
      seenRevision: String(numbers.seenRevision ?? 0n),
      waitingBytes: numbers.waitingBytes ?? 0,
      spooledBytes: numbers.spooledBytes ?? 0,
      lastFull: lastFull ? publishedFull(lastFull) : null,
      fullWanted: numbers.fullWanted ?? null,
      ...(halted === null && work !== undefined && { work }),
      nextFullAtMs: numbers.nextFullAtMs ?? null,
      lastProof: lastProof ? { revision: lastProof.revision, atMs: lastProof.atMs } : null,
      lastVerification: publishedTest(numbers.lastVerification),
      nextTestAtMs: numbers.nextTestAtMs ?? null,
      testObstacle: numbers.testObstacle ?? null,
      gaps: [...(numbers.gaps ?? [])],
      ...(shared.access.isSpoolInSandbox && { isSpoolInSandbox: true }),
      lagMs: Math.max(numbers.lagMs ?? 0, lag.behindMs(archivedRevision)),
      ...(this.#keptSpool !== null && { keptSpool: this.#keptSpool }),
    };
  }

  #reportRefusal(error: ArchiveError): Halt {
    const { access, log, report } = this.#keeper.shared;
    const { problem } = unreadable(error, access);

    log.error('archiving has stopped', { error });
    if (this.#refusal !== problem) report('archiving has stopped', problem);
    this.#refusal = problem;
    this.#isUnmounted = hasCode(error, 'missing', 'other-archive');

    const hint = readHint(error);
    return refusedBecause(hint === undefined ? problem : sentences`${problem}. ${hint}`);
  }

  /**
   * Waits while the archive is missing, so that its archiver goes on filling the spool. Resolves with `false` if there
   * was nothing to wait for, and never rejects.
   */
  async #awaitArchive({ store, id, owner }: Archive, signal: AbortSignal): Promise<boolean> {
    const keeper = this.#keeper;
    const { access, clock } = keeper.shared;
    const place = access.location;

    for (let tries = 1; ; tries += 1) {
      const error = await openKnown(store, place, { id, place, owner }, signal).then(
        () => null,
        (failure: unknown) => failure,
      );

      const isAway = isMissing(error) || error instanceof ArchiveStoreError;
      if (!isAway || signal.aborted) return tries > 1;

      if (isMissing(error)) keeper.halted ??= this.#reportRefusal(error);
      await clock.sleep(backoffMs(tries, LOOK_FIRST_MS, LOOK_MS_MAX), signal);
    }
  }

  /** A mount that hangs never fails, so the archive counts as away while it is slow to open. */
  async #openStore(signal: AbortSignal): Promise<ArchiveStore> {
    const { access, clock } = this.#keeper.shared;
    const { silenceMsMax } = { ...ARCHIVER_LIMITS, ...access.limits };
    const opened = new AbortController();
    void reportIfUnresponsive(clock, silenceMsMax, AbortSignal.any([signal, opened.signal]), (problem) =>
      this.#keeper.halt({ state: 'away', problem }),
    );
    try {
      return await access.open(signal);
    } finally {
      opened.abort();
    }
  }
}

function publishedFull({
  name,
  document,
  verifiedAtMs,
  failedTest,
}: KnownFull): PublishedArchive['lastFull'] {
  return {
    name,
    revision: document.revision ?? document.revisionAtLeast,
    startedAtMs: document.startedAtMs,
    sizeBytes: document.sizeBytes,
    verifiedAtMs,
    ...(failedTest && { failedTest }),
    hasUnknownFormat: document.revision === null,
  };
}
