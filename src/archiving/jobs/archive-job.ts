import { ARCHIVER_LIMITS } from '../../backup/archiver/archiver-limits.ts';
import { reportIfUnresponsive } from '../../backup/archiver/store-retry.ts';
import { ArchiveError, isMissing } from '../../backup/errors.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import { assert } from '../../base/assert.ts';
import { backoffMs } from '../../base/backoff.ts';
import { hasCode } from '../../base/errors.ts';
import { readHint, sentences } from '../../base/message.ts';
import { type FirstLocation, STARTING } from '../first-location.ts';
import { keepSpoolSettled } from '../kept-spool.ts';
import type { Halt } from '../observation.ts';
import { unreadable } from '../places.ts';
import type { SpoolState } from '../spool-state.ts';
import { setAsideStaleSpool } from '../stale-spool.ts';
import { openKnown } from '../store-opening.ts';
import { endOf, startArchiverIn } from './archivers.ts';
import type { Job } from './job.ts';

const STEADY_MS = 5 * 60_000;
const LOOK_FIRST_MS = 500;
const LOOK_MS_MAX = 10_000;

/** Writes the first location from a member, and takes the spool along. */
export class ArchiveJob implements Job {
  readonly pause = { firstMs: 1_000, msMax: 60_000 };
  readonly #first: FirstLocation;
  readonly #spool: SpoolState;
  readonly #vacateSpool: () => Promise<void>;
  /** The refusal that has been reported, so that a retry does not repeat it. */
  #refusal: string | null = null;

  constructor(first: FirstLocation, spool: SpoolState, vacateSpool: () => Promise<void>) {
    this.#first = first;
    this.#spool = spool;
    this.#vacateSpool = vacateSpool;
  }

  async run(signal: AbortSignal): Promise<void> {
    const first = this.#first;
    const { epoch: facts, shared } = first;
    const { access, openArchive, writer, clock, report } = shared;
    assert(openArchive !== null, 'the job needs the lock');

    if (first.halted?.state === 'waiting') first.halt(STARTING);
    const opened = await openArchive(await this.#openStore(signal), facts.last === null, signal);
    const archive = await first.admit(opened.archive, signal);

    const ended = new AbortController();
    const running = AbortSignal.any([signal, ended.signal]);
    const onMissing = async (error: Error): Promise<void> => {
      const wasAway = await this.#awaitArchive(archive, running);
      if (running.aborted) return;

      if (wasAway) return first.reopen();

      // Only a part of the archive is missing. That may happen again, so the next turn must not begin at once.
      ended.abort(error);
    };
    const held = new AbortController();
    const onLocked = (): Promise<void> => this.#claimSpool(archive, held.signal, running);
    const own = { writer, spool: access.openSpool, onLocked, onMissing };
    const archiver = startArchiverIn(first, { ...opened, archive }, own, running);

    facts.opened = { id: archive.id, format: archive.format };
    first.archiver = archiver;
    first.halted = null;
    this.#refusal = null;
    const text = `${shared.name} generation ${opened.generation} is archiving to ${access.location}`;
    report(text, `archive ${archive.id} belongs to this cluster`);

    const settling = { ...shared, archive, epoch: opened.epoch.document.epoch };
    void keepSpoolSettled(settling, archiver, (why) => (this.#spool.whyKept = why), ended.signal);
    try {
      await endOf(archiver, clock, running);
      ended.signal.throwIfAborted();
    } finally {
      ended.abort();
      held.abort();
      facts.last = { numbers: archiver.status(), atMs: clock.monotonicMs() };
    }
  }

  onFailure(error: unknown, tookMs: number): ReturnType<Job['onFailure']> {
    const { access, log } = this.#first.shared;

    if (error instanceof ArchiveError) {
      this.#first.halt(this.#reportRefusal(error));
      if (error.code === 'fenced') return 'fenced';
    } else {
      const { problem } = unreadable(error, access);
      this.#first.halt({ state: error instanceof ArchiveStoreError ? 'away' : 'starting', problem });
      log.error('archiving failed; retrying', { error });
    }
    return tookMs >= STEADY_MS ? 'steady' : 'failing';
  }

  /** Rejects if the archive cannot be compared with what was spooled without the lock. */
  async #claimSpool(archive: Archive, held: AbortSignal, signal: AbortSignal): Promise<void> {
    if (held.aborted) return;
    this.#spool.claim(held);

    try {
      await this.#vacateSpool();
      await setAsideStaleSpool(this.#first.shared, archive, signal, { onlyAfterUnlocked: true });
    } catch (error) {
      this.#spool.release(held);
      throw error;
    }
  }

  #reportRefusal(error: ArchiveError): Halt {
    const { access, log, report } = this.#first.shared;
    const { problem } = unreadable(error, access);

    log.error('archiving has stopped', { error });
    if (this.#refusal !== problem) report('archiving has stopped', problem);
    this.#refusal = problem;
    this.#first.isUnmounted = hasCode(error, 'missing', 'other-archive');

    const hint = readHint(error);
    return { state: 'refused', problem: hint === undefined ? problem : sentences`${problem}. ${hint}` };
  }

  /**
   * Waits while the archive is missing, so that its archiver goes on filling the spool. Resolves with `false` if there
   * was nothing to wait for, and never rejects.
   */
  async #awaitArchive({ store, id, owner }: Archive, signal: AbortSignal): Promise<boolean> {
    const first = this.#first;
    const { access, clock } = first.shared;
    const place = access.location;

    for (let tries = 1; ; tries += 1) {
      const error = await openKnown(store, place, { id, place, owner }, signal).then(
        () => null,
        (failure: unknown) => failure,
      );

      const isAway = isMissing(error) || error instanceof ArchiveStoreError;
      if (!isAway || signal.aborted) return tries > 1;

      if (isMissing(error)) first.halted ??= this.#reportRefusal(error);
      await clock.sleep(backoffMs(tries, LOOK_FIRST_MS, LOOK_MS_MAX), signal);
    }
  }

  /** A mount that hangs never fails, so the archive counts as away while it is slow to open. */
  async #openStore(signal: AbortSignal): Promise<ArchiveStore> {
    const { access, clock } = this.#first.shared;
    const { silenceMsMax } = { ...ARCHIVER_LIMITS, ...access.limits };
    const opened = new AbortController();
    void reportIfUnresponsive(clock, silenceMsMax, AbortSignal.any([signal, opened.signal]), (problem) =>
      this.#first.halt({ state: 'away', problem }),
    );
    try {
      return await access.open(signal);
    } finally {
      opened.abort();
    }
  }
}
