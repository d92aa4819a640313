import type { Clock } from '../../base/ports.ts';
import type { LeaseGrant } from '../format/batch.ts';

/** The maximum number of concurrent TTL requests. */
const REQUESTS_MAX = 16;
/** The maximum number of cached leases. If an evicted lease is used again, its TTL is fetched and archived again. */
const KNOWN_MAX = 100_000;
/** How long a lease's TTL is cached. Entries must expire because a lease ID can be reused with a different TTL. */
const KNOWN_MS = 60_000;

/** Fetches lease TTLs from a member, because watch events do not include TTLs. */
export class LeaseGrants {
  readonly #clock: Clock;
  /** Maps the ID of each archived lease to the monotonic time at which its TTL was fetched. */
  readonly #known = new Map<bigint, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Fetches the TTLs of the given leases. Skips leases whose TTL was recently written to the archive. */
  async missingOf(
    leases: readonly bigint[],
    readTtl: (id: bigint) => Promise<bigint | null>,
  ): Promise<readonly LeaseGrant[]> {
    const sinceMs = this.#clock.monotonicMs() - KNOWN_MS;
    const unknown = leases.filter((id) => (this.#known.get(id) ?? Number.NEGATIVE_INFINITY) <= sinceMs);
    const grants: LeaseGrant[] = [];
    for (let at = 0; at < unknown.length; at += REQUESTS_MAX) {
      const some = unknown.slice(at, at + REQUESTS_MAX);
      grants.push(...(await Promise.all(some.map(async (id) => ({ id, ttlSeconds: await readTtl(id) })))));
    }
    // The TTL of an expired lease is `null`. Do not let `null` overwrite a TTL that is already in the archive.
    return grants.filter(({ id, ttlSeconds }) => ttlSeconds !== null || !this.#known.has(id));
  }

  /** Remembers that these lease grants have been written to the archive's log. */
  remember(grants: readonly LeaseGrant[]): void {
    if (this.#known.size + grants.length > KNOWN_MAX) this.#known.clear();
    for (const { id } of grants) this.#known.set(id, this.#clock.monotonicMs());
  }

  clear(): void {
    this.#known.clear();
  }
}
