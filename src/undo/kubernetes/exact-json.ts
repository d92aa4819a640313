/* Kubernetes' integers have 64 bits, which is too many for a JavaScript number. */

/** A reviver with which each number is written again as it was read. */
export function keepDigits(_name: string, value: unknown, context?: { readonly source?: string }): unknown {
  return typeof value === 'number' && context?.source !== undefined ? rawJson(context.source) : value;
}

export function rawJson(text: string): unknown {
  return (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON(text);
}

/** An integer is a `bigint` only if a number cannot hold it. */
export type Json = null | boolean | number | bigint | string | Json[] | JsonObject;

export interface JsonObject {
  [name: string]: Json;
}

export function isJsonObject(value: Json | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function integerOf(value: bigint): number | bigint {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

/** kube-apiserver accepts 10,000 levels. Whatever recurses overflows the stack long before that, and YAML at 1,000. */
export const DEPTH_MAX = 200;

export class DepthError extends Error {}

export function isTooDeep(value: unknown, levels = DEPTH_MAX): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (levels === 0) return true;

  for (const inner of Object.values(value)) if (isTooDeep(inner, levels - 1)) return true;
  return false;
}

/** Throws a {@link DepthError}, or a `SyntaxError`, whose message may quote the text. */
export function parseJson(text: string): Json {
  // Without a reviver, parsing does not recurse, and is several times faster.
  const rounded = JSON.parse(text) as Json;
  if (isTooDeep(rounded)) throw new DepthError();
  if (!/\d{16}/.test(text)) return rounded;

  return JSON.parse(text, (_name, value: unknown, context?: { readonly source?: string }) =>
    /^-?\d{16,}$/.test(context?.source ?? '') ? integerOf(BigInt(context?.source ?? '')) : value,
  ) as Json;
}

/** Sorts the names, as kubectl does. */
export function jsonText(value: Json, indent = 0): string {
  const replace = (_name: string, inner: Json): unknown => {
    if (typeof inner === 'bigint') return rawJson(String(inner));
    if (!isJsonObject(inner)) return inner;
    return Object.fromEntries(Object.entries(inner).sort(([one], [other]) => (one < other ? -1 : 1)));
  };
  return JSON.stringify(value, replace, indent);
}

/** The objects at a path such as `spec.ports`. It leads through every item of a list. */
export function objectsAt(value: Json | undefined, path: string): JsonObject[] {
  let found = [value].filter(isJsonObject);
  for (const name of path.split('.')) found = found.flatMap((each) => each[name]).filter(isJsonObject);
  return found;
}
