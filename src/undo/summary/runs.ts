import { earlierOf, laterOf } from '../../backup/backend/revision-key.ts';
import { longestMs, type WriteTime } from '../../backup/format/write-time.ts';
import { commonGroup } from '../causes/key-groups.ts';
import { isSteady } from '../causes/lifetimes.ts';
import type { Mark, Start } from '../causes/marks.ts';
import { momentAt } from '../history/changes.ts';
import { grantsAccess, NODES } from '../kubernetes/types.ts';
import type { Deletion, Root } from './deletions.ts';

/**
 * A part of a deletion: keys of one kind and of a similar age. The parts are put together only at the end, because a
 * steady deleter's first deletions look like an accident.
 */
export interface Run extends Mutable<Omit<Deletion, 'isRoutine' | 'underWay' | 'roots'>> {
  readonly first: Start;
  roots: Root[];
  starts: number;
  /** The keys of those starts. */
  startKeys: number;
  underWay: Mark[];
  /** The run that stands for its whole burst. It may be this one. */
  foldedInto: Run | null;
}
type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** A deletion has ended after this long without another start. */
export const QUIET_MS = 10_000;
/** Deletions belong to one accident if they began at most this far apart. */
export const BURST_MS = 2_000;
/** A run that has gone on for this long is not the beginning of another one. */
export const LONG_RUN_MS = 20_000;
/** Revisions belong to different deletions if one deletes this many times more keys. */
const JUMP = 10;
const ROOTS_MAX = 100;
/** A burst of more runs than this is one deletion, which a prefix selects. */
const BURST_RUNS_MAX = 100;

export function newRun(start: Start): Run {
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
    foldedInto: null,
  };
}

export function rootOf(start: Start, isFollower: boolean): Root {
  return { ...momentAt(start), object: start.keys.object, isNameable: start.isNameable, isFollower };
}

export function addRoots(run: Run, roots: readonly Root[]): void {
  const room = ROOTS_MAX - run.roots.length;
  run.roots.push(...roots.slice(0, room));
  run.hasAllRoots &&= roots.length <= room;
}

export function isRoutine({ first }: Run): boolean {
  return first.isExpected || isSteady(first.lifetime);
}

export function isOfNamespace({ first }: Run): boolean {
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

export function continues(earlier: Run, later: Run): boolean {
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
export function extend(run: Run, later: Run): Run {
  run.group = commonGroup(run.group, later.group);
  run.origin = null;
  run.keys += later.keys;
  run.starts += later.starts;
  run.startKeys += later.startKeys;
  run.hasDependents ||= later.hasDependents;
  for (const mark of later.underWay) run.underWay.push(mark);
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
export function mergeRuns(runs: Iterable<Run>): Run[] {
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

/** The run that has this one's counts. */
export function wholeOf(run: Run): Run {
  let whole = run;
  while (whole.foldedInto !== null && whole.foldedInto !== whole) whole = whole.foldedInto;
  return whole;
}

/** Groups the runs that may be one burst, earliest first, and folds each large burst into one run. */
export function foldBursts(runs: Iterable<Run>): Run[][] {
  const bursts: Run[][] = [];
  const open = new Map<string | null, { readonly burst: Run[]; readonly end: WriteTime }>();

  for (const run of [...runs].sort((left, right) => Number(left.before - right.before))) {
    if (!canJoinBurst(run)) {
      bursts.push([run]);
      continue;
    }

    const earlier = open.get(run.etcdPrefix);
    const joins = earlier !== undefined && longestMs(earlier.end, { atMs: run.fromMs }) <= BURST_MS;
    const burst = joins ? earlier.burst : [];
    if (!joins) bursts.push(burst);
    burst.push(run);

    const end = endOfStarts(run);
    open.set(run.etcdPrefix, { burst, end: joins && earlier.end.atMs > end.atMs ? earlier.end : end });
  }
  return bursts.map((burst) => (isLarge(burst) ? [burst.reduce(fold)] : burst));
}

function canJoinBurst(run: Run): boolean {
  return run.etcdPrefix !== null && !isRoutine(run) && !isOfNodes(run);
}

/** A deletion that goes on and on would otherwise tie together everything that happens meanwhile. */
function endOfStarts({ fromMs, earliestMs, lastStart, foldedInto }: Run): WriteTime {
  const goesOn = foldedInto === null && lastStart.atMs - fromMs > LONG_RUN_MS;
  return goesOn ? { atMs: fromMs, earliestMs } : lastStart;
}

function isLarge(burst: readonly Run[]): boolean {
  return burst.length > BURST_RUNS_MAX || burst.some(({ foldedInto }) => foldedInto !== null);
}

function fold(whole: Run, later: Run): Run {
  whole.foldedInto = whole;
  later.foldedInto = whole;
  return extend(whole, later);
}

/** A CSINode goes with its Node, although the log rarely shows that. */
export function isOfNodes({ group, etcdPrefix }: Pick<Deletion, 'group' | 'etcdPrefix'>): boolean {
  return (
    group.kind === 'prefix' &&
    [NODES, 'csinodes'].some((each) => String(group.prefix).startsWith(`${etcdPrefix}/${each}/`))
  );
}
