import { startDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { StreamClient } from '../../etcd/port.ts';
import type { LeaseGrant } from '../format/batch.ts';
import type { Arrival, LogQueue } from './log-queue.ts';

export interface LeaseGrantsOptions {
  /** Returns the URL of the member being watched, or `null` if no member is being watched. */
  readonly member: () => string | null;
  readonly connect: (url: string) => StreamClient;
  readonly queue: Pick<LogQueue, 'addRevisions' | 'release'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly stopping: AbortSignal;
  /** Called when the log lacks TTLs, with the revision from which a full backup has them. */
  readonly onMissing: (revision: bigint) => void;
}

/** The maximum number of concurrent TTL requests. With 20 ms to the member, it allows 12,800 a second. */
const REQUESTS_MAX = 256;
/** Requests start in groups, one for each turn of the event loop. Long turns would slow the watch and the log's writer. */
const GROUP_MAX = 16;
const REQUEST_TIMEOUT_MS = 5_000;
const TRIES_MAX = 8;
const RETRY_MS = 250;
/** The maximum number of leases that wait for their TTL, and of cached ones. An evicted lease is fetched again. */
export const LEASES_MAX = 100_000;
/** How long a lease's TTL is cached. Entries must expire because a lease ID can be reused with a different TTL. */
const KNOWN_MS = 60_000;
/** Waits are counted in ticks, so that a stall of this process does not use them up. */
const TICK_MS = 100;
/** How long the newest revision waits. With S3's segments of one second, it is still archived within two. */
const HOLD_TICKS = 8;
/** How long late TTLs wait for a revision before they need a full backup. */
const QUIET_TICKS = 10;

/**
 * Adds lease TTLs to the log, because watch events do not include them. Revisions are queued at once, and their TTLs
 * follow with a later one. The log has no room for a TTL without a revision, so the newest revision waits briefly for
 * the outstanding answers, in case no other follows.
 */
export class LeaseGrants {
  readonly #options: LeaseGrantsOptions;
  readonly #ended = new AbortController();
  /** Maps the ID of each archived lease to the monotonic time at which its TTL was fetched. */
  readonly #known = new Map<bigint, number>();
  /** Maps the ID of each lease that waits for its TTL to the number of failed requests. */
  readonly #open = new Map<bigint, number>();
  /** The open leases without a request. The newest go first, because a backlog's older leases have often ended. */
  #unasked: bigint[] = [];
  #answered: LeaseGrant[] = [];
  #requests = 0;
  #isTurnUsed = false;
  #source: { readonly url: string; readonly client: StreamClient } | null = null;
  /** The last revision that used a lease whose TTL was not known. */
  #usedAt = 0n;
  /** Above 0 exactly while the queue holds its newest revision. */
  #holdTicks = 0;
  #quietTicks = 0;
  #isMissing = false;
  #wake = (): void => {};

  constructor(options: LeaseGrantsOptions) {
    this.#options = options;
  }

  /** Queues the revisions with the TTLs that have arrived, and asks for the TTLs of their own leases. */
  addRevisions(arrival: Arrival): void {
    const sinceMs = this.#options.clock.monotonicMs() - KNOWN_MS;
    for (const id of arrival.leases) {
      if (this.#open.has(id) || (this.#known.get(id) ?? sinceMs) > sinceMs) continue;
      this.#usedAt = arrival.revisions.at(-1)?.revision ?? this.#usedAt;
      this.#holdTicks = HOLD_TICKS;
      if (this.#open.size >= LEASES_MAX) this.#isMissing = true;
      else {
        this.#open.set(id, 0);
        this.#unasked.push(id);
      }
    }
    this.#options.queue.addRevisions(arrival, this.#answered.splice(0), this.#holdTicks > 0);
    this.#proceed();
    if (this.#open.size > 0) this.#wake();
  }

  /** Forgets all leases, because the revisions that used them will be read again. */
  clear(): void {
    this.#known.clear();
    this.#open.clear();
    [this.#unasked, this.#answered] = [[], []];
  }

  /** Runs until `stopping` has aborted and the queue holds no revision back. */
  async run(): Promise<void> {
    const [{ clock, onMissing, stopping }, { signal }] = [this.#options, this.#ended];
    stopping.addEventListener('abort', () => this.#proceed(), { once: true });
    signal.addEventListener('abort', () => this.#wake(), { once: true });
    for (this.#proceed(); !signal.aborted; this.#proceed()) {
      if (this.#open.size === 0 && this.#quietTicks === 0 && !this.#isMissing) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
      await clock.sleep(TICK_MS, signal);
      if (this.#holdTicks === 1) this.#release();
      if (this.#quietTicks === 1 && this.#answered.length > 0) this.#isMissing = true;
      this.#holdTicks = Math.max(0, this.#holdTicks - 1);
      this.#quietTicks = Math.max(0, this.#quietTicks - 1);
      if (this.#isMissing) onMissing(this.#usedAt);
      this.#isMissing = false;
    }
    this.#source?.client.close();
  }

  #release(): void {
    if (this.#holdTicks > 0) this.#options.queue.release(this.#answered.splice(0));
    this.#holdTicks = 0;
  }

  #proceed(): void {
    const { member, connect, stopping } = this.#options;
    if (this.#open.size === 0) this.#release();
    if (stopping.aborted && this.#holdTicks === 0) this.#ended.abort();
    const count = Math.min(this.#unasked.length, GROUP_MAX, REQUESTS_MAX - this.#requests);
    if (count === 0 || this.#isTurnUsed || this.#ended.signal.aborted) return;
    // A shutdown ends the watch first.
    const url = member() ?? (this.#holdTicks > 0 ? this.#source?.url : undefined);
    if (url === undefined) return;
    if (url !== this.#source?.url) {
      this.#source?.client.close();
      this.#source = { url, client: connect(url) };
    }
    void this.#askAll(this.#source.client, this.#unasked.splice(-count));
  }

  async #askAll(client: StreamClient, ids: readonly bigint[]): Promise<void> {
    const deadline = startDeadline(this.#options.clock, REQUEST_TIMEOUT_MS, this.#ended.signal);
    void Promise.all(ids.map((id) => this.#ask(client, id, deadline.signal))).finally(deadline.release);
    this.#isTurnUsed = true;
    await this.#options.clock.sleep(0);
    this.#isTurnUsed = false;
    this.#proceed();
  }

  async #ask(client: StreamClient, id: bigint, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    this.#requests += 1;
    try {
      const ttlSeconds = await client.leaseTtl(id, signal);
      if (this.#open.delete(id)) this.#note({ id, ttlSeconds });
    } catch (error) {
      logger.debug('failed to read a lease’s TTL', { problem: describeError(error) });
      await clock.sleep(RETRY_MS, this.#ended.signal);
      const tries = (this.#open.get(id) ?? TRIES_MAX) + 1;
      if (tries < TRIES_MAX) {
        this.#open.set(id, tries);
        this.#unasked.unshift(id);
      } else if (this.#open.delete(id)) this.#isMissing = true;
    }
    this.#requests -= 1;
    this.#proceed();
  }

  #note(grant: LeaseGrant): void {
    // The TTL of an expired lease is `null`. Do not let `null` overwrite a TTL that is already in the archive.
    if (grant.ttlSeconds === null && this.#known.has(grant.id)) return;
    this.#answered.push(grant);
    this.#quietTicks = QUIET_TICKS;
    if (this.#known.size >= LEASES_MAX) this.#known.clear();
    // An ended lease is not cached, because a client that chooses its IDs may grant it again at once.
    if (grant.ttlSeconds !== null) this.#known.set(grant.id, this.#options.clock.monotonicMs());
  }
}
