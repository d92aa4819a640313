import { hasCode } from '../../base/errors.ts';
import { isDamage } from '../errors.ts';
import { endPinName, isFollowed } from '../follow/follower-names.ts';
import { type Epoch, scanEpochs } from '../log/archive.ts';
import { findBounds } from '../log/log-search.ts';
import { putReport, readReports } from '../log/recovery-reports.ts';
import type { Pin } from '../log/stored-retention.ts';
import { copyKeys } from './copy-keys.ts';
import { copyPinned, copyRetention } from './copy-retention.ts';
import { type CopierOptions, EpochCopier } from './epoch-copier.ts';
import { compareEpoch, type Relation } from './epoch-relation.ts';

/**
 * Brings a copy of an archive up to date. It writes in an order in which the original could have been written, and
 * deletes nothing. Calls must not overlap. After an error, close it and start again with `openCopy`.
 */
export class Copier {
  readonly #options: CopierOptions;
  readonly #signal: AbortSignal;
  readonly #reports = new Set<string>();
  /** The pins whose backups have been looked for in the copy. */
  readonly #pins = new Set<string>();
  /** Of each ended epoch, and anew for each pin, by when an older disk may have taken the original's place. */
  readonly #relations = new Map<string, Relation>();
  /** The newest epoch, or `null` until the first call has reached one. */
  current: EpochCopier | null = null;

  /** @param signal cancels all calls */
  constructor(options: CopierOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  async copyAll(): Promise<void> {
    const { from, to, onDamage, skipsKeys } = this.#options;
    const signal = this.#signal;
    await this.current?.assertUnchanged();
    const problem = skipsKeys ? null : await copyKeys({ from: from.store, to: to.store }, signal);
    if (problem !== null) onDamage(problem);
    // First, so that a pruning of the copy cannot take what is being copied.
    const pins = await copyRetention(this.#options, (pin) => this.#takesPin(pin), signal);
    const { sound, damaged } = await scanEpochs(from, signal);
    for (const { error } of damaged) onDamage(error.message);
    // An epoch is copied to its end before the next begins. So earlier ones are complete, or were pruned from the copy.
    const reached = this.current?.epoch ?? (await scanEpochs(to, signal)).sound.at(-1);
    if (this.current === null && reached?.document.epoch === sound.at(-1)?.document.epoch)
      await this.#finishLog(sound.at(-2));
    for (const epoch of sound) {
      const number = epoch.document.epoch;
      if (number < (reached?.document.epoch ?? 0)) continue;

      const hasEnded = epoch !== sound.at(-1);
      // A follower's epoch inherits nothing, so the copy keeps its own history of this one, and goes on with the next.
      if (hasEnded && isFollowed(from) && (await this.#compare(number)) === 'other') continue;

      if (this.current?.epoch.document.epoch !== number) {
        await this.close();
        this.current = await EpochCopier.open(this.#options, epoch, signal);
      }
      await this.current.copyAll(hasEnded);
    }
    for (const pin of pins) {
      const epoch = sound.find(({ document }) => document.epoch === pin.epoch);
      if (epoch === undefined || this.#pins.has(JSON.stringify(pin))) continue;
      await copyPinned(this.#options, pin, epoch, signal);
      this.#pins.add(JSON.stringify(pin));
    }
    await this.#copyReports();
  }

  /** Never rejects. */
  async close(): Promise<void> {
    await this.current?.close();
  }

  async #compare(epoch: number, pin?: Pin): Promise<Relation> {
    const occasion = JSON.stringify(pin ?? epoch);
    const relation =
      this.#relations.get(occasion) ?? (await compareEpoch(this.#options, epoch, this.#signal));
    this.#relations.set(occasion, relation);
    return relation;
  }

  /** The backup of another history must not join the copy's log, and a copy that goes further has another end to pin. */
  async #takesPin(pin: Pin): Promise<boolean> {
    const { name, epoch } = pin;
    const relation = await this.#compare(epoch, pin);
    const isEndPin = isFollowed(this.#options.from) && name === endPinName(epoch);

    return relation !== 'other' && !(relation === 'ahead' && isEndPin);
  }

  /** A scheduler whose archive is away begins the next epoch in the copy, which may lack the end of the one before. */
  async #finishLog(ended: Epoch | undefined): Promise<void> {
    const { to } = this.#options;
    const copied = (await scanEpochs(to, this.#signal)).sound;
    const own = copied.find(({ document }) => document.epoch === ended?.document.epoch);
    if (!ended || own?.document.clusterId !== ended.document.clusterId) return;
    // A log that was pruned must not begin again, because the next epoch names a position in it.
    if (copied.at(-1)?.document.parent?.logEnd && (await findBounds(to, own, this.#signal)) === null) return;
    try {
      const copier = await EpochCopier.open(this.#options, ended, this.#signal);
      await copier.copyLog({ stopsAtGap: false }).finally(() => copier.close());
    } catch (error) {
      // What is wrong with an old epoch must not keep the present from being copied.
      if (!isDamage(error) && !hasCode(error, 'other-history')) throw error;
    }
  }

  async #copyReports(): Promise<void> {
    const { from, to, onDamage } = this.#options;
    const { reports, damaged } = await readReports(from, this.#signal);
    for (const { problem } of damaged) onDamage(problem);
    for (const report of reports) {
      const text = JSON.stringify(report);
      if (!this.#reports.has(text)) await putReport(to, report, this.#signal);
      this.#reports.add(text);
    }
  }
}
