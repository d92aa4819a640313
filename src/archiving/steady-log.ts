import { MINUTE_MS } from '../base/duration.ts';

/** Kubernetes writes at least every 10 s. A standby's watch leaves time for several signs after this. */
const STALL_MS = 15_000;
/** So that a log with rare writes does not change the place of its sign all the time. */
const STEADY_MS = 5 * MINUTE_MS;

/** Tells whether a log grows so steadily that its end shows the writer's life, also to a reader that finds no sign. */
export class SteadyLog {
  #last: { readonly revision: string; readonly atMs: number } | null = null;
  #sinceMs = 0;

  /** Call it every few seconds. */
  isSteady(revision: string, nowMs: number): boolean {
    if (this.#last === null || nowMs - this.#last.atMs >= STALL_MS) this.#sinceMs = nowMs;
    if (this.#last?.revision !== revision) this.#last = { revision, atMs: nowMs };

    return nowMs - this.#sinceMs >= STEADY_MS;
  }
}
