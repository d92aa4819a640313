import { ARCHIVER_LIMITS } from '../backup/archiver/archiver-limits.ts';
import { reportIfUnresponsive } from '../backup/archiver/store-retry.ts';
import { isKeyError } from '../backup/errors.ts';
import type { Archive } from '../backup/log/archive.ts';
import { ArchiveStoreError } from '../backup/store/store-port.ts';
import { DeadlineError, withDeadline } from '../base/deadline.ts';
import { CodedError, describeError, hasCode } from '../base/errors.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { FollowerMemory } from './follower-memory.ts';
import { FollowError, type FollowerContext } from './follower-ports.ts';
import { NOTHING_ARCHIVED } from './follower-status.ts';
import { findKnownLosses } from './known-losses.ts';
import { LeftSpool } from './left-spool.ts';
import { UnlockedSession } from './unlocked-session.ts';

/** If etcd is back meanwhile, the backups wait this long at most. */
const LOOK_MS_MAX = 10_000;

/** A follower that is not the writer: why it waits, and what it does meanwhile. */
export class WithoutLock {
  readonly spool: LeftSpool;
  /** Runs while the first location has been away since the start (rule F11). */
  session: UnlockedSession | null = null;
  /** The state `waiting` is a standby's. */
  wait: Pick<PublishedArchive, 'state' | 'problem'> = { state: 'starting', problem: null };
  /** Whether this process has been a writer or a standby. Its options have worked then, so no error ends it. */
  hasStarted = false;
  readonly #context: FollowerContext;
  readonly #memory: FollowerMemory;
  /** When the attempt began that has found the store away. */
  #awaySinceMs = 0;
  #losses: PublishedArchive['lastSurvey'] = null;

  constructor(context: FollowerContext, memory: FollowerMemory) {
    this.#context = context;
    this.#memory = memory;
    this.spool = new LeftSpool(context);
  }

  /** Nothing counts as archived, because the first location has not said so. */
  view(): PublishedArchive {
    const { access, clock } = this.#context;
    const named = { place: access.location, id: this.#memory.knownArchive?.id ?? null };
    const awayMs = Math.max(clock.monotonicMs() - this.#awaySinceMs, this.spool.ageMs);
    const lagMs = this.wait.state === 'away' ? awayMs : 0;

    return {
      ...named,
      ...this.wait,
      ...NOTHING_ARCHIVED,
      ...(this.wait.state === 'no-member' && { lastSurvey: this.#losses }),
      ...this.spool.view(),
      ...this.session?.view(),
      lagMs,
    };
  }

  async beginAttempt(signal: AbortSignal): Promise<void> {
    if (this.wait.state !== 'away') this.#awaySinceMs = this.#context.clock.monotonicMs();
    await this.spool.look(signal);
  }

  /** Call it before a wait for etcd. The view has the result during that wait. Never rejects. */
  async lookForLosses(archive: Archive, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#context;
    const atMs = clock.wallMs();

    const damage = await withDeadline(clock, LOOK_MS_MAX, signal, (within) =>
      findKnownLosses(this.#context, archive, within),
    ).catch((error: unknown) => {
      log.debug('cannot look for losses', { problem: describeError(error) });
      return [];
    });
    this.#losses =
      damage.length === 0 ? null : { atMs, problem: null, damage: [...damage], reachesPresent: null };
  }

  /** Waits for the first location. A mount that hangs never fails, so it counts as away while it is silent. */
  async ask<T>(answer: Promise<T>, signal: AbortSignal): Promise<T> {
    const { access, clock } = this.#context;
    const { silenceMsMax } = { ...ARCHIVER_LIMITS, ...access.limits };
    const answered = new AbortController();

    void reportIfUnresponsive(clock, silenceMsMax, AbortSignal.any([signal, answered.signal]), (problem) =>
      this.#onAway('away', problem),
    );
    return await answer.finally(() => answered.abort());
  }

  /** Call it once the first location has said who writes, and before the spool is compared or changed. */
  async stopSession(signal: AbortSignal): Promise<void> {
    if (this.session === null) return;

    await this.session.stop();
    this.session = null;
    this.spool.forget();
    if (!signal.aborted) await this.spool.look(signal);
  }

  /** Throws a mistake that is found at the start. */
  onFailure(error: unknown): void {
    if (!(error instanceof CodedError)) throw error;

    // A location that has worked before is only away, for example while its mount is missing.
    const isUnusable = this.#memory.knownArchive === null && hasCode(error, 'denied', 'unsuitable');
    const isForeign = error instanceof FollowError && error.code !== 'other-history';
    const isMistake = isForeign || isKeyError(error) || isUnusable;
    if (isMistake && !this.hasStarted) throw error;

    const problem = describeError(error);
    const refusal = error.hint === undefined ? problem : `${problem}. ${error.hint}`;
    if (error instanceof ArchiveStoreError || error instanceof DeadlineError) this.#onAway('away', problem);
    else if (hasCode(error, 'fenced', 'other-owner')) this.show('starting', 'another follower was faster');
    else if (error instanceof FollowError) this.show('refused', refusal);
    else this.#onAway('refused', refusal);
  }

  show(state: PublishedArchive['state'], problem: string | null): void {
    const { log } = this.#context;
    const isRoutine = state === 'starting' || state === 'waiting';
    // The endpoints' errors may differ at each probe, and `FollowedCluster` logs their changes of state.
    const isNew = state === 'no-member' ? state !== this.wait.state : problem !== this.wait.problem;

    if (problem !== null && isNew) {
      log[isRoutine ? 'info' : 'warn']('the follower waits', { reason: problem });
    }
    this.wait = { state, problem };
  }

  #onAway(state: 'away' | 'refused', problem: string): void {
    const { ownEpoch } = this.#memory;
    this.show(state, problem);

    if (!this.hasStarted && ownEpoch !== null)
      this.session ??= new UnlockedSession(this.#context, this.#memory, ownEpoch);
  }
}
