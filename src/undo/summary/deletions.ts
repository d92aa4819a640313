import { longestMs, type WriteTime } from '../../backup/format/write-time.ts';
import type { Deleted } from '../causes/causes.ts';
import type { Group } from '../causes/key-groups.ts';
import { isSteady } from '../causes/lifetimes.ts';
import type { Mark, Start } from '../causes/marks.ts';
import { type Moment, momentAt } from '../history/changes.ts';
import { RecentMap } from '../history/recent-map.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import {
  addRoots,
  continues,
  extend,
  foldBursts,
  isOfNamespace,
  isRoutine,
  mergeRuns,
  newRun,
  QUIET_MS,
  type Run,
  rootOf,
  wholeOf,
} from './runs.ts';

/** Deletions in one group that followed each other closely, and those that Kubernetes made as a result. */
export interface Deletion {
  readonly group: Group;
  /** That of the Kubernetes whose objects the keys are, or `null`. */
  readonly etcdPrefix: string | null;
  readonly keys: number;
  /** The revision just before the first key was deleted or marked. */
  readonly before: bigint;
  readonly last: bigint;
  readonly fromMs: number;
  /** Set if its start was read late, and so lies between this time and `fromMs`. */
  readonly earliestMs?: number | undefined;
  readonly toMs: number;
  /** The key of the cluster-wide object that caused it all, if there is just one. */
  readonly origin: string | null;
  /** Whether objects outside the group may have gone with it. */
  readonly hasDependents: boolean;
  /** Whether the keys have expired, or a controller or a steady deleter has replaced them. */
  readonly isRoutine: boolean;
  /** The objects that are marked, and still exist. */
  readonly underWay: readonly Mark[];
  /** How many of the keys an undo would bring back. */
  readonly returning: number;
  readonly comeback: Comeback;
  /** The first of its starts, and of those that controllers made just after them. Plain keys have none. */
  readonly roots: readonly Root[];
  readonly hasAllRoots: boolean;
  /** When its latest start was. What Kubernetes deletes as a result can be much later. */
  readonly lastStart: WriteTime;
}

export interface Root extends Moment {
  /** `null` for a range of keys. */
  readonly object: ObjectKey | null;
  readonly isNameable: boolean;
  /** Whether a controller seems to have deleted it because of another root. */
  readonly isFollower: boolean;
}

/** What has become of the keys whose return would show an undo. */
export type Comeback = Record<'missing' | Return, number>;
/** A key is `unknown` if its value does not show whether it is the old one. */
export type Return = 'putBack' | 'recreated' | 'unknown';

const LISTED_MAX = 20;
/** Routine deletions only fill the list up to this length. */
const ROUTINE_MAX = 5;
const KEPT_MAX = 1_000;

/** Collects the starts that a `CauseFinder` reports into deletions. Memory is bounded. */
export class DeletionList {
  readonly #runOfStart = new WeakMap<Start, Run>();
  /** By group, kind and age. */
  readonly #latest = new RecentMap<Run>();
  /** By group, the latest run that may be an accident. */
  readonly #latestAccident = new RecentMap<Run>();
  /** By key in Latin-1, the deletions that may be accidents, until the key is created again. */
  readonly #missing = new RecentMap<Run>();
  #kept = new Set<Run>();
  #dropped = 0;
  #isPartial = false;

  /** A write that is only suspected of being a mark joins a deletion when something follows from it. */
  noteMarked({ start, evidence }: Mark): void {
    if (evidence !== 'suspected') this.#runOf(start);
  }

  noteDeleted({ start, count, returning, awaited, claim }: Deleted, now: Moment): void {
    const run = this.#runOf(start);
    run.keys += count;
    run.returning += returning;
    run.last = now.revision;
    run.toMs = now.atMs;
    run.hasDependents ||= start.hasDependents;
    if (!isRoutine(run)) {
      run.comeback.missing += awaited.length;
      for (const key of awaited) this.#missing.set(key, run);
    } else if (claim !== null) {
      // Data must be named, even if it has gone with a pod.
      addRoots(run, [{ ...momentAt(now), object: claim, isNameable: true, isFollower: false }]);
    }

    this.#kept.add(run);
    if (this.#kept.size > 2 * KEPT_MAX) this.#shrink();
  }

  /**
   * Returns how the key has come back, or `null` if no deletion was waiting for it.
   * @param judge gets the time at which the key's deletion began
   */
  noteCreated(key: Buffer, judge: (deleted: WriteTime) => Return): Return | null {
    if (this.#missing.isEmpty) return null;
    const text = key.toString('latin1');
    const run = this.#missing.get(text);
    if (run === undefined) return null;

    const how = judge(run.lastStart);
    this.#missing.delete(text);
    const { comeback } = wholeOf(run);
    comeback.missing -= 1;
    comeback[how] += 1;
    return how;
  }

  /** Call this at a gap in the log. */
  cut(): void {
    this.#latest.clear();
    this.#latestAccident.clear();
  }

  /** Returns those that are under way, then the likely accidents, then the routine ones. Call it only once. */
  finish(underWay: readonly Mark[]): { ranked: Deletion[]; dropped: number; isPartial: boolean } {
    for (const mark of underWay) {
      const run = this.#runOf(mark.start);
      if (isRoutine(run)) continue;
      run.underWay.push(mark);
      run.hasDependents ||= mark.start.hasDependents;
      this.#kept.add(run);
    }

    const runs = mergeRuns(foldBursts(this.#kept).flat());
    const ranked = rank(runs).map((run) => ({ ...run, isRoutine: isRoutine(run) }));
    return { ranked, dropped: this.#dropped, isPartial: this.#isPartial };
  }

  /** Keeps the latest burst that may be an accident, and the most important ones. Each stays whole or goes whole. */
  #shrink(): void {
    const bursts = foldBursts(this.#kept);
    const burstOf = new Map(bursts.flatMap((burst) => burst.map((run) => [run, burst] as const)));

    this.#kept = new Set(bursts.findLast((burst) => !burst.some(isRoutine)));
    for (const run of rank(burstOf.keys())) {
      if (this.#kept.size >= KEPT_MAX) break;
      for (const each of burstOf.get(run) ?? []) this.#kept.add(each);
    }

    const dropped = [...burstOf.keys()].filter((run) => !this.#kept.has(run));
    this.#dropped += dropped.length;
    this.#isPartial ||= !dropped.every(isRoutine);
  }

  #runOf(start: Start): Run {
    const run = this.#runOfStart.get(start) ?? this.#accidentBehind(start) ?? this.#continueRun(start);
    this.#runOfStart.set(start, run);
    return wholeOf(run);
  }

  /** What controllers delete in a namespace just after an accident is part of it, although its owner is not known. */
  #accidentBehind(start: Start): Run | undefined {
    const { keys, isExpected, lifetime } = start;
    if (!isExpected || keys.group.kind !== 'namespace' || isSteady(lifetime)) return undefined;

    const accident = this.#latestAccident.get(keys.groupId);
    const isRecent = accident !== undefined && longestMs(accident.lastStart, start) <= QUIET_MS;
    if (!isRecent || isRoutine(accident)) return undefined;

    if (start.isNameable && !start.isLeased) addRoots(wholeOf(accident), [rootOf(start, true)]);
    return accident;
  }

  #continueRun(start: Start): Run {
    const { keys, isExpected, lifetime } = start;
    const id = `${keys.groupId} ${keys.object?.resource} ${lifetime?.ageClass} ${isExpected}`;
    const known = this.#latest.get(id);
    let run = newRun(start);
    if (known !== undefined && continues(wholeOf(known), run)) run = extend(wholeOf(known), run);

    this.#latest.set(id, run);
    if (!isRoutine(run) && !isOfNamespace(run)) this.#latestAccident.set(keys.groupId, run);
    return run;
  }
}

/** Nothing in a Namespace can be saved before the Namespace is. */
export function urgencyOf(deletion: Pick<Deletion, 'underWay' | 'isRoutine'>): number {
  if (deletion.underWay.some(({ object }) => object.isNamespace)) return 0;
  if (deletion.underWay.length > 0) return 1;
  return deletion.isRoutine ? 3 : 2;
}

function urgency(run: Run): number {
  return urgencyOf({ underWay: run.underWay, isRoutine: isRoutine(run) });
}

/** The first of a ranked list that are worth showing. */
export function shortlist<T extends Pick<Deletion, 'isRoutine'>>(ranked: readonly T[]): T[] {
  return ranked.filter((each, at) => at < (each.isRoutine ? ROUTINE_MAX : LISTED_MAX));
}

/** By urgency, and then the largest deletion of each group before the second of any. */
function rank(runs: Iterable<Run>): Run[] {
  const bySize = [...runs].sort((left, right) => right.keys - left.keys || right.fromMs - left.fromMs);
  const groups = Map.groupBy(bySize, (run) => `${urgency(run)} ${run.first.keys.groupId}`);
  const largest = new Set([...groups.values()].map(([first]) => first));

  const tier = (run: Run): number => 2 * urgency(run) + (largest.has(run) ? 0 : 1);
  return bySize.sort((left, right) => tier(left) - tier(right));
}
