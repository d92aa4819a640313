import { isJsonObject, type Json, type JsonObject, jsonText, objectsAt, parseJson } from './exact-json.ts';
import type { FieldChange, PathStep } from './field-changes.ts';

/* Reads from `managedFields` which program has made a change. They have no user's name. */

/**
 * Whoever sets a field becomes its manager. A removal leaves a trace only if it renews the time of its program.
 * Returns `null` if nothing tells.
 */
export function managerOf(
  fields: readonly FieldChange[],
  before: JsonObject,
  after: JsonObject,
): string | null {
  const entries = entriesOf(after);
  const set = fields.filter((field) => field.after !== undefined);
  const owners = entries.filter((entry) => set.some(({ path }) => owns(entry['fieldsV1'], path)));

  const earlier = new Set(entriesOf(before).map(stampOf));
  const renewed = entries.filter((entry) => !earlier.has(stampOf(entry)));

  const [entry] = [...owners.filter((each) => renewed.includes(each)), ...owners, ...renewed];
  return typeof entry?.['manager'] === 'string' ? entry['manager'] : null;
}

/** The latest first. */
function entriesOf(object: JsonObject): JsonObject[] {
  const timeOf = ({ time }: JsonObject): number => (typeof time === 'string' ? Date.parse(time) : 0);
  const entries = objectsAt(object, 'metadata.managedFields').filter(
    ({ subresource }) => subresource !== 'status',
  );
  return entries.sort((one, other) => timeOf(other) - timeOf(one));
}

function stampOf({ manager = null, operation = null, time = null }: JsonObject): string {
  return jsonText([manager, operation, time]);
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
