import { earlierOf, laterOf } from '../../backup/backend/revision-key.ts';
import type { HistoryItem, Period } from './changes.ts';
import { findStartOfEnd } from './logged-revisions.ts';

/* The log can only be read forwards. So ever longer ends of it are read, until one has enough. */

const GROWTH = 4n;

export interface NewestOptions<Item> {
  readonly limit: number;
  /** How many revisions are read first. */
  readonly firstRevisions: bigint;
  /** Gaps and epochs do not count. */
  readonly counts: (item: Item) => boolean;
  /** Its items must stay valid. */
  readonly read: (periods: readonly Period[]) => AsyncIterable<Item>;
}

/** Yields the newest items of the periods, oldest first. */
export async function* newestIn<Item>(
  periods: readonly Period[],
  options: NewestOptions<Item>,
): AsyncGenerator<Item, void, undefined> {
  let items: readonly Item[] = [];

  for (const end of growingEnds(periods, options.firstRevisions)) {
    items = await keepNewest(options.read(end), options);
    if (items.filter(options.counts).length >= options.limit) break;
  }
  yield* items;
}

function* growingEnds(periods: readonly Period[], firstRevisions: bigint): Generator<readonly Period[]> {
  for (const [at, period] of [...periods.entries()].reverse()) {
    const { ancestry, last } = period;
    const runs = ancestry.runs
      .filter(({ after }) => after < last)
      .map((run) => ({ ...run, last: earlierOf(run.last, last) }));

    for (let length = firstRevisions; ; length *= GROWTH) {
      const after = laterOf(findStartOfEnd({ ...ancestry, runs }, length), period.after);
      yield [{ ...period, after }, ...periods.slice(at + 1)];
      if (after === period.after) break;
    }
  }
}

async function keepNewest<Item>(
  items: AsyncIterable<Item>,
  { limit, counts }: NewestOptions<Item>,
): Promise<readonly Item[]> {
  const newestOf = (all: Item[]): Item[] => {
    const counted = all.flatMap((item, at) => (counts(item) ? at : []));
    return all.slice(counted.at(-limit) ?? 0);
  };

  let kept: Item[] = [];
  let room = 2 * limit;
  for await (const item of items) {
    if (kept.push(item) < room) continue;

    kept = newestOf(kept);
    room = kept.length + limit;
  }
  return newestOf(kept);
}

/** Gives each change an item of its own, which can be kept. */
export async function* oneByOne(items: AsyncIterable<HistoryItem>): AsyncGenerator<HistoryItem> {
  for await (const item of items) {
    if (item.kind === 'changes') for (const event of item.events) yield { ...item, events: [event] };
    else yield item;
  }
}
