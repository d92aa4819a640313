export interface LongRequests {
  readonly waitingCalls: number;
  readonly streams: number;
}

/** What the client of one connection waits for. */
export interface OpenRequests {
  /** Whether a request is open that will end by itself, unlike a watch or a keep-alive. */
  readonly hasCalls: boolean;
  readonly hasSuspects: boolean;
  /** Whether something that the client has sent since `sinceMs` has no answer. */
  hasUnanswered(sinceMs: number): boolean;
  /** Marks those requests as suspect until they are answered, because they may have gone to a lost leader. */
  suspectUnanswered(sinceMs: number): void;
  /** Counts the calls that have waited since `beforeMs`, and the watches and keep-alives. */
  countLong(beforeMs: number): LongRequests;
}

/** For a connection without visible streams: all that the client has sent since the last answer counts as one call. */
export class SingleRequest implements OpenRequests {
  /** When the client sent its latest bytes, or `null` if it waits for nothing. */
  #sentAtMs: number | null = null;
  #isSuspect = false;

  get hasCalls(): boolean {
    return this.#sentAtMs !== null;
  }

  get hasSuspects(): boolean {
    return this.#isSuspect;
  }

  noteSent(nowMs: number): void {
    this.#sentAtMs = nowMs;
  }

  noteAnswered(): void {
    this.#sentAtMs = null;
    this.#isSuspect = false;
  }

  hasUnanswered(sinceMs: number): boolean {
    return this.#sentAtMs !== null && this.#sentAtMs >= sinceMs;
  }

  suspectUnanswered(sinceMs: number): void {
    this.#isSuspect = this.hasUnanswered(sinceMs);
  }

  countLong(beforeMs: number): LongRequests {
    const isWaiting = this.#sentAtMs !== null && this.#sentAtMs <= beforeMs;
    return { waitingCalls: isWaiting ? 1 : 0, streams: 0 };
  }
}

/** gRPC's code for a failure that passes. Clients of etcd's JSON API go by it too: without it, Patroni gives up its lock. */
export const UNAVAILABLE = 14;
