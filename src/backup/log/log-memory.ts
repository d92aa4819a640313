const BYTES_MAX = 16 * 1024 * 1024;
/** What an entry counts for besides its bytes, which also limits their number. */
const ENTRY_BYTES = 2048;

/**
 * Keeps what one piece of work has last read of a log, because its searches ask for the same objects again and again.
 * It must not outlive that work, or it would hide later damage.
 */
export class LogMemory {
  readonly #entries = new Map<string, { readonly value: Promise<unknown>; sizeBytes: number }>();
  #sizeBytes = 0;

  /** Calls `load` unless the value is known or on its way. A failure is not kept. */
  async of<T>(name: string, load: () => Promise<T>, bytesOf: (value: T) => number): Promise<T> {
    const entry = this.#entries.get(name) ?? { value: load(), sizeBytes: 0 };
    this.#entries.delete(name);
    this.#entries.set(name, entry);
    try {
      const value = (await entry.value) as T;
      if (entry.sizeBytes > 0 || this.#entries.get(name) !== entry) return value;
      entry.sizeBytes = ENTRY_BYTES + bytesOf(value);
      this.#sizeBytes += entry.sizeBytes;
      for (const oldest of this.#entries.keys()) {
        if (this.#sizeBytes <= BYTES_MAX) break;
        this.forget(oldest);
      }
      return value;
    } catch (error) {
      this.forget(name);
      throw error;
    }
  }

  forget(name: string): void {
    this.#sizeBytes -= this.#entries.get(name)?.sizeBytes ?? 0;
    this.#entries.delete(name);
  }
}
