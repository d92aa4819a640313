import { assert } from '../../base/assert.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type ArchivedRevision, eventsSizeBytes, type LeaseGrant } from '../format/batch.ts';
import type { Gap, Proof } from '../format/documents.ts';
import type { RevisionEvents } from '../format/events.ts';
import type { LogEntry } from '../log/log-writer.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import type { Spool } from './spool.ts';
import type { Stretch } from './spool-files.ts';

export interface LogQueueOptions {
  /** The size of the memory buffer. The archiver stops reading from etcd while the buffer is full. */
  readonly bytesMax: number;
  /** A batch is closed as soon as it reaches or exceeds this size. */
  readonly batchBytesMax: number;
  readonly clock: Clock;
  /** The spool settings, or `null` to buffer all entries in memory. */
  readonly spooling: Spooling | null;
}
export interface Spooling {
  readonly spool: Spool;
  /** The revision that precedes the first revision in the queue. */
  readonly after: bigint;
  /** Whether the archive store is currently unavailable. */
  readonly isStoreAway: () => boolean;
  /**
   * Called when the queue has discarded its entries because the spool is unreadable. The callback must return the last
   * archived revision, and ensure that all later revisions are read from a member again.
   */
  readonly onLost: () => bigint;
  readonly logger: Logger;
}

/** Revisions that arrived together. */
export interface Arrival {
  /** The wall-clock arrival time. */
  readonly atMs: number;
  /** The IDs of the leases that these revisions use. */
  readonly leases: readonly bigint[];
  readonly revisions: readonly RevisionEvents[];
}

type Item =
  | {
      readonly kind: 'revision';
      readonly atMs: number;
      leases: readonly LeaseGrant[];
      readonly revision: RevisionEvents;
      readonly sizeBytes: number;
    }
  | { readonly kind: 'gap'; readonly gap: Gap }
  | { readonly kind: 'proof'; readonly proof: Proof };

/** How often to check whether entries need to move to the spool. */
const CHECK_MS = 1_000;
/** All entries are saved to the spool once the archive has been unavailable for this many checks in a row. */
const AWAY_CHECKS = 5;

/**
 * A FIFO queue of the entries that were received from a member but are not yet durably archived. New entries are
 * buffered in memory. If the buffer fills up or the archive store stays unavailable, the oldest entries move to an
 * on-disk spool. If the spool is also full, the watch is closed until there is room again.
 */
export class LogQueue {
  readonly #options: LogQueueOptions;
  /** The entries in memory, which are always newer than the entries in the spool. */
  #items: Item[] = [];
  #itemsBytes = 0;
  /** The number of gap entries and proof entries in memory. */
  #markers = 0;
  /** The entry that {@link peek} last returned. Cleared by {@link drop}. */
  #head: { readonly entry: LogEntry; isSpooled: boolean } | null = null;
  /** The newest revision, while it waits for {@link release}. It and all later entries stay in memory until then. */
  #held: Extract<Item, { kind: 'revision' }> | null = null;
  /** The last revision that was moved from memory to the spool or the archive. */
  #lastRevision: bigint;
  /** Whether to write the queued revisions now, without waiting for a full batch. */
  #isHurried = false;
  #problem: string | null = null;
  #turn: Promise<unknown> = Promise.resolve();
  readonly #waiting = new Set<() => void>();

  constructor(options: LogQueueOptions) {
    this.#options = options;
    this.#lastRevision = options.spooling?.after ?? 0n;
  }

  get hasRoom(): boolean {
    return this.#itemsBytes < this.#options.bytesMax;
  }

  /** Resolves when the queue has room for more entries, when `signal` aborts, or after `waitMsMax`. */
  async room(signal: AbortSignal, waitMsMax: number): Promise<void> {
    await this.#untilOrAfter(waitMsMax, () => this.hasRoom, signal);
  }

  /** Resolves when half of the memory buffer is free, or when `signal` aborts. */
  async ampleRoom(signal: AbortSignal): Promise<void> {
    await this.#until(() => this.#itemsBytes <= this.#options.bytesMax / 2, signal);
  }

  /**
   * Releases the revision that was held.
   * @param leases the TTLs of leases that earlier revisions use
   * @param holdsLast whether the last revision waits for {@link release}
   */
  addRevisions({ atMs, revisions }: Arrival, leases: readonly LeaseGrant[] = [], holdsLast = false): void {
    for (const [index, revision] of revisions.entries()) {
      const sizeBytes = eventsSizeBytes(revision.events);
      const item = {
        kind: 'revision',
        atMs,
        leases: index === 0 ? leases : [],
        revision,
        sizeBytes,
      } as const;
      this.#items.push(item);
      this.#itemsBytes += sizeBytes;
      this.#held = holdsLast ? item : null;
    }
    this.#notify();
  }

  /** Lets the held revision be written, together with these TTLs. */
  release(leases: readonly LeaseGrant[]): void {
    if (this.#held !== null) this.#held.leases = this.#held.leases.concat(leases);
    this.#held = null;
    this.#notify();
  }

  addGap(gap: Gap): void {
    this.#addMarker({ kind: 'gap', gap });
  }

  addProof(proof: Proof): void {
    this.#addMarker({ kind: 'proof', proof });
  }

  /** Waits for an entry, and then waits up to `gatherMs` for a batch to fill. Resolves early if `signal` aborts. */
  async ready(gatherMs: number, signal: AbortSignal): Promise<void> {
    await this.#until(() => !this.isEmpty, signal);
    const { batchBytesMax } = this.#options;
    const isEnough = () =>
      this.#isHurried || this.#isSpooled || this.#markers > 0 || this.#itemsBytes >= batchBytesMax;
    if (gatherMs > 0) await this.#untilOrAfter(gatherMs, isEnough, signal);
    this.#isHurried = false;
  }

  /**
   * Makes {@link ready} stop waiting for a full batch. If `ready` is not waiting now, its next call does not wait for a
   * full batch.
   */
  hurry(): void {
    this.#isHurried = true;
    this.#notify();
  }

  /** Returns the oldest entry without removing it, or `null` if the queue is empty. Waits while that entry is held. */
  async peek(signal: AbortSignal): Promise<LogEntry | null> {
    for (;;) {
      const found = await this.#exclusively(async () => {
        const spooled = await this.#peekSpool(signal);
        const entry = spooled ?? (signal.aborted ? null : this.#firstInMemory());
        this.#head = entry === null ? null : { entry, isSpooled: spooled !== null };
        return entry;
      });
      if (found !== null || signal.aborted || this.#items.length === 0) return found;
      await this.#until(() => this.hasNext, signal);
    }
  }

  /** Removes the entry that {@link peek} returned. Call this once the entry is durably archived. */
  async drop(): Promise<void> {
    await this.#exclusively(async () => {
      const head = this.#head;
      this.#head = null;
      if (head?.isSpooled === false) this.#removeFromMemory(head.entry);
      // Peek at the spool first, as `spool.drop()` requires. The entry may have been spooled after the caller's peek.
      else if (head !== null && (await this.#peekSpool(NEVER)) !== null) this.#options.spooling?.spool.drop();
    });
  }

  /** Moves entries to the spool as needed, until `signal` aborts. */
  async spill(signal: AbortSignal): Promise<void> {
    const { spooling } = this.#options;
    if (spooling === null) return;
    let awayChecks = 0;
    for (let isStuck = false; !signal.aborted; ) {
      const isWaiting = isStuck;
      await this.#untilOrAfter(CHECK_MS, () => !isWaiting && !this.hasRoom, signal);
      awayChecks = spooling.isStoreAway() ? awayChecks + 1 : 0;
      const isNecessary = !this.hasRoom || this.#isSpooled || awayChecks >= AWAY_CHECKS;
      if (!isNecessary) this.#problem = null;
      isStuck = isNecessary && !signal.aborted && !(await this.#spillAll(spooling));
    }
  }

  /**
   * Closes the spool and leaves its files for the next archiver. If `keep` is set, spools all buffered entries first.
   */
  async close(keep: boolean): Promise<void> {
    const { spooling } = this.#options;
    if (keep && spooling !== null) await this.#spillAll(spooling);
    await spooling?.spool.close();
  }

  /** Returns the batches and gaps that wait in memory, oldest first. */
  inMemory(): readonly Pick<Stretch, 'gap' | 'after' | 'last' | 'entries'>[] {
    const stretches = [];
    for (let items = this.#items; ; ) {
      const entry = this.#firstInMemory(items, null);
      if (entry === null) return stretches;
      const [last, count] = [
        lastRevisionOf(entry),
        entry.kind === 'batch' ? entry.batch.revisions.length : 0,
      ];
      const gap = entry.kind === 'gap' ? entry.gap : null;
      if (entry.kind !== 'proof')
        stretches.push({ gap, after: last - BigInt(count), last, entries: () => (gap ? [] : [entry]) });
      items = items.slice(count || 1);
    }
  }

  get isEmpty(): boolean {
    return this.#items.length === 0 && !this.#isSpooled;
  }

  /** Whether an entry can be written now. */
  get hasNext(): boolean {
    return this.#isSpooled || (this.#items.length > 0 && this.#items[0] !== this.#held);
  }

  /** The number of bytes buffered in memory. */
  get waitingBytes(): number {
    return this.#itemsBytes;
  }

  get spooledRevision(): bigint | undefined {
    return this.#options.spooling?.spool.lastRevision ?? undefined;
  }

  get spooledBytes(): number {
    return this.#options.spooling?.spool.sizeBytes ?? 0;
  }

  /** The wall-clock arrival time of the oldest revision, or `null` if no revision is queued. */
  get oldestAtMs(): number | null {
    const oldest = this.#items.find((item) => item.kind === 'revision');
    return this.#options.spooling?.spool.oldestAtMs ?? oldest?.atMs ?? null;
  }

  /** A description of the current spool error, or `null` if the spool is working. */
  get problem(): string | null {
    return this.#problem;
  }

  get #isSpooled(): boolean {
    return this.spooledRevision !== undefined;
  }

  #addMarker(item: Item): void {
    this.#items.push(item);
    this.#markers += 1;
    this.#notify();
  }

  /** Returns the oldest entry in memory, combining consecutive revisions into one batch. */
  #firstInMemory(items: readonly Item[] = this.#items, held: Item | null = this.#held): LogEntry | null {
    const [first] = items;
    if (first === held) return null;
    if (first?.kind !== 'revision') return first ?? null;
    const revisions: ArchivedRevision[] = [];
    const leases: LeaseGrant[] = [];
    let sizeBytes = 0;
    for (const item of items) {
      if (item === held || item.kind !== 'revision' || sizeBytes >= this.#options.batchBytesMax) break;
      // End the batch if the clock went backwards, because no revision may be older than the batch's timestamp.
      if (item.atMs < first.atMs) break;
      const isLater = item.atMs > first.atMs;
      revisions.push(isLater ? { ...item.revision, atMs: item.atMs } : item.revision);
      for (const lease of item.leases) leases.push(lease);
      sizeBytes += item.sizeBytes;
    }
    return { kind: 'batch', batch: { atMs: first.atMs, leases, revisions } };
  }

  #removeFromMemory(entry: LogEntry): void {
    const count = entry.kind === 'batch' ? entry.batch.revisions.length : 1;
    assert(this.#items.length >= count, 'cannot remove more entries than the queue holds');
    for (const item of this.#items.slice(0, count)) {
      if (item.kind === 'revision') this.#itemsBytes -= item.sizeBytes;
      else this.#markers -= 1;
    }
    this.#items = this.#items.slice(count);
    const last = lastRevisionOf(entry);
    if (last > this.#lastRevision) this.#lastRevision = last;
    this.#notify();
  }

  /** Returns the oldest spooled entry. If the spool is unreadable, discards all queued entries and calls `onLost`. */
  async #peekSpool(signal: AbortSignal): Promise<LogEntry | null> {
    const { spooling } = this.#options;
    if (spooling === null) return null;
    try {
      return await spooling.spool.peek(signal);
    } catch (error) {
      if (signal.aborted) return null;
      this.#noteProblem(spooling, 'cannot read the spool', error);
      await spooling.spool.clear();
      this.#items = [];
      [this.#itemsBytes, this.#markers] = [0, 0];
      this.#notify();
      this.#lastRevision = spooling.onLost();
      return null;
    }
  }

  /** Moves the entries from memory to the spool. Returns `true` if all entries were moved. */
  async #spillAll(spooling: Spooling): Promise<boolean> {
    while (this.#items.length > 0) {
      if (!(await this.#exclusively(async () => await this.#spillFirst(spooling)))) break;
    }
    return this.#items.length === 0;
  }

  /** Returns `true` if an entry was moved to the spool. */
  async #spillFirst(spooling: Spooling): Promise<boolean> {
    const head = this.#head?.isSpooled === false ? this.#head : null;
    const entry = head?.entry ?? this.#firstInMemory();
    if (entry === null) return false;
    try {
      if (!(await spooling.spool.add(entry, this.#lastRevision))) return false;
    } catch (error) {
      if (!(error instanceof ArchiveStoreError)) throw error;
      this.#noteProblem(spooling, 'cannot write to the spool', error);
      return false;
    }
    this.#problem = null;
    if (head !== null) head.isSpooled = true;
    this.#removeFromMemory(entry);
    return true;
  }

  #noteProblem({ logger }: Spooling, what: string, error: unknown): void {
    const problem = `${what}: ${describeError(error)}`;
    if (this.#problem !== problem) logger.warn('a spool operation failed', { problem });
    this.#problem = problem;
  }

  async #exclusively<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(work);
    this.#turn = result.catch(() => undefined);
    return await result;
  }

  async #until(isMet: () => boolean, signal: AbortSignal): Promise<void> {
    if (isMet() || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        this.#waiting.delete(check);
        signal.removeEventListener('abort', done);
        resolve();
      };
      const check = (): void => {
        if (isMet()) done();
      };
      this.#waiting.add(check);
      signal.addEventListener('abort', done, { once: true });
    });
  }

  async #untilOrAfter(durationMs: number, isMet: () => boolean, signal: AbortSignal): Promise<void> {
    const over = new AbortController();
    const either = AbortSignal.any([signal, over.signal]);
    await Promise.race([this.#options.clock.sleep(durationMs, either), this.#until(isMet, either)]);
    over.abort();
  }

  #notify(): void {
    for (const check of this.#waiting) check();
  }
}

const NEVER = new AbortController().signal;

function lastRevisionOf(entry: LogEntry): bigint {
  if (entry.kind === 'batch') return entry.batch.revisions.at(-1)?.revision ?? 0n;
  return entry.kind === 'gap' ? BigInt(entry.gap.to) : 0n;
}
