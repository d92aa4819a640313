export function keepNewest<Key>(entries: Map<Key, unknown> | Set<Key>, max: number): void {
  for (const key of entries.keys()) {
    if (entries.size <= max) return;
    entries.delete(key);
  }
}

const REMEMBERED_MAX = 512;

/** Inserts or refreshes an entry, and evicts the oldest entries if there are more than 512. */
export function remember<Key, Value>(entries: Map<Key, Value>, key: Key, value: Value): void {
  entries.delete(key);
  entries.set(key, value);
  keepNewest(entries, REMEMBERED_MAX);
}
