import { BOOKKEEPING_ANNOTATIONS } from './authorship.ts';
import { decodeObject, type Stored, TOO_DEEP } from './decode.ts';
import type { Decryption } from './decryption.ts';
import { isJsonObject, type Json, type JsonObject, jsonText, objectsAt } from './exact-json.ts';

/* How two values of an object differ in what clients have asked for. */

/** A field's name, or an item of a list. */
export type PathStep = string | { readonly index: number; readonly item: Json };

export interface FieldChange {
  readonly path: readonly PathStep[];
  /** `undefined` if the field is absent. */
  readonly before: Json | undefined;
  readonly after: Json | undefined;
}

export interface ObjectChanges {
  readonly fields: readonly FieldChange[];
  /** Whether fields were not compared, because our table lacks them, or because of `isTooDeep`. */
  readonly isPartial: boolean;
  readonly isTooDeep?: true;
}

const BOOKKEEPING = ['managedFields', 'resourceVersion', 'generation'];

/**
 * Returns `null` unless each value is an object that can be read.
 * @param before `null` for an object that is absent, as is `after`
 */
export function compareObjects(
  before: Stored | null,
  after: Stored | null,
  decryption: Decryption | null,
): ObjectChanges | null {
  const absent = { object: {}, unknownFields: [] };
  const one = before === null ? absent : decodeObject(before, decryption);
  const other = after === null ? absent : decodeObject(after, decryption);
  if ([one, other].some((each) => 'problem' in each && each.problem === TOO_DEEP))
    return { fields: [], isPartial: true, isTooDeep: true };
  if ('problem' in one || 'problem' in other) return null;

  const unknown = [...one.unknownFields, ...other.unknownFields];
  return {
    fields: [...changesAt([], withoutBookkeeping(one.object), withoutBookkeeping(other.object))],
    isPartial: unknown.some((path) => !path.startsWith('status.')),
  };
}

function withoutBookkeeping(object: JsonObject): JsonObject {
  delete object['status'];
  for (const metadata of objectsAt(object, 'metadata')) for (const name of BOOKKEEPING) delete metadata[name];
  for (const annotations of objectsAt(object, 'metadata.annotations'))
    for (const name of BOOKKEEPING_ANNOTATIONS) delete annotations[name];
  return object;
}

function* changesAt(
  path: readonly PathStep[],
  before: Json | undefined,
  after: Json | undefined,
): Generator<FieldChange> {
  if (before === after) return;

  if (Array.isArray(before) && Array.isArray(after)) yield* changesInList(path, before, after);
  else if (isJsonObject(before ?? {}) && isJsonObject(after ?? {}))
    yield* changesInObject(path, before, after);
  else yield { path, before, after };
}

function* changesInObject(
  path: readonly PathStep[],
  before: Json | undefined,
  after: Json | undefined,
): Generator<FieldChange> {
  const one = new Map(Object.entries(before ?? {}));
  const other = new Map(Object.entries(after ?? {}));
  const names = [...new Set([...one.keys(), ...other.keys()])].sort();

  // An empty object can mean something, as `emptyDir` does. Annotations are empty once the bookkeeping is gone.
  const isOnOneSide = isJsonObject(before) !== isJsonObject(after);
  if (names.length === 0 && isOnOneSide && path.at(-1) !== 'annotations') yield { path, before, after };

  for (const name of names) yield* changesAt([...path, name], one.get(name), other.get(name));
}

/** Pairs the items by name or else by value, so that a new one does not change all that follow it. */
function* changesInList(
  path: readonly PathStep[],
  before: readonly Json[],
  after: readonly Json[],
): Generator<FieldChange> {
  const one = byIdentity(before);
  const other = byIdentity(after);
  const kept = [...one.keys()].filter((identity) => other.has(identity));

  const keepsOrder = [...other.keys()]
    .filter((identity) => one.has(identity))
    .every((id, at) => id === kept[at]);
  if (!keepsOrder) return yield { path, before: [...before], after: [...after] };

  const removed = new Map([...one].filter(([id]) => !other.has(id)).map(([, step]) => [step.index, step]));
  for (const [identity, step] of other) {
    // An item without a name that has taken another's place is that one, changed.
    const replaced = nameOf(step.item) === null ? removed.get(step.index) : undefined;
    const earlier = one.get(identity) ?? replaced;
    if (earlier === replaced) removed.delete(replaced?.index ?? -1);

    if (earlier === undefined) yield { path: [...path, step], before: undefined, after: step.item };
    else yield* changesAt([...path, step], earlier.item, step.item);
  }
  for (const step of removed.values()) yield { path: [...path, step], before: step.item, after: undefined };
}

function byIdentity(items: readonly Json[]): Map<string, Exclude<PathStep, string>> {
  const steps = new Map<string, Exclude<PathStep, string>>();
  const counts = new Map<string, number>();

  for (const [index, item] of items.entries()) {
    const text = nameOf(item) ?? jsonText(item);
    const count = (counts.get(text) ?? 0) + 1;
    counts.set(text, count);
    steps.set(`${count} ${text}`, { index, item });
  }
  return steps;
}

function nameOf(item: Json): string | null {
  return isJsonObject(item) && typeof item['name'] === 'string' ? item['name'] : null;
}
