const GENERATION_SIZE = 50_000;

/** A map that forgets its oldest entries. It is for what is gone, of which a log can have any amount. */
export class RecentMap<V> {
  #newer = new Map<string, V>();
  #older = new Map<string, V>();

  get isEmpty(): boolean {
    return this.#newer.size === 0 && this.#older.size === 0;
  }

  get(key: string): V | undefined {
    return this.#newer.get(key) ?? this.#older.get(key);
  }

  set(key: string, value: V): void {
    this.#older.delete(key);
    this.#newer.set(key, value);
    if (this.#newer.size < GENERATION_SIZE) return;

    this.#older = this.#newer;
    this.#newer = new Map();
  }

  /** Makes an entry one of the newest again. */
  renew(key: string): void {
    const value = this.#older.get(key);
    if (value !== undefined) this.set(key, value);
  }

  /** Returns whether the key was there. */
  delete(key: string): boolean {
    return this.#newer.delete(key) || this.#older.delete(key);
  }

  values(): V[] {
    return [...this.#older.values(), ...this.#newer.values()];
  }

  clear(): void {
    this.#newer.clear();
    this.#older.clear();
  }
}
