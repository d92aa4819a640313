import { isDataError } from '../recovery/unusable-source.ts';
import type { HistoryItem, RevisionChanges } from './changes.ts';
import { type Deletion, DeletionFinder } from './deletions.ts';
import type { Change } from './entry.ts';
import { type Group, joined, type Placed, place, together } from './key-groups.ts';
import type { ObjectKey } from './kubernetes-keys.ts';

export interface Tally extends Record<Change, number> {
  group: Group;
}

/** The changes in one interval, with the most deletions first. */
export interface Interval {
  readonly fromMs: number;
  readonly tallies: readonly Tally[];
}

export interface Summary {
  /** Learns leases, owners and terminating objects from what came before the period, as far as that can be read. */
  recall(earlier: AsyncIterable<HistoryItem> | Iterable<HistoryItem>): Promise<void>;
  /** Returns the interval that has ended with this revision, if any. */
  add(changes: RevisionChanges): Interval | null;
  /** Returns the last interval. Call this before a gap too, because nothing is known to have continued through it. */
  cut(): Interval | null;
  /** The deletions that are most likely accidents, and the number of the others. */
  deletions(): { readonly listed: readonly Deletion[]; readonly unlisted: number };
}

/** More groups than this in one interval are counted together. */
const GROUPS_MAX = 10_000;

/** Groups changes by time and by prefix, in bounded memory. */
export function createSummary(intervalMs: number, etcdPrefixes: readonly string[]): Summary {
  let fromMs = 0;
  const tallies = new Map<string, Tally>();
  const finder = new DeletionFinder();

  const endInterval = (): Interval | null => {
    const total = ({ created, changed, deleted }: Tally): number => created + changed + deleted;
    const sorted = [...tallies.values()].sort((a, b) => b.deleted - a.deleted || total(b) - total(a));
    tallies.clear();
    return sorted.length === 0 ? null : { fromMs, tallies: sorted };
  };
  const count = (placed: Placed, change: Change, keys: number): void => {
    const id = tallies.size < GROUPS_MAX || tallies.has(placed.id) ? placed.id : '';
    const tally = tallies.get(id) ?? { group: placed.group, created: 0, changed: 0, deleted: 0 };
    tally.group = joined(tally.group, placed.group);
    tally[change] += keys;
    tallies.set(id, tally);
  };

  const recallOne = (item: HistoryItem): void => {
    if (item.kind !== 'changes') {
      finder.cut();
      return;
    }
    for (const event of item.events) {
      const placed = place(event.key, etcdPrefixes);
      if (event.change === 'deleted') finder.forget(event.key, placed);
      else finder.noteWrite(event, placed, item);
    }
  };

  return {
    async recall(earlier) {
      try {
        for await (const item of earlier) recallOne(item);
      } catch (error) {
        if (!isDataError(error)) throw error;
        finder.cut();
      }
      finder.endGroups();
    },
    add(changes) {
      const startMs = changes.atMs - (changes.atMs % intervalMs);
      const ended = startMs === fromMs ? null : endInterval();
      fromMs = startMs;
      let [all, deleted, expired]: [Placed | null, number, number] = [null, 0, 0];
      const objects: ObjectKey[] = [];
      for (const event of changes.events) {
        const placed = place(event.key, etcdPrefixes);
        if (event.change !== 'deleted') {
          count(placed, event.change, 1);
          finder.noteWrite(event, placed, changes);
          continue;
        }
        [all, deleted] = [all === null ? placed : together(all, placed), deleted + 1];
        if (finder.forgetLease(event.key, placed)) expired += 1;
        else if (placed.object !== null && objects.length < GROUPS_MAX) objects.push(placed.object);
      }
      if (all === null) return ended;
      count(all, 'deleted', deleted);
      finder.noteDeleted(all, { keys: deleted, hasExpired: expired === deleted, objects }, changes);
      return ended;
    },
    cut() {
      finder.cut();
      return endInterval();
    },
    deletions: () => finder.list(),
  };
}
