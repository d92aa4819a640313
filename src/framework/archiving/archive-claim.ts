import { orAborted } from '../../base/deadline.ts';
import type { ArchiveRecord, ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Decision } from '../../reconcile/decision.ts';
import type { Observation } from '../../reconcile/observation.ts';

/** The results of a scheduler pass that are relevant to archiving. */
export interface ArchivePass {
  readonly record: ClusterRecord;
  readonly seen: Pick<Observation, 'archive'>;
  readonly decision: Pick<Decision, 'members' | 'fullWanted'>;
}

/** The values that must be stored in the cluster record before archiving can continue. */
export interface ArchiveClaim {
  readonly archive: ArchiveRecord;
  /**
   * The generation of the last scheduler that wrote to the archive, or 0. This scheduler raises its own generation
   * above this value, because a lost or outdated cluster record can leave the generation too low.
   */
  readonly writtenBy: number;
}

/** Lets the archiver, which runs concurrently with the scheduler loop, wait for cluster record updates. */
export class ClaimStore {
  #newest: ArchivePass | null = null;
  #claim: ArchiveClaim | null = null;
  #waiting: (() => void)[] = [];
  readonly #onClaim: () => void;

  constructor(onClaim: () => void) {
    this.#onClaim = onClaim;
  }

  get newest(): ArchivePass | null {
    return this.#newest;
  }

  passed(pass: ArchivePass): void {
    this.#newest = pass;
    const woken = this.#waiting;
    this.#waiting = [];
    for (const wake of woken) wake();
  }

  /**
   * Calls `select` for each pass, starting with the latest, and resolves with the first non-null result. Rejects if
   * `signal` aborts.
   */
  async firstPass<T>(select: (pass: ArchivePass) => T | null, signal: AbortSignal): Promise<T> {
    for (;;) {
      signal.throwIfAborted();
      const answer = this.#newest === null ? null : select(this.#newest);
      if (answer !== null) return answer;
      await orAborted(signal, new Promise<void>((resolve) => this.#waiting.push(resolve)));
    }
  }

  /** Writes `claim` to the cluster record and resolves with the stored record. Rejects if `signal` aborts. */
  async store(claim: ArchiveClaim, signal: AbortSignal): Promise<ClusterRecord> {
    this.#claim = claim;
    this.#onClaim();
    try {
      const isStored = ({ record }: ArchivePass) => (withClaim(record, claim) === record ? record : null);
      return await this.firstPass(isStored, signal);
    } finally {
      this.#claim = null;
    }
  }

  /** Returns the cluster record with any pending {@link ArchiveClaim} applied. */
  claimed(record: ClusterRecord): ClusterRecord {
    return this.#claim === null ? record : withClaim(record, this.#claim);
  }
}

/** Stores the archive and a sufficiently high generation in the record. Returns `record` itself if unchanged. */
function withClaim(record: ClusterRecord, { archive, writtenBy }: ArchiveClaim): ClusterRecord {
  const { archive: known } = record;
  const isClaimed =
    known !== null && known.id === archive.id && known.place === archive.place && known.made === archive.made;
  if (isClaimed && record.generation > writtenBy) return record;
  return { ...record, archive, generation: Math.max(record.generation, writtenBy + 1) };
}
