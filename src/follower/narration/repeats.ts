import { HOUR_MS } from '../../base/duration.ts';
import { type Message, sentences } from '../../base/message.ts';

/** How many texts are told that differ only in their numbers, such as an age, a revision or the name of a file. */
const VARIANTS_MAX = 3;
const KINDS_MAX = 200;
/** Longer than the pause between any two attempts, so that a lasting failure is not taken for a new one. */
const QUIET_MS = 12 * HOUR_MS;

/** Keeps what is retried from being told again and again. */
export class Repeats {
  /** The one that was heard longest ago comes first. */
  readonly #kinds = new Map<string, { readonly texts: Set<string>; readonly heardAtMs: number }>();

  /** Returns what to tell, or `null` if that has been told. */
  admit(message: Message, atMs: number): Message | null {
    const text = String(message);
    const kind = text.replace(/[\w.-]*\d[\w.-]*/g, '#');

    const known = this.#kinds.get(kind);
    const texts = known !== undefined && atMs - known.heardAtMs < QUIET_MS ? known.texts : new Set<string>();
    this.#kinds.delete(kind);
    this.#kinds.set(kind, { texts, heardAtMs: atMs });

    const [oldest = ''] = this.#kinds.keys();
    if (this.#kinds.size > KINDS_MAX) this.#kinds.delete(oldest);

    if (texts.has(text) || texts.size === VARIANTS_MAX) return null;
    texts.add(text);
    return texts.size === VARIANTS_MAX ? sentences`${message} (more of this kind are not shown)` : message;
  }

  clear(): void {
    this.#kinds.clear();
  }
}
