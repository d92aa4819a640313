import { hasOwner } from '../history/kubernetes-objects.ts';
import {
  API_SERVICES,
  apiGroupOf,
  CLAIMS,
  CONTENTS,
  DEFINITIONS,
  KEPT_BY,
  type Reference,
  VOLUMES,
} from '../history/kubernetes-types.ts';
import { ObjectIndex } from '../history/object-index.ts';
import type { Step } from './misfits.ts';
import type { StoredObject } from './stored-objects.ts';

/** Writes that controllers may see in any order. */
export interface Stage {
  /** How long controllers get to see the earlier stages. Nothing shows what they have seen. */
  readonly pauseMs: number;
  readonly steps: readonly Step[];
}

const PAUSE_MS = 2_000;
/** The garbage collector looks for new resources every 30 seconds. */
const DISCOVERY_MS = 40_000;

/** The owners of an encrypted object are unknown, so it follows the readable ones, and the resources that usually own it. */
const UNREAD_ORDER = [
  ...[['deployments', 'statefulsets', 'daemonsets', 'cronjobs'], ['replicasets', 'jobs'], ['pods']],
  [CLAIMS],
];
/** The lowest level of an object. Chains of references are far shorter than the distances. */
const LEVELS = { unread: 100, data: 200, namespace: 300 } as const;
/** Ends a cycle of owners. */
const DEPTH_MAX = 16;

/**
 * Orders the steps so that no controller destroys anything, whenever the undo stops.
 *
 * Prunes come first, volumes before all others, and dependents before their owners. Then each object is written after
 * what it refers to, with two exceptions. A missing definition follows its objects: once their kind is served, the
 * garbage collector deletes what an absent one owns. And Namespaces are last: while one is missing, no controller can
 * create an object in the place of an old one.
 */
export function stagesOf(steps: readonly Step[]): Stage[] {
  const prunes = placed(
    steps.flatMap((step) => (step.wanted === null && step.found ? [{ ...step.found, step }] : [])),
  );
  const puts = placed(steps.flatMap((step) => (step.wanted ? [{ ...step.wanted, step }] : [])));
  const { true: data = [], false: others = [] } = Object.groupBy(
    prunes.toReversed(),
    (each) => `${KEPT_BY.has(each.resource)}`,
  );
  const stages = [data, others].map((all) => ({ pauseMs: 0, all }));
  for (const [at, all] of [...Map.groupBy(puts, ({ level }) => level).values()].entries())
    stages.push({ pauseMs: at === 0 ? 0 : all.some(({ isSlow }) => isSlow) ? DISCOVERY_MS : PAUSE_MS, all });
  return stages.flatMap(({ pauseMs, all }) =>
    all.length === 0 ? [] : [{ pauseMs, steps: all.map(({ step }) => step) }],
  );
}

type Item = StoredObject & { readonly step: Step };
interface Position {
  readonly level: number;
  /** The order within a level. */
  readonly rank: number;
  readonly isSlow: boolean;
}

function placed(items: readonly Item[]): (Item & Position)[] {
  const index = new ObjectIndex(items);
  const byAge = items.toSorted((left, right) => Number(left.createRevision - right.createRevision));
  const ages = new Map(byAge.map((item, at) => [item, at]));
  const newGroups = new Set(items.filter(isNewDefinition).map(apiGroupOf));
  const positions = new Map<Item, Position>();
  const positionOf = (item: Item, depth: number): Position => {
    const known = positions.get(item);
    if (known !== undefined) return known;
    let position: Position = {
      level: lowestLevelOf(item, newGroups),
      rank: ages.get(item) ?? 0,
      isSlow: false,
    };
    positions.set(item, position);
    let isSlow = false;
    for (const reference of depth > DEPTH_MAX ? [] : item.references) {
      const target = ['namespace', 'volume'].includes(reference.role)
        ? undefined
        : index.find(item, reference);
      if (target === undefined) continue;
      const { level, rank } = positionOf(target, depth + 1);
      const isUnserved = target.references.some(
        (each) => each.role === 'definition' && isNewDefinition(index.find(target, each)),
      );
      let next = { level: level + 1, rank: 0 };
      if (reference.role === 'definition' && isNewDefinition(target)) next = { level, rank: 0 };
      else if (goesWith(item, reference, target) && !(isUnserved && reference.role === 'owner'))
        next = { level, rank: rank + 1 / (2 * DEPTH_MAX) };
      if (next.level > position.level || (next.level === position.level && next.rank > position.rank))
        position = { ...position, level: next.level, rank: next.rank || (ages.get(item) ?? 0) };
      // The collector takes an owner that it does not watch yet for unseen, and looks at the owner's own owner.
      isSlow ||= reference.role === 'owner' && hasOwner(target) && isUnserved;
    }
    positions.set(item, { ...position, isSlow });
    return { ...position, isSlow };
  };
  return byAge
    .map((item) => ({ ...item, ...positionOf(item, 0) }))
    .sort(
      (left, right) =>
        left.level - right.level ||
        Number(isNewDefinition(left)) - Number(isNewDefinition(right)) ||
        left.rank - right.rank,
    );
}

const isNewDefinition = (item: Item | undefined): boolean =>
  item?.resource === DEFINITIONS && item.step.found === null;

/** @param newGroups the API groups of the definitions that come back */
function lowestLevelOf(object: StoredObject, newGroups: ReadonlySet<string>): number {
  // kube-apiserver deletes a group's APIService as long as it has seen no definition.
  if (object.resource === API_SERVICES && newGroups.has(apiGroupOf(object))) return LEVELS.data;
  if (object.isNamespace) return LEVELS.namespace;
  if (object.resource === VOLUMES) return LEVELS.data;
  if (object.uid !== null || object.resource === DEFINITIONS) return 0;
  if (object.resource === CONTENTS) return LEVELS.data;
  return (
    LEVELS.unread +
    DEPTH_MAX * (1 + UNREAD_ORDER.findIndex((resources) => resources.includes(object.resource)))
  );
}

/**
 * Whether an object directly follows its target, in one transaction if they fit, so that the target's controller cannot
 * create it anew.
 *
 * The garbage collector remembers the UIDs of deleted owners. If it sees a dependent before its owner, it checks that
 * owner's own owners against this memory, and may delete it. So an owner that has one needs a stage of its own.
 */
function goesWith(object: StoredObject, { role }: Reference, target: StoredObject): boolean {
  if (role !== 'owner') return role === 'snapshot';
  const comesLate = target.isNamespace || target.resource === DEFINITIONS;
  return target.uid !== null && !hasOwner(target) && !comesLate && target.namespace === object.namespace;
}
