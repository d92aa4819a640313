import type { Archiver } from '../backup/archiver/archiver.ts';
import { laterOf } from '../backup/backend/revision-key.ts';
import { ArchiveError } from '../backup/errors.ts';
import { ARCHIVE_KEY } from '../backup/format/object-keys.ts';
import type { Full } from '../backup/log/full.ts';
import { ArchiveStoreError } from '../backup/store/store-port.ts';
import { hasCode, hintOf } from '../base/errors.ts';
import { option, sentences } from '../base/message.ts';
import { isInUse } from '../protocol/api/archive-view.ts';
import { UNCHOSEN_COPY_KEY } from '../protocol/options/unchosen.ts';
import type { FirstLocation } from './first-location.ts';
import type { ClusterFacts } from './host.ts';
import type { Assignment, Job } from './jobs/job.ts';
import { Lag } from './lag.ts';
import { Location, WAITING } from './location.ts';
import type { SecondJob, SeenSecond } from './observation.ts';
import { type Place, unreadable } from './places.ts';
import type { Progress } from './shared.ts';

/** What is known of the second location's newest epoch. */
export interface CopyProgress extends Pick<SeenSecond, 'state' | 'problem' | 'revision' | 'tests'> {
  readonly epoch: number | undefined;
  readonly lastFull: Full | null;
}

export interface SecondWriter extends Job {
  readonly archiver?: Archiver | undefined;
  /** @param known what the last pass has found, perhaps from an earlier job */
  progress(known: CopyProgress): CopyProgress;
}

export const NOTHING_COPIED: CopyProgress = {
  state: 'starting',
  problem: null,
  epoch: undefined,
  revision: 0n,
  lastFull: null,
  tests: undefined,
};

const FLUSH_CHECK_MS = 100;
/** A feed may have yet to begin. */
const FLUSH_STALL_MS = 30_000;

/** The next turn mends these by itself. */
const TRANSIENT: ReadonlySet<ArchiveError['code']> = new Set(['fenced', 'missing']);

/** `--archive-copy` follows the first location, and the members feed it while that is away. Nothing flows back from it. */
export class SecondLocation extends Location {
  readonly first: FirstLocation;
  isAppended = false;
  readonly #assignment: Assignment<SecondJob, SecondWriter>;
  #known = NOTHING_COPIED;

  constructor(first: FirstLocation, place: Place, assignment: Assignment<SecondJob, SecondWriter>) {
    super(first.shared, place);
    this.first = first;
    this.#assignment = assignment;
  }

  get archiver(): Archiver | undefined {
    return this.#assignment.job?.archiver;
  }

  reopen(): void {
    this.#assignment.restart();
  }

  beginEpoch(): void {
    this.lag = new Lag(this.shared.clock);
  }

  notePass({ revision }: ClusterFacts): void {
    this.#known = this.#reported();
    if (this.#isWorking(this.#known)) this.halted = null;

    this.lag.note(this.first.numbers()?.archivedRevision ?? 0n, this.#known.revision);
    this.lag.note(revision, this.#known.revision);
  }

  /** Comes before the jobs `copy` and `feed` open the location. */
  async prepare(signal: AbortSignal): Promise<void> {
    await this.#assertKeyIsChosen(signal);
    await this.shared.tidyCopy?.(this.place, signal);
  }

  /** Waits until it has the cluster's revision, for a restore without the first location. Rejects if it makes no progress. */
  async flush(signal: AbortSignal): Promise<void> {
    const { passes, clock } = this.shared;
    const served = passes.members.length === 0 ? 0n : (passes.newest?.revision ?? 0n);
    const wanted = laterOf(served, this.archiver?.flush() ?? 0n);

    for (let last = { revision: -1n, atMs: 0 }; ; ) {
      signal.throwIfAborted();
      const { revision, problem } = this.#shown();
      if (revision >= wanted) return;

      if (revision !== last.revision) last = { revision, atMs: clock.monotonicMs() };
      if (clock.monotonicMs() - last.atMs >= FLUSH_STALL_MS) {
        const message = `${this.place.access.location} does not get revision ${wanted}: ${String(problem ?? 'it is behind')}`;
        throw new ArchiveStoreError('unavailable', message);
      }
      await clock.sleep(FLUSH_CHECK_MS, signal);
    }
  }

  noteFailure(error: unknown): void {
    const isRefusal = error instanceof ArchiveError && !TRANSIENT.has(error.code);
    const { problem: cause } = unreadable(error, this.place.access);
    const hint = isRefusal ? hintOf(error, '') : '';
    const wayOn = hasCode(error, 'other-archive', 'other-history')
      ? sentences` Restore what you need, and then change ${option('--archive-copy')}.`
      : '';
    const problem = hint === '' ? cause : sentences`${cause}. ${hint}${wayOn}`;

    if (String(problem) !== String(this.halted?.problem))
      this.shared.log.warn('failed to copy the archive; retrying', { problem: String(problem) });
    this.halted = { state: isRefusal ? 'refused' : 'away', problem };
  }

  observe(): SeenSecond {
    const { state, problem, revision, tests } = this.#shown();
    const { name, phase } = this.#assignment;

    return {
      location: this.place.access.location,
      state,
      problem,
      job: name,
      isRunning: phase === 'running',
      isAppended: this.isAppended,
      isFed: this.archiver !== undefined,
      revision,
      lagMs: this.lag.behindMs(revision),
      tests,
      findings: this.findings(),
    };
  }

  progress(): Progress {
    const { state, revision, lastFull } = this.#shown();
    const id = this.shared.passes.newest?.archiveId ?? null;

    return { id, state, archivedRevision: String(revision), lastFull, gaps: [] };
  }

  /** Rejects if the location is new, and would be plain without anybody's choice (rule D1). */
  async #assertKeyIsChosen(signal: AbortSignal): Promise<void> {
    const { access } = this.place;
    const { passes, versions } = this.shared;
    if (access.isKeyUnchosen !== true) return;

    const store = await access.open(signal);
    if ((await store.head(ARCHIVE_KEY, signal)) !== null) return;

    // One that was emptied is filled again.
    const { version } = await versions.of({ ...access, archiveId: passes.newest?.archiveId ?? '' });
    if (version === 0)
      throw new ArchiveError('unchosen', UNCHOSEN_COPY_KEY.message, { hint: UNCHOSEN_COPY_KEY.hint });
  }

  #shown(): CopyProgress {
    const reported = this.#reported();
    const { name } = this.#assignment;
    const isWaiting = name === 'none' || (name === 'copy' && !isInUse(this.first.progress()));
    if (isWaiting) return { ...reported, ...WAITING };

    return this.#isWorking(reported) ? reported : { ...reported, ...this.halted };
  }

  /** Knows nothing but the state while the location is in an earlier epoch. */
  #reported(): CopyProgress {
    const found = this.#assignment.job?.progress(this.#known) ?? { ...this.#known, state: 'starting' };
    if (found.epoch === this.shared.passes.newest?.epoch) return found;

    return { ...found, revision: 0n, lastFull: null, tests: undefined };
  }

  #isWorking({ state }: CopyProgress): boolean {
    return this.#assignment.phase === 'running' && state !== 'starting';
  }
}
