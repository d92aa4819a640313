import type { HeadStart } from '../backup/archiver/head-start.ts';
import type { SpareHasher } from '../backup/archiver/proof-taker.ts';
import type { ArchiveSource } from '../backup/archiver/revision-watcher.ts';
import type { RaftPosition } from '../backup/follow/raft-position.ts';
import type { Archive, Epoch } from '../backup/log/archive.ts';
import type { FullOptions } from '../backup/log/full.ts';
import type { UninstallEnd } from '../backup/log/uninstall-end.ts';
import type { ArchiveStore } from '../backup/store/store-port.ts';
import { orAborted } from '../base/deadline.ts';
import type { Place } from './places.ts';

/** All that the upkeep of the backup locations needs from the process that runs it: a scheduler or a follower. */
export interface ArchiveHost {
  readonly name: 'scheduler' | 'follower';
  readonly passes: HostPasses;
  readonly places: readonly [Place, ...Place[]];
  /** The same for all turns, so that a new archiver can continue the last log segment. */
  readonly writer: string;
  /** Says whether a member may be asked for a hash. */
  readonly spare?: SpareHasher | undefined;
  /** Set if a standby reads the sign of life alone, so that a new log segment cannot stand in for it. */
  readonly alwaysSigns?: true;
  /** Set if nobody announces a restore of etcd, so that only the writes identify a history (rule F2). */
  readonly findsRestores?: true;
  /** Set if nobody else may test an epoch's first backup. `start` and a recovery do. */
  readonly testsAtOnce?: boolean | undefined;
  /**
   * Opens the current epoch for writing. Rejects with an `ArchiveError` if the archive is missing or not ours. It is `null`
   * for a host without the lock, which leaves the first location alone (rule F11).
   * @param isFirst whether this host has archived nothing in the epoch
   */
  readonly openArchive:
    | ((store: ArchiveStore, isFirst: boolean, signal: AbortSignal) => Promise<OpenedArchive>)
    | null;
  /** Opens the current epoch in the copy, while the archive is away. */
  readonly openCopy: (copy: Place, signal: AbortSignal) => Promise<OpenedArchive>;
  /** Deletes from the copy what no log may continue. */
  readonly tidyCopy?: (copy: Place, signal: AbortSignal) => Promise<void>;
  /** Given without the lock. Rejects if the copy shows another writer, and otherwise adds the spool to it. */
  readonly takeOverCopy?: ((signal: AbortSignal) => Promise<void>) | undefined;
  /** Resolves with the earliest time of this host's clock and at least one other (rule H2). */
  confirmTime(signal: AbortSignal): Promise<number>;
}

export interface OpenedArchive extends Pick<FullOptions, 'admitFull'> {
  readonly archive: Archive;
  readonly epoch: Epoch;
  /** Higher than that of every earlier writer of the epoch's log. */
  readonly generation: number;
  /** The epoch's first revision, if a recovery has created the epoch. */
  readonly restoredAt?: bigint | undefined;
  readonly headStart?: HeadStart | undefined;
}

/** What a host knows of the cluster after one pass of its loop. The optional facts are a scheduler's. */
export interface ClusterFacts {
  readonly archiveId: string | null;
  readonly epoch: number;
  readonly clusterId?: string | null | undefined;
  /** A follower's. */
  readonly position?: RaftPosition | undefined;
  /** Whether the epoch has data to archive. */
  readonly hasData: boolean;
  /** In order of preference. */
  readonly members: readonly ArchiveSource[];
  /** The highest revision that a member reports, or 0. */
  readonly revision: bigint;
  /** What the sign of life says. With `null`, none is left. */
  readonly sign: 'living' | 'ended' | null;
  /** Whether a recovery may need the storage and the processor. */
  readonly isInOutage?: boolean;
  /** The update in progress. */
  readonly rolloutId?: string | undefined;
  /** When these change, the archive gets a report that must be copied. */
  readonly recoveries?: readonly unknown[];
  readonly uninstallEnd?: UninstallEnd | null;
}

/** The host's loop, as the work in the background sees it. Every wait rejects if its signal aborts. */
export class HostPasses<Pass extends ClusterFacts = ClusterFacts> {
  #newest: Pass | null = null;
  #next = Promise.withResolvers<void>();
  #calm = new AbortController();

  get newest(): Pass | null {
    return this.#newest;
  }

  get members(): readonly ArchiveSource[] {
    return this.#newest?.members ?? [];
  }

  /** Aborts when the next outage begins, and is aborted during one. */
  get calm(): AbortSignal {
    return this.#calm.signal;
  }

  add(pass: Pass): void {
    if (pass.isInOutage) this.#calm.abort();
    else if (this.calm.aborted) this.#calm = new AbortController();

    this.#newest = pass;
    this.#next.resolve();
    this.#next = Promise.withResolvers();
  }

  /** Calls `select` for the newest pass and for each later one, and resolves with its first result that is not `null`. */
  async first<T>(select: (pass: Pass) => T | null, signal: AbortSignal): Promise<T> {
    for (;;) {
      signal.throwIfAborted();
      const answer = this.#newest === null ? null : select(this.#newest);
      if (answer !== null) return answer;
      await orAborted(signal, this.#next.promise);
    }
  }

  /**
   * Leaves the storage and the processor to a recovery: the work waits until there is no outage. If one interrupts it,
   * it begins again afterwards.
   */
  async whileCalm<T>(signal: AbortSignal, work: (within: AbortSignal) => Promise<T>): Promise<T> {
    for (;;) {
      while (this.calm.aborted) await orAborted(signal, this.#next.promise);
      const { calm } = this;
      try {
        const result = await work(AbortSignal.any([signal, calm]));
        if (!calm.aborted) return result;
      } catch (error) {
        if (!calm.aborted || signal.aborted) throw error;
      }
    }
  }
}
