import type { HeadStart } from '../../backup/archiver/head-start.ts';
import type { SpareHasher } from '../../backup/archiver/proof-taker.ts';
import type { ArchiveSource } from '../../backup/archiver/revision-watcher.ts';
import { ArchiveError } from '../../backup/errors.ts';
import type { Full } from '../../backup/log/full.ts';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { backoffMs } from '../../base/backoff.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { ArchiveAccess } from './archive-access.ts';
import type { ClaimStore } from './archive-claim.ts';
import { type OpeningInput, openOwnArchive } from './archive-opening.ts';
import { ArchivingStatus } from './archiving-status.ts';
import { cancelledRestores } from './final-full.ts';
import type { FormatChoice } from './format-choice.ts';
import type { Housekeeping } from './housekeeping.ts';
import { keepSpoolSettled, settleSpool } from './kept-spool.ts';
import { endOf, keepFormatKnown, openStore, startOwnArchiver, startOwnHeadStart } from './own-archiver.ts';
import { type Place, unreadable } from './places.ts';

export interface WriterOptions {
  readonly access: ArchiveAccess;
  readonly spare?: SpareHasher | undefined;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
  readonly report: (text: string, reason: string) => void;
  readonly formats: FormatChoice;
  readonly housekeeping: Housekeeping;
  readonly members: () => readonly ArchiveSource[];
  /** Waits for a time that a second clock confirms. */
  readonly confirmedMs: (signal: AbortSignal) => Promise<number>;
  /** Returns the function that takes the current epoch's first verified backup. */
  readonly firstFullTaker: () => (full: Full) => void;
}

interface ArchiveWriterOptions extends WriterOptions {
  readonly claims: ClaimStore;
  readonly copy: Place | undefined;
}

const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 60_000;
/** How long the archiver must run without failing before its restart backoff is reset. */
const STEADY_MS = 5 * 60_000;
const FLUSH_CHECK_MS = 20;
const FLUSH_STALL_MS = 15_000;

/** Runs the archiver of `--archive` once the cluster has formed, and restarts it after a failure and for each epoch. */
export class ArchiveWriter {
  /** The status of the current epoch. */
  status: ArchivingStatus;
  /** Why the spool has files that are not on their way to the archive. */
  keptSpool: string | null = null;
  readonly #options: ArchiveWriterOptions;
  /** The writer ID is kept across archiver restarts, so that a new archiver can continue the last log segment. */
  readonly #writer: string;
  #headStart: HeadStart | undefined;
  #refusal: string | null = null;
  /** Aborting this controller stops the archiver and starts a new one without delay. */
  #restart = new AbortController();
  /** Set while waiting to restart a failed archiver. */
  #isBackingOff = false;

  constructor(options: ArchiveWriterOptions) {
    this.#options = options;
    this.#writer = options.ids.uuid();
    this.status = new ArchivingStatus(options.clock);
  }

  /** Resolves when `signal` aborts, or when another scheduler has taken over the archive. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    for (let failures = 0; !signal.aborted; ) {
      this.#restart = new AbortController();
      const within = AbortSignal.any([signal, this.#restart.signal]);
      const startMs = clock.monotonicMs();
      try {
        await this.#archive(this.status, within);
      } catch (error) {
        if (!within.aborted && !this.#mayTryAgain(error)) return;
      }
      failures = clock.monotonicMs() - startMs >= STEADY_MS ? 1 : failures + 1;
      this.#isBackingOff = true;
      await clock.sleep(backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS), within);
      this.#isBackingOff = false;
      if (within.aborted) failures = 0;
    }
  }

  /** @param ended aborts when this scheduler stops archiving */
  passed(before: ClusterRecord, record: ClusterRecord, ended: AbortSignal): void {
    const isNewEpoch = record.epoch.number !== before.epoch.number;
    if (isNewEpoch) this.status = new ArchivingStatus(this.#options.clock);
    // Also restart the archiver after a cancelled restore. The restore's final backup must be deleted, and this happens
    // when the archive is reopened.
    if (isNewEpoch || cancelledRestores(record).at(-1) !== cancelledRestores(before).at(-1))
      this.restartNow();
    if (record.epoch.token !== before.epoch.token) {
      this.#headStart?.take();
      this.#headStart = startOwnHeadStart(record, this.#options, ended);
    }
  }

  async flush(signal: AbortSignal): Promise<void> {
    const { access, clock } = this.#options;
    if (!hasDataFor(access, await this.#options.claims.firstPass((pass) => pass.record, signal))) return;
    if (this.#isBackingOff) this.restartNow();
    let progress = { revision: '', atMs: 0 };
    // Wait only for the revisions received so far, because a running cluster keeps producing new ones.
    for (let last: bigint | null = null; ; ) {
      signal.throwIfAborted();
      const { state } = this.status;
      // Return instead of rejecting. In this state nothing can be stored, but the archive may still be readable.
      if (state.kind === 'refused') return;
      const received = state.kind === 'archiving' ? state.archiver.flush() : null;
      last ??= received;
      const { archivedRevision: revision, problem } = this.status.published(access);
      if (last !== null && BigInt(revision) >= last) return;
      if (revision !== progress.revision) progress = { revision, atMs: clock.monotonicMs() };
      if ((this.#isBackingOff && problem !== null) || clock.monotonicMs() - progress.atMs >= FLUSH_STALL_MS) {
        throw new ArchiveStoreError(
          'unavailable',
          `cannot write to ${access.place}: ${problem ?? 'no response'}`,
        );
      }
      await clock.sleep(FLUSH_CHECK_MS, signal);
    }
  }

  restartNow(): void {
    const { status } = this;
    if (status.state.kind === 'archiving') status.ended(status.state.archiver);
    // Keep the `refused` state if another scheduler has fenced the archiver, because that archiver never restarts.
    if (status.state.kind !== 'refused' || this.#isBackingOff)
      status.state = { kind: 'starting', problem: null };
    this.#restart.abort();
  }

  /** Opens the store and runs one archiver until it stops. */
  async #archive(status: ArchivingStatus, signal: AbortSignal): Promise<void> {
    const { access, clock, ids, report, claims, copy, formats } = this.#options;
    if (status.state.kind === 'waiting') status.state = { kind: 'waiting', problem: null };
    const formed = await claims.firstPass(
      ({ record }) => (hasDataFor(access, record) ? record : null),
      signal,
    );
    if (status.state.kind === 'waiting') status.state = { kind: 'starting', problem: null };
    const onSilence = (problem: string): void => {
      status.state = { kind: 'away', problem };
    };
    const store = await openStore(access, clock, onSilence, signal);
    const { place, givenUp } = access;
    const isFirst = !status.isResumed;
    const claim: OpeningInput['claim'] = async (next, within) => await claims.store(next, within);
    // Only a scheduler that has lost its state can have forgotten an archive.
    const copiedId = async (within: AbortSignal): Promise<string | undefined> =>
      formed.archive === null && formed.epoch.source.kind === 'adopted'
        ? (await copy?.open(within))?.id
        : undefined;
    const spool = { ...this.#options, epoch: formed.epoch.number };
    const beforeEpoch: OpeningInput['beforeEpoch'] = async (archive, within) =>
      void (await settleSpool({ ...spool, archive }, null, within));
    const opened = await openOwnArchive(
      { store, place, givenUp, formats, record: formed, isFirst, claim, copiedId, beforeEpoch, clock, ids },
      signal,
    );
    signal.throwIfAborted();
    const archiver = startOwnArchiver(
      opened,
      {
        ...this.#options,
        writer: this.#writer,
        onFirstFull: this.#options.firstFullTaker(),
        headStart: this.#headStart,
      },
      signal,
    );
    status.archiveId = opened.archive.id;
    status.state = { kind: 'archiving', archiver };
    this.#refusal = null;
    const text = `scheduler generation ${opened.record.generation} is archiving to ${place}`;
    report(text, `archive ${opened.archive.id} belongs to this cluster`);
    const ended = new AbortController();
    void keepFormatKnown(opened, status, this.#options, ended.signal);
    const onKept = (why: string | null): void => {
      this.keptSpool = why;
    };
    void keepSpoolSettled({ ...spool, archive: opened.archive }, archiver, onKept, ended.signal);
    try {
      await endOf(archiver, clock, signal);
    } finally {
      ended.abort();
      status.ended(archiver);
    }
  }

  /** Records why the archiver failed. Returns `false` if another scheduler has taken over the archive. */
  #mayTryAgain(error: unknown): boolean {
    const { log, report } = this.#options;
    const { status } = this;
    const { problem } = unreadable(error, this.#options.access);
    if (!(error instanceof ArchiveError)) {
      status.state = { kind: error instanceof ArchiveStoreError ? 'away' : 'starting', problem };
      log.error('archiving failed; retrying', { error });
      return true;
    }
    const withHint = error.hint === undefined ? problem : `${problem}. ${error.hint}`;
    status.state = { kind: 'refused', problem: withHint };
    log.error('archiving has stopped', { error });
    if (this.#refusal !== problem) report('archiving has stopped', problem);
    this.#refusal = problem;
    return error.code !== 'fenced';
  }
}

/** A rehearsal begins with the real cluster's epoch, which it reads from the real places, and never writes. */
export function isBorrowed({ rehearsed }: ArchiveAccess, { archive, epoch }: ClusterRecord): boolean {
  return rehearsed !== undefined && archive?.made === false && epoch.source.kind === 'adopted';
}

export function hasDataFor(access: ArchiveAccess, record: ClusterRecord): boolean {
  return isFormed(record) && !isBorrowed(access, record);
}

export function isFormed({ epoch }: ClusterRecord): boolean {
  return epoch.phase === 'formed' && epoch.clusterId !== null;
}
