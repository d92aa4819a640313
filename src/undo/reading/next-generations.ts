import { laterOf } from '../../backup/backend/revision-key.ts';
import type { Entry } from '../history/entry.ts';
import type { PastState } from '../history/history.ts';
import type { Selection } from '../history/selection.ts';
import { generationOf, withNextGeneration } from '../kubernetes/generations.ts';

/** Gives each object that is written a generation above its old, its present and its archived ones. */
export class NextGenerations {
  readonly #state: PastState;
  readonly #selection: Selection;
  /** The highest of each key after the point. Most undos need none, and so need not read the log for them. */
  #archived: ReadonlyMap<string, bigint> | null = null;

  constructor(state: PastState, selection: Selection) {
    this.#state = state;
    this.#selection = selection;
  }

  async raise(wanted: Entry, present: Entry | null): Promise<Entry> {
    if (generationOf(wanted.value) === 0n) return wanted;

    this.#archived ??= await this.#readArchived();
    const archived = this.#archived.get(wanted.key.toString()) ?? 0n;
    const highest = present === null ? archived : laterOf(archived, generationOf(present.value));
    return { ...wanted, value: withNextGeneration(wanted.value, highest) };
  }

  async #readArchived(): Promise<Map<string, bigint>> {
    const highest = new Map<string, bigint>();
    await this.#state.visitLaterValues(this.#selection, (key, value) => {
      const name = key.toString();
      const generation = generationOf(value);
      // No object is below 1, so the many pods that never get further need no memory.
      if (generation > (highest.get(name) ?? 1n)) highest.set(name, generation);
    });
    return highest;
  }
}
