import { keepNewest } from '../base/newest-entries.ts';
import type { Clock } from '../base/ports.ts';

/** How many proxies can long-poll one supervisor. Further proxies get an immediate response, and no notice. */
export const PROXIES_MAX = 64;
/** How long a dead or frozen proxy can delay a handover. */
export const NOTICE_MS_MAX = 500;
/** A proxy asks at least twice a second. One that has not asked for this long is not waited for. */
const LISTENING_MS = 3_000;

/**
 * Tells the proxies before the leadership moves, because etcd drops the writes that reach the leader meanwhile. The
 * notice is a field of the status. A proxy that sees it holds new requests, lets those in flight finish, and only then
 * asks for the next status.
 */
export class HandoverNotice {
  readonly #clock: Clock;
  readonly #publish: () => number;
  /** The latest request of each proxy. `after` is the sequence number of the status that it has acted on. */
  readonly #proxies = new Map<string, { readonly after: number; readonly atMs: number }>();
  #count = 0;
  #current: number | null = null;
  #onRequest: (() => void) | null = null;

  /** @param publish publishes the status, and returns its sequence number */
  constructor(clock: Clock, publish: () => number) {
    this.#clock = clock;
    this.#publish = publish;
  }

  /** The number of the handover in progress. */
  get current(): number | null {
    return this.#current;
  }

  noteRequest(proxy: string, after: number): void {
    this.#proxies.delete(proxy);
    keepNewest(this.#proxies.set(proxy, { after, atMs: this.#clock.monotonicMs() }), PROXIES_MAX);
    this.#onRequest?.();
  }

  /** Starts `handOver` once the proxies hold their requests. The notice stands until it has ended. */
  during(handOver: () => Promise<void>): Promise<void> {
    const sinceMs = this.#clock.monotonicMs() - LISTENING_MS;
    for (const [proxy, { atMs }] of this.#proxies) if (atMs < sinceMs) this.#proxies.delete(proxy);
    if (this.#proxies.size === 0) return handOver();
    return this.#announce()
      .then(handOver)
      .finally(() => {
        this.#current = null;
        this.#publish();
      });
  }

  async #announce(): Promise<void> {
    this.#count += 1;
    this.#current = this.#count;
    const sequence = this.#publish();
    const held = new AbortController();
    this.#onRequest = () => {
      if ([...this.#proxies.values()].every(({ after }) => after >= sequence)) held.abort();
    };
    await this.#clock.sleep(NOTICE_MS_MAX, held.signal);
    this.#onRequest = null;
  }
}
