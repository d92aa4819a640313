import { isDeepStrictEqual } from 'node:util';
import { createSymbols, normalise } from './normalise.ts';
import { isObject, type Json, type TraceEntry } from './trace.ts';

/** A recording with one changed field. */
export interface Mutation {
  /** The index of the changed entry. */
  readonly index: number;
  readonly path: readonly string[];
  /** A description of the change. */
  readonly what: string;
  readonly mutated: readonly TraceEntry[];
}

/** Returns the paths within an entry that may be mutated, such as `['response', 'status']`. */
export type Parts = (entry: TraceEntry, entries: readonly TraceEntry[]) => readonly (readonly string[])[];

/**
 * Lists all single-field mutations within `parts`. A mutation appends a letter to a string, increases a number or
 * inverts a boolean. Each function returns `null` if normalising IDs and timestamps would hide its mutation.
 */
export function mutations(entries: readonly TraceEntry[], parts: Parts): readonly (() => Mutation | null)[] {
  const plain = normalised(entries);
  return entries.flatMap((entry, index) =>
    leavesOf(entry as unknown as Json, [])
      .filter(({ path }) =>
        parts(entry, entries).some((part) => part.every((key, depth) => path[depth] === key)),
      )
      .map(({ path, value }) => () => {
        const to = otherThan(value);
        const mutated = entries.with(
          index,
          replaced(entry as unknown as Json, path, to) as unknown as TraceEntry,
        );
        if (isDeepStrictEqual(normalised(mutated), plain)) return null;
        const what = `entry ${index + 1}, ${path.join('.')}: ${JSON.stringify(value)} → ${JSON.stringify(to)}`;
        return { index, path, what, mutated };
      }),
  );
}

/** Returns the parts of an entry that are sent over the wire and affect the client or the server. */
export function wireParts(entry: TraceEntry, entries: readonly TraceEntry[]): readonly (readonly string[])[] {
  switch (entry.kind) {
    case 'event':
      return [['event']];
    case 'subscribe':
      return [
        ['request'],
        ['response', 'status'],
        ['response', 'headers', 'location'],
        ...(entry.response.status === 200 ? [['response', 'headers', 'content-type']] : []),
        // The stream ID matters only if a later call sends it back.
        ...(entries.some((other) => other.kind === 'call' && other.scheduler === entry.scheduler)
          ? [['response', 'headers', 'mesos-stream-id']]
          : []),
      ];
    case 'subscribe-refused':
      return entry.body === '' ? [] : [['body']];
    case 'call':
      return [
        ['call'],
        ['response', 'status'],
        ...(entry.response.status < 300 ? [] : [['response', 'body']]),
      ];
    case 'http':
      return [
        ['request'],
        ['response', 'status'],
        ['response', 'headers', 'location'],
        ...(entry.response.body === '' ? [] : [['response', 'body']]),
      ];
    default:
      return [];
  }
}

interface Leaf {
  readonly path: readonly string[];
  readonly value: string | number | boolean;
}

function leavesOf(value: Json, path: readonly string[]): readonly Leaf[] {
  if (value === null) return [];
  if (typeof value !== 'object') return [{ path, value }];
  return Object.entries(value).flatMap(([key, item]) => leavesOf(item as Json, [...path, key]));
}

function otherThan(value: Leaf['value']): Leaf['value'] {
  if (typeof value === 'boolean') return !value;
  return typeof value === 'number' ? value + 100 : `${value}x`;
}

function replaced(value: Json, path: readonly string[], to: Json): Json {
  const [key, ...rest] = path;
  if (key === undefined) return to;
  if (Array.isArray(value)) {
    return (value as readonly Json[]).map((item, index) =>
      String(index) === key ? replaced(item, rest, to) : item,
    );
  }
  return isObject(value) ? { ...value, [key]: replaced(value[key] as Json, rest, to) } : value;
}

function normalised(entries: readonly TraceEntry[]): Json {
  return normalise(
    entries.map(({ t: _, ...entry }) => entry as unknown as Json),
    createSymbols(),
  );
}
