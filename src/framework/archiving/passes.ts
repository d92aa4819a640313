import type { ArchiveSource } from '../../backup/archiver/revision-watcher.ts';
import type { UninstallEnd } from '../../backup/log/uninstall-end.ts';
import { orAborted } from '../../base/deadline.ts';
import { highestUint64 } from '../../protocol/identifiers.ts';
import { securestClientUrlOf } from '../../protocol/launch.ts';
import {
  type ArchiveRecord,
  type ClusterRecord,
  isUninstalling,
} from '../../protocol/record/cluster-record.ts';
import type { Decision } from '../../reconcile/decision.ts';
import { hidesStatus } from '../../reconcile/members/etcd-authentication.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { votersToRead } from '../members/voters-to-read.ts';

export interface ArchivePass {
  readonly record: ClusterRecord;
  readonly seen: Pick<Observation, 'archive' | 'wallMs' | 'members'>;
  readonly decision: Pick<Decision, 'members' | 'fullWanted' | 'lastRevisions'>;
}

/** The values that must be stored in the cluster record before archiving can continue. */
interface ArchiveClaim {
  readonly archive: ArchiveRecord;
  /**
   * The generation of the last scheduler that wrote to the archive, or 0. If the cluster record was lost or is
   * outdated, the record's generation can be lower than `writtenBy`. Storing the claim raises the record's generation
   * above `writtenBy`.
   */
  readonly writtenBy: number;
}

/** The scheduler's loop, as the work in the background sees it. Every wait rejects if its signal aborts. */
export class Passes {
  #newest: ArchivePass | null = null;
  #next = Promise.withResolvers<void>();
  #calm = new AbortController();
  #claim: ArchiveClaim | null = null;
  #uninstallEnd: UninstallEnd | null = null;
  readonly #askForPass: () => void;

  constructor(askForPass: () => void) {
    this.#askForPass = askForPass;
  }

  get newest(): ArchivePass | null {
    return this.#newest;
  }

  /** Aborts when the next outage begins, and is aborted during one. */
  get calm(): AbortSignal {
    return this.#calm.signal;
  }

  /** `null` unless this scheduler has seen an uninstall stop the cluster. */
  get uninstallEnd(): UninstallEnd | null {
    return this.#uninstallEnd;
  }

  add(pass: ArchivePass): void {
    this.#uninstallEnd = isUninstalling(pass.record) ? (this.#uninstallEnd ?? uninstallEndIn(pass)) : null;

    if (pass.record.outage !== null || pass.record.recovery !== null) this.#calm.abort();
    else if (this.calm.aborted) this.#calm = new AbortController();
    this.#newest = pass;
    this.#next.resolve();
    this.#next = Promise.withResolvers();
  }

  /** Calls `select` for the newest pass and for each later one, and resolves with its first result that is not `null`. */
  async first<T>(select: (pass: ArchivePass) => T | null, signal: AbortSignal): Promise<T> {
    for (;;) {
      signal.throwIfAborted();
      const answer = this.#newest === null ? null : select(this.#newest);
      if (answer !== null) return answer;
      await orAborted(signal, this.#next.promise);
    }
  }

  async record(signal: AbortSignal): Promise<ClusterRecord> {
    return await this.first(({ record }) => record, signal);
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

  /** Resolves with the record once a pass has stored `claim` in it. */
  async store(claim: ArchiveClaim, signal: AbortSignal): Promise<ClusterRecord> {
    this.#claim = claim;
    this.#askForPass();
    try {
      return await this.first(({ record }) => (withClaim(record, claim) === record ? record : null), signal);
    } finally {
      this.#claim = null;
    }
  }

  claimed(record: ClusterRecord): ClusterRecord {
    return this.#claim === null ? record : withClaim(record, this.#claim);
  }
}

function uninstallEndIn({ record: { epoch }, seen, decision }: ArchivePass): UninstallEnd | null {
  if (decision.lastRevisions === undefined || epoch.clusterId === null) return null;
  return {
    epoch: epoch.number,
    clusterId: epoch.clusterId,
    stoppedAtMs: seen.wallMs,
    revisions: decision.lastRevisions.map(({ revision, ageMs }) => ({ revision, atMs: seen.wallMs - ageMs })),
  };
}

/** Sets `record.archive` and raises `record.generation` above `writtenBy`. Returns `record` if nothing changes. */
function withClaim(record: ClusterRecord, { archive, writtenBy }: ArchiveClaim): ClusterRecord {
  const { archive: known } = record;
  const isClaimed =
    known !== null && known.id === archive.id && known.place === archive.place && known.made === archive.made;
  if (isClaimed && record.generation > writtenBy) return record;
  return { ...record, archive, generation: Math.max(record.generation, writtenBy + 1) };
}

/**
 * Returns the voters that the archiver can read from. If there are none, falls back to members that reject anonymous
 * requests. Reading from these members fails, but the error tells the operator that credentials are missing.
 */
export function sourcesOf(pass: Pick<ArchivePass, 'record' | 'decision'> | null): readonly ArchiveSource[] {
  if (pass === null) return [];
  const voters = votersToRead(pass.decision.members);
  const hiding = pass.decision.members.filter(({ status }) => status !== null && hidesStatus(status));
  return (voters.length > 0 ? voters : hiding).flatMap(({ seat, healthy, status }) => {
    const revision = healthy && status?.probe != null ? BigInt(status.probe.revision) : undefined;
    return pass.record.seats
      .filter(({ id }) => id === seat)
      .map((one) => ({ url: securestClientUrlOf(one), revision }));
  });
}

/** Returns the highest revision that a member of the current epoch reports, or 0. */
export function clusterRevisionOf({ record, decision }: ArchivePass): bigint {
  const revisions = decision.members.flatMap(({ status }) =>
    status?.probe?.clusterId === record.epoch.clusterId ? status.probe.revision : [],
  );
  return BigInt(highestUint64(['0', ...revisions]));
}
