/** Undecoded `mvccpb.Event` messages. One revision can have millions, so do not make an array of them. */
export interface EventList extends Iterable<Uint8Array> {
  readonly length: number;
}

/** A revision with more events is huge. Only a deletion or the end of a lease comes near it. */
export const USUAL_EVENTS_MAX = 10_000;

/** The offset and the length of each event that lies in one buffer. */
interface Run {
  readonly buffer: ArrayBufferLike;
  readonly bounds: number[];
}

/** Collects events without copying them. Of a huge list it keeps only positions, because a view outweighs a deletion. */
export class EventCollector {
  length = 0;
  sizeBytes = 0;
  readonly #first: Uint8Array[] = [];
  readonly #runs: Run[] = [];

  push(event: Uint8Array): void {
    this.length += 1;
    this.sizeBytes += event.byteLength;
    if (this.length <= USUAL_EVENTS_MAX) {
      this.#first.push(event);
      return;
    }
    const { buffer, byteOffset, byteLength } = event;
    const run = this.#runs.at(-1);
    if (run?.buffer === buffer && run.bounds.length < USUAL_EVENTS_MAX)
      run.bounds.push(byteOffset, byteLength);
    else this.#runs.push({ buffer, bounds: [byteOffset, byteLength] });
  }

  finish(): EventList {
    // An array that has grown keeps room for 17 events, and most revisions have one.
    return this.#runs.length === 0 ? this.#first.slice() : this;
  }

  *[Symbol.iterator](): Generator<Uint8Array, void, undefined> {
    yield* this.#first;
    for (const { buffer, bounds } of this.#runs)
      for (let at = 0; at < bounds.length; at += 2) yield Buffer.from(buffer, bounds[at], bounds[at + 1]);
  }
}
