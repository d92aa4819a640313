import { backoffMs } from '../../base/backoff.ts';
import { startDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { etcdErrorOf } from '../../etcd/error-texts.ts';
import { EtcdError, type StreamClient } from '../../etcd/port.ts';
import type { LeaseGrant } from '../format/batch.ts';
import type { Gap } from '../format/documents.ts';
import { LeaseGrants } from './lease-grants.ts';
import type { LogQueue } from './log-queue.ts';
import { createWatchAssembly, type WatchEnding } from './watch-assembly.ts';

/** A member that can be followed. */
export interface ArchiveSource {
  /** Its client URL. */
  readonly url: string;
}

export interface FollowerOptions {
  readonly clusterId: string;
  /** The first revision to read; 0: the next one that the member writes. */
  readonly start: bigint;
  /** In the order in which they are tried. */
  readonly members: (signal: AbortSignal) => Promise<readonly ArchiveSource[]>;
  readonly connect: (url: string) => StreamClient;
  readonly queue: Pick<LogQueue, 'room' | 'addRevisions' | 'addGap'>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Revisions are missing, and the queue has the gap. */
  readonly onGap: (gap: Gap) => void;
}

export interface FollowerStatus {
  /** Of the member that is followed; `null` if there is none. */
  readonly url: string | null;
  /** The last revision that was received. */
  readonly seenRevision: bigint;
  /** Why the last member is not followed any more; `null` while one is. */
  readonly problem: string | null;
}

/** gRPC's code for errors without one of their own. */
const UNKNOWN = 2;
/** Between two members; doubles up to the maximum. */
const PAUSE_FIRST_MS = 50;
const PAUSE_MAX_MS = 5_000;
/** Time that a member has to answer a request. */
const ANSWER_MS_MAX = 5_000;

/** Watches all keys of one member after the other, and puts complete revisions into the queue. */
export class Follower {
  readonly #options: FollowerOptions;
  readonly #leases: LeaseGrants;
  /** The first revision that was not received. */
  #next: bigint;
  /**
   * The events of the revision before. Each watch begins with that revision, to check that the member has the same
   * history: it may have been restored from a backup, and have continued from there.
   */
  #lastEvents: readonly Uint8Array[] = [];
  #url: string | null = null;
  #problem: string | null = null;
  #watch = new AbortController();

  constructor(options: FollowerOptions) {
    this.#options = options;
    this.#leases = new LeaseGrants(options.clock);
    this.#next = options.start;
  }

  status(): FollowerStatus {
    const seenRevision = this.#next === 0n ? 0n : this.#next - 1n;
    return { url: this.#url, seenRevision, problem: this.#problem };
  }

  /** Reads everything after this revision again, since it was lost before it was archived. */
  rewind(to: bigint): void {
    this.#continueAfter(to);
    this.#leases.clear();
    this.#watch.abort();
  }

  /** Runs until `signal` aborts. Rejects only because of a bug. */
  async run(signal: AbortSignal): Promise<void> {
    const { members, clock, logger } = this.#options;
    let failures = 1;
    for (let turn = 0; !signal.aborted; turn += 1) {
      const before = this.#next;
      this.#watch = new AbortController();
      try {
        const sources = await members(signal);
        const source = sources[turn % Math.max(1, sources.length)];
        if (source === undefined) throw new EtcdError('unavailable', 'no member is known');
        await this.#follow(source, AbortSignal.any([signal, this.#watch.signal]));
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof EtcdError)) throw error;
        this.#problem = describeError(error);
        logger.debug('a member is not followed any more', { problem: this.#problem });
      }
      failures = this.#next > before ? 1 : failures + 1;
      await clock.sleep(backoffMs(failures, PAUSE_FIRST_MS, PAUSE_MAX_MS), signal);
    }
  }

  /** Resolves if another watch can continue. */
  async #follow({ url }: ArchiveSource, signal: AbortSignal): Promise<void> {
    const { clusterId, connect, queue, clock } = this.#options;
    const client = connect(url);
    try {
      await this.#assertNotBehind(client, signal);
      const assembly = createWatchAssembly(clusterId, this.#next, this.#lastEvents);
      const start = this.#lastEvents.length === 0 ? this.#next : this.#next - 1n;
      let grants: LeaseGrant[] = [];
      for await (const answer of client.watchAll(start, signal)) {
        [this.#url, this.#problem] = [url, null];
        const { revisions, leases, ending } = assembly.take(answer);
        const readTtl = async (id: bigint) =>
          await this.#request(signal, async (within) => await client.leaseTtl(id, within));
        grants.push(...(await this.#leases.missingOf(leases, readTtl)));
        if (signal.aborted) throw new EtcdError('aborted', 'the watch was given up');
        if (revisions.length > 0) {
          queue.addRevisions({ atMs: clock.wallMs(), leases: grants, revisions });
          this.#leases.remember(grants);
          grants = [];
        }
        [this.#next, this.#lastEvents] = [assembly.next, assembly.lastEvents];
        if (ending?.kind === 'compacted' && start < this.#next && ending.compactRevision <= this.#next) {
          // Only the revision before is compacted, which was wanted for the check alone.
          this.#lastEvents = [];
          return;
        }
        if (ending !== null) {
          this.#handleEnding(ending);
          return;
        }
        await queue.room(signal);
      }
      throw new EtcdError('unavailable', 'the watch ended');
    } finally {
      this.#url = null;
      client.close();
    }
  }

  /** A watch of a later revision than the member has would wait silently, and then report another history. */
  async #assertNotBehind(client: StreamClient, signal: AbortSignal): Promise<void> {
    const status = await this.#request(signal, async (within) => await client.status(within));
    if (status.clusterId !== this.#options.clusterId) throw this.#otherCluster(status.clusterId);
    const revision = BigInt(status.revision);
    if (this.#next === 0n) this.#skip({ reason: 'begin', from: '1', to: String(revision) });
    else if (revision < this.#next - 1n) {
      throw new EtcdError('other', `it is at revision ${revision}, the archive at ${this.#next - 1n}`);
    }
  }

  #handleEnding(ending: WatchEnding): void {
    switch (ending.kind) {
      case 'other-cluster':
        throw this.#otherCluster(ending.clusterId);
      case 'compacted':
        // The compacted revision itself may lack a deletion.
        this.#skip({ reason: 'compacted', from: String(this.#next), to: String(ending.compactRevision) });
        return;
      case 'lost':
        this.#skip({ reason: 'lost', from: String(ending.from), to: String(ending.to) });
        return;
      case 'cancelled':
        throw etcdErrorOf('the watch was cancelled', UNKNOWN, ending.reason, undefined);
    }
  }

  #skip(gap: Gap): void {
    const { queue, logger, onGap } = this.#options;
    logger.warn('revisions are missing from the archive', { ...gap });
    queue.addGap(gap);
    this.#continueAfter(BigInt(gap.to));
    onGap(gap);
  }

  #continueAfter(revision: bigint): void {
    [this.#next, this.#lastEvents] = [revision + 1n, []];
  }

  #otherCluster(clusterId: string): EtcdError {
    return new EtcdError('other', `it is of cluster ${clusterId}, not of ${this.#options.clusterId}`);
  }

  async #request<T>(signal: AbortSignal, send: (within: AbortSignal) => Promise<T>): Promise<T> {
    const deadline = startDeadline(this.#options.clock, ANSWER_MS_MAX, signal);
    try {
      return await send(deadline.signal);
    } finally {
      deadline.release();
    }
  }
}
