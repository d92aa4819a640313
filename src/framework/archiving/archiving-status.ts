import type { Archiver } from '../../backup/archiver/archiver.ts';
import type { ArchiverStatus } from '../../backup/archiver/archiver-status.ts';
import type { KnownFull } from '../../backup/archiver/full-taker.ts';
import type { Clock } from '../../base/ports.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { ObservedArchive } from '../../reconcile/observation.ts';
import type { ArchiveAccess } from './archive-access.ts';
import { Lag } from './lag.ts';

export type ArchivingState =
  /** No archiver is running because the cluster has not formed, the store is still opening, or an error occurred. */
  | { readonly kind: 'waiting' | 'starting' | 'away' | 'refused'; readonly problem: string | null }
  | { readonly kind: 'archiving'; readonly archiver: Archiver };

/** Tracks the archiving state. When an archiver stops, its last statistics remain available. */
export class ArchivingStatus {
  state: ArchivingState = { kind: 'waiting', problem: null };
  /** `null` until the archive is open. */
  archiveId: string | null = null;
  format: Pick<PublishedArchive, 'format' | 'saving'> = {};
  #last: { readonly numbers: ArchiverStatus; readonly atMs: number } | null = null;
  readonly #lag: Lag;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lag = new Lag(clock);
  }

  /** Whether an archiver has already run and stopped since this scheduler became active. */
  get isResumed(): boolean {
    return this.#last !== null;
  }

  get archiver(): Archiver | undefined {
    return this.state.kind === 'archiving' ? this.state.archiver : undefined;
  }

  /** Returns the archiver's statistics, or `null` if no archiver has been started yet. */
  numbers(): ArchiverStatus | null {
    const before = this.#lastNumbers();
    if (this.state.kind !== 'archiving') return before;
    const now = this.state.archiver.status();
    // Report the previous archiver's statistics until the new archiver has opened the log.
    return now.state === 'starting' && before !== null ? { ...before, state: 'starting' } : now;
  }

  ended(archiver: Archiver): void {
    this.#last = { numbers: archiver.status(), atMs: this.#clock.monotonicMs() };
  }

  /** Measures the lag against the cluster. The archiver only knows of the revisions that its member has sent. */
  noteClusterRevision(revision: bigint): void {
    this.#lag.note(revision, this.numbers()?.archivedRevision ?? 0n);
  }

  published({ place, isSpoolInSandbox }: ArchiveAccess): PublishedArchive {
    const numbers = this.numbers();
    const behindMs = this.#lag.behindMs(numbers?.archivedRevision ?? 0n);
    return {
      ...publishedOf(place, this, numbers),
      ...(isSpoolInSandbox && { isSpoolInSandbox }),
      lagMs: Math.max(numbers?.lagMs ?? 0, behindMs),
    };
  }

  /** What a compaction must know about the revisions that are not archived yet. */
  backlog(): Pick<ObservedArchive, 'spooledRevision' | 'lagMs'> {
    const { archivedRevision = 0n, spooledRevision } = this.numbers() ?? {};
    return { spooledRevision: spooledRevision?.toString(), lagMs: this.#lag.behindMs(archivedRevision) };
  }

  /** Returns the stopped archiver's statistics. If it left revisions unarchived, the reported lag grows over time. */
  #lastNumbers(): ArchiverStatus | null {
    if (this.#last === null) return null;
    const { numbers, atMs } = this.#last;
    const isWaiting = numbers.seenRevision > numbers.archivedRevision;
    return { ...numbers, lagMs: numbers.lagMs + (isWaiting ? this.#clock.monotonicMs() - atMs : 0) };
  }
}

function publishedOf(
  place: string,
  { archiveId, format, state }: ArchivingStatus,
  numbers: ArchiverStatus | null,
): Omit<PublishedArchive, 'lagMs'> {
  const lastFull = numbers?.lastFull ?? null;
  const lastProof = numbers?.lastProof ?? null;
  return {
    place,
    id: archiveId,
    ...format,
    state: stateOf(state, numbers),
    problem: state.kind === 'archiving' ? (numbers?.problem ?? null) : state.problem,
    archivedRevision: String(numbers?.archivedRevision ?? 0n),
    seenRevision: String(numbers?.seenRevision ?? 0n),
    waitingBytes: numbers?.waitingBytes ?? 0,
    spooledBytes: numbers?.spooledBytes ?? 0,
    lastFull: lastFull && publishedFull(lastFull),
    fullWanted: numbers?.fullWanted ?? null,
    ...(state.kind === 'archiving' && numbers?.work !== undefined && { work: numbers.work }),
    nextFullAtMs: numbers?.nextFullAtMs ?? null,
    lastProof: lastProof === null ? null : { revision: lastProof.revision, atMs: lastProof.atMs },
    lastVerification: verificationOf(numbers),
    nextTestAtMs: numbers?.nextTestAtMs ?? null,
    testObstacle: numbers?.testObstacle ?? null,
    gaps: [...(numbers?.gaps ?? [])],
  };
}

export function publishedFull(lastFull: KnownFull): PublishedArchive['lastFull'] {
  return {
    name: lastFull.name,
    revision: lastFull.document.revision ?? lastFull.document.revisionAtLeast,
    startedAtMs: lastFull.document.startedAtMs,
    sizeBytes: lastFull.document.sizeBytes,
    verifiedAtMs: lastFull.verifiedAtMs,
    ...(lastFull.failedTest && { failedTest: lastFull.failedTest }),
    hasUnknownFormat: lastFull.document.revision === null,
  };
}

function stateOf(state: ArchivingState, numbers: ArchiverStatus | null): PublishedArchive['state'] {
  if (state.kind !== 'archiving') return state.kind;
  return numbers === null || numbers.state === 'ended' ? 'starting' : numbers.state;
}

export function verificationOf(
  numbers: Pick<ArchiverStatus, 'lastVerification'> | null,
): PublishedArchive['lastVerification'] {
  const newest = numbers?.lastVerification ?? null;
  if (newest === null) return null;
  const { atMs, revision, proofsCompared, problems } = newest;
  return { atMs, revision, proofsCompared, problems: [...problems] };
}
