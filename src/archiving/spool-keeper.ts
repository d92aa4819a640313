import { ARCHIVER_LIMITS } from '../backup/archiver/archiver-limits.ts';
import { type Bookmark, putBookmark } from '../backup/archiver/bookmark.ts';
import { FLUSH_MS_MAX } from '../backup/archiver/shutdown.ts';
import type { SpoolStorage } from '../backup/archiver/spool.ts';
import type { EpochName } from '../backup/archiver/spool-files.ts';
import { Spooler } from '../backup/archiver/spooler.ts';
import { LATE_MS } from '../backup/archiver/write-periods.ts';
import type { Archive } from '../backup/log/archive.ts';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { ClusterFacts } from './host.ts';
import type { Shared } from './shared.ts';
import { setAsideStaleSpool } from './stale-spool.ts';

/** After a crash, the revisions of this time are spooled again. */
const BOOKMARK_MS = 5_000;
const RETRY_MS = 10_000;
const NEVER = new AbortController().signal;

interface Spooling {
  readonly stop: AbortController;
  readonly ended: Promise<void>;
}

/**
 * Rule F11. The spool has one writer at a time: the archiver that has the lock, or else a {@link Spooler}, for which this
 * keeps a bookmark.
 */
export class SpoolKeeper {
  readonly #shared: Shared;
  /** Aborts once the archiver that has the spool has ended. */
  #holder: AbortSignal | null = null;
  #spooling: Spooling | null = null;
  #spooler: Spooler | null = null;
  /** Set while the epoch has begun in this process, and has no log that a spool could continue. */
  #lacksLog = false;
  #isClosed = false;
  #storage: SpoolStorage | null = null;
  #bookmark: Bookmark | null = null;
  #refreshBookmark = (): void => {};
  #saved = { content: '', atMs: Number.NEGATIVE_INFINITY };
  #saving: Promise<void> | null = null;

  constructor(shared: Shared) {
    this.#shared = shared;
  }

  afterPass(
    cluster: ClusterFacts,
    isNewEpoch: boolean,
    first: { readonly view: () => PublishedArchive; readonly isAway: boolean },
  ): void {
    const { access, clock } = this.#shared;
    if (isNewEpoch) {
      this.#lacksLog = true;
      this.#holder = null;
      this.#spooling?.stop.abort();
    }

    const { archiveId, clusterId, hasData, revision } = cluster;
    if (archiveId === null || clusterId == null || !hasData || this.#isClosed) return;
    const epoch = { archiveId, epoch: cluster.epoch, clusterId };

    if (this.#holder?.aborted === false) {
      this.#refreshBookmark = (): void => {
        this.#bookmark = createBookmark(epoch, cluster, first.view(), clock.wallMs()) ?? this.#bookmark;
      };
      this.#refreshBookmark();
      if (clock.monotonicMs() - this.#saved.atMs >= BOOKMARK_MS) void this.#save();
    } else if (first.isAway && revision > 0n && !this.#lacksLog && archiveId !== access.givenUp) {
      this.#spooling ??= this.#startSpooling(epoch, revision);
    }
  }

  /**
   * Gives the spool to the archiver that has opened the log, until `held` aborts. Rejects if the archive cannot be
   * compared with what was spooled without the lock.
   */
  async handOver(archive: Archive, held: AbortSignal, signal: AbortSignal): Promise<void> {
    if (held.aborted) return;
    this.#holder = held;
    this.#lacksLog = false;

    try {
      await this.#stopSpooling();
      await setAsideStaleSpool(this.#shared, archive, signal, { onlyAfterUnlocked: true });
    } catch (error) {
      if (this.#holder === held) this.#holder = null;
      throw error;
    }
  }

  /** Saves the bookmark at once, so that the loss of what has been archived by now can be named. Never rejects. */
  async saveBookmark(): Promise<void> {
    if (this.#holder?.aborted === false) this.#refreshBookmark();
    await this.#saving;
    await this.#save();
  }

  /** Never rejects. */
  async close(): Promise<void> {
    const { clock, log } = this.#shared;
    this.#isClosed = true;
    const finish = async (): Promise<void> => {
      await this.#stopSpooling();
      await this.saveBookmark();
    };

    await withDeadline(clock, FLUSH_MS_MAX, NEVER, finish).catch(() =>
      log.warn('timed out waiting for the spool'),
    );
  }

  /** Adds what waits without the lock. It is not called archived, so it permits no compaction. */
  shownIn(view: PublishedArchive): PublishedArchive {
    if (this.#spooler === null) return view;

    const { seenRevision, waitingBytes, spooledBytes, oldestAtMs } = this.#spooler.status();
    const ageMs = oldestAtMs === null ? 0 : this.#shared.clock.wallMs() - oldestAtMs;
    const lagMs = Math.max(view.lagMs, ageMs);
    return { ...view, seenRevision: String(seenRevision), waitingBytes, spooledBytes, lagMs };
  }

  #startSpooling(epoch: EpochName, revision: bigint): Spooling {
    const stop = new AbortController();
    const ended = this.#spool(epoch, revision, stop.signal).finally(() => {
      this.#spooling = null;
      this.#spooler = null;
    });
    return { stop, ended };
  }

  async #stopSpooling(): Promise<void> {
    this.#spooling?.stop.abort();
    await this.#spooling?.ended;
  }

  /** Never rejects. */
  async #spool(epoch: EpochName, revision: bigint, signal: AbortSignal): Promise<void> {
    const { access, passes, findsRestores = false, clock, log } = this.#shared;

    try {
      const storage = await access.openSpool();
      if (storage !== null) {
        const options = {
          epoch,
          revision,
          needsOverlap: findsRestores,
          members: () => Promise.resolve(passes.members),
          connect: access.connect,
          createSnapshotFile: access.createSnapshotFile,
          storage,
          limits: { ...ARCHIVER_LIMITS, ...access.limits },
          clock,
          logger: log,
        };
        this.#spooler = await Spooler.open(options, signal);
        log.info('new revisions are spooled until the archive can be opened');
        await this.#spooler.run(signal);
      }
    } catch (error) {
      if (!signal.aborted) log.warn('the spool is unavailable', { problem: describeError(error) });
    }
    await clock.sleep(RETRY_MS, signal);
  }

  /** Never rejects, because an older bookmark only means that more is spooled. */
  #save(): Promise<void> {
    this.#saving ??= this.#putBookmark()
      .catch((error: unknown) => {
        this.#shared.log.debug('cannot save the bookmark', { problem: describeError(error) });
      })
      .finally(() => {
        this.#saving = null;
      });
    return this.#saving;
  }

  async #putBookmark(): Promise<void> {
    const { access, clock } = this.#shared;
    const bookmark = this.#bookmark;
    const content = JSON.stringify({ ...bookmark, atMs: 0 });
    if (bookmark === null || content === this.#saved.content) return;

    this.#saved.atMs = clock.monotonicMs();
    this.#storage ??= await access.openSpool();
    if (this.#storage !== null) await putBookmark(this.#storage, bookmark, NEVER);
    this.#saved.content = content;
  }
}

/** Takes the location that is further behind, so that the spool continues both. */
function createBookmark(
  epoch: EpochName,
  { position }: ClusterFacts,
  { archivedRevision, lagMs, copy }: PublishedArchive,
  nowMs: number,
): Bookmark | null {
  if (archivedRevision === '0') return null;

  const copied = copy?.state === 'following' ? BigInt(copy.copiedRevision) : 0n;
  const isCopyBehind = copy !== undefined && copied > 0n && copied < BigInt(archivedRevision);
  const [revision, behindMs] = isCopyBehind ? [copy.copiedRevision, copy.lagMs] : [archivedRevision, lagMs];
  const archived = isCopyBehind ? archivedRevision : undefined;
  return { ...epoch, revision, archived, atMs: Math.floor(nowMs - behindMs - LATE_MS), position };
}
