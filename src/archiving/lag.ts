import type { Clock } from '../base/ports.ts';

interface Mark {
  readonly revision: bigint;
  readonly atMs: number;
}

/** Beyond this number, new revisions join the newest mark. The lag is then overstated, never understated. */
const MARKS_MAX = 1_000;

/** Measures for how long the cluster has had a revision that is not stored. */
export class Lag {
  /** When the cluster was first seen at each such revision, oldest first. */
  #marks: readonly Mark[] = [];
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note(revision: bigint, stored: bigint): void {
    const marks = this.#marks.filter((mark) => mark.revision > stored);
    const last = marks.at(-1);
    const atMs = this.#clock.monotonicMs();
    if (revision <= (last?.revision ?? stored)) this.#marks = marks;
    else if (last === undefined || marks.length < MARKS_MAX) this.#marks = [...marks, { revision, atMs }];
    else this.#marks = marks.with(-1, { ...last, revision });
  }

  behindMs(stored: bigint): number {
    const oldest = this.#marks.find(({ revision }) => revision > stored);
    return oldest === undefined ? 0 : this.#clock.monotonicMs() - oldest.atMs;
  }
}
