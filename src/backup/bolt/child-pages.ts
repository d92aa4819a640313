import { META_PAGES } from './format.ts';
import type { PageCache, TreePage } from './page-cache.ts';
import type { Branch } from './pages.ts';

const BATCH_BYTES = 1024 * 1024;
/** Larger pages are read one by one. */
const GUESS_BYTES_MAX = 128 * 1024;

/** Consecutive pages of the file that are fetched with one read. */
interface Run {
  readonly first: number;
  end: number;
  bytes: Buffer;
}

/**
 * Reads the pages of one level of a tree for a scan. After some compactions, neighboring leaves lie all over the file.
 * Their parent says where, so many of them can be read at the same time, and with little else. All batches share one
 * buffer, so a page is valid only until the next one is requested.
 */
export class ChildPages {
  readonly #pages: PageCache;
  #buffer = Buffer.alloc(0);
  readonly #runs = new Map<number, Run>();
  /** The average length of the latest pages, including their overflow pages. */
  #meanPages = 1;

  constructor(pages: PageCache) {
    this.#pages = pages;
  }

  /** Like `PageCache.page` for a child of `branch`. */
  page(branch: Branch, index: number): TreePage | Promise<TreePage> {
    const id = branch.child(index);
    if (!this.#exists(id)) return this.#pages.page(id);
    const run = this.#runs.get(id);
    if (run === undefined) return this.#load(branch, index).then(async () => await this.page(branch, index));
    const page = this.#pages.pageAt(id, run.bytes, (id - run.first) * this.#pages.pageSizeBytes);
    return page instanceof Promise ? page.then((large) => this.#measured(large)) : this.#measured(page);
  }

  #measured(page: TreePage): TreePage {
    this.#meanPages += (1 + page.header.overflow - this.#meanPages) / 16;
    return page;
  }

  #exists(id: number): boolean {
    return id >= META_PAGES && id < this.#pages.pages;
  }

  async #load(branch: Branch, from: number): Promise<void> {
    const { pageSizeBytes, pages } = this.#pages;
    // Only a page's header tells its length. Reading too much costs less than reading twice.
    const guess = Math.min(Math.round(2 * this.#meanPages), GUESS_BYTES_MAX / pageSizeBytes);
    const count = Math.min(branch.count - from, Math.floor(BATCH_BYTES / (guess * pageSizeBytes)));
    const ids = Float64Array.from({ length: count }, (_, index) => branch.child(from + index)).sort();
    if (this.#buffer.length < count * guess * pageSizeBytes)
      this.#buffer = Buffer.allocUnsafeSlow(Math.min(BATCH_BYTES, 2 * count * guess * pageSizeBytes));
    const runs: Run[] = [];
    this.#runs.clear();
    for (const id of ids.filter((each) => this.#exists(each))) {
      const last = runs.at(-1);
      const run = last !== undefined && id <= last.end ? last : { first: id, end: id, bytes: this.#buffer };
      if (run !== last) runs.push(run);
      run.end = Math.min(id + guess, pages);
      this.#runs.set(id, run);
    }
    let start = 0;
    for (const run of runs) {
      run.bytes = this.#buffer.subarray(start, start + (run.end - run.first) * pageSizeBytes);
      start += run.bytes.length;
    }
    await Promise.all(runs.map(({ bytes, first }) => this.#pages.fill(bytes, first * pageSizeBytes)));
  }
}
