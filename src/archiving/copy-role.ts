import { laterOf } from '../backup/backend/revision-key.ts';
import { WRITER_PREFIX } from '../backup/copy/copied-log.ts';
import { assertFeedContinues } from '../backup/copy/feed-check.ts';
import { ArchiveError } from '../backup/errors.ts';
import { revisionOf } from '../backup/log/full.ts';
import { orAborted } from '../base/deadline.ts';
import { hasCode, hintOf } from '../base/errors.ts';
import { option, sentences } from '../base/message.ts';
import { isInUse, type PublishedArchive, type PublishedCopy } from '../protocol/api/archive-view.ts';
import type { ArchiveRole } from './archive-role.ts';
import { CopyFollower, type CopyProgress } from './copy-follower.ts';
import type { ClusterFacts } from './host.ts';
import {
  endOf,
  type PlaceKeeper,
  publishedTest,
  type Role,
  refusedBecause,
  WAITING,
} from './place-keeper.ts';
import { unreadable } from './places.ts';
import type { Progress } from './shared.ts';

/** The time in which one epoch goes from the members straight into the copy. It may take several turns. */
interface Feed {
  readonly epoch: number;
  known: CopyProgress;
  /** Once it is set, no turn takes the log back from the other writer. */
  fence?: ArchiveError;
}

/**
 * The copy is fed once the archive has taken nothing for this long. Feeding skips the history that the copy lacks, so an
 * archive that is only slow to open gets more time.
 */
const FEED_AFTER_MS = { failing: 5_000, opening: 60_000 };
/** It follows again once the archive is at most this far behind the cluster, apart from the time for gathering a segment. */
const CAUGHT_UP_MS = 5_000;
/** The next turn mends these by itself. */
const TRANSIENT: ReadonlySet<ArchiveError['code']> = new Set(['fenced', 'missing']);

/** `--archive-copy` follows the archive, and the members feed it while the archive is away. Nothing flows back from it. */
export class CopyRole implements Role {
  readonly backoff = { msMax: 30_000, isResetByReopen: false };
  readonly #keeper: PlaceKeeper;
  readonly #first: ArchiveRole;
  #source: CopyFollower | Feed;
  #awaySinceMs: number | null = null;

  constructor(keeper: PlaceKeeper, first: ArchiveRole) {
    this.#keeper = keeper;
    this.#first = first;
    this.#source = new CopyFollower(keeper, first);
  }

  async write(signal: AbortSignal): Promise<void> {
    const [source, failed] = [this.#source, new AbortController()];
    if (this.#isWaiting) return;
    // A feed stores its last revisions within seconds. A follower has none of its own, and may hang in the archive.
    if (!(source instanceof CopyFollower)) return await this.#feed(source, signal);
    await orAborted(signal, source.run(AbortSignal.any([signal, failed.signal]))).finally(() =>
      failed.abort(),
    );
  }

  onFailure(error: unknown): ReturnType<Role['onFailure']> {
    const [source, { place, halted, shared }] = [this.#source, this.#keeper];
    const isRefusal = error instanceof ArchiveError && !TRANSIENT.has(error.code);
    const { problem: cause } = unreadable(error, place.access);
    const hint = isRefusal ? hintOf(error, '') : '';
    const hasOwnData = hasCode(error, 'other-archive', 'other-history');
    const wayOn = hasOwnData
      ? sentences` Restore what you need, and then change ${option('--archive-copy')}.`
      : '';
    const message = hint === '' ? cause : sentences`${cause}. ${hint}${wayOn}`;
    const problem = String(message);
    if (problem !== halted?.problem) shared.log.warn('failed to copy the archive; retrying', { problem });
    this.#keeper.halt(isRefusal ? refusedBecause(message) : { state: 'away', problem });
    return source instanceof CopyFollower && source.progress().state === 'following' ? 'steady' : 'failing';
  }

  afterPass(cluster: ClusterFacts): void {
    const [keeper, first, { revision }] = [this.#keeper, this.#first.progress(), this.#known()];
    keeper.lag.note(BigInt(first.archivedRevision), revision);
    keeper.lag.note(cluster.revision, revision);
    const source = this.#sourceFor(cluster, first);
    if (source !== this.#source) {
      [this.#source, keeper.archiver] = [source, undefined];
      keeper.reopen();
    }
  }

  progress(): Progress {
    const { state, revision, lastFull } = this.#known();
    const id = this.#keeper.shared.passes.newest?.archiveId ?? null;
    return { id, state, archivedRevision: String(revision), lastFull, gaps: [] };
  }

  view(): PublishedCopy {
    const [{ state, problem, revision, tests }, { place, archiver, lag }] = [this.#known(), this.#keeper];
    return {
      place: place.access.location,
      state,
      problem,
      problemParts: this.#keeper.halted?.problemParts,
      ...(archiver && { isFed: true }),
      copiedRevision: String(revision),
      lagMs: lag.behindMs(revision),
      lastVerification: publishedTest(tests?.lastVerification),
      nextTestAtMs: tests?.nextTestAtMs ?? null,
      testObstacle: tests?.testObstacle ?? null,
    };
  }

  get #isWaiting(): boolean {
    const hasNothingToFollow = this.#source instanceof CopyFollower && !isInUse(this.#first.progress());
    return hasNothingToFollow || this.#keeper.phase === 'stopped';
  }

  #sourceFor(cluster: ClusterFacts, first: PublishedArchive): CopyFollower | Feed {
    const { epoch, hasData, members } = cluster;
    const { access, clock } = this.#keeper.shared;
    const [source, nowMs] = [this.#source, clock.monotonicMs()];
    this.#awaySinceMs = isInUse(first) || !hasData ? null : (this.#awaySinceMs ?? nowMs);
    if (source instanceof CopyFollower) {
      const afterMs = FEED_AFTER_MS[first.problem === null ? 'opening' : 'failing'];
      if (nowMs - (this.#awaySinceMs ?? nowMs) < afterMs || members.length === 0) return source;
      return { epoch, known: { ...this.#known(), epoch, problem: null } };
    }
    const hasCaughtUp = isInUse(first) && first.lagMs <= CAUGHT_UP_MS + (access.limits.segmentMs ?? 0);
    const isOver = hasCaughtUp || source.epoch !== epoch;
    return isOver ? new CopyFollower(this.#keeper, this.#first) : source;
  }

  async #feed(feed: Feed, signal: AbortSignal): Promise<void> {
    if (feed.fence !== undefined) throw feed.fence;
    const keeper = this.#keeper;
    const [{ clock, ids, report }, { access }] = [keeper.shared, keeper.place];
    const opened = await orAborted(signal, keeper.shared.openCopy(keeper.place, signal));
    const cluster = { members: keeper.shared.passes.members, connect: keeper.shared.access.connect, clock };
    await orAborted(signal, assertFeedContinues({ ...opened, ...cluster }, signal));

    const archive = await keeper.admit(opened.archive, signal);

    // The spool belongs to the archive, which catches up from it.
    const archiver = keeper.startArchiver(
      { ...opened, archive },
      { writer: WRITER_PREFIX + ids.uuid(), spool: null },
      signal,
    );
    report(
      `new revisions go straight to the second backup location ${access.location}`,
      'the archive takes no writes',
    );
    try {
      await endOf(archiver, clock, signal);
    } catch (error) {
      if (!(error instanceof ArchiveError && error.code === 'fenced') || archiver.flush() === null)
        throw error;
      feed.fence = new ArchiveError('other-owner', `another writer has taken over ${access.location}`, {
        hint: 'Stop the other writer, and restart this one.',
      });
      throw feed.fence;
    } finally {
      keeper.archiver = undefined;
    }
  }

  /** Knows nothing but the state while the copy is in an earlier epoch. */
  #known(): CopyProgress {
    const [keeper, source] = [this.#keeper, this.#source];
    const found = source instanceof CopyFollower ? source.progress() : this.#fedBy(source);
    if (keeper.phase === 'turn' && found.state !== 'starting') keeper.halted = null;
    const isEarlier = found.epoch !== keeper.shared.passes.newest?.epoch;
    return {
      ...found,
      ...(isEarlier && { revision: 0n, lastFull: null, tests: undefined }),
      ...(this.#isWaiting ? WAITING : keeper.halted),
    };
  }

  #fedBy(feed: Feed): CopyProgress {
    const numbers = this.#keeper.archiver?.status();
    if (numbers === undefined || numbers.state === 'starting') return { ...feed.known, state: 'starting' };
    const { state, problem, lastFull, fullWanted, archivedRevision } = numbers;
    // While a full backup is wanted, the log may not follow from the last one.
    const reached = fullWanted === null ? archivedRevision : feed.known.revision;
    const revision = lastFull === null ? 0n : laterOf(reached, revisionOf(lastFull));
    feed.known = {
      ...feed.known,
      state: state === 'away' ? state : 'following',
      problem,
      revision,
      lastFull,
      tests: numbers,
    };
    return feed.known;
  }
}
