import { orAborted } from '../../base/deadline.ts';
import type { ArchiveRecord, ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Decision } from '../../reconcile/decision.ts';
import type { Observation } from '../../reconcile/observation.ts';

/** The results of a scheduler pass that are relevant to archiving. */
export interface ArchivePass {
  /** The stored cluster record. */
  readonly record: ClusterRecord;
  readonly seen: Pick<Observation, 'archive'>;
  readonly decision: Pick<Decision, 'members' | 'fullWanted'>;
}

/** The values that must be stored in the cluster record before archiving can continue. */
export interface ArchiveClaim {
  readonly archive: ArchiveRecord;
  /**
   * The scheduler generation that last wrote to the archive, or 0 if not applicable. Our own generation must be raised
   * above this value in case the cluster record was lost or restored from an old copy.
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

  /** Calls `select` on the latest pass and each later pass until it returns non-null. Rejects if `signal` aborts. */
  async firstPass<T>(select: (pass: ArchivePass) => T | null, signal: AbortSignal): Promise<T> {
    for (;;) {
      signal.throwIfAborted();
      const answer = this.#newest === null ? null : select(this.#newest);
      if (answer !== null) return answer;
      await orAborted(signal, new Promise<void>((resolve) => this.#waiting.push(resolve)));
    }
  }

  /** Resolves with the cluster record once the claim has been stored in it. Rejects if `signal` aborts. */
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

  /** Applies the pending claim, if any, to the cluster record. */
  claimed(record: ClusterRecord): ClusterRecord {
    return this.#claim === null ? record : withClaim(record, this.#claim);
  }
}

/** Returns the same object if the record already contains the claim. */
function withClaim(record: ClusterRecord, { archive, writtenBy }: ArchiveClaim): ClusterRecord {
  const { archive: known } = record;
  const isClaimed =
    known !== null && known.id === archive.id && known.place === archive.place && known.made === archive.made;
  if (isClaimed && record.generation > writtenBy) return record;
  return { ...record, archive, generation: Math.max(record.generation, writtenBy + 1) };
}
