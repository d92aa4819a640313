import { earlierOf, laterOf } from '../../backup/backend/revision-key.ts';
import { commonGroup, type Group, prefixOf } from '../causes/key-groups.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { nameObject, type ObjectName, objectArgument } from '../kubernetes/names.ts';
import { isContainer } from '../kubernetes/types.ts';
import { type Deletion, type Root, urgencyOf } from './deletions.ts';
import { BURST_MS, isOfNodes, LONG_RUN_MS } from './runs.ts';

/** One deletion, or a burst of them, with what selects it. */
export interface Accident
  extends Pick<
    Deletion,
    | 'keys'
    | 'before'
    | 'last'
    | 'fromMs'
    | 'earliestMs'
    | 'toMs'
    | 'isRoutine'
    | 'underWay'
    | 'returning'
    | 'hasDependents'
    | 'etcdPrefix'
  > {
  readonly deletions: readonly Deletion[];
  readonly selector: Group | { readonly kind: 'object'; readonly names: readonly ObjectName[] };
  readonly isOfNodes: boolean;
  /** What has become of it, if all its keys exist again. `unknown` is either of the others. */
  readonly outcome: 'undone' | 'recreated' | 'unknown' | null;
}

/** Nobody could check a command with more names. */
export const NAMES_MAX = 100;

/**
 * Joins the bursts, and puts what most likely needs an undo first.
 * @param ranked all deletions of the period
 */
export function findAccidents(ranked: readonly Deletion[]): Accident[] {
  const unusual = ranked.filter(({ isRoutine }) => !isRoutine);
  const places = new Map(ranked.map((deletion, place) => [deletion, place]));
  const placeOf = ({ deletions }: Accident): number =>
    Math.min(...deletions.map((each) => places.get(each) ?? 0));

  const accidents = findBursts(ranked).flatMap((burst) => {
    const selector = findSelector(burst, unusual);
    if (selector !== null) return [join(burst, selector)];
    return burst.map((deletion) => join([deletion], findSelector([deletion], unusual) ?? deletion.group));
  });

  // The ranking keeps one busy group from crowding out the others, and a burst is none of those.
  const tierOf = (accident: Accident): number =>
    2 * importance(accident) + (accident.deletions.length > 1 ? 0 : 1);
  return accidents.sort((left, right) => tierOf(left) - tierOf(right) || placeOf(left) - placeOf(right));
}

/** Lower is more important. Machines are removed on purpose all day, often because an accident has emptied them. */
export function importance(accident: Accident): number {
  if (accident.underWay.length > 0) return urgencyOf(accident);
  if (accident.isRoutine) return 6;
  if (accident.outcome === 'undone' || accident.returning === 0) return 5;
  if (accident.isOfNodes) return 4;
  return accident.outcome === null ? 2 : 3;
}

/** Every deletion is in one of the lists, most of them alone. */
function findBursts(deletions: readonly Deletion[]): Deletion[][] {
  const bursts = new Map(deletions.map((deletion) => [deletion, [deletion]]));
  const joinable = deletions.filter(({ isRoutine, etcdPrefix }) => !isRoutine && etcdPrefix !== null);

  for (const alike of Map.groupBy(joinable, (each) => `${each.etcdPrefix} ${isOfNodes(each)}`).values()) {
    const starts = alike.flatMap((deletion) => startTimes(deletion).map((atMs) => ({ deletion, atMs })));
    starts.sort((left, right) => left.atMs - right.atMs);

    for (const [index, { deletion, atMs }] of starts.entries()) {
      const previous = starts[index - 1];
      if (previous === undefined || atMs - previous.atMs > BURST_MS) continue;

      const burst = bursts.get(previous.deletion) ?? [];
      const joining = bursts.get(deletion) ?? [];
      if (joining === burst) continue;
      burst.push(...joining);
      for (const each of joining) bursts.set(each, burst);
    }
  }
  return [...new Set(bursts.values())];
}

/** Leaves out the starts that were read late, because the time of their arrival says nothing. */
function startTimes({ fromMs, earliestMs, lastStart, roots }: Deletion): number[] {
  // A deletion that goes on and on would otherwise tie together everything that happens meanwhile.
  const isLong = lastStart.atMs - fromMs > LONG_RUN_MS;
  const starts = isLong
    ? [{ atMs: fromMs, earliestMs }]
    : [...roots.filter(({ isFollower }) => !isFollower), lastStart];

  return starts.filter((start) => start.earliestMs === undefined).map(({ atMs }) => atMs);
}

/** Returns `null` if nothing selects just these deletions. */
function findSelector(burst: readonly Deletion[], unusual: readonly Deletion[]): Accident['selector'] | null {
  const group = burst.map((deletion) => deletion.group).reduce(commonGroup);
  if (burst.some(({ etcdPrefix, isRoutine }) => etcdPrefix === null || isRoutine)) return group;

  const period = periodOf(burst);
  const meanwhile = unusual.filter((other) => !burst.includes(other) && beginsWithin(other, period));
  const isAlone = (within: Group): boolean => !meanwhile.some((other) => overlap(within, other.group));

  const isOneGroup = group.kind === 'namespace' || (burst.length === 1 && burst[0]?.origin === null);
  if (isOneGroup && isAlone(group)) return group;

  const names = burst.map((deletion) => nameRoots(deletion) ?? nameNamespace(deletion.group, isAlone));
  if (names.every((each) => each !== null) && canBeTyped(names.flat()))
    return { kind: 'object', names: names.flat() };
  return isAlone(group) ? group : null;
}

/** No argument can contain a zero byte. */
function canBeTyped(names: readonly ObjectName[]): boolean {
  return names.length <= NAMES_MAX && !names.some((name) => objectArgument(name).includes('\0'));
}

/** Returns `null` unless all that began the deletion can be named. */
function nameRoots({ roots, hasAllRoots }: Deletion): ObjectName[] | null {
  if (!hasAllRoots || !roots.every(({ isNameable }) => isNameable)) return null;

  const objects = distinctObjects(roots.filter((root) => !isOwnedByRoot(root, roots)));
  return objects.flatMap((object) => nameObject(object) ?? []);
}

/** Controllers name what they make after its owner, with which an undo selects it anyway. */
function isOwnedByRoot({ object, isFollower }: Root, roots: readonly Root[]): boolean {
  return (
    isFollower &&
    roots.some((root) => !root.isFollower && `${object?.name}-`.startsWith(`${root.object?.name}-`))
  );
}

function nameNamespace(group: Group, isAlone: (group: Group) => boolean): ObjectName[] | null {
  return group.kind === 'namespace' && isAlone(group)
    ? [{ kind: 'namespace', namespace: null, name: group.name }]
    : null;
}

/** The revisions that a command covers. A Namespace or a definition that is terminating goes on to delete more. */
export function periodOf(deletions: readonly Pick<Deletion, 'before' | 'last' | 'underWay'>[]): Period {
  const goesOn = deletions.some(({ underWay }) => underWay.some(({ object }) => isContainer(object)));
  return {
    before: deletions.map(({ before }) => before).reduce(earlierOf),
    until: goesOn ? undefined : deletions.map(({ last }) => last).reduce(laterOf),
  };
}

interface Period {
  readonly before: bigint;
  readonly until: bigint | undefined;
}

function beginsWithin({ before, last, roots, hasAllRoots }: Deletion, period: Period): boolean {
  const isWithin = (revision: bigint): boolean =>
    period.before < revision && revision <= (period.until ?? revision);
  if (roots.length > 0 && hasAllRoots)
    return roots.some(({ revision, isFollower }) => !isFollower && isWithin(revision));
  return last > period.before && before < (period.until ?? last);
}

/** Whether the selection of one group could reach keys of another. */
function overlap(selected: Group, other: Group): boolean {
  if (selected.kind === 'namespace')
    return other.kind === 'namespace' && commonGroup(selected, other) === selected;

  const prefix = String(prefixOf(selected));
  const otherPrefix = String(prefixOf(other));
  return otherPrefix.startsWith(prefix) || (other.kind === 'prefix' && prefix.startsWith(otherPrefix));
}

function join(deletions: readonly Deletion[], selector: Accident['selector']): Accident {
  const sum = (count: (deletion: Deletion) => number): number =>
    deletions.reduce((total, each) => total + count(each), 0);
  const underWay = deletions.flatMap((deletion) => deletion.underWay);

  const isBack = (how: keyof Deletion['comeback']): boolean => sum(({ comeback }) => comeback[how]) > 0;
  let outcome: Accident['outcome'] = isBack('putBack') ? 'undone' : null;
  if (isBack('unknown')) outcome = 'unknown';
  if (isBack('recreated')) outcome = 'recreated';
  if (isBack('missing') || underWay.length > 0) outcome = null;

  const inOrder = deletions.toSorted((left, right) => Number(left.before - right.before));
  return {
    deletions: inOrder,
    selector,
    etcdPrefix: deletions[0]?.etcdPrefix ?? null,
    keys: sum(({ keys }) => keys),
    returning: sum(({ returning }) => returning),
    before: deletions.map(({ before }) => before).reduce(earlierOf),
    last: deletions.map(({ last }) => last).reduce(laterOf),
    fromMs: Math.min(...deletions.map(({ fromMs }) => fromMs)),
    earliestMs: inOrder[0]?.earliestMs,
    toMs: Math.max(...deletions.map(({ toMs }) => toMs)),
    hasDependents: deletions.some(({ hasDependents }) => hasDependents),
    isRoutine: deletions.some(({ isRoutine }) => isRoutine),
    isOfNodes: deletions.every(isOfNodes),
    underWay,
    outcome,
  };
}

/** The objects that somebody has deleted, as far as they are known, without what Kubernetes has deleted as a result. */
export function rootObjects({ roots }: Deletion): ObjectKey[] {
  return distinctObjects(roots.filter(({ isFollower }) => !isFollower));
}

function distinctObjects(roots: readonly Root[]): ObjectKey[] {
  const objects = roots.flatMap(({ object }) => object ?? []);
  return [...new Map(objects.map((object) => [object.key, object])).values()];
}
