import { assert } from '../../base/assert.ts';
import { orAborted } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { laterOf } from '../backend/revision-key.ts';
import { type Full, revisionOf, scanFulls } from '../log/full.ts';
import { findHoles } from '../log/log-runs.ts';
import { weightAfter } from '../log/log-weight.ts';
import type { LogWriter } from '../log/log-writer.ts';
import { remembering } from '../log/segment-bytes.ts';
import { forReading } from '../store/unreadable-parts.ts';
import { dropRepeatedRequests, releaseOffer, takeOne } from './full-job.ts';
import { type FullRequest, type Need, reaching } from './full-needs.ts';
import { type Job, nextJob } from './next-job.ts';
import { syncResults, testNewest } from './test-job.ts';
import { type OfferedSnapshot, type Upkeep, type UpkeepOptions, UpkeepState } from './upkeep-state.ts';
import { statusOf, type UpkeepStatus } from './upkeep-status.ts';

/** Looks after one epoch in one backup location: it observes, lets {@link nextJob} decide, and starts the job. */
export class UpkeepPass {
  readonly #upkeep: Upkeep;
  readonly #state: UpkeepState;
  #wake = new AbortController();

  constructor(options: UpkeepOptions) {
    this.#state = new UpkeepState(options.target.epoch.document.epoch);
    this.#state.repeats = options.policy.repeats ?? this.#state.repeats;
    this.#upkeep = { ...options, state: this.#state };
  }

  get newest(): Full | null {
    return this.#state.newest;
  }

  status(): UpkeepStatus {
    return statusOf(this.#upkeep);
  }

  /** Lists the full backups. If the log does not lead from any of them to its end, a new one is needed. */
  async load({ base, position: end }: LogWriter, signal: AbortSignal): Promise<void> {
    const { state, target, policy } = this.#upkeep;
    const [archive, epoch] = [forReading(target.archive), remembering(target.epoch)];
    await syncResults(this.#upkeep);

    const { sound: fulls } = await scanFulls(archive, epoch, signal, 'recent');
    const span = { after: fulls.map(revisionOf).reduce(laterOf, base), last: end.lastRevision };
    state.newest = fulls.at(-1) ?? null;
    const holes = span.after < span.last ? await findHoles(archive, { epoch, end }, span, signal) : [];
    state.logBytes = await weightAfter(archive, { epoch, end }, span.after, signal);

    const revision = laterOf(base, holes.at(-1)?.last ?? 0n);
    if (fulls.some((full) => revisionOf(full) >= revision)) return;
    if (state.newest !== null) return this.need(reaching(revision, 'a new base for the revision log'));

    // A test that has passed needed a full backup. If the epoch has none, it vouches for nothing.
    state.results = {
      ...state.results,
      tests: state.results.tests.filter(({ problems }) => problems.length > 0),
    };
    // After a restore, the members may still be starting. The first watch asks for the backup.
    if (policy.onFirstFull === undefined) this.need(reaching(revision, 'the first backup'));
  }

  /** Replaces an earlier need with the same reason. */
  need(need: Need): void {
    const state = this.#state;
    if (state.newest !== null && need.isMet(state.newest, false)) return;

    state.needs = [...state.needs.filter(({ reason }) => reason !== need.reason), need];
    this.#wake.abort();
  }

  request(request: FullRequest): void {
    const others = this.#state.requests.filter(({ cause }) => cause === undefined || cause !== request.cause);
    this.#state.requests = [...others, request];
    this.#wake.abort();
  }

  /** While the log catches up, it grows by revisions that the last full backup already contains. They do not count. */
  noteWritten(bytes: number, revision: bigint): void {
    const { state, limits } = this.#upkeep;
    state.loggedRevision = revision;
    if (state.newest !== null && revision <= revisionOf(state.newest)) return;

    const leftBytes = (limits.logBytesPerFull ?? Infinity) - state.logBytes;
    state.logBytes += bytes;
    if (leftBytes > 0 && bytes >= leftBytes) this.#wake.abort();
  }

  /** The location has received a full backup by copying. That may have mended what its last test had met. */
  noteCopied(newest: Full | null): void {
    this.#state.newest = newest;
    this.#state.isTestAsked = this.#state.storedResults !== null;
    this.#state.isPruningDue = true;
    this.#wake.abort();
  }

  /**
   * Makes a full backup of a snapshot that is being saved anyway, unless one is under way. Resolves once the snapshot is
   * no longer needed, and never rejects.
   */
  async takeAlong(snapshot: OfferedSnapshot, reason: string, signal: AbortSignal): Promise<void> {
    const state = this.#state;
    const need = reaching(BigInt(snapshot.status.revision), reason);
    if (state.running.has('full') || (state.newest !== null && need.isMet(state.newest, false))) return;

    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    releaseOffer(state);
    state.offer = { snapshot, release };
    this.need(need);
    await orAborted(signal, released).catch(() => undefined);
  }

  /**
   * Resolves as soon as `signal` aborts, even if a job hangs. Rejects only on a bug.
   * @param offerMs how long a full backup that is due waits for {@link takeAlong}
   */
  async run(signal: AbortSignal, offerMs = 0): Promise<void> {
    const { state, clock } = this.#upkeep;
    const bug = new AbortController();
    state.startedAtMs = clock.monotonicMs();
    state.offerByMs = state.startedAtMs + offerMs;

    while (!signal.aborted) {
      bug.signal.throwIfAborted();
      this.#wake = new AbortController();

      const job = nextJob(state, this.#upkeep, this.#observeClocks());
      if (job.kind === 'wait') {
        if (!state.running.has('full')) dropRepeatedRequests(state);
        await clock.sleep(Math.ceil(job.ms), AbortSignal.any([signal, this.#wake.signal]));
        continue;
      }

      const acting = this.#act(job, signal).catch((error: unknown) => bug.abort(error));
      const ended = acting.then(() => {
        state.running.delete(job.kind);
        this.#wake.abort();
      });
      state.running.set(job.kind, ended);
    }
  }

  /** Waits for the jobs that still run. */
  async idle(): Promise<void> {
    await Promise.all(this.#state.running.values());
  }

  /** A clock that is set back must not delay the schedules, so their intervals begin again. */
  #observeClocks(): { readonly wallMs: number; readonly monotonicMs: number } {
    const { state, clock } = this.#upkeep;
    const wallMs = clock.wallMs();

    state.countedFromMs = Math.min(state.countedFromMs, wallMs);
    if (wallMs < (state.results.countedFromMs ?? 0))
      state.results = { ...state.results, countedFromMs: wallMs };
    return { wallMs, monotonicMs: clock.monotonicMs() };
  }

  async #act(job: Job, signal: AbortSignal): Promise<void> {
    const upkeep = this.#upkeep;
    switch (job.kind) {
      case 'full':
        assert(upkeep.source !== null, 'only a location with a source needs full backups');
        return await takeOne(upkeep, upkeep.source, job.reason, signal);
      case 'test':
        return await testNewest(upkeep, signal);
      case 'results':
        return await syncResults(upkeep);
      case 'pruning':
        return await prune(upkeep, signal);
    }
  }
}

async function prune({ state, policy, logger }: Upkeep, signal: AbortSignal): Promise<void> {
  state.isPruningDue = false;
  try {
    await policy.retain?.(signal);
    state.pruningProblem = null;
  } catch (error) {
    if (signal.aborted) return;
    state.pruningProblem = `old backups were not removed: ${describeError(error)}`;
    logger.warn('old backups were not removed', { problem: describeError(error) });
  }
}
