import type { Archiver } from '../../backup/archiver/archiver.ts';
import { ArchiveError } from '../../backup/errors.ts';
import { backoffMs } from '../../base/backoff.ts';
import { orAborted } from '../../base/deadline.ts';
import { describeError, hintOf } from '../../base/errors.ts';
import { isInUse, type PublishedArchive, type PublishedCopy } from '../../protocol/api/archive-view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { type ArchiveWatch, watchArchive } from './archive-window.ts';
import { isFormed } from './archive-writer.ts';
import { publishedFull, verificationOf } from './archiving-status.ts';
import { CopyFeeder } from './copy-feeder.ts';
import { CopyFollower, type CopyOptions, type CopyProgress } from './copy-follower.ts';
import { FormatKeeper } from './format-keeper.ts';
import { Lag } from './lag.ts';
import { unreadable } from './places.ts';

interface ArchiveCopyOptions extends CopyOptions {
  readonly fullNow: (reason: string) => Promise<unknown>;
}

const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 30_000;
/**
 * The copy is fed once the archive has taken nothing for this long. Feeding skips the history that the copy lacks, so an
 * archive that is only slow to open gets more time.
 */
const FEED_AFTER_MS = { failing: 5_000, opening: 60_000 };
/** It follows again once the archive is at most this far behind the cluster, apart from the time for gathering a segment. */
const CAUGHT_UP_MS = 5_000;
const WAITING = { state: 'waiting', problem: null } as const;
/** The next attempt mends these by itself. */
const PASSING: ReadonlySet<ArchiveError['code']> = new Set(['fenced', 'missing']);

/**
 * Keeps `--archive-copy` up to date: from the archive, or from the members while the archive is away. Nothing flows
 * back from it.
 */
export class ArchiveCopy {
  readonly #options: ArchiveCopyOptions;
  readonly #watch: ArchiveWatch;
  readonly #format: FormatKeeper;
  #source: CopyFollower | CopyFeeder;
  /** Aborts when the source changes. */
  #turn = new AbortController();
  /** Stands until the source gets beyond its start. */
  #failure: Pick<PublishedCopy, 'state' | 'problem'> | null = null;
  #isRunning = false;
  #record: ClusterRecord | null = null;
  #lag: Lag;
  #awaySinceMs: number | null = null;
  /** The time of the last survey that has led to a full backup. */
  #mendedAtMs: number | undefined;

  constructor(options: ArchiveCopyOptions, ended: AbortSignal) {
    this.#options = options;
    this.#lag = new Lag(options.clock);
    this.#source = this.#newFollower();
    const [view, onUpgrade] = [() => this.#asArchive(), () => this.reopen()];
    this.#watch = watchArchive({ ...options.place, view }, options.clock, ended, options.housekeeping);
    this.#format = new FormatKeeper(
      { ...options, view, segmentMs: options.own.limits.segmentMs, onUpgrade },
      ended,
    );
  }

  get feeder(): Archiver | undefined {
    return this.#source instanceof CopyFeeder ? this.#source.archiver : undefined;
  }

  get revision(): bigint {
    return this.#progress().revision;
  }

  passed(record: ClusterRecord, clusterRevision: bigint): void {
    if (record.epoch.number !== this.#record?.epoch.number) this.#lag = new Lag(this.#options.clock);
    this.#record = record;
    const [first, { revision }] = [this.#options.first(), this];
    this.#lag.note(BigInt(first.archivedRevision), revision);
    this.#lag.note(clusterRevision, revision);
    const source = this.#sourceFor(record, first);
    if (source !== this.#source) {
      this.#source = source;
      this.#turn.abort();
    }
    this.#watch.tick();
    this.#format.tick();
    const { lastSurvey, state } = this.view();
    if (state !== 'following' || lastSurvey?.reachesPresent !== false || lastSurvey.atMs === this.#mendedAtMs)
      return;
    this.#mendedAtMs = lastSurvey.atMs;
    this.#askForFull('parts of the copy are missing');
  }

  view(): PublishedCopy {
    const { state, problem, revision, tests } = this.#progress();
    return {
      place: this.#options.own.place,
      ...this.#format.published(),
      state,
      problem,
      ...(this.feeder && { isFed: true }),
      copiedRevision: String(revision),
      lagMs: this.#lag.behindMs(revision),
      lastVerification: verificationOf(tests ?? null),
      nextTestAtMs: tests?.nextTestAtMs ?? null,
      testObstacle: tests?.testObstacle ?? null,
      lastSurvey: this.#watch.published(this.#asArchive(), this.#record?.epoch.number ?? 0),
    };
  }

  /** Opens the copy anew, which checks whose it is. */
  reopen(): void {
    this.#turn.abort();
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log, own } = this.#options;
    for (let failures = 0; !signal.aborted; ) {
      this.#turn = new AbortController();
      const [source, stop] = [this.#source, new AbortController()];
      const turn = AbortSignal.any([signal, this.#turn.signal]);
      try {
        this.#isRunning = !this.#isWaiting;
        const running = this.#isRunning
          ? source.run(AbortSignal.any([turn, stop.signal]))
          : Promise.resolve();
        // A feeder stores its last revisions within seconds. A follower has none of its own, and may hang in the archive.
        await (source instanceof CopyFeeder ? running : orAborted(turn, running));
        failures = 0;
      } catch (error) {
        if (turn.aborted) continue;
        failures = source.progress().state === 'following' ? 0 : failures + 1;
        const isRefusal = error instanceof ArchiveError && !PASSING.has(error.code);
        const problem =
          `${unreadable(error, own).problem}${isRefusal ? `. ${hintOf(error, '')}` : ''}`.trim();
        if (problem !== this.#failure?.problem) log.warn('failed to copy the archive; retrying', { problem });
        this.#failure = { state: isRefusal ? 'refused' : 'away', problem };
      } finally {
        this.#isRunning = false;
        stop.abort();
      }
      await clock.sleep(backoffMs(failures + 1, RETRY_FIRST_MS, RETRY_MAX_MS), turn);
    }
    this.#failure = WAITING;
  }

  get #isWaiting(): boolean {
    return this.#source instanceof CopyFollower && !isInUse(this.#options.first());
  }

  #sourceFor(record: ClusterRecord, first: PublishedArchive): CopyFollower | CopyFeeder {
    const { access, clock, members } = this.#options;
    const [source, nowMs] = [this.#source, clock.monotonicMs()];
    this.#awaySinceMs = isInUse(first) || !isFormed(record) ? null : (this.#awaySinceMs ?? nowMs);
    if (source instanceof CopyFeeder) {
      const hasCaughtUp = isInUse(first) && first.lagMs <= CAUGHT_UP_MS + (access.limits.segmentMs ?? 0);
      return hasCaughtUp || source.record.epoch.number !== record.epoch.number ? this.#newFollower() : source;
    }
    const afterMs = FEED_AFTER_MS[first.problem === null ? 'opening' : 'failing'];
    const isDue = nowMs - (this.#awaySinceMs ?? nowMs) >= afterMs && members().length > 0;
    return isDue ? new CopyFeeder(this.#options, record, this.#progress()) : source;
  }

  #newFollower(): CopyFollower {
    return new CopyFollower({ ...this.#options, record: () => this.#record, askForFull: this.#askForFull });
  }

  /** Knows nothing but the state while the copy is in an earlier epoch. */
  #progress(): CopyProgress {
    const found = this.#source.progress();
    if (this.#isRunning && found.state !== 'starting') this.#failure = null;
    return {
      ...found,
      ...(found.epoch !== this.#record?.epoch.number && { revision: 0n, lastFull: null, tests: undefined }),
      ...(this.#isWaiting ? WAITING : this.#failure),
    };
  }

  /** The copy in the terms of the archive, so that both get the same survey. */
  #asArchive(): PublishedArchive {
    const { state, revision, lastFull } = this.#progress();
    return {
      ...this.#options.first(),
      id: this.#record?.archive?.id ?? null,
      state,
      archivedRevision: String(revision),
      lastFull: lastFull && publishedFull({ ...lastFull, verifiedAtMs: null }),
      gaps: [],
    };
  }

  readonly #askForFull = (reason: string): void => {
    const { fullNow, log } = this.#options;
    fullNow(reason).catch((error: unknown) =>
      log.warn('failed to take a full backup for the copy', { problem: describeError(error) }),
    );
  };
}
