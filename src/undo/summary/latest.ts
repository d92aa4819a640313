import type { WriteTime } from '../../backup/format/write-time.ts';
import { CauseFinder } from '../causes/causes.ts';
import { isSteady } from '../causes/lifetimes.ts';
import type { Mark, Start } from '../causes/marks.ts';
import { type HistoryItem, type Moment, momentAt, type RevisionChanges } from '../history/changes.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { type Accident, findAccidents, periodOf, rootObjects } from './accidents.ts';
import { DeletionList } from './deletions.ts';
import { canBeStopped } from './summary.ts';

/** A deletion, with the moments that make `--before-deletion` select it. */
export interface LatestDeletion {
  readonly before: bigint;
  /** Absent while a Namespace or a definition goes on to delete more. */
  readonly until: bigint | undefined;
  readonly began: WriteTime;
  /** The objects with which it began, as far as they are known. */
  readonly roots: readonly ObjectKey[];
}

/** Reads the changes of some keys in order, and tells their latest deletion by the rules of the summary. */
export class LatestFinder {
  /** The first revision that was read. */
  first: Moment | null = null;
  /** The last part of the log that is missing. */
  gap: (HistoryItem & { readonly kind: 'gap' }) | null = null;
  readonly #causes: CauseFinder;
  readonly #deletions = new DeletionList();
  readonly #isNamed: boolean;
  /** The deletion that began last, also if it was stopped before it had deleted anything. */
  #newest: { readonly start: Start; last: bigint } | null = null;
  #lastMs = 0;

  /** @param isNamed whether each key was asked for by its name, so that a routine deletion counts too */
  constructor(etcdPrefixes: readonly string[], isNamed: boolean) {
    this.#causes = new CauseFinder(etcdPrefixes);
    this.#isNamed = isNamed;
  }

  add(item: HistoryItem): void {
    if (item.kind === 'changes') {
      this.#read(item);
      return;
    }

    if (item.kind === 'gap' && !item.isBeforeLog) this.gap = item;
    this.#causes.cut();
    this.#deletions.cut();
  }

  /**
   * Call it only once.
   * @param isOneKey if so, earlier deletions of that key are not joined with the last
   */
  finish(isOneKey: boolean): LatestDeletion | null {
    const underWay = this.#causes.marks.standing({ atMs: this.#lastMs }).filter(canBeStopped);
    const accident = isOneKey ? undefined : this.#latestAccident(underWay);

    const newest = this.#newest;
    if (newest !== null && this.#counts(newest.start) && newest.start.revision > (accident?.last ?? 0n)) {
      const { start, last } = newest;
      const marks = underWay.filter((mark) => mark.start === start);
      const period = periodOf([{ before: start.revision - 1n, last, underWay: marks }]);
      return { ...period, began: momentAt(start), roots: [start.keys.object ?? []].flat() };
    }
    if (accident === undefined) return null;

    const began = { atMs: accident.fromMs, earliestMs: accident.earliestMs };
    return { ...periodOf([accident]), began, roots: accident.deletions.flatMap(rootObjects) };
  }

  #read(changes: RevisionChanges): void {
    this.first ??= momentAt(changes);
    this.#lastMs = changes.atMs;
    const { marked, deleted } = this.#causes.read(changes);

    for (const mark of marked) {
      this.#deletions.noteMarked(mark);
      if (mark.evidence === 'read') this.#note(mark.start, changes.revision);
    }
    if (deleted === null) return;

    this.#deletions.noteDeleted(deleted, changes);
    this.#note(deleted.start, changes.revision);
  }

  #note(start: Start, revision: bigint): void {
    const isNewest = start.revision >= (this.#newest?.start.revision ?? 0n);
    if (isNewest && this.#counts(start)) this.#newest = { start, last: revision };
  }

  #counts({ isExpected, lifetime }: Start): boolean {
    return this.#isNamed || !(isExpected || isSteady(lifetime));
  }

  #latestAccident(underWay: readonly Mark[]): Accident | undefined {
    const startMs = ({ deletions }: Accident): number =>
      Math.max(...deletions.map(({ lastStart }) => lastStart.atMs));

    return findAccidents(this.#deletions.finish(underWay).ranked)
      .filter(({ isRoutine }) => this.#isNamed || !isRoutine)
      .sort((left, right) => startMs(left) - startMs(right) || Number(left.before - right.before))
      .at(-1);
  }
}
