import { possibleSetKeys } from './controlled-pods.ts';
import type { Step } from './misfits.ts';
import { ObjectIndex } from './object-index.ts';
import { hasOwner } from './objects.ts';
import type { StoredObject } from './stored-objects.ts';
import {
  API_SERVICES,
  apiGroupOf,
  CLAIMS,
  CONTENTS,
  DEFINITIONS,
  KEPT_BY,
  type Reference,
  VOLUMES,
} from './types.ts';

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
  ['deployments', 'statefulsets', 'daemonsets', 'cronjobs'],
  ['replicasets', 'jobs'],
  ['pods'],
  [CLAIMS],
  ['controllerrevisions'],
];
/** The lowest level of an object. Chains of references are far shorter than the distances. */
const LEVELS = { unread: 100, data: 200, namespace: 300 } as const;
/** Ends a cycle of owners. */
const DEPTH_MAX = 16;
/** Keeps a whole chain of dependents between its owner and the next object by age. */
const RANK_STEP = 1 / (2 * DEPTH_MAX);

/**
 * Orders the steps so that no controller destroys anything, whenever the undo stops.
 *
 * Prunes come first, volumes before all others, and dependents before their owners. Then each object is written after
 * what it refers to, with two exceptions. A missing definition follows its objects: once their kind is served, the
 * garbage collector deletes what an absent one owns. And Namespaces are last: while one is missing, no controller can
 * create an object in the place of an old one. A StatefulSet is never there without its claims, for the same reason.
 */
export function stagesOf(steps: readonly Step[]): Stage[] {
  const pruned: Item[] = [];
  const written: Item[] = [];
  for (const step of steps) {
    if (step.wanted !== null) written.push({ ...step.wanted, step });
    else if (step.found !== null) pruned.push({ ...step.found, step });
  }

  const prunes = sortByDependency(pruned).reverse();
  const stages = [
    toStage(
      0,
      prunes.filter(({ resource }) => KEPT_BY.has(resource)),
    ),
    toStage(
      0,
      prunes.filter(({ resource }) => !KEPT_BY.has(resource)),
    ),
  ];

  const levels = Map.groupBy(sortByDependency(written), ({ level }) => level);
  for (const [index, objects] of [...levels.values()].entries())
    stages.push(toStage(pauseBefore(index, objects), objects));

  return stages.filter((stage) => stage.steps.length > 0);
}

type Item = StoredObject & { readonly step: Step };

interface Position {
  /** The objects of one level are written without a pause between them. */
  readonly level: number;
  /** The order within a level. */
  readonly rank: number;
  /** Whether the garbage collector must have discovered a new kind before the object is written. */
  readonly needsDiscovery: boolean;
}

function toStage(pauseMs: number, objects: readonly Item[]): Stage {
  return { pauseMs, steps: objects.map(({ step }) => step) };
}

function pauseBefore(index: number, objects: readonly Position[]): number {
  if (index === 0) return 0;
  return objects.some((object) => object.needsDiscovery) ? DISCOVERY_MS : PAUSE_MS;
}

function sortByDependency(items: readonly Item[]): (Item & Position)[] {
  const byAge = items.toSorted((left, right) => Number(left.createRevision - right.createRevision));
  const positions = new Positions(byAge);

  return byAge
    .map((item) => ({ ...item, ...positions.find(item, 0) }))
    .sort(
      (left, right) =>
        left.level - right.level ||
        Number(isNewDefinition(left)) - Number(isNewDefinition(right)) ||
        left.rank - right.rank,
    );
}

/** Gives each object the earliest position that lies after everything that it refers to. */
class Positions {
  readonly #index: ObjectIndex<Item>;
  /** Unless it follows another object directly, an object is ranked by its age. */
  readonly #ages: ReadonlyMap<Item, number>;
  /** The API groups of the definitions that come back. */
  readonly #newGroups: ReadonlySet<string>;
  readonly #setOfClaim = new Map<Item, Item>();
  readonly #claimsOfSet: ReadonlyMap<Item | undefined, readonly Item[]>;
  readonly #known = new Map<Item, Position>();

  constructor(byAge: readonly Item[]) {
    this.#index = new ObjectIndex(byAge);
    this.#ages = new Map(byAge.map((item, age) => [item, age]));
    this.#newGroups = new Set(byAge.filter(isNewDefinition).map(apiGroupOf));

    const byKey = new Map(byAge.map((item) => [item.key, item]));
    for (const item of byAge) {
      const set = possibleSetKeys(item)
        .map((key) => byKey.get(key))
        .find(Boolean);
      if (set !== undefined) this.#setOfClaim.set(item, set);
    }
    this.#claimsOfSet = Map.groupBy(this.#setOfClaim.keys(), (claim) => this.#setOfClaim.get(claim));
  }

  find(item: Item, depth: number): Position {
    const known = this.#known.get(item);
    if (known !== undefined) return known;

    const age = this.#ages.get(item) ?? 0;
    let level = lowestLevelOf(item, this.#newGroups);
    // The age of an encrypted claim must not part it from its set.
    let rank = !item.isReadable && this.#setOfClaim.has(item) ? 0 : age;
    let needsDiscovery = false;
    // A cycle of owners ends at this provisional position.
    this.#known.set(item, { level, rank, needsDiscovery });

    for (const next of depth > DEPTH_MAX ? [] : this.#limits(item, depth)) {
      if (next.level > level || (next.level === level && next.rank > rank)) {
        level = next.level;
        rank = next.rank || age;
      }
      needsDiscovery ||= next.needsDiscovery;
    }

    const position = { level, rank, needsDiscovery };
    this.#known.set(item, position);
    return position;
  }

  /** The earliest positions that the object's relations allow. */
  *#limits(item: Item, depth: number): Generator<Position> {
    for (const reference of item.references) {
      // A Namespace and a volume are written after the objects that refer to them.
      if (reference.role === 'namespace' || reference.role === 'volume') continue;
      const target = this.#index.find(item, reference);
      if (target !== undefined) yield this.#after(item, reference, target, depth);
    }

    // A set follows its claims. But it may own an encrypted one, so it waits for that one's turn, and goes just before it.
    for (const claim of this.#claimsOfSet.get(item) ?? []) {
      if (claim.isReadable) yield this.#directlyAfter(claim, depth);
      else yield { level: lowestLevelOf(claim, this.#newGroups), rank: 0, needsDiscovery: false };
    }
    const set = this.#setOfClaim.get(item);
    if (set !== undefined && !item.isReadable) yield this.#directlyAfter(set, depth);
  }

  #directlyAfter(target: Item, depth: number): Position {
    const { level, rank } = this.find(target, depth + 1);
    return { level, rank: rank + RANK_STEP, needsDiscovery: false };
  }

  /** The earliest position that one reference allows. The rank 0 allows any within the level. */
  #after(item: Item, reference: Reference, target: Item, depth: number): Position {
    const { level } = this.find(target, depth + 1);
    if (reference.role === 'definition' && isNewDefinition(target))
      return { level, rank: 0, needsDiscovery: false };

    // Until the garbage collector watches a new kind, it treats owners of that kind as absent, and checks their
    // owners instead.
    const isOwnerOfNewKind = reference.role === 'owner' && this.#isOfNewKind(target);
    if (isOwnerOfNewKind) return { level: level + 1, rank: 0, needsDiscovery: hasOwner(target) };

    if (goesWith(item, reference, target)) return this.#directlyAfter(target, depth);
    return { level: level + 1, rank: 0, needsDiscovery: false };
  }

  #isOfNewKind(item: Item): boolean {
    const definition = item.references.find(({ role }) => role === 'definition');
    return definition !== undefined && isNewDefinition(this.#index.find(item, definition));
  }
}

function isNewDefinition(item: Item | undefined): boolean {
  return item?.resource === DEFINITIONS && item.step.found === null;
}

/** @param newGroups the API groups of the definitions that come back */
function lowestLevelOf(object: StoredObject, newGroups: ReadonlySet<string>): number {
  // kube-apiserver deletes a group's APIService as long as it has seen no definition.
  if (object.resource === API_SERVICES && newGroups.has(apiGroupOf(object))) return LEVELS.data;
  if (object.isNamespace) return LEVELS.namespace;
  if (object.resource === VOLUMES) return LEVELS.data;
  if (object.isReadable || object.resource === DEFINITIONS) return 0;
  if (object.resource === CONTENTS) return LEVELS.data;

  const tier = 1 + UNREAD_ORDER.findIndex((resources) => resources.includes(object.resource));
  return LEVELS.unread + DEPTH_MAX * tier;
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
  return target.isReadable && !hasOwner(target) && !comesLate && target.namespace === object.namespace;
}
