import { earlierOf, laterOf } from '../../backup/backend/revision-key.ts';
import { ArchiveError } from '../../backup/errors.ts';
import { indexPrefix } from '../../backup/format/object-keys.ts';
import { type KeyIndex, loadIndex, NAME_KINDS, visitWrites } from '../../backup/key-index/index-format.ts';
import { type IndexObject, indexObjectOf, selectFitting } from '../../backup/key-index/index-objects.ts';
import type { Epoch } from '../../backup/log/archive.ts';
import type { LogRun } from '../../backup/log/log-runs.ts';
import type { Ancestry } from '../../backup/restore/ancestry.ts';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { mapAhead } from '../../base/map-ahead.ts';
import type { Reading } from './changes.ts';
import type { Selection } from './selection.ts';

/* Asks the index which revisions a reader needs. Where there is no plan, the reader takes the whole log (rule F13). */

/** Is shown the writes of one key in an unbroken part of the log, oldest first, with their marks from the index. */
export interface KeySieve {
  add(revision: number, mark: number): void;
  end(): void;
}

/** Asks for a revision. With `neededFor`, it is read only if that later revision is, for whatever reason. */
export type Keep = (revision: number, neededFor?: number) => void;

/** Calls `keep` for the writes that a reader needs. The reader must cope with getting any of the others too. */
export type Sieve = (key: Buffer, keep: Keep) => KeySieve;

export interface Wanted extends Pick<Selection, 'has'> {
  readonly sieve?: Sieve;
}

/** What to read of an unbroken part of one epoch's log. */
export interface ReadPlan extends LogRun {
  readonly epoch: Epoch;
  readonly indexes: readonly Omit<KeyIndex, 'names'>[];
  /** In order. Some may be repeated. */
  readonly revisions: Float64Array;
}

const LOADS_AT_ONCE = 6;
/** A plan ends once it has this many revisions or keys, which bounds the memory. */
const ENTRIES_MAX = 200_000;

/** Yields plans for as much of `part` as has a sound index, oldest first. */
export async function* planReads(
  part: LogRun,
  { branches }: Ancestry,
  wanted: Wanted,
  reading: Reading,
): AsyncGenerator<ReadPlan, void, undefined> {
  let { after } = part;

  for (const { epoch, limit, end } of branches) {
    const last = earlierOf(earlierOf(limit, part.last), end?.lastRevision ?? 0n);
    if (after < last) yield* planEpoch(epoch, { after, last }, wanted, reading);
    after = laterOf(after, limit);
  }
}

async function* planEpoch(
  epoch: Epoch,
  part: LogRun,
  wanted: Wanted,
  reading: Reading,
): AsyncGenerator<ReadPlan, void, undefined> {
  const { archive, signal } = reading;
  const objects = (await unlessFaulty(findIndexes(epoch, part, reading), signal)) ?? [];
  const load = (object: IndexObject): Promise<KeyIndex | null> =>
    unlessFaulty(loadIndex(archive, object, signal), signal);

  let planner: Planner | null = null;
  for await (const index of mapAhead(objects, LOADS_AT_ONCE, load)) {
    if (index === null) continue;

    if (planner !== null && !planner.canTake(index)) {
      yield planner.finish(epoch);
      planner = null;
    }
    planner ??= new Planner(part, wanted);
    planner.add(index);
    reading.onBatch?.();
  }
  if (planner !== null) yield planner.finish(epoch);
}

async function findIndexes(
  epoch: Epoch,
  { after, last }: LogRun,
  { archive, signal }: Reading,
): Promise<readonly IndexObject[]> {
  const prefix = indexPrefix(epoch.document.epoch);
  const list = (): Promise<string[]> =>
    Array.fromAsync(archive.store.list(prefix, { signal }), ({ key }) => key);
  const keys = await (epoch.memory?.of(prefix, list, (all) => all.join().length) ?? list());

  const within = keys
    .flatMap((key) => indexObjectOf(key) ?? [])
    .filter(
      ({ start, end }) => start.revision < end.revision && start.revision < last && end.revision > after,
    );
  return await selectFitting(archive, epoch, within, signal);
}

async function unlessFaulty<T>(work: Promise<T>, signal: AbortSignal): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (signal.aborted || !(error instanceof ArchiveError || error instanceof ArchiveStoreError)) throw error;
    return null;
  }
}

/** Makes one plan from indexes that follow each other. */
class Planner {
  readonly #after: number;
  readonly #last: number;
  readonly #wanted: Wanted;
  readonly #indexes: Omit<KeyIndex, 'names'>[] = [];
  readonly #revisions: number[] = [];
  readonly #needs: { readonly revision: number; readonly neededFor: number }[] = [];
  readonly #sieves = new Map<string, KeySieve>();
  #firstWrite = Number.POSITIVE_INFINITY;

  constructor({ after, last }: LogRun, wanted: Wanted) {
    this.#after = Number(after);
    this.#last = Number(last);
    this.#wanted = wanted;
  }

  canTake({ object, isFull }: KeyIndex): boolean {
    const before = this.#indexes.at(-1);
    // A sieve must see every write of its key.
    if (isFull || before?.isFull === true) return false;

    const hasRoom = this.#revisions.length + this.#needs.length + this.#sieves.size < ENTRIES_MAX;
    return hasRoom && object.start.revision === before?.object.end.revision;
  }

  add({ names, ...index }: KeyIndex): void {
    const { has } = this.#wanted;
    this.#indexes.push(index);

    for (const { kind, name, writes } of names) {
      const isKey = kind === NAME_KINDS.key;
      const isLeftOut = isKey ? !has(name) : kind === NAME_KINDS.folder && has.lacksFolder?.(name) === true;
      if (isLeftOut) continue;

      let sieve: KeySieve | null | undefined;
      visitWrites(index.object, writes, (revision, mark) => {
        if (revision <= this.#after || revision > this.#last) return;
        this.#firstWrite = Math.min(this.#firstWrite, revision);

        if (sieve === undefined) sieve = isKey ? this.#sieveOf(name) : null;
        if (sieve === null) this.#keep(revision);
        else sieve.add(revision, mark);
      });
    }
  }

  finish(epoch: Epoch): ReadPlan {
    const indexes = this.#indexes;
    const after = Math.max(this.#after, indexes[0]?.object.start.revision ?? 0);
    const last = Math.min(this.#last, indexes.at(-1)?.object.end.revision ?? 0);

    for (const sieve of this.#sieves.values()) sieve.end();
    // A reader may take the keys' earlier values from just before the first write that it sees.
    if (this.#firstWrite <= last) this.#keep(this.#firstWrite);

    // The ends show how time has passed.
    const timed = new Set([indexes[0]?.times[0]?.revision, indexes.at(-1)?.times.at(-1)?.revision]);
    for (const revision of [after + 1, last]) if (!timed.has(revision)) this.#keep(revision);

    this.#keepNeeded();

    const revisions = Float64Array.from(this.#revisions).sort();
    return { epoch, after: BigInt(after), last: BigInt(last), indexes, revisions };
  }

  readonly #keep: Keep = (revision, neededFor) => {
    if (neededFor === undefined) this.#revisions.push(revision);
    else this.#needs.push({ revision, neededFor });
  };

  /** Goes from the newest to the oldest, because a revision that is added may have needs of its own. */
  #keepNeeded(): void {
    if (this.#needs.length === 0) return;

    const kept = new Set(this.#revisions);
    for (const { revision, neededFor } of this.#needs.sort((one, other) => other.neededFor - one.neededFor)) {
      if (!kept.has(neededFor)) continue;

      kept.add(revision);
      this.#keep(revision);
    }
  }

  #sieveOf(key: Buffer): KeySieve | null {
    const { sieve } = this.#wanted;
    if (sieve === undefined) return null;

    const text = key.toString('latin1');
    const found = this.#sieves.get(text) ?? sieve(key, this.#keep);
    this.#sieves.set(text, found);
    return found;
  }
}
