import type { Clock, Logger } from '../../base/ports.ts';
import { laterOf } from '../backend/revision-key.ts';
import type { WatchMark } from '../log/watch-mark.ts';
import type { ArchiverLimits } from './archiver-limits.ts';
import { type Bookmark, readBookmark } from './bookmark.ts';
import { CatchUp, type CatchUpOptions } from './catch-up.ts';
import { LeaseGrants } from './lease-grants.ts';
import { LogQueue } from './log-queue.ts';
import { RevisionPoller } from './revision-poller.ts';
import { RevisionWatcher, type RevisionWatcherOptions } from './revision-watcher.ts';
import { Spool, type SpoolStorage } from './spool.ts';
import {
  type EpochName,
  type FoundFile,
  findLastStretch,
  isOfEpoch,
  readSpoolFiles,
  UNLOCKED_WRITER,
} from './spool-files.ts';

export interface SpoolerOptions
  extends Pick<RevisionWatcherOptions, 'members' | 'connect'>,
    Pick<CatchUpOptions, 'createSnapshotFile'> {
  readonly epoch: EpochName;
  /** The cluster's revision. */
  readonly revision: bigint;
  /** Whether etcd can be restored within an epoch, so that only the writes identify a history (rule F2). */
  readonly needsOverlap: boolean;
  readonly storage: SpoolStorage;
  readonly limits: ArchiverLimits;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface SpoolerStatus {
  readonly seenRevision: bigint;
  readonly waitingBytes: number;
  readonly spooledBytes: number;
  /** When the oldest revision in the epoch's files was received. */
  readonly oldestAtMs: number | null;
}

interface Start {
  /** The spool gets the revisions after this one. */
  readonly after: bigint;
  /** Up to this revision, it would have nothing that is not saved elsewhere. */
  readonly saved: bigint;
  /** See `Stretch.joinsAfter`. */
  readonly joinsAfter: bigint;
  readonly mark: WatchMark;
}

/** Without a bookmark, the log probably ends among this many of the last revisions. etcd replays them cheaply. */
const LOOK_BACK = 2_000n;
/** Every etcd begins at this revision, with no keys. */
const EMPTY_REVISION = 1n;
/** A spool file continues no segment. */
const NO_HASH = '0'.repeat(64);

/**
 * Fills the spool while no archiver can, because the log cannot be opened (rule F11). It continues the epoch's last spool
 * file, or else begins with revisions that the log already has, so that the two can be compared. An archiver later takes
 * the files over like those of a predecessor.
 */
export class Spooler {
  readonly #options: SpoolerOptions;
  readonly #start: Start;
  readonly #earlier: readonly FoundFile[];
  readonly #queue: LogQueue;
  #watcher: RevisionWatcher | null = null;

  /** Rejects if the spool cannot be read. */
  static async open(options: SpoolerOptions, signal: AbortSignal): Promise<Spooler> {
    const { storage, epoch } = options;
    const { files } = await readSpoolFiles(storage.store, signal);

    return new Spooler(options, files, await readBookmark(storage, epoch, signal));
  }

  private constructor(options: SpoolerOptions, files: readonly FoundFile[], bookmark: Bookmark | null) {
    const { epoch, needsOverlap, storage, limits, clock, logger } = options;
    this.#options = options;
    this.#earlier = files.filter(({ stretch }) => stretch !== null && isOfEpoch(epoch, stretch));
    this.#start = chooseStart(options, this.#earlier, bookmark);

    const { after, joinsAfter } = this.#start;
    const spool = new Spool(
      {
        archive: { id: epoch.archiveId, format: 2 },
        epoch: { document: epoch, hash: NO_HASH },
        generation: 0,
        writer: UNLOCKED_WRITER,
        unlocked: needsOverlap
          ? { joinsAfter, isRaisedByGap: true }
          : { joinsAfter: 0n, isRaisedByGap: false },
        storage,
        clock,
        logger,
      },
      { queued: [], kept: files },
      null,
    );
    this.#queue = new LogQueue({
      bytesMax: limits.waitingBytesMax,
      batchBytesMax: limits.batchBytesMax,
      clock,
      // Nothing reads from this queue, so it cannot lose its spool.
      spooling: { spool, after, isStoreAway: () => this.#hasNews, onLost: () => after, logger },
    });
  }

  status(): SpoolerStatus {
    const queue = this.#queue;
    const earlierAtMs = this.#earlier.find(({ atMs }) => atMs !== null)?.atMs;

    return {
      seenRevision: this.#seenRevision,
      waitingBytes: this.#hasNews ? queue.waitingBytes : 0,
      spooledBytes: this.#earlier.reduce((sum, { sizeBytes }) => sum + sizeBytes, queue.spooledBytes),
      oldestAtMs: earlierAtMs ?? (this.#hasNews ? queue.oldestAtMs : null),
    };
  }

  /** Spools until `stopping` aborts, and then saves what is in memory. Rejects only on a bug. */
  async run(stopping: AbortSignal): Promise<void> {
    const { epoch, members, connect, createSnapshotFile, limits, clock, logger } = this.#options;
    const { clusterId } = epoch;
    const queue = this.#queue;
    const member = (): string | null => this.#watcher?.status().url ?? null;
    const seenRevision = (): bigint => this.#seenRevision;

    const times = new RevisionPoller({ clusterId, member, members, connect, seenRevision, clock, logger });
    times.periods.note(this.#start.mark);
    const leases = new LeaseGrants({ queue, member, connect, clock, logger, stopping, onMissing: ignore });
    const source = { clusterId, members, connect, clock };
    this.#watcher = new RevisionWatcher({
      ...source,
      start: this.#start.after + 1n,
      queue,
      leases,
      times,
      catchUp: new CatchUp({ ...source, createSnapshotFile, limits, logger, stopping }),
      logger,
      onGap: ignore,
    });

    try {
      await Promise.all([
        this.#watcher.run(stopping),
        leases.run(),
        times.poll(stopping),
        queue.spill(stopping),
      ]);
    } finally {
      await queue.close(this.#hasNews);
    }
  }

  get #seenRevision(): bigint {
    return this.#watcher?.status().seenRevision ?? this.#start.after;
  }

  get #hasNews(): boolean {
    return this.#seenRevision > this.#start.saved;
  }
}

/** The archiver that takes the files over finds their gaps, and takes the full backups. */
function ignore(): void {}

function chooseStart(
  { epoch, revision }: SpoolerOptions,
  files: readonly FoundFile[],
  bookmark: Bookmark | null,
): Start {
  const logged = BigInt(bookmark?.revision ?? 0);
  const stretch = findLastStretch(files, epoch);
  if (stretch !== undefined && stretch.last >= logged) {
    const { last, joinsAfter = 0n } = stretch;
    const mark = files.findLast((file) => file.mark !== null)?.mark;
    return {
      after: last,
      saved: last,
      joinsAfter,
      mark: mark ?? { revision: last, atMs: bookmark?.atMs ?? 0 },
    };
  }

  const after = laterOf(bookmark === null ? revision - LOOK_BACK : logged - 1n, EMPTY_REVISION);
  return {
    after,
    saved: laterOf(logged, after),
    joinsAfter: after === EMPTY_REVISION ? 0n : after,
    mark: { revision: after, atMs: bookmark?.atMs ?? 0 },
  };
}
