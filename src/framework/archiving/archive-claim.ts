import { orAborted } from '../../base/deadline.ts';
import type { ArchiveRecord, ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Decision } from '../../reconcile/decision.ts';
import type { Observation } from '../../reconcile/observation.ts';

/** The results of a scheduler pass that are relevant to archiving. */
export interface ArchivePass {
  readonly record: ClusterRecord;
  readonly seen: Pick<Observation, 'archive' | 'wallMs' | 'members'>;
  readonly decision: Pick<Decision, 'members' | 'fullWanted'>;
}

/** The values that must be stored in the cluster record before archiving can continue. */
export interface ArchiveClaim {
  readonly archive: ArchiveRecord;
  /**
   * The generation of the last scheduler that wrote to the archive, or 0. If the cluster record was lost or is
   * outdated, the record's generation can be lower than `writtenBy`. Storing the claim raises the record's generation
   * above `writtenBy`.
   */
  readonly writtenBy: number;
}

/** Lets the archiver wait until the scheduler loop has stored an {@link ArchiveClaim} in the cluster record. */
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
   * Calls `select` for the latest pass and for each new pass, and resolves with the first non-null result. Rejects if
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

/** Sets `record.archive` and raises `record.generation` above `writtenBy`. Returns `record` if nothing changes. */
function withClaim(record: ClusterRecord, { archive, writtenBy }: ArchiveClaim): ClusterRecord {
  const { archive: known } = record;
  const isClaimed =
    known !== null && known.id === archive.id && known.place === archive.place && known.made === archive.made;
  if (isClaimed && record.generation > writtenBy) return record;
  return { ...record, archive, generation: Math.max(record.generation, writtenBy + 1) };
}
