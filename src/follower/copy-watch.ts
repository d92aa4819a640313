import type { PlaceAccess } from '../archiving/archive-access.ts';
import { findWriter, WATCH_MS_MAX } from '../archiving/living-writer.ts';
import { archiveIn } from '../archiving/places.ts';
import { ownEpochsOf } from '../archiving/takeover.ts';
import { isCopied } from '../backup/copy/copied-log.ts';
import { compareEpoch, hasOwnWrites } from '../backup/copy/epoch-relation.ts';
import { completeEndPin, type PinnedEnd, readEndPins } from '../backup/follow/end-pins.ts';
import { readHistoryEnd } from '../backup/follow/history-end.ts';
import { type Archive, scanEpochs } from '../backup/log/archive.ts';
import { lastHeaderOf } from '../backup/log/log-end.ts';
import { boundedStore, limited } from '../backup/store/bounded-store.ts';
import { backoffMs } from '../base/backoff.ts';
import { orAborted, withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { type Claim, storePosition } from './claim.ts';
import type { FollowerContext } from './follower-ports.ts';

const LOOK_FIRST_MS = 2_000;
const LOOK_MS_MAX = 20_000;
const CALL_MS_MAX = 30_000;

interface CopyWatchOptions {
  readonly context: FollowerContext;
  readonly claim: Claim;
  readonly copy: PlaceAccess;
  /** Whether the copier has failed. Another disk may be mounted afterwards. */
  readonly hasFailed: () => boolean;
  /** Called once the second location is seen to have no other history than etcd. */
  readonly onCompared: () => Promise<void>;
}

/**
 * Rules F2 and F3 for the second location. It may know of writes that a reverted host has lost together with its first
 * location, and a writer does not wait for it. So it is compared beside the session, as soon as it can be read.
 */
export class CopyWatch {
  /** Why the epoch must end. */
  contradiction: string | null = null;
  /** The end pins that keep writes which only the second location has. */
  ownPins: readonly PinnedEnd[] = [];
  readonly #options: CopyWatchOptions;
  #isCompared = false;
  /** Whether the location shows this writer's generation, which stops an earlier writer without the lock (rule F11). */
  #isMarked = false;
  /** The ended epochs that have such writes, once they are pinned. */
  #pinned: readonly number[] | null = null;
  #pinning: Promise<unknown> = Promise.resolve();

  constructor(options: CopyWatchOptions) {
    this.#options = options;
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { context, hasFailed } = this.#options;

    for (let looks = 0; !signal.aborted && this.contradiction === null; ) {
      if (hasFailed()) {
        this.#isCompared = false;
        this.#isMarked = false;
        this.#pinned = null;
      }

      const isDue = !this.#isMarked || this.#pinned === null || this.ownPins.length > 0;
      looks = isDue ? looks + 1 : 0;
      try {
        if (isDue) await orAborted(signal, this.#look(signal));
      } catch (error) {
        // The copier and the pruner report what is wrong with the location.
        context.log.debug('cannot compare the second backup location', { problem: describeError(error) });
      }
      await context.clock.sleep(backoffMs(Math.max(1, looks), LOOK_FIRST_MS, LOOK_MS_MAX), signal);
    }
  }

  /** Rejects unless the ends that only the second location has are pinned there. Until then it must not be pruned. */
  async pinOwnEnds(copy: Archive, signal: AbortSignal): Promise<readonly number[]> {
    const pinning = this.#pinning.then(async () => this.#pinned ?? (await this.#pin(copy, signal)));
    this.#pinning = pinning.catch(() => undefined);

    this.#pinned = await pinning;
    return this.#pinned;
  }

  async #look(signal: AbortSignal): Promise<void> {
    const { context, claim, onCompared } = this.#options;
    const copy = await this.#open(signal);
    if (copy !== null && copy.id !== claim.archive.id) return;

    if (!this.#isCompared) {
      this.#isCompared = copy === null || (await this.#compare(copy, signal));
      if (!this.#isCompared) return;
      await onCompared();
    }

    if (copy === null) {
      this.#pinned = [];
      this.ownPins = [];
      return;
    }

    const own = ownEpochsOf(copy, claim.epoch.document.epoch);
    if (!this.#isMarked) await storePosition(context, { ...claim, archive: own }, signal);
    this.#isMarked = true;

    const epochs = await this.pinOwnEnds(own, signal);
    const pins = epochs.length === 0 ? [] : await readEndPins(copy, signal);
    this.ownPins = pins.filter(({ epoch }) => epochs.includes(epoch));
  }

  async #open(signal: AbortSignal): Promise<Archive | null> {
    const { context, copy } = this.#options;
    const { clock } = context;

    const store = await limited({ place: copy.location, clock, callMsMax: CALL_MS_MAX }, signal, (within) =>
      copy.open(within),
    );
    return await archiveIn(boundedStore(store, clock, CALL_MS_MAX), signal);
  }

  /** Resolves with whether the copy's end is known to be no other history. It sets {@link contradiction} if it is. */
  async #compare(copy: Archive, signal: AbortSignal): Promise<boolean> {
    const { context, claim } = this.#options;
    const current = claim.epoch.document.epoch;
    const newest = (await scanEpochs(copy, signal)).sound.at(-1);
    if (newest === undefined || newest.document.epoch < current) return true;

    const isLater = newest.document.epoch > current;
    const relation = isLater
      ? 'other'
      : await compareEpoch({ from: claim.archive, to: copy }, current, signal);
    if (!hasOwnWrites(relation)) return true;

    // A new epoch would take the location from whoever else writes there.
    const header = await lastHeaderOf(copy, newest, signal);
    if (header !== null && !isCopied(header)) return false;
    if (isLater && (await this.#findsWriter(copy, newest.document.epoch, signal))) return false;

    const evidence =
      relation === 'ahead'
        ? await context.cluster.findOther(await readHistoryEnd(copy, current, signal), signal)
        : `it has other writes, up to epoch ${newest.document.epoch}`;
    if (evidence !== null) this.contradiction = `etcd does not continue ${copy.store.place}: ${evidence}`;
    return false;
  }

  async #findsWriter(copy: Archive, epoch: number, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#options.context;
    const watch = { archives: [copy], epoch, clock, onWatch: () => undefined, alwaysSigns: true };

    return (await withDeadline(clock, WATCH_MS_MAX, signal, (within) => findWriter(watch, within))) !== null;
  }

  async #pin(copy: Archive, signal: AbortSignal): Promise<readonly number[]> {
    const { context, claim } = this.#options;
    const options = { ...context, archive: copy, withScratch: context.access.withScratch };

    const pinned: number[] = [];
    for (const epoch of (await scanEpochs(copy, signal)).sound) {
      const number = epoch.document.epoch;
      if (number >= claim.epoch.document.epoch) continue;
      if (!hasOwnWrites(await compareEpoch({ from: claim.archive, to: copy }, number, signal))) continue;

      await completeEndPin(options, epoch, signal);
      pinned.push(number);
    }
    return pinned;
  }
}
