import { backoffMs } from '../../base/backoff.ts';
import { DeadlineError, startDeadline, withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { etcdErrorOf } from '../../etcd/error-texts.ts';
import { EtcdError, type EtcdStatus, type StreamClient, type WatchResponse } from '../../etcd/port.ts';
import type { Gap } from '../format/documents.ts';
import type { RevisionEvents } from '../format/events.ts';
import type { LeaseGrants } from './lease-grants.ts';
import type { Arrival, LogQueue } from './log-queue.ts';
import type { RevisionPoller } from './revision-poller.ts';
import { createWatchAssembly, type WatchEnding } from './watch-assembly.ts';

/** An etcd member that the archiver can watch. */
export interface ArchiveSource {
  /** The member's client URL. */
  readonly url: string;
  /** The revision that the member last reported. Absent if the member is not healthy. */
  readonly revision?: bigint | undefined;
}

/** The revisions that a member has and the queue has not. */
export interface Backlog {
  readonly url: string;
  readonly status: EtcdStatus;
  /** The first revision that is missing now, and the events of the one before it, if they are known. */
  position(): { readonly next: bigint; readonly lastEvents: readonly Uint8Array[] };
  /** Queues the next revisions, and resolves when the queue has room for more. */
  add(arrival: Arrival): Promise<void>;
  skip(gap: Gap): void;
}

/** Gets a backlog without a watch. */
export interface BacklogReader {
  /** Whether that costs etcd less than a replay. `sample` is some of the backlog. */
  isCheaper(next: bigint, newest: bigint, dbSizeBytes: number, sample?: readonly RevisionEvents[]): boolean;
  /** Never rejects. What it could not read is replayed. */
  read(backlog: Backlog, signal: AbortSignal): Promise<void>;
}

export interface RevisionWatcherOptions {
  readonly clusterId: string;
  /** The first revision to read. Use 0 to start at the member's next revision. */
  readonly start: bigint;
  /** Lists the members that can be watched, in order of preference. */
  readonly members: (signal: AbortSignal) => Promise<readonly ArchiveSource[]>;
  /** The answers to a client for the `watch` may come a little late, if that saves CPU. */
  readonly connect: (url: string, purpose?: 'watch') => StreamClient;
  readonly queue: Pick<LogQueue, 'hasRoom' | 'room' | 'ampleRoom' | 'addRevisions' | 'addGap'>;
  /** Without it, every backlog is replayed. */
  readonly catchUp?: BacklogReader | undefined;
  /** If set, revisions reach the queue through it, and the TTLs of their leases follow. */
  readonly leases?: Pick<LeaseGrants, 'addRevisions' | 'clear'>;
  /** If set, it learns the member's revision before each watch, and dates the revisions. */
  readonly times?: Pick<RevisionPoller, 'readStatus' | 'periods'>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when revisions are missing, after the gap has been added to the queue. */
  readonly onGap: (gap: Gap) => void;
  /** The epoch's first revision, if a recovery created the epoch. etcd has events only for later revisions. */
  readonly restoredAt?: bigint | undefined;
  readonly onFirstWatch?: () => void;
}

export interface RevisionWatcherStatus {
  /** The URL of the member being watched, or `null` if no watch is active. */
  readonly url: string | null;
  /** The last revision that was received. */
  readonly seenRevision: bigint;
  /** The reason why the last watch failed, once it has failed on every member. One that restarts is no problem. */
  readonly problem: string | null;
}

/** What follows a watch: one on the same member (`again` if only the use of fragments changes), or on the next. */
type Outcome = 'again' | 'anew' | 'ended';

/** The gRPC status code for unclassified errors. */
const UNKNOWN = 2;
/** The initial delay before trying the next member. The delay doubles after each failure. */
const RETRY_FIRST_MS = 50;
/** The maximum retry delay. It is short so that archiving resumes soon after an outage. */
const RETRY_MAX_MS = 500;
/** A lower maximum retry delay. It applies for about 30 s after a recovery, while the members are starting. */
const STARTING_RETRY_MS = 250;
const STARTING_TRIES = 120;
const REQUEST_TIMEOUT_MS = 5_000;
/** How long the watched member may trail another one. It is short, because clients may compact every few seconds. */
const BEHIND_MS_MAX = 2_000;
const BEHIND_CHECK_MS = 500;
/** A watch that begins this far behind asks for fragments, because etcd puts up to 1000 revisions into one response. */
const WHOLE_BEHIND_MAX = 500n;
/** A watch with fragments is replaced once it has run for this long and has caught up. */
const FRAGMENTS_MS_MIN = 10_000;
/** It is also replaced after this much silence, in which etcd is either idle or splitting a huge revision. */
const FRAGMENT_MS_MAX = 5_000;
/** A watch is closed if it waits this long for the queue, because etcd keeps what it cannot send (rule H11). */
const ROOM_MS_MAX = 5_000;

/** Watches the entire keyspace on a single member, and queues each revision once all its events have arrived. */
export class RevisionWatcher {
  readonly #options: RevisionWatcherOptions;
  /** The next revision to receive. */
  #next: bigint;
  /**
   * The events of the last revision received. Each new watch fetches that revision again and compares the events. A
   * mismatch means that the member has a different history, for example because it was restored from a backup.
   */
  #lastEvents: readonly Uint8Array[] = [];
  #url: string | null = null;
  #problem: string | null = null;
  #failuresInARow = 0;
  #hasWatched = false;
  /** The revision from which a response was too large without fragments. */
  #tooLargeAt: bigint | null = null;
  #watch = new AbortController();

  constructor(options: RevisionWatcherOptions) {
    this.#options = options;
    this.#next = options.start;
  }

  status(): RevisionWatcherStatus {
    const seenRevision = this.#next === 0n ? 0n : this.#next - 1n;
    return { url: this.#url, seenRevision, problem: this.#problem };
  }

  /** Restarts the watch at revision `to + 1`. Used when buffered revisions were lost before they were archived. */
  rewind(to: bigint): void {
    this.#continueAfter(to);
    this.#options.leases?.clear();
    this.#watch.abort();
  }

  /** Queues the revisions of a head start, unless the log already has some of them. Call this before {@link run}. */
  adopt(arrivals: readonly Arrival[]): void {
    const first = arrivals[0]?.revisions[0]?.revision;
    const last = arrivals.at(-1)?.revisions.at(-1)?.revision;
    if (first === undefined || last === undefined || this.#next > first) return;
    if (this.#next < first)
      this.#skip({ reason: 'begin', from: String(this.#next || 1n), to: String(first - 1n) });
    for (const arrival of arrivals) this.#add(arrival);
    this.#continueAfter(last);
  }

  #add(arrival: Arrival): void {
    const { queue, leases = queue, times } = this.#options;
    leases.addRevisions(times?.periods.date(arrival) ?? arrival);
  }

  /** Runs until `signal` aborts. The promise rejects only if there is a bug. */
  async run(signal: AbortSignal): Promise<void> {
    const { members, clock, restoredAt } = this.#options;
    let failures = 1;
    for (let turn = 0; !signal.aborted; turn += 1) {
      const before = this.#next;
      const watch = new AbortController();
      this.#watch = watch;
      let sources: readonly ArchiveSource[] = [];
      try {
        sources = await members(signal);
        const source = sources[turn % Math.max(1, sources.length)];
        if (source === undefined)
          throw new EtcdError('unavailable', 'there is no known member to read revisions from');
        const within = AbortSignal.any([signal, watch.signal]);
        this.#rejectIfBehind(source, within).catch((error: unknown) => watch.abort(error));
        for (let outcome: Outcome = 'anew'; outcome !== 'ended'; )
          outcome = await this.#follow(source, outcome === 'anew' ? WHOLE_BEHIND_MAX : null, within);
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof EtcdError)) throw error;
        this.#noteFailure(watch.signal.reason instanceof EtcdError ? watch.signal.reason : error, sources);
      } finally {
        watch.abort();
      }
      failures = this.#next > before ? 1 : failures + 1;
      const isStarting = restoredAt !== undefined && !this.#hasWatched && turn < STARTING_TRIES;
      await clock.sleep(
        backoffMs(failures, RETRY_FIRST_MS, isStarting ? STARTING_RETRY_MS : RETRY_MAX_MS),
        signal,
      );
    }
  }

  #noteFailure(error: EtcdError, sources: readonly ArchiveSource[]): void {
    const problem = describeError(error);
    this.#options.logger.debug('the watch on a member failed', { problem });

    this.#failuresInARow += 1;
    if (this.#failuresInARow >= sources.length) this.#problem = problem;
  }

  /**
   * Rejects once the member has trailed a healthy one, or has been unhealthy beside it, for {@link BEHIND_MS_MAX}. The
   * watch would not say so: on a member whose disk hangs, it stays open and silent.
   */
  async #rejectIfBehind({ url }: ArchiveSource, signal: AbortSignal): Promise<void> {
    const { members, clock } = this.#options;
    /** The cluster's revision when the member was last known to keep up. */
    let due = { revision: 0n, atMs: clock.monotonicMs() };
    while (!signal.aborted) {
      const sources = await members(signal);
      const highest = sources.reduce((max, { revision = 0n }) => (revision > max ? revision : max), 0n);
      const own = sources.find((source) => source.url === url)?.revision;
      const keepsUp = own !== undefined && (own >= due.revision || this.#next > due.revision);
      if (keepsUp || highest === 0n) due = { revision: highest, atMs: clock.monotonicMs() };
      else if (clock.monotonicMs() - due.atMs >= BEHIND_MS_MAX)
        throw new EtcdError('unavailable', `the member at ${url} is not keeping up with the others`);
      await clock.sleep(BEHIND_CHECK_MS, signal);
    }
  }

  /** Watches one member, and rejects if it fails. Resolves when a new watch is needed. */
  async #follow({ url }: ArchiveSource, behindMax: bigint | null, signal: AbortSignal): Promise<Outcome> {
    const { clusterId, connect, queue, catchUp, clock } = this.#options;
    const client = connect(url, 'watch');
    try {
      const status = await this.#checkedStatus(client, signal);
      const newest = BigInt(status.revision);
      if (!queue.hasRoom || catchUp?.isCheaper(this.#next, newest, status.dbSizeBytes)) {
        await this.#goOnWithoutWatch(url, status, signal);
        return 'anew';
      }

      const isWhole = this.#mayBeWhole && (behindMax === null || newest - this.#next < behindMax);
      const wholeAgainMs = isWhole ? Number.POSITIVE_INFINITY : clock.monotonicMs() + FRAGMENTS_MS_MIN;
      const assembly = createWatchAssembly(clusterId, this.#next, this.#lastEvents);
      const start = this.#lastEvents.length === 0 ? this.#next : this.#next - 1n;
      const responses = isWhole
        ? client.watchAll(start, signal, true)
        : this.#fragments(client, start, signal);
      for await (const response of responses) {
        [this.#url, this.#problem, this.#failuresInARow] = [url, null, 0];
        if (!this.#hasWatched) this.#options.onFirstWatch?.();
        this.#hasWatched = true;
        const { revisions, leases, ending } = assembly.take(response);
        if (signal.aborted) throw new EtcdError('aborted', 'the watch was aborted');
        if (revisions.length > 0) this.#add({ atMs: clock.wallMs(), leases, revisions });
        [this.#next, this.#lastEvents] = [assembly.next, assembly.lastEvents];
        if (ending?.kind === 'compacted' && start < this.#next && ending.compactRevision <= this.#next) {
          // etcd compacted only revisions that were already received. Restart the watch at the first new revision.
          this.#lastEvents = [];
          return 'ended';
        }
        if (ending !== null) {
          this.#handleEnding(ending);
          return 'ended';
        }
        if (!queue.hasRoom) await queue.room(signal, ROOM_MS_MAX);
        const isFarBehind = catchUp?.isCheaper(this.#next, response.revision, status.dbSizeBytes, revisions);
        if (!queue.hasRoom || isFarBehind) return 'anew';
        if (!isWhole && assembly.isNextHuge) {
          // Its fragments would keep all later writes waiting for minutes. The gap leads to a full backup.
          if (!this.#mayBeWhole)
            this.#skip({ reason: 'lost', from: String(this.#next), to: String(this.#next) });
          return 'again';
        }
        if (this.#mayBeWhole && this.#next > response.revision && clock.monotonicMs() >= wholeAgainMs)
          return 'again';
      }
      throw new EtcdError('unavailable', 'the watch ended');
    } catch (error) {
      if (error instanceof DeadlineError) return 'again';
      if (!this.#mayBeWhole || !(error instanceof EtcdError && error.code === 'answer-too-large'))
        throw error;
      this.#tooLargeAt = this.#next;
      return 'again';
    } finally {
      this.#url = null;
      client.close();
    }
  }

  /** The member counts as watched meanwhile, because it is not the reason for the delay. */
  async #goOnWithoutWatch(url: string, status: EtcdStatus, signal: AbortSignal): Promise<void> {
    const { queue, catchUp } = this.#options;
    this.#url = url;
    this.#problem = null;

    if (queue.hasRoom) await catchUp?.read(this.#createBacklog(url, status, signal), signal);
    else await queue.ampleRoom(signal);
  }

  #createBacklog(url: string, status: EtcdStatus, signal: AbortSignal): Backlog {
    const { queue } = this.#options;

    return {
      url,
      status,
      position: () => ({ next: this.#next, lastEvents: this.#lastEvents }),
      add: async (arrival) => {
        signal.throwIfAborted();
        this.adopt([arrival]);
        if (!queue.hasRoom) await queue.ampleRoom(signal);
      },
      skip: (gap) => {
        signal.throwIfAborted();
        this.#skip(gap);
      },
    };
  }

  get #mayBeWhole(): boolean {
    return this.#tooLargeAt !== this.#next;
  }

  /** Watches with fragments. Throws a {@link DeadlineError} if etcd is silent while a watch without them may work. */
  async *#fragments(client: StreamClient, start: bigint, signal: AbortSignal): AsyncGenerator<WatchResponse> {
    const over = new AbortController();
    const responses = client
      .watchAll(start, AbortSignal.any([signal, over.signal]), false)
      [Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await (this.#mayBeWhole
          ? withDeadline(this.#options.clock, FRAGMENT_MS_MAX, over.signal, () => responses.next())
          : responses.next());
        if (next.done === true) return;
        yield next.value;
      }
    } finally {
      over.abort();
    }
  }

  /**
   * Returns the member's status, or throws if it is behind the archive. Such a member would accept the watch without
   * an error, but its later events might not continue the archived history.
   */
  async #checkedStatus(client: StreamClient, signal: AbortSignal): Promise<EtcdStatus> {
    const deadline = startDeadline(this.#options.clock, REQUEST_TIMEOUT_MS, signal);
    const asked = this.#options.times?.readStatus(client, deadline.signal) ?? client.status(deadline.signal);
    const status = await asked.finally(() => deadline.release());
    if (status.clusterId !== this.#options.clusterId) throw this.#otherCluster(status.clusterId);
    const revision = BigInt(status.revision);
    const { restoredAt = 0n } = this.#options;
    if (this.#next === 0n) this.#skip({ reason: 'begin', from: '1', to: String(revision) });
    else if (this.#next <= restoredAt)
      this.#skip({ reason: 'begin', from: String(this.#next), to: String(restoredAt) });
    else if (revision < this.#next - 1n) {
      throw new EtcdError(
        'other',
        `the member is only at revision ${revision}, but the archive has already reached revision ${this.#next - 1n}`,
      );
    }
    return status;
  }

  #handleEnding(ending: WatchEnding): void {
    switch (ending.kind) {
      case 'other-cluster':
        throw this.#otherCluster(ending.clusterId);
      case 'compacted':
        // Count the compaction revision itself as missing, because compaction may have removed its delete events.
        this.#skip({ reason: 'compacted', from: String(this.#next), to: String(ending.compactRevision) });
        return;
      case 'lost':
        this.#skip({ reason: 'lost', from: String(ending.from), to: String(ending.to) });
        return;
      case 'cancelled':
        throw etcdErrorOf('the watch was cancelled', UNKNOWN, ending.reason, undefined);
    }
  }

  #skip(gap: Gap): void {
    const { queue, logger, onGap } = this.#options;
    if (gap.reason !== 'begin') logger.warn('revisions are missing from the archive', { ...gap });
    queue.addGap(gap);
    this.#continueAfter(BigInt(gap.to));
    onGap(gap);
  }

  #continueAfter(revision: bigint): void {
    [this.#next, this.#lastEvents] = [revision + 1n, []];
  }

  #otherCluster(clusterId: string): EtcdError {
    return new EtcdError(
      'other',
      `the member belongs to cluster ${clusterId}, not ${this.#options.clusterId}`,
    );
  }
}
