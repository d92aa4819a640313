/** Background work that publishes results until `signal` aborts. It must not reject. */
export type Work<Result> = (publish: (result: Result) => void, signal: AbortSignal) => Promise<void>;

export interface WorkRequest<Result> {
  readonly id: string;
  /** If this value changes, the work is restarted and its previous result is discarded. */
  readonly version: string;
  readonly work: Work<Result>;
}

interface Running<Result> {
  readonly version: string;
  readonly stop: AbortController;
  result: Result | null;
}

/**
 * Keeps background work running as long as every pass requests it. Work that is no longer requested is aborted, and its
 * result is discarded.
 */
export class RequestedWork<Result> {
  readonly #running = new Map<string, Running<Result>>();
  readonly #onResult: () => void;

  constructor(onResult: () => void) {
    this.#onResult = onResult;
  }

  follow(requests: readonly WorkRequest<Result>[]): void {
    for (const [id, { version, stop }] of this.#running) {
      if (requests.some((request) => request.id === id && request.version === version)) continue;
      stop.abort();
      this.#running.delete(id);
    }
    for (const { id, version, work } of requests) {
      if (this.#running.has(id)) continue;
      const running: Running<Result> = { version, stop: new AbortController(), result: null };
      this.#running.set(id, running);
      void work((result) => {
        running.result = result;
        this.#onResult();
      }, running.stop.signal);
    }
  }

  /** Returns the latest results with their request IDs. */
  results(): readonly (readonly [string, Result])[] {
    return [...this.#running].flatMap(([id, { result }]) => (result === null ? [] : [[id, result] as const]));
  }
}
