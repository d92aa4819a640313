import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { EtcdError, type StreamClient } from '../../etcd/port.ts';
import type { ArchiveWork } from '../../protocol/api/archive-view.ts';
import type { Proof } from '../format/documents.ts';

type MemberHash = Omit<Proof, 'atMs'> & { readonly clusterId: string };

/** Gets hashes from a member that clients can do without, where a scan would stop the watched one for too long. */
export interface SpareHasher {
  isLarge(): boolean;
  /** Whether the database is large, and the cluster has more than one member. */
  isNeeded(): boolean;
  /** Returns `null` if no member can be spared, or it gives no hash. */
  proofAt(revision: string, signal: AbortSignal): Promise<MemberHash | null>;
}

export interface ProofTakerOptions {
  /** The expected cluster ID. A different cluster may be listening on a member's old address. */
  readonly clusterId: string;
  /** Returns the URL of the member being watched, or `null` if no member is being watched. */
  readonly member: () => string | null;
  /** Returns the last revision received from the member, or 0 if none has been received. */
  readonly seenRevision: () => bigint;
  readonly connect: (url: string) => StreamClient;
  readonly spare?: SpareHasher | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The maximum interval between HashKV requests. */
  readonly intervalMs: number;
}

/** How often to check whether a HashKV request is due. */
const CHECK_MS = 1_000;
/** If etcd compacts often, HashKV requests become up to this many times more frequent. */
const SPEEDUP_MAX = 16;
/** The interval between HashKV requests grows by this factor if all revisions were hashed before compaction. */
const SLOWDOWN = 1.125;
/** The minimum pause after a HashKV request, as a multiple of the request's duration. Limits the load on etcd. */
const REST_FACTOR = 10;
/** The same for a single member with a large database, whose clients wait during the request. */
const ALONE_REST_FACTOR = 100;

/**
 * Periodically records a member's HashKV result (a "proof"), which is used to verify restored data. HashKV does not
 * cover compacted revisions. The interval is therefore shortened whenever etcd compacts revisions that have not been
 * hashed yet, unless the database is large.
 */
export class ProofTaker {
  work: ArchiveWork | undefined;
  readonly #options: ProofTakerOptions;
  #last: Proof | null = null;
  #intervalMs: number;
  #dueMs = Number.NEGATIVE_INFINITY;
  /** The URL of the most recently watched member. That member is asked for one final hash after the watch closes. */
  #url: string | null = null;

  constructor(options: ProofTakerOptions) {
    this.#options = options;
    this.#intervalMs = options.intervalMs;
  }

  get last(): Proof | null {
    return this.#last;
  }

  /** Schedules the next HashKV request as soon as possible. */
  soon(): void {
    this.#dueMs = Number.NEGATIVE_INFINITY;
  }

  /** Passes proofs to `onProof` until `signal` aborts. */
  async run(onProof: (proof: Proof) => void, signal: AbortSignal): Promise<void> {
    const { clock, member, intervalMs } = this.#options;
    for (;;) {
      await clock.sleep(Math.min(CHECK_MS, intervalMs), signal);
      if (signal.aborted) return;
      if (clock.monotonicMs() < this.#dueMs || member() === null) continue;
      const proof = await this.take(signal);
      if (proof !== null) onProof(proof);
    }
  }

  /** Requests a hash from a member. Returns `null` if there are no new revisions or the request fails. */
  async take(signal: AbortSignal): Promise<Proof | null> {
    const { clock, logger, spare, member, seenRevision } = this.#options;
    this.#url = member() ?? this.#url;
    const seen = seenRevision();
    if (this.#url === null || seen <= BigInt(this.#last?.revision ?? 0)) return null;
    const startedMs = clock.monotonicMs();
    const isLarge = spare?.isLarge() === true;
    const isSpared = spare?.isNeeded() === true;
    const restFactor = isLarge && !isSpared ? ALONE_REST_FACTOR : REST_FACTOR;
    if (isLarge && !isSpared) this.work = { what: 'hashing the database', memberUrl: this.#url };
    try {
      const found = await (isSpared
        ? spare.proofAt(String(seen), signal)
        : this.#read(this.#url, String(seen), signal));
      if (found === null) return null;
      const { clusterId, ...hash } = found;
      this.#assertOwn(clusterId);
      const proof = { ...hash, atMs: clock.wallMs() };
      if (isLarge) this.#intervalMs = this.#options.intervalMs;
      else this.#adaptInterval(this.#last, proof);
      this.#last = proof;
      return proof;
    } catch (error) {
      logger.debug('failed to get a HashKV result', { problem: describeError(error) });
      return null;
    } finally {
      const endedMs = clock.monotonicMs();
      this.#dueMs = endedMs + Math.max(this.#intervalMs, (endedMs - startedMs) * restFactor);
      this.work = undefined;
    }
  }

  async #read(url: string, revision: string, signal: AbortSignal): Promise<MemberHash> {
    const client = this.#options.connect(url);
    try {
      const { version, memberId, clusterId } = await client.status(signal);
      this.#assertOwn(clusterId);
      const { hash, compactRevision } = await client.hashKv(revision, signal);
      return { revision, hash, compactRevision, etcdVersion: version, memberId, clusterId };
    } finally {
      client.close();
    }
  }

  #assertOwn(clusterId: string): void {
    const { clusterId: wanted } = this.#options;
    if (clusterId === wanted) return;
    throw new EtcdError(
      'other',
      `the member belongs to cluster ${clusterId}, but cluster ${wanted} is being archived`,
    );
  }

  #adaptInterval(last: Proof | null, { compactRevision }: Proof): void {
    const { logger, intervalMs } = this.#options;
    if (last === null || BigInt(compactRevision) <= BigInt(last.revision)) {
      this.#intervalMs = Math.min(intervalMs, this.#intervalMs * SLOWDOWN);
      return;
    }
    this.#intervalMs = Math.max(intervalMs / SPEEDUP_MAX, this.#intervalMs / 2);
    logger.debug('revisions were compacted before they were hashed', {
      from: last.revision,
      to: compactRevision,
    });
  }
}
