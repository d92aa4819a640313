import { keepNewest } from '../base/newest-entries.ts';
import type { Clock } from '../base/ports.ts';
import type { Probe } from '../protocol/member-status.ts';

/** How many proxies can long-poll one supervisor. Further proxies get an immediate response, and no notice. */
export const PROXIES_MAX = 64;
/** How long a dead or frozen proxy can delay a handover. */
export const NOTICE_MS_MAX = 500;
/** A proxy asks at least twice a second. One that has not asked for this long is not waited for. */
const LISTENING_MS = 3_000;

/** How long the proxies get to leave. That is how long they wait for the answer to a call. */
export const LEAVING_MS_MAX = 7_000;

/** Terms start again in each epoch, which has another cluster ID. */
type Term = Pick<Probe, 'clusterId' | 'raftTerm'>;

interface ProxyRequest {
  /** The sequence number of the status that the proxy has acted on. */
  readonly after: number;
  /** Whether it is still moving connections away from this member. */
  readonly isMoving: boolean;
  readonly atMs: number;
}

/**
 * Tells the proxies before work that their clients would notice, and waits until they are ready. A notice is a field of
 * the status, and a proxy answers with its next request for the status.
 */
export class ProxyNotice {
  readonly #clock: Clock;
  readonly #publish: () => number;
  /** The latest request of each proxy. */
  readonly #proxies = new Map<string, ProxyRequest>();
  #count = 0;
  #current: number | null = null;
  /** The term that the latest transfer ends, unless that has failed. */
  #handedOver: Term | null = null;
  #isPausing = false;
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

  get isPausing(): boolean {
    return this.#isPausing;
  }

  /** A leader that froze in the middle of a transfer never shows that it has stepped down, and so counts as lost. */
  handedOverTerm(probe: Probe | null): string | undefined {
    if (probe === null || probe.leaderId === probe.memberId) return undefined;
    return this.#handedOver?.clusterId === probe.clusterId ? this.#handedOver.raftTerm : undefined;
  }

  noteRequest(proxy: string, after: number, isMoving = false): void {
    this.#proxies.delete(proxy);
    keepNewest(this.#proxies.set(proxy, { after, isMoving, atMs: this.#clock.monotonicMs() }), PROXIES_MAX);
    this.#onRequest?.();
  }

  /**
   * Starts `handOver` once the proxies hold new requests and have let the others finish, because etcd drops the writes
   * that reach the leader meanwhile. The notice stands until it has ended.
   */
  during(term: Term, handOver: () => Promise<void>): Promise<void> {
    const transfer = (): Promise<void> => {
      this.#handedOver = term;
      return handOver().catch((error: unknown) => {
        this.#handedOver = null;
        throw error;
      });
    };
    if (!this.#hasListeners()) return transfer();

    this.#count += 1;
    this.#current = this.#count;
    return this.#announce(NOTICE_MS_MAX, () => true)
      .then(transfer)
      .finally(() => {
        this.#current = null;
        this.#publish();
      });
  }

  /** Starts work that stalls etcd once the proxies send new requests elsewhere, which they do until it ends (H6). */
  async withoutClients<T>(work: () => Promise<T>): Promise<T> {
    this.#isPausing = true;
    try {
      if (this.#hasListeners()) await this.#announce(LEAVING_MS_MAX, ({ isMoving }) => !isMoving);
      return await work();
    } finally {
      this.#isPausing = false;
      this.#publish();
    }
  }

  /** Waits for the proxies that the scheduler has sent away. When etcd stops with TLS, it drops their calls in flight. */
  async awaitLeaving(): Promise<void> {
    if (!this.#hasListeners()) return;
    const sinceMs = this.#clock.monotonicMs();
    await this.#announce(NOTICE_MS_MAX, ({ atMs }) => atMs > sinceMs);
    if ([...this.#proxies.values()].some(({ isMoving }) => isMoving))
      await this.#announce(LEAVING_MS_MAX, ({ isMoving }) => !isMoving);
  }

  #hasListeners(): boolean {
    const sinceMs = this.#clock.monotonicMs() - LISTENING_MS;
    for (const [proxy, { atMs }] of this.#proxies) if (atMs < sinceMs) this.#proxies.delete(proxy);
    return this.#proxies.size > 0;
  }

  async #announce(limitMs: number, isReady: (request: ProxyRequest) => boolean): Promise<void> {
    const sequence = this.#publish();
    const ready = new AbortController();
    this.#onRequest = () => {
      if ([...this.#proxies.values()].every((one) => one.after >= sequence && isReady(one))) ready.abort();
    };
    await this.#clock.sleep(limitMs, ready.signal);
    this.#onRequest = null;
  }
}
