import { backfill } from '../../backup/copy/backfill.ts';
import type { CopierOptions, EpochCopier } from '../../backup/copy/epoch-copier.ts';
import { type Cut, canRefill, deletedBy, findCut, rewind } from '../../backup/copy/rewind.ts';
import type { LackingRevisions } from '../../backup/copy/shortfall.ts';
import { revisionOf } from '../../backup/log/full.ts';
import { readRetention } from '../../backup/log/stored-retention.ts';
import { retentionInForce } from '../../backup/upkeep/stored-rule.ts';
import { orAborted } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { SecondLocation } from '../second-location.ts';

export interface FillRound {
  readonly options: CopierOptions;
  /** It has just copied everything. */
  readonly current: EpochCopier;
  readonly askForFull: (reason: string) => void;
  /** Resolves once the job neither writes, prunes nor tests the location. */
  readonly stopCopying: () => Promise<void>;
}

/** Gives the second location what the first has before its end, and names the rest as lost (rule F12). */
export class GapFiller {
  /** Settles once nothing is being deleted. Never rejects. */
  rewinding: Promise<unknown> = Promise.resolve();
  readonly #second: SecondLocation;
  #isDue = true;
  #lacks: readonly LackingRevisions[] = [];
  /** The log's end when a gap was first found that can be filled. */
  #foundAt: bigint | null = null;

  constructor(second: SecondLocation) {
    this.#second = second;
  }

  /** Call it when the log may have got a gap. */
  noteChange(): void {
    this.#isDue = true;
  }

  /** A rewind waits for a full backup, and one that has failed is tried again after the next. */
  noteFull(): void {
    this.#isDue ||= this.#lacks.length > 0;
  }

  /** Resolves with `true` if the copier has been stopped, and must be opened anew. */
  async fill(round: FillRound, signal: AbortSignal): Promise<boolean> {
    const { first, shared } = this.#second;
    // What was fed may still be on its way to the first location, and a recovery may be reading either.
    const isAhead = round.current.revision > (first.numbers()?.archivedRevision ?? 0n);
    const { calm } = shared.passes;
    if (!this.#isDue || isAhead || calm.aborted) return false;

    const within = AbortSignal.any([signal, calm]);
    let isStopped = false;
    try {
      const cut = await this.#findCut(round, within);
      if (cut === null || !(await canRefill(round.options, cut, within))) return false;

      isStopped = true;
      await this.#rewind(round, cut, within);
    } catch (error) {
      signal.throwIfAborted();
      this.#isDue = !isStopped;
      // The present must be copied all the same.
      shared.log.warn('cannot fill the gaps of the second backup location', {
        problem: describeError(error),
      });
    }
    return isStopped;
  }

  async #findCut({ options, current, askForFull }: FillRound, signal: AbortSignal): Promise<Cut | null> {
    const { shared } = this.#second;
    const kept = retentionInForce(options.policy ?? {}, await readRetention(options.to, signal));
    const sinceMs = shared.clock.wallMs() - (kept.isPeriodUnknown ? 0 : kept.keepMs);

    const lacks = await backfill(options, sinceMs, signal);
    this.#noteLacks(lacks);

    const newest = lacks.filter(({ epoch }) => epoch === current.epoch.document.epoch);
    const cut = await findCut(options, newest, signal);
    this.#isDue = false;
    if (cut === null) return null;

    // While the log is written again, only a full backup keeps the present there.
    const full = current.newestFull;
    const isShared = full !== undefined && cut.original.fulls.some(({ name }) => name === full.name);
    const isFirstLook = this.#foundAt === null;
    this.#foundAt ??= cut.end;
    if (isShared && revisionOf(full) >= this.#foundAt) return cut;

    if (isFirstLook) askForFull('the second backup location has a gap that the first can fill');
    return null;
  }

  async #rewind({ options, stopCopying }: FillRound, cut: Cut, signal: AbortSignal): Promise<void> {
    const { watch, format, shared } = this.#second;
    await orAborted(signal, Promise.all([stopCopying(), watch.forgetLog(), format.forgetLog()]));

    // Until the next full backup, a location that refuses deletions is not asked again.
    this.#foundAt = cut.end + 1n;
    this.#noteLacks([...this.#lacks, ...deletedBy(cut)]);
    const rewinding = rewind(options, cut, signal);
    this.rewinding = rewinding.catch(() => undefined);
    await rewinding;

    this.#foundAt = null;
    shared.report(
      `the log in ${options.to.store.place} is copied again from revision ${cut.revision + 1n} on`,
      'the first backup location has writes that it lacked',
    );
  }

  #noteLacks(lacks: readonly LackingRevisions[]): void {
    this.#lacks = lacks;
    this.#second.watch.noteLacks(lacks);
  }
}
