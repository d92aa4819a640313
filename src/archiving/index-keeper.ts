import { Indexer, pruneIndex } from '../backup/key-index/indexer.ts';
import { backoffMs } from '../base/backoff.ts';
import { HOUR_MS, MINUTE_MS } from '../base/duration.ts';
import { describeError } from '../base/errors.ts';
import { isInUse } from '../protocol/api/archive-view.ts';
import type { KeptPlace } from './shared.ts';

/** After a start, the log and the first full backup come first. */
const PAUSE_MS = 2 * MINUTE_MS;
/** A log that has grown by less has no new stretch, and is looked at only to prune its index. */
const GROWTH_MIN = 500n;
const IDLE_PAUSE_MS = HOUR_MS;

/** Keeps a place's index (rule F13). Nothing waits for it, and a failure only makes the history slower to read. */
export class IndexKeeper {
  readonly #kept: KeptPlace;
  readonly #indexer: Indexer | null;
  #last: { readonly atMs: number; readonly revision: bigint } | null = null;
  #notBeforeMs: number | null = null;
  #failures = 0;

  constructor(kept: KeptPlace) {
    const { indexRules = null } = kept.place.access;
    this.#kept = kept;
    this.#indexer = indexRules && new Indexer(indexRules, this.#rest);
  }

  /** Starts the work if it is due. */
  tick(): void {
    const { place, shared } = this.#kept;
    if (place.access.indexRules === undefined || shared.ended.aborted) return;

    const nowMs = shared.clock.monotonicMs();
    this.#notBeforeMs ??= nowMs + PAUSE_MS;
    if (nowMs < this.#notBeforeMs) return;

    const view = this.#kept.progress();
    if (!isInUse(view) || view.lastFull === null) return;

    const last = this.#last;
    const revision = BigInt(view.archivedRevision);
    const hasGrown = this.#indexer !== null && revision >= (last?.revision ?? 0n) + GROWTH_MIN;
    if (last === null || hasGrown || nowMs >= last.atMs + IDLE_PAUSE_MS) void this.#work(revision);
  }

  async #work(revision: bigint): Promise<void> {
    const { place, shared } = this.#kept;
    const { passes, ended, clock, log } = shared;
    this.#notBeforeMs = Number.POSITIVE_INFINITY;

    try {
      await passes.whileCalm(ended, async (signal) => {
        const archive = await place.open(signal);
        if (archive !== null) await (this.#indexer?.update(archive, signal) ?? pruneIndex(archive, signal));
      });
      this.#last = { atMs: clock.monotonicMs(), revision };
      this.#failures = 0;
    } catch (error) {
      if (ended.aborted) return;
      this.#failures += 1;
      log.warn('the index of the archive was not updated; retrying', { problem: describeError(error) });
    }
    this.#notBeforeMs = clock.monotonicMs() + backoffMs(this.#failures + 1, PAUSE_MS, HOUR_MS);
  }

  /** A segment that is in memory would otherwise keep the archiver waiting until it is indexed. */
  readonly #rest = async (): Promise<void> => {
    const { clock, pace, ended } = this.#kept.shared;
    await clock.sleep(1, ended);
    await pace?.rest();
  };
}
