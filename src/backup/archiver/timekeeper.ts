import { earliestOf } from '../format/write-time.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { timeOf } from '../log/log-runs.ts';
import type { LogPosition } from '../log/log-segments.ts';
import { putWatchMark, readWatchMark } from '../log/watch-mark.ts';
import { REQUEST_TIMEOUT_MS, RevisionPoller, type RevisionPollerOptions } from './revision-poller.ts';
import { LATE_MS } from './write-periods.ts';

export interface TimekeeperOptions extends Omit<RevisionPollerOptions, 'clusterId'> {
  readonly archive: Archive;
  readonly epoch: Epoch;
}

/** After a crash, up to this much of the time before it counts as not watched. In a bucket, each write is billed. */
const STORE_MS = 20_000;
/** A shutdown waits this long for the member, and as long for the store. */
const LAST_REQUEST_TIMEOUT_MS = 500;

/** While nothing is written, it stores the poller's latest answer for the next archiver. */
export class Timekeeper extends RevisionPoller {
  /** The revisions after the log's end at the start were written after this time. */
  resumedAtMs: number | null = null;
  readonly #options: TimekeeperOptions;
  #storedMs: number | null = null;

  constructor(options: TimekeeperOptions) {
    super({ ...options, clusterId: options.epoch.document.clusterId });
    this.#options = options;
  }

  /** Finds out until when the log's end is known to have been the cluster's revision. */
  async resume(end: LogPosition, signal: AbortSignal): Promise<void> {
    const atMs = await this.#findLastWatched(end, signal);

    this.resumedAtMs = atMs;
    this.periods.note({ revision: end.lastRevision, atMs });
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.poll(signal), this.#keepStoring(signal)]);
  }

  /** Stores the moment at which an archiver stops. Call it after {@link run}. */
  async finish(signal: AbortSignal): Promise<void> {
    await this.askOnce(LAST_REQUEST_TIMEOUT_MS, signal);
    await this.#store({ isLast: true }, signal);
  }

  async #findLastWatched(end: LogPosition, signal: AbortSignal): Promise<number> {
    const { archive, epoch } = this.#options;
    const revision = end.lastRevision;

    const read = (within: AbortSignal) => readWatchMark(archive, epoch, within);
    const stored = await this.attempt('read the watch mark', REQUEST_TIMEOUT_MS, signal, read);
    const mark = stored !== null && stored.revision <= revision ? stored : null;
    if (mark?.revision === revision) return mark.atMs;

    const find = (within: AbortSignal) => timeOf(archive, epoch, { revision, end, signal: within });
    const logged = await this.attempt('read the time of the log’s end', REQUEST_TIMEOUT_MS, signal, find);
    return logged === null ? (mark?.atMs ?? epoch.document.createdAtMs) : earliestOf(logged);
  }

  async #keepStoring(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#options.clock.sleep(STORE_MS, signal);
      if (signal.aborted) return;

      await this.#store({ isLast: false }, signal);
    }
  }

  async #store({ isLast }: { readonly isLast: boolean }, signal: AbortSignal): Promise<void> {
    const [toleranceMs, limitMs] = isLast ? [0, LAST_REQUEST_TIMEOUT_MS] : [LATE_MS, STORE_MS];
    const { archive, epoch, seenRevision } = this.#options;
    const mark = this.periods.markBeyondLog(seenRevision(), toleranceMs);
    if (mark === null || mark.atMs === this.#storedMs) return;

    await this.attempt('store the watch mark', limitMs, signal, async (within) => {
      await putWatchMark(archive, epoch, mark, within, { mayMove: !isLast });
      this.#storedMs = mark.atMs;
    });
  }
}
