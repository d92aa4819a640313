import { corrupt, META_PAGES } from './format.ts';

/** Tracks the unused pages of a database. Every page counts as free until it is marked as used. */
export class FreePages {
  readonly #used: Uint8Array;
  /**
   * For each page count, the page at which {@link take} resumes its search. Pages are never freed, so the part already
   * searched cannot gain room.
   */
  readonly #searchFrom = new Map<number, number>();

  constructor(pages: number) {
    this.#used = new Uint8Array(pages).fill(1, 0, META_PAGES);
  }

  /** Throws a `BoltError` (`corrupt`) if one of the pages is already in use. */
  markUsed(first: number, count: number): void {
    for (let id = first; id < first + count; id += 1) {
      if (this.#used[id] === 1) throw corrupt(`page ${id} is used twice`);
      this.#used[id] = 1;
    }
  }

  /** Allocates `count` consecutive free pages and returns the first ID. Returns `null` if there is no room. */
  take(count: number): number | null {
    let end = this.#searchFrom.get(count) ?? 0;
    let run = 0;
    for (; run < count && end < this.#used.length; end += 1) run = this.#used[end] === 1 ? 0 : run + 1;
    this.#searchFrom.set(count, end);
    if (run < count) return null;
    this.markUsed(end - count, count);
    return end - count;
  }

  /** Yields the free pages in runs of up to `countMax`. */
  *runs(countMax: number): Generator<{ readonly first: number; readonly count: number }, void, undefined> {
    for (let first = this.#used.indexOf(0); first >= 0; ) {
      let count = 1;
      while (count < countMax && this.#used[first + count] === 0) count += 1;

      yield { first, count };
      first = this.#used.indexOf(0, first + count);
    }
  }
}
