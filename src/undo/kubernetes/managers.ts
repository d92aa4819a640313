import { isJsonObject, type Json, type JsonObject, jsonText, objectsAt, parseJson } from './exact-json.ts';
import type { FieldChange, PathStep } from './field-changes.ts';

/* Reads from `managedFields` which program has made a change. They have no user's name. */

/**
 * Whoever sets a field becomes its manager. A removal leaves a trace only if it renews the time of its program.
 * Returns `null` if nothing tells.
 * @param sinceMs an entry that is older is not of this write. An undo brings such entries back
 */
export function managerOf(
  fields: readonly FieldChange[],
  before: JsonObject,
  after: JsonObject,
  sinceMs: number,
): string | null {
  const all = entriesOf(after);
  // The entry of a `scale` has no time.
  const entriesSince = (timeMs: number): JsonObject[] =>
    all.filter((entry) => entry['subresource'] !== 'status' && (timeOf(entry) || timeMs) >= timeMs);

  const set = fields.filter((field) => field.after !== undefined);
  const isOwner = (entry: JsonObject): boolean => set.some(({ path }) => owns(entry['fieldsV1'], path));

  const earlier = new Set(entriesOf(before).map(stampOf));
  const renewed = entriesSince(sinceMs).filter((entry) => !earlier.has(stampOf(entry)));
  // A second write within the same second renews nothing.
  const latest = entriesSince(Math.max(sinceMs, ...all.map(timeOf)));

  return nameOf(renewed.find(isOwner) ?? renewed[0] ?? latest.find(isOwner));
}

/** The program that has given the object its owner, which is usually the owner's controller. */
export function controllerOf(object: JsonObject): string | null {
  return nameOf(entriesOf(object).find((entry) => owns(entry['fieldsV1'], ['metadata', 'ownerReferences'])));
}

/** The latest first. */
function entriesOf(object: JsonObject): JsonObject[] {
  return objectsAt(object, 'metadata.managedFields').sort((one, other) => timeOf(other) - timeOf(one));
}

const timeOf = ({ time }: JsonObject): number => (typeof time === 'string' ? Date.parse(time) : 0);

function nameOf(entry: JsonObject | undefined): string | null {
  return typeof entry?.['manager'] === 'string' ? entry['manager'] : null;
}

function stampOf({ manager = null, operation = null, subresource = null, time = null }: JsonObject): string {
  return jsonText([manager, operation, subresource, time]);
}

/** @param set a `FieldsV1`, in which an empty set stands for a whole value */
function owns(set: Json | undefined, [step, ...rest]: readonly PathStep[]): boolean {
  if (!isJsonObject(set)) return false;
  if (step === undefined) return true;

  const members = Object.entries(set).filter(([member]) => isMemberFor(member, step));
  return members.some(([, inner]) => Object.keys(inner ?? {}).length === 0 || owns(inner, rest));
}

function isMemberFor(member: string, step: PathStep): boolean {
  if (typeof step === 'string') return member === `f:${step}`;

  const { item } = step;
  if (!member.startsWith('k:') || !isJsonObject(item)) return member === `v:${jsonText(item)}`;
  try {
    return Object.entries(parseJson(member.slice('k:'.length)) ?? {}).every(
      ([name, value]) => item[name] === value,
    );
  } catch {
    return false;
  }
}
