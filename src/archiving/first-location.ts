import type { Archiver } from '../backup/archiver/archiver.ts';
import type { ArchiverStatus } from '../backup/archiver/archiver-status.ts';
import { ArchiveStoreError } from '../backup/store/store-port.ts';
import { isInUse } from '../protocol/api/archive-view.ts';
import type { ClusterFacts } from './host.ts';
import type { Assignment } from './jobs/job.ts';
import { Lag } from './lag.ts';
import { Location, WAITING } from './location.ts';
import type { Halt, SeenFirst } from './observation.ts';
import type { Place } from './places.ts';
import type { Progress, Shared } from './shared.ts';

/*
 *     waiting ──► starting ──► following, no-member, away      while an archiver runs, its own state is shown
 *                    ▲               │ the turn fails
 *                    │               ▼
 *                    ├── a pause ── away      the storage fails
 *                    └── a pause ── refused   the location is damaged, or is not ours. It stays so if we are fenced
 */

/** What outlasts a turn, but not an epoch. A turn that ends late still writes to its own epoch's. */
interface EpochFacts {
  opened: SeenFirst['opened'];
  /** The status of the last archiver that has stopped. */
  last: { readonly numbers: ArchiverStatus; readonly atMs: number } | null;
}

export const STARTING: Halt = { state: 'starting', problem: null };
const FLUSH_CHECK_MS = 20;
const FLUSH_STALL_MS = 15_000;

/** `--archive` is always written from the members. */
export class FirstLocation extends Location {
  archiver: Archiver | undefined;
  epoch: EpochFacts = { opened: null, last: null };
  isUnmounted = false;
  readonly #assignment: Assignment<'archive', unknown>;
  #outOfUseSinceMs: number | null = null;
  /** The cluster's revision when a follower began to write. */
  #backlogEnd = 0n;

  constructor(shared: Shared, place: Place, assignment: Assignment<'archive', unknown>) {
    super(shared, place);
    this.#assignment = assignment;
    this.halted = WAITING;
  }

  halt(why: Halt): void {
    this.halted = why;
    this.archiver = undefined;
  }

  reopen(): void {
    const { archiver, halted, shared } = this;
    if (archiver) this.epoch.last = { numbers: archiver.status(), atMs: shared.clock.monotonicMs() };

    // After a fence, no turn follows.
    if (halted?.state !== 'refused' || this.#assignment.phase === 'pause') this.halt(STARTING);
    this.#assignment.restart();
  }

  beginEpoch(): void {
    this.lag = new Lag(this.shared.clock);
    this.epoch = { opened: null, last: null };
    this.halt(STARTING);
    this.#assignment.restart();
  }

  notePass({ revision, hasData }: ClusterFacts): void {
    const numbers = this.numbers();
    this.lag.note(revision, numbers?.archivedRevision ?? 0n);
    // A scheduler is replaced within seconds, but a follower may have been away for days.
    if (this.shared.name === 'follower' && this.#backlogEnd === 0n) this.#backlogEnd = revision;

    if (!hasData || isInUse(this.#stateBy(numbers))) this.#outOfUseSinceMs = null;
    else this.#outOfUseSinceMs ??= this.shared.clock.monotonicMs();
  }

  observe(): SeenFirst {
    const { access, clock } = this.shared;
    const numbers = this.numbers();
    const nowMs = clock.monotonicMs();
    const archived = numbers?.archivedRevision ?? 0n;
    const isCatchingUp = archived < this.#backlogEnd;
    // Nobody knows when the backlog was written, so it counts from the earliest time possible.
    const sinceMs = isCatchingUp ? (numbers?.resumedAtMs ?? null) : null;
    const backlogMs = sinceMs === null ? 0 : clock.wallMs() - sinceMs;

    return {
      location: access.location,
      ...this.#stateBy(numbers),
      isHalted: this.halted !== null,
      isUnmounted: this.isUnmounted,
      outOfUseMs: nowMs - (this.#outOfUseSinceMs ?? nowMs),
      lagMs: Math.max(numbers?.lagMs ?? 0, this.lag.behindMs(archived), backlogMs),
      isCatchingUp,
      segmentMs: access.limits.segmentMs ?? 0,
      opened: this.epoch.opened,
      numbers,
      findings: this.findings(),
    };
  }

  progress(): Progress {
    const numbers = this.numbers();

    return {
      id: this.epoch.opened?.id ?? null,
      state: this.#stateBy(numbers).state,
      archivedRevision: String(numbers?.archivedRevision ?? 0n),
      lastFull: numbers?.lastFull ?? null,
      fullWanted: numbers?.fullWanted ?? null,
      gaps: [...(numbers?.gaps ?? [])],
    };
  }

  /** The last archiver's status stands until a new one has opened the log. `null` until the epoch has had one. */
  numbers(): ArchiverStatus | null {
    const [now, { last }] = [this.archiver?.status(), this.epoch];
    if (last === null || (now !== undefined && now.state !== 'starting')) return now ?? null;

    const { seenRevision, archivedRevision, lagMs } = last.numbers;
    const sinceMs = seenRevision > archivedRevision ? this.shared.clock.monotonicMs() - last.atMs : 0;
    return { ...last.numbers, state: 'starting', lagMs: lagMs + sinceMs };
  }

  /** Waits until all buffered and spooled revisions are stored. Rejects if the archiver makes no progress. */
  async flush(signal: AbortSignal): Promise<void> {
    const { access, passes, clock } = this.shared;
    const isPaused = (): boolean => this.#assignment.phase === 'pause';
    if (!(await passes.first(({ hasData }) => hasData, signal))) return;
    if (isPaused()) this.reopen();

    let progress = { revision: -1n, atMs: 0 };
    // Wait only for the revisions received so far, because a running cluster keeps producing new ones.
    for (let last: bigint | null = null; ; ) {
      signal.throwIfAborted();
      // Return instead of rejecting. In this state nothing can be stored, but the archive may still be readable.
      if (this.halted?.state === 'refused') return;

      const received = this.archiver?.flush() ?? null;
      last ??= received;
      const numbers = this.numbers();
      const revision = numbers?.archivedRevision ?? 0n;
      if (last !== null && revision >= last) return;

      if (revision !== progress.revision) progress = { revision, atMs: clock.monotonicMs() };
      const { problem } = this.#stateBy(numbers);
      if ((isPaused() && problem !== null) || clock.monotonicMs() - progress.atMs >= FLUSH_STALL_MS) {
        const message = `cannot write to ${access.location}: ${String(problem ?? 'no response')}`;
        throw new ArchiveStoreError('unavailable', message);
      }
      await clock.sleep(FLUSH_CHECK_MS, signal);
    }
  }

  #stateBy(numbers: ArchiverStatus | null): Pick<SeenFirst, 'state' | 'problem'> {
    if (this.halted !== null) return this.halted;
    if (numbers === null) return STARTING;

    return { state: numbers.state === 'ended' ? 'starting' : numbers.state, problem: numbers.problem };
  }
}
