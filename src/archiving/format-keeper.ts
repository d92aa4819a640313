import { isDamage } from '../backup/errors.ts';
import { type Archive, renewIdentity, scanEpochs, upgradeArchive } from '../backup/log/archive.ts';
import { paced } from '../backup/upkeep/pace.ts';
import { Packer } from '../backup/upkeep/packer.ts';
import { storeRule } from '../backup/upkeep/stored-rule.ts';
import { backoffMs } from '../base/backoff.ts';
import { HOUR_MS } from '../base/duration.ts';
import { describeError } from '../base/errors.ts';
import { isInUse, type PublishedRetention, type PublishedStorage } from '../protocol/api/archive-view.ts';
import { formatThinning, NO_THINNING } from '../protocol/options/thinning.ts';
import type { KeptPlace } from './shared.ts';

const RETRY_FIRST_MS = 10_000;
/** The log is listed at most once for this many segments. */
const SEGMENTS_MIN = 25;

/** Upgrades a place, packs its log, and renews the documents that all its backups depend on. */
export class FormatKeeper {
  readonly #kept: KeptPlace;
  #archive: Archive | null = null;
  /** One for each epoch that may have work left, the newest first. */
  #packers: readonly Packer[] = [];
  #found: Pick<PublishedStorage, 'packedUpTo' | 'problem'> = {};
  /** The newest full backup when the place was last opened. */
  #openedAfter: string | undefined;
  /** The epoch at that time. An open place takes any later one for another cluster's. */
  #openedIn = 0;
  /** The next pack cannot be complete before the log has both. */
  #due: { readonly revision: bigint; readonly atMs: number } | null = null;
  #notBeforeMs = 0;
  #failures = 0;
  #working = Promise.resolve();
  #reportedRule: string | undefined;
  #retention: PublishedRetention | undefined;

  constructor(kept: KeptPlace) {
    this.#kept = kept;
  }

  /** Starts the work that is due. */
  tick(): void {
    const { shared } = this.#kept;
    const [view, nowMs] = [this.#kept.progress(), shared.clock.monotonicMs()];
    if (!isInUse(view) || view.lastFull === null || nowMs < this.#notBeforeMs || shared.ended.aborted) return;
    const due = this.#due;
    const hasGrown = due !== null && nowMs >= due.atMs && BigInt(view.archivedRevision) >= due.revision;
    if (hasGrown || view.lastFull.name !== this.#openedAfter) this.#working = this.#work(view.lastFull.name);
  }

  /** For a location that is out of use, and whose log is about to be written again. Resolves once no packer runs. */
  async forgetLog(): Promise<void> {
    await this.#working;

    this.#openedAfter = undefined;
  }

  /** What the place keeps, or `undefined` while that is not read, or cannot be. */
  get retention(): PublishedRetention | undefined {
    return this.#retention;
  }

  /** Returns nothing for a directory that can fence. */
  published(): { readonly storage?: PublishedStorage } {
    const archive = this.#archive;
    if (archive === null) return {};
    const { usesPacks, isConditional } = archive.store.capabilities;
    if (!usesPacks && isConditional) return {};
    return {
      storage: {
        format: archive.format,
        canFence: isConditional,
        ...this.#found,
      },
    };
  }

  async #work(lastFull: string): Promise<void> {
    const { passes, ended, clock, log } = this.#kept.shared;
    this.#notBeforeMs = Number.POSITIVE_INFINITY;
    try {
      await passes.whileCalm(ended, async (signal) => {
        const number = await passes.first(({ epoch }) => epoch, signal);
        if (lastFull !== this.#openedAfter || number !== this.#openedIn) await this.#open(signal);
        [this.#openedAfter, this.#openedIn] = [lastFull, number];
        await this.#pack(signal);
      });
      [this.#notBeforeMs, this.#failures] = [0, 0];
      this.tick();
    } catch (error) {
      if (ended.aborted) return;
      this.#failures += 1;
      this.#notBeforeMs = clock.monotonicMs() + backoffMs(this.#failures, RETRY_FIRST_MS, HOUR_MS);
      this.#openedAfter = undefined;
      this.#found = { ...this.#found, problem: describeError(error) };
      log.warn('the upkeep of the archive has failed; retrying', { problem: describeError(error) });
    }
  }

  async #open(signal: AbortSignal): Promise<void> {
    const { place, shared } = this.#kept;
    const found = await place.open(signal);
    [this.#archive, this.#packers, this.#found] = [found, [], {}];
    if (found === null) return;
    const archive = await upgradeArchive(found, signal);
    this.#archive = archive;
    if (archive !== found) this.#kept.reopen();
    await renewIdentity(archive, signal);
    await this.#storeRule(archive, signal);
    if (!archive.store.capabilities.usesPacks) return;
    const epochs = (await scanEpochs(archive, signal)).sound.toReversed();
    this.#packers = epochs.map((epoch) => new Packer(paced(archive, shared.pace?.rest), epoch));
  }

  async #storeRule(archive: Archive, signal: AbortSignal): Promise<void> {
    const [{ policy, location }, { report }] = [this.#kept.place.access, this.#kept.shared];
    if (policy === undefined) return;
    try {
      const asked = formatThinning(policy.thinning ?? NO_THINNING);
      this.#retention = await storeRule(archive, policy, signal);
      const rule = formatThinning(this.#retention.thinning);
      if (rule !== asked && rule !== this.#reportedRule)
        report(`${location} keeps its own rule ${rule}`, 'only `backup prune --keep-thinned` shortens it');
      this.#reportedRule = rule;
    } catch (error) {
      // The survey reports it, and packing must go on.
      if (!isDamage(error)) throw error;
      this.#retention = undefined;
    }
  }

  async #pack(signal: AbortSignal): Promise<void> {
    const [{ clock }, { segmentMs = 0 }] = [this.#kept.shared, this.#kept.place.access.limits];
    const [newest, ...older] = this.#packers;
    const before = { revision: BigInt(this.#kept.progress().archivedRevision), atMs: clock.monotonicMs() };
    this.#due = null;
    if (newest === undefined) return;
    // One step at a time, so that an old archive's hours of packing show their progress, and let the rest go on.
    const hasMore = await newest.step(signal);
    if (!hasMore && (await older[0]?.step(signal)) === false) this.#packers = [newest, ...older.slice(1)];
    const lacking = hasMore || older.length > 0 ? 0 : Math.max(SEGMENTS_MIN, newest.dueAt - newest.reached);
    this.#due = { revision: before.revision + BigInt(lacking), atMs: before.atMs + lacking * segmentMs };
    this.#found = { packedUpTo: newest.packedUpTo };
  }
}
