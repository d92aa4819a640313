/** A number of keys, and the first of them. */
export interface KeyCount {
  count: number;
  readonly keys: Buffer[];
}
const EXAMPLES_MAX = 100;

export function countKey<K>(
  counts: Map<K, KeyCount>,
  kind: K,
  key: Uint8Array | string,
  listsAll = false,
): void {
  const known = counts.get(kind) ?? { count: 0, keys: [] };
  known.count += 1;
  if (listsAll || known.keys.length < EXAMPLES_MAX) known.keys.push(Buffer.from(key));
  counts.set(kind, known);
}
