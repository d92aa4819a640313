import type { Clock, Ids } from '../../base/ports.ts';
import { FINAL_FULL_REASON } from '../../protocol/released-sentences.ts';
import { laterOf } from '../backend/revision-key.ts';
import { ArchiveError } from '../errors.ts';
import { isFollowed } from '../follow/follower-names.ts';
import type { EpochDocument } from '../format/documents.ts';
import { fullDataKey, fullKey, fullsPrefix } from '../format/object-keys.ts';
import { type Archive, beginEpoch, type Epoch, loadEpoch } from '../log/archive.ts';
import { byRevision, type Full, lossOfData, revisionOf, scanFulls } from '../log/full.ts';
import { findLogEnd } from '../log/log-end.ts';
import { copyEndMark } from '../log/watch-mark.ts';
import { isUnread } from '../store/unreadable-parts.ts';
import { paced, type Rest } from '../upkeep/pace.ts';
import type { AskedRetention } from '../upkeep/stored-rule.ts';
import type { VerifyProgress } from '../upkeep/verify.ts';
import { CopiedLog } from './copied-log.ts';
import { copyFull } from './copy-full.ts';
import { compareEpoch, type Relation } from './epoch-relation.ts';
import { LogEntries, type PlacedEntry } from './log-entries.ts';
import { refuseOtherWrites } from './open-copy.ts';

export interface CopierOptions {
  readonly from: Archive;
  /** From `openCopy`. */
  readonly to: Archive;
  readonly clock: Clock;
  readonly ids: Ids;
  /** Called for each part of `from` that is damaged, possibly more than once. */
  readonly onDamage: (problem: string) => void;
  /** Called if the copy's retention is damaged. Default: `onDamage`. */
  readonly onCopyDamage?: (problem: string) => void;
  readonly onProgress?: (progress: VerifyProgress) => void;
  readonly onFull?: (full: Full) => void;
  /** Paces the full backups of an epoch, except while the log waits for them. */
  readonly rest?: ((epoch: number) => Promise<void>) | undefined;
  /** What a scheduler keeps in the copy. Without it, the copy keeps at least the original's period. */
  readonly policy?: AskedRetention | undefined;
  /** A scheduler writes the CAs' keys to each place itself. */
  readonly skipsKeys?: true;
}

/** The log is copied at least this often while a full backup is. */
const BESIDE_FULLS_MS = 5_000;

/** Copies one epoch. Calls must not overlap. */
export class EpochCopier {
  readonly #options: CopierOptions;
  readonly #signal: AbortSignal;
  readonly #original: Epoch;
  readonly #entries: LogEntries;
  readonly #log: CopiedLog;
  /** The epoch in the copy. */
  readonly epoch: Epoch;
  #newestFull: Full | undefined;
  /** The listing of the original's full backups when they were last copied. */
  #listed = '';
  #reached = 0n;
  /** The full backups that the copy has, but cannot read. They must not hold up later ones. */
  #unread: readonly string[] = [];
  /** `null` until the two ends have been compared. Nothing is copied before that (rule F2). */
  #relation: Relation | null = null;

  /** @param signal cancels this call and all later ones */
  static async open(options: CopierOptions, original: Epoch, signal: AbortSignal): Promise<EpochCopier> {
    const { from, to: archive, clock, ids } = options;
    const epoch = await beginCopiedEpoch(archive, original, signal);
    const previous = original.document.epoch - 1;
    if (isFollowed(from) && previous > 0) await copyEndMark(from, archive, previous, signal);

    const log = await CopiedLog.open({ archive, epoch, clock, ids }, signal);
    const copier = new EpochCopier(options, { original, epoch, log }, signal);
    const { sound, damaged } = await scanFulls(archive, epoch, signal, 'recent');
    copier.#unread = damaged.flatMap(({ name, error }) => (isUnread(error) ? name : []));
    for (const full of sound.toSorted(byRevision)) {
      if ((await lossOfData(archive, full, signal)) === null) copier.#newestFull = full;
    }
    return copier;
  }

  private constructor(
    options: CopierOptions,
    { original, epoch, log }: { readonly original: Epoch; readonly epoch: Epoch; readonly log: CopiedLog },
    signal: AbortSignal,
  ) {
    this.#options = options;
    this.#signal = signal;
    this.#original = original;
    this.#entries = new LogEntries(options.from, original, options.onDamage);
    this.#log = log;
    this.epoch = epoch;
  }

  /** The newest revision that the copy is known to restore from this epoch's own full backups, or 0. */
  get revision(): bigint {
    if (this.#newestFull === undefined || this.#relation === null || this.#relation === 'other') return 0n;
    const full = revisionOf(this.#newestFull);
    return laterOf(this.#reached, full < this.#log.base ? full : laterOf(full, this.#log.lastRevision));
  }

  get newestFull(): Full | undefined {
    return this.#newestFull;
  }

  /** Whether the log has a gap that no full backup follows. */
  get lacksFull(): boolean {
    return this.#newestFull === undefined || revisionOf(this.#newestFull) < this.#log.base;
  }

  /** @param hasEnded whether a later epoch exists */
  async copyAll(hasEnded: boolean): Promise<void> {
    // An original that still grows may come to other writes than the copy has.
    if ((await this.#compare()) === 'ahead' && !hasEnded) return;

    const stop = new AbortController();
    const within = AbortSignal.any([this.#signal, stop.signal]);
    let isAtGap = false;
    const rest = async (): Promise<void> => {
      if (!isAtGap && !this.lacksFull) await this.#options.rest?.(this.epoch.document.epoch);
    };
    const fulls = this.#copyFulls(hasEnded, this.#options.rest && rest, within).finally(() => stop.abort());
    fulls.catch(() => undefined);
    try {
      for (;;) {
        await this.#options.clock.sleep(BESIDE_FULLS_MS, within);
        if (within.aborted) break;
        if (!this.lacksFull) isAtGap = !(await this.copyLog({ stopsAtGap: true }));
      }
    } finally {
      stop.abort();
    }
    await fulls;
    await this.copyLog({ stopsAtGap: false });
  }

  /**
   * Returns whether it has reached the end of the log.
   * @param options.stopsAtGap leave a gap until the full backup that follows it has been copied
   */
  async copyLog({ stopsAtGap }: { readonly stopsAtGap: boolean }): Promise<boolean> {
    const { onDamage, onProgress } = this.#options;
    const step = `copying the log of epoch ${this.epoch.document.epoch}`;
    let done = 0;
    await this.#log.assertUnchanged();
    if ((await this.#compare()) === 'ahead') return true;

    for await (const entry of this.#readEntries()) {
      if (stopsAtGap && this.#log.missingOf(entry)?.kind === 'gap') return false;
      const before = this.#log.lastRevision;
      this.#reached = this.revision;
      const added = await this.#log.add(entry);
      if (added?.kind === 'batch') {
        done += Number(this.#log.lastRevision - before);
        onProgress?.({ step, done, total: null, unit: 'revisions' });
      } else if (added?.kind === 'gap') {
        const { reason, from, to } = added.gap;
        if (BigInt(from) <= this.#reached) this.#reached = BigInt(from) - 1n;
        if (reason === 'damaged') onDamage(`revisions ${from} to ${to} cannot be read from the log`);
      }
    }
    return true;
  }

  async assertUnchanged(): Promise<void> {
    const [{ store }, full] = [this.#options.to, this.#newestFull];
    await this.#log.assertUnchanged();
    for (const key of full === undefined
      ? []
      : [fullKey, fullDataKey].map((of) => of(full.document.epoch, full.name))) {
      if ((await store.head(key, this.#signal)) === null)
        throw new ArchiveError('missing', `${key} no longer exists in ${store.place}`);
    }
  }

  async close(): Promise<void> {
    await this.#log.close();
  }

  /** Rejects with an {@link ArchiveError} if the copy has another history. */
  async #compare(): Promise<Relation> {
    const { from, to } = this.#options;
    const { epoch } = this.epoch.document;

    if (this.#relation === null || this.#relation === 'ahead')
      this.#relation = await compareEpoch({ from, to }, epoch, this.#signal);
    if (this.#relation === 'other') throw refuseOtherWrites(from, to, epoch);
    return this.#relation;
  }

  /** A gap keeps the next revisions apart from an end that could not be compared. */
  async *#readEntries(): AsyncGenerator<PlacedEntry, void, undefined> {
    const end = this.#log.lastRevision;

    for await (const entry of this.#entries.after(end, this.#signal)) {
      if (this.#relation === 'unchecked' && entry.kind === 'batch' && this.#log.lastRevision === end) {
        const next = String(end + 1n);
        yield { kind: 'gap', gap: { reason: 'damaged', from: next, to: next }, revision: end + 1n };
      }
      yield entry;
      if (this.#log.lastRevision > end) this.#relation = 'behind';
    }
  }

  /** Older backups than the copy's newest are left out, because the copy may have pruned them. */
  async #copyFulls(hasEnded: boolean, rest: Rest | undefined, signal: AbortSignal): Promise<void> {
    const { from, to, onDamage } = this.#options;
    const options = { ...this.#options, from: paced(from, rest), to: paced(to, rest) };
    let listed = String(hasEnded);
    for await (const { key } of from.store.list(fullsPrefix(this.epoch.document.epoch), { signal }))
      listed += key;
    if (listed === this.#listed) return;
    const recent = await scanFulls(from, this.#original, signal, 'recent');
    const isEnough = !recent.isPartial || recent.sound.some(({ name }) => name === this.#newestFull?.name);
    const { sound, damaged } = isEnough ? recent : await scanFulls(from, this.#original, signal);
    for (const { error } of damaged) onDamage(error.message);
    for (const full of sound.toSorted(byRevision)) {
      if (this.#newestFull !== undefined && byRevision(full, this.#newestFull) <= 0) continue;
      if (this.#unread.includes(full.name)) continue;
      if (!hasEnded && full.document.reason.startsWith(FINAL_FULL_REASON)) continue;
      const onFull = (): void => {
        this.#newestFull = full;
        options.onFull?.(full);
      };
      await copyAndReport(full, this.epoch, { ...options, onFull }, signal);
    }
    this.#listed = listed;
  }
}

/** @param epoch the backup's epoch in the copy */
export async function copyAndReport(
  full: Full,
  epoch: Epoch,
  { from, to, onDamage, onFull, onProgress }: CopierOptions,
  signal: AbortSignal,
): Promise<void> {
  const step = `copying full backup ${full.name}`;
  const total = full.document.sizeBytes;
  const onBytes = (done: number): void => onProgress?.({ step, done, total, unit: 'bytes' });

  const problem = await copyFull(full, { from, to, epoch, onProgress: onBytes }, signal);
  if (problem === null) onFull?.(full);
  else onDamage(problem);
}

export async function beginCopiedEpoch(
  to: Archive,
  { document }: Epoch,
  signal: AbortSignal,
): Promise<Epoch> {
  const parent = await parentIn(to, document.parent, signal);
  return await beginEpoch(to, { ...document, parent, atMs: document.createdAtMs }, signal);
}

/** The copy has its own segments, so the parent's log ends at another position there. */
async function parentIn(
  to: Archive,
  parent: EpochDocument['parent'],
  signal: AbortSignal,
): Promise<EpochDocument['parent']> {
  const epoch = parent && (await loadEpoch(to, parent.epoch, signal));
  if (parent === null || epoch === null) return parent && { ...parent, logEnd: null };
  const { header, position } = await findLogEnd(to, epoch, signal);
  return { ...parent, logEnd: header && { ...position, lastRevision: String(position.lastRevision) } };
}
