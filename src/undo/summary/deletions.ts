import { earlierOf, laterOf } from '../../backup/backend/revision-key.ts';
import { longestMs, type WriteTime } from '../../backup/format/write-time.ts';
import type { Deleted } from '../causes/causes.ts';
import { commonGroup, type Group } from '../causes/key-groups.ts';
import { isSteady } from '../causes/lifetimes.ts';
import type { Mark, Start } from '../causes/marks.ts';
import { type Moment, momentAt } from '../history/changes.ts';
import { RecentMap } from '../history/recent-map.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { grantsAccess } from '../kubernetes/types.ts';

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

/**
 * A part of a deletion: keys of one kind and of a similar age. The parts are put together only at the end, because a
 * steady deleter's first deletions look like an accident.
 */
interface Run extends Mutable<Omit<Deletion, 'isRoutine' | 'underWay' | 'roots'>> {
  readonly first: Start;
  roots: Root[];
  starts: number;
  /** The keys of those starts. */
  startKeys: number;
  underWay: Mark[];
}
type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** A deletion has ended after this long without another start. */
const QUIET_MS = 10_000;
/** Deletions belong to one accident if they began at most this far apart. */
export const BURST_MS = 2_000;
/** A run that has gone on for this long is not the beginning of another one. */
export const LONG_RUN_MS = 20_000;
/** Revisions belong to different deletions if one deletes this many times more keys. */
const JUMP = 10;
const LISTED_MAX = 20;
/** Routine deletions only fill the list up to this length. */
const ROUTINE_MAX = 5;
const ROOTS_MAX = 100;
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
    if (this.#kept.size <= 2 * KEPT_MAX) return;
    this.#dropped += this.#kept.size - KEPT_MAX;
    this.#kept = new Set(rank(this.#kept).slice(0, KEPT_MAX));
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
    run.comeback.missing -= 1;
    run.comeback[how] += 1;
    return how;
  }

  /** Call this at a gap in the log. */
  cut(): void {
    this.#latest.clear();
    this.#latestAccident.clear();
  }

  /** Returns those that are under way, then the likely accidents, then the routine ones. Call it only once. */
  finish(underWay: readonly Mark[]): { ranked: Deletion[]; dropped: number } {
    for (const mark of underWay) {
      const run = this.#runOf(mark.start);
      if (isRoutine(run)) continue;
      run.underWay.push(mark);
      run.hasDependents ||= mark.start.hasDependents;
      this.#kept.add(run);
    }

    const ranked = rank(mergeRuns(this.#kept)).map((run) => ({ ...run, isRoutine: isRoutine(run) }));
    return { ranked, dropped: this.#dropped };
  }

  #runOf(start: Start): Run {
    const run = this.#runOfStart.get(start) ?? this.#accidentBehind(start) ?? this.#continueRun(start);
    this.#runOfStart.set(start, run);
    return run;
  }

  /** What controllers delete in a namespace just after an accident is part of it, although its owner is not known. */
  #accidentBehind(start: Start): Run | undefined {
    const { keys, isExpected, lifetime } = start;
    if (!isExpected || keys.group.kind !== 'namespace' || isSteady(lifetime)) return undefined;

    const accident = this.#latestAccident.get(keys.groupId);
    const isRecent = accident !== undefined && longestMs(accident.lastStart, start) <= QUIET_MS;
    if (!isRecent || isRoutine(accident)) return undefined;

    if (start.isNameable && !start.isLeased) addRoots(accident, [rootOf(start, true)]);
    return accident;
  }

  #continueRun(start: Start): Run {
    const { keys, isExpected, lifetime } = start;
    const id = `${keys.groupId} ${keys.object?.resource} ${lifetime?.ageClass} ${isExpected}`;
    const known = this.#latest.get(id);
    let run = newRun(start);
    if (known !== undefined && continues(known, run)) run = extend(known, run);

    this.#latest.set(id, run);
    if (!isRoutine(run) && !isOfNamespace(run)) this.#latestAccident.set(keys.groupId, run);
    return run;
  }
}

function newRun(start: Start): Run {
  const { revision, atMs, earliestMs, keys, count, isExpected } = start;
  const isClusterWide = keys.group.kind === 'prefix' && !isExpected;
  const origin = isClusterWide ? (keys.object?.key ?? null) : null;

  return {
    first: start,
    group: keys.group,
    etcdPrefix: keys.etcdPrefix,
    keys: 0,
    before: revision - 1n,
    last: revision,
    fromMs: atMs,
    earliestMs,
    toMs: atMs,
    lastStart: { atMs, earliestMs },
    starts: 1,
    startKeys: count,
    origin,
    hasDependents: origin !== null,
    underWay: [],
    returning: 0,
    comeback: { missing: 0, putBack: 0, recreated: 0, unknown: 0 },
    roots: keys.etcdPrefix !== null ? [rootOf(start, false)] : [],
    hasAllRoots: true,
  };
}

function rootOf(start: Start, isFollower: boolean): Root {
  return { ...momentAt(start), object: start.keys.object, isNameable: start.isNameable, isFollower };
}

function addRoots(run: Run, roots: readonly Root[]): void {
  const room = ROOTS_MAX - run.roots.length;
  run.roots.push(...roots.slice(0, room));
  run.hasAllRoots &&= roots.length <= room;
}

function isRoutine({ first }: Run): boolean {
  return first.isExpected || isSteady(first.lifetime);
}

function isOfNamespace({ first }: Run): boolean {
  return first.keys.object?.isNamespace === true;
}

/** The command for an accident must not give back what somebody has taken away on purpose seconds before or after. */
function mayBeRevocation(run: Run): boolean {
  const { roots } = run;
  return (
    !isRoutine(run) &&
    roots.length > 0 &&
    roots.every(({ object }) => object !== null && grantsAccess(object))
  );
}

function continues(earlier: Run, later: Run): boolean {
  // The deletion of a Namespace is one of its own, unless another must be stopped together with it.
  const areUnderWay = earlier.underWay.length > 0 && later.underWay.length > 0;
  if ((isOfNamespace(earlier) || isOfNamespace(later)) && !areUnderWay) return false;

  const growth = later.startKeys / later.starts / (earlier.startKeys / earlier.starts);
  const isAlike = growth <= JUMP && growth >= 1 / JUMP;
  const pauseMsMax = mayBeRevocation(earlier) || mayBeRevocation(later) ? BURST_MS : QUIET_MS;
  const isClose = longestMs(earlier.lastStart, { atMs: later.fromMs }) <= pauseMsMax;
  return isAlike && isClose && isRoutine(earlier) === isRoutine(later);
}

/** Adds `later` to `run`, and returns that. */
function extend(run: Run, later: Run): Run {
  run.group = commonGroup(run.group, later.group);
  run.origin = null;
  run.keys += later.keys;
  run.starts += later.starts;
  run.startKeys += later.startKeys;
  run.hasDependents ||= later.hasDependents;
  run.underWay.push(...later.underWay);
  run.returning += later.returning;
  for (const state of ['missing', 'putBack', 'recreated', 'unknown'] as const)
    run.comeback[state] += later.comeback[state];
  run.hasAllRoots &&= later.hasAllRoots;
  addRoots(run, later.roots);

  // A guessed mark can lie before the starts that the log has shown earlier.
  if (later.before < run.before) run.earliestMs = later.earliestMs;
  run.before = earlierOf(run.before, later.before);
  run.last = laterOf(run.last, later.last);
  run.fromMs = Math.min(run.fromMs, later.fromMs);
  run.toMs = Math.max(run.toMs, later.toMs);
  if (later.lastStart.atMs >= run.lastStart.atMs) run.lastStart = later.lastStart;
  return run;
}

/** Puts together the runs of each group that followed each other closely. */
function mergeRuns(runs: Iterable<Run>): Run[] {
  const byTime = [...runs].sort((left, right) => Number(left.before - right.before));
  const merged: Run[] = [];

  for (const group of Map.groupBy(byTime, ({ first }) => first.keys.groupId).values()) {
    const parts: Run[] = [];
    for (const run of group) {
      const earlier = parts.findLast((each) => continues(each, run) && !isBackground(each, run));
      if (earlier === undefined) parts.push(run);
      else extend(earlier, run);
    }
    merged.push(...parts);
  }
  return merged;
}

/** Whether a run had been going on for a long time when another began. Its keys may be too old to show a turnover. */
function isBackground(run: Run, other: Run): boolean {
  return !isRoutine(run) && Math.min(run.lastStart.atMs, other.fromMs) - run.fromMs > LONG_RUN_MS;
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
