import { packOf, sequenceOf } from '../format/object-keys.ts';
import { type ArchiveStore, ArchiveStoreError, type ReadOptions } from './store-port.ts';

/*
 * An undo reads the newest segments some twenty times, which costs little only where the system caches a file. The log
 * never changes a byte that it has stored, so what has crossed the network once is kept, and only the rest is fetched.
 */

/** The beginning of an object, or of a range. */
interface Beginning {
  readonly parts: Uint8Array[];
  sizeBytes: number;
}

/** Room for two of the largest segments. */
const BYTES_MAX = 144 * 1024 * 1024;
/** What an entry counts for besides its bytes, which also limits their number. */
const ENTRY_BYTES = 2048;

/** Returns a view for one command. A longer life would hide later damage. */
export function keepingLog(store: ArchiveStore, bytesMax = BYTES_MAX): ArchiveStore {
  const kept = new KeptBeginnings(bytesMax);

  async function* readLog(key: string, options: ReadOptions): AsyncGenerator<Uint8Array, void, undefined> {
    const name = JSON.stringify([key, options.range]);
    const beginning = kept.take(name);
    let doneBytes = 0;

    for (const part of beginning.parts) {
      doneBytes += part.length;
      yield part;
    }

    try {
      for await (const part of readRest(store, key, options, doneBytes)) {
        // Another reader may have been quicker.
        if (beginning.sizeBytes === doneBytes) kept.extend(name, beginning, part);
        doneBytes += part.length;
        yield part;
      }
    } catch (error) {
      kept.forget(name);
      throw error;
    }
  }

  const isOfLog = (key: string): boolean => sequenceOf(key) !== null || packOf(key) !== null;
  return {
    ...store,
    read: (key, options) => (isOfLog(key) ? readLog(key, options) : store.read(key, options)),
  };
}

/** Continues a read of which the caller has `doneBytes`. Since then, the object may only have grown. */
export async function* readRest(
  store: ArchiveStore,
  key: string,
  options: ReadOptions,
  doneBytes: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (doneBytes === 0) return yield* store.read(key, options);

  const { range, signal } = options;
  const wantedBytes = range?.length ?? (await store.head(key, signal))?.sizeBytes;
  if (wantedBytes === undefined)
    throw new ArchiveStoreError('not-found', `${key} is gone from ${store.place}`);
  if (wantedBytes <= doneBytes) return;

  const rest = { offset: (range?.offset ?? 0) + doneBytes, length: wantedBytes - doneBytes };
  yield* store.read(key, { range: rest, signal });
}

/** Drops the beginnings that were not read for the longest time. */
class KeptBeginnings {
  readonly #entries = new Map<string, Beginning>();
  readonly #bytesMax: number;
  #sizeBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  take(name: string): Beginning {
    const beginning = this.#entries.get(name) ?? { parts: [], sizeBytes: 0 };
    this.forget(name);

    this.#entries.set(name, beginning);
    this.#grow(ENTRY_BYTES + beginning.sizeBytes);
    return beginning;
  }

  extend(name: string, beginning: Beginning, part: Uint8Array): void {
    if (this.#entries.get(name) !== beginning || part.length === 0) return;

    beginning.parts.push(part);
    beginning.sizeBytes += part.length;
    this.#grow(part.length);
  }

  forget(name: string): void {
    const beginning = this.#entries.get(name);
    if (beginning !== undefined) this.#sizeBytes -= ENTRY_BYTES + beginning.sizeBytes;
    this.#entries.delete(name);
  }

  #grow(bytes: number): void {
    this.#sizeBytes += bytes;

    for (const oldest of this.#entries.keys()) {
      if (this.#sizeBytes <= this.#bytesMax) return;
      this.forget(oldest);
    }
  }
}
