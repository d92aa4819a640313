import { orAborted } from '../../base/deadline.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import type { ArchiveWork } from '../../protocol/api/archive-view.ts';
import type { Schedule } from '../../protocol/options/schedule.ts';
import { laterOf } from '../backend/revision-key.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap } from '../format/documents.ts';
import type { Archive } from '../log/archive.ts';
import { dropFull, type Full, revisionOf, scanFulls } from '../log/full.ts';
import { findHoles } from '../log/log-runs.ts';
import { weightAfter } from '../log/log-weight.ts';
import type { LogWriter } from '../log/log-writer.ts';
import { remembering } from '../log/segment-bytes.ts';
import type { RestoreOptions } from '../restore/restore-options.ts';
import { forReading } from '../store/unreadable-parts.ts';
import { lossOfNewest } from '../upkeep/lost-full.ts';
import type { Pace, Rest } from '../upkeep/pace.ts';
import {
  afterAuthChange,
  afterDamage,
  afterGap,
  type FullRequest,
  forLeases,
  type Need,
  REPEAT,
  reaching,
  readableBy,
  withAuthentication,
} from './full-needs.ts';
import { FullSource, type FullSourceOptions, type OfferedSnapshot } from './full-source.ts';
import type { RestoreTester } from './restore-tester.ts';

export interface KnownFull extends Full {
  /** When the backup passed a test restore, or `null` if it has not. */
  readonly verifiedAtMs: number | null;
  /** Set if the backup failed its test restore. */
  readonly failedTest?: { readonly atMs: number; readonly problem: string } | undefined;
}

export interface FullTakerOptions extends FullSourceOptions {
  readonly logger: Logger;
  /** If `null`, full backups are taken only when they are needed or requested. */
  readonly schedule: Schedule | null;
  /** A full backup is due once the log has grown by this many bytes. `null` disables the limit. */
  readonly logBytesMax: number | null;
  /** Runs `testRestore` of recovery-restore.ts, wherever there is room for it. */
  readonly testRestore: (
    archive: Archive,
    full: Full,
    signal: AbortSignal,
    onProgress: NonNullable<RestoreOptions['onProgress']>,
  ) => Promise<string | null>;
  readonly pace?: Pace | undefined;
  readonly tester: Pick<RestoreTester, 'add' | 'testOf'>;
  /** See `ArchiverOptions.restored`. */
  readonly onFirstFull?: ((full: Full) => void) | undefined;
  /** Called if the newest backup is gone. Once it has a successor, it looks as if it had been pruned. */
  readonly onLoss?: ((problem: string) => void) | undefined;
  /** Called after each full backup, with the signal that was passed to {@link FullTaker.run}. */
  readonly onTaken: (signal: AbortSignal) => void;
}

export interface FullTakerStatus {
  readonly lastFull: KnownFull | null;
  /** Why a full backup is needed, or `null` if none is needed. */
  readonly wanted: string | null;
  /** When the next scheduled full backup is due (a past time if overdue), or `null` if there is no schedule. */
  readonly nextAtMs: number | null;
  readonly problem: string | null;
}

/** The maximum time between checks of the backup schedule, so that a wall-clock jump is noticed quickly. */
const CLOCK_CHECK_MS_MAX = 60_000;

/** An explicit backup request. If the backup fails, it is not retried. */
interface PendingRequest extends FullRequest {
  readonly settle: (result: Full | Error) => void;
}

/** Takes full backups one at a time, whether on a schedule, on request, or because the archive is incomplete. */
export class FullTaker {
  work: ArchiveWork | undefined;
  readonly #options: FullTakerOptions;
  readonly #source: FullSource;
  #isTaking = false;
  #lastFull: Full | null = null;
  #hasDamagedFull = false;
  #needs: readonly Need[] = [];
  #requests: PendingRequest[] = [];
  #problem: string | null = null;
  /** Aborting this controller wakes up the loop in `run`. */
  #wake = new AbortController();
  /** The number of bytes that were logged since the last full backup started. */
  #logBytes = 0;
  #loggedRevision = 0n;
  /** The start of the current backup interval. The interval restarts if the clock is set back to an earlier time. */
  #countedFromMs = Number.POSITIVE_INFINITY;

  constructor(options: FullTakerOptions) {
    this.#options = options;
    this.#source = new FullSource(options);
  }

  status(): FullTakerStatus {
    const wanted = this.#needs[0]?.reason ?? null;
    return {
      lastFull: this.#lastFull && this.#withTest(this.#lastFull),
      wanted,
      nextAtMs: this.#nextAtMs(),
      problem: this.#problem,
    };
  }

  /** Loads the list of full backups. If the log does not lead from any of them to its end, schedules a new backup. */
  async load({ base, position: end }: LogWriter, signal: AbortSignal): Promise<void> {
    const [archive, epoch] = [forReading(this.#options.archive), remembering(this.#options.epoch)];
    const { sound: fulls, damaged } = await scanFulls(archive, epoch, signal, 'recent');
    const newest = fulls.at(-1);
    this.#lastFull = newest ?? null;
    this.#hasDamagedFull = damaged.length > 0;
    const span = { after: fulls.map(revisionOf).reduce(laterOf, base), last: end.lastRevision };
    const holes = span.after < span.last ? await findHoles(archive, { epoch, end }, span, signal) : [];
    this.#logBytes = await weightAfter(archive, { epoch, end }, span.after, signal);
    const isMet = (full: Full): boolean => revisionOf(full) >= laterOf(base, holes.at(-1)?.last ?? 0n);
    if (fulls.some(isMet)) return;
    // After a restore, the members may still be starting. `needFirst` schedules the first backup later.
    if (newest === undefined && this.#options.onFirstFull !== undefined) return;
    // The reason stays with the backup, so it must not read as a fault of the archive later.
    const reason = newest === undefined ? 'the first backup' : 'a new base for the revision log';
    this.#need({ reason, verify: false, isMet });
  }

  /** Schedules the first full backup of a restored epoch, if there is none yet. Call this once a member is serving. */
  needFirst(): void {
    if (this.#options.onFirstFull === undefined) return;
    this.#need({ reason: 'the cluster was restored', verify: true, isMet: () => true });
  }

  /** The epoch has had a backup, and `load` found no sound one. A survey reports damage, for as long as it lasts. */
  noteNoneLeft(): void {
    const { epoch, onLoss } = this.#options;
    if (!this.#hasDamagedFull) onLoss?.(`epoch ${epoch.document.epoch} had no full backup left`);
  }

  needAfterGap(gap: Gap): void {
    this.#need(afterGap(gap));
  }

  needForLeases(revision: bigint): void {
    const need = forLeases(revision);
    this.#needs = this.#needs.filter(({ reason }) => reason !== need.reason);
    this.#need(need);
  }

  needAfterAuthChange(authRevision: bigint): void {
    this.#need(afterAuthChange(authRevision));
  }

  needWithAuthentication(): void {
    this.#need(withAuthentication());
  }

  needReadableBy(etcdVersion: string): void {
    const need = readableBy(etcdVersion);
    if (this.#lastFull !== null && !this.#needs.some(({ reason }) => reason === need.reason))
      this.#need(need);
  }

  needAfterDamage(problem: string): void {
    this.#need(afterDamage(problem));
  }

  /** While the log catches up, it grows by revisions that the last full backup already contains. They do not count. */
  noteWritten(bytes: number, revision: bigint): void {
    this.#loggedRevision = revision;
    if (this.#lastFull !== null && revision <= revisionOf(this.#lastFull)) return;
    const wasDue = this.#isLogLong;
    this.#logBytes += bytes;
    if (this.#isLogLong && !wasDue) this.#wake.abort();
  }

  /** Takes a full backup as soon as possible. Rejects if that attempt fails, or when `signal` aborts. */
  async now(request: FullRequest, signal: AbortSignal): Promise<Full> {
    return await new Promise<Full>((resolve, reject) => {
      const settle = (result: Full | Error): void => {
        signal.removeEventListener('abort', onAbort);
        if (result instanceof Error) reject(result);
        else resolve(result);
      };
      const onAbort = (): void => settle(new ArchiveError('missing', 'the archiver has stopped'));
      if (signal.aborted) onAbort();
      signal.addEventListener('abort', onAbort, { once: true });
      this.#requests.push({ ...request, settle });
      this.#wake.abort();
    });
  }

  /**
   * Makes a full backup of a snapshot that is being saved anyway, unless one is under way. Resolves once the snapshot is
   * no longer needed, and never rejects.
   */
  async takeAlong(snapshot: OfferedSnapshot, reason: string, signal: AbortSignal): Promise<void> {
    const need = reaching(BigInt(snapshot.status.revision), reason);
    if (this.#isTaking || (this.#lastFull !== null && need.isMet(this.#lastFull, false))) return;

    const released = this.#source.offer(snapshot);
    this.#need(need);
    await orAborted(signal, released).catch(() => undefined);
  }

  /**
   * Takes full backups until `signal` aborts. Failed backups are retried, so the promise rejects only on a bug.
   * @param delayMs how long a backup that is due waits for {@link takeAlong}
   */
  async run(signal: AbortSignal, delayMs = 0): Promise<void> {
    const { clock, onTaken } = this.#options;
    if (delayMs > 0 && this.#requests.length === 0 && !this.#source.hasOffer) {
      this.#wake = new AbortController();
      await clock.sleep(delayMs, AbortSignal.any([signal, this.#wake.signal]));
    }

    for (let failures = 0; !signal.aborted; ) {
      this.#wake = new AbortController();
      const reason = this.#dueReason();
      if (reason === null) {
        await this.#pause(signal);
        continue;
      }
      try {
        await this.#takeOne(reason, signal);
        onTaken(signal);
        if (this.#needs.length === 0) failures = 0;
        // Another backup is still needed, for example because the member was lagging. Throw to retry after a delay.
        else throw new ArchiveError('missing', 'the full backup does not contain all required revisions');
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof CodedError)) throw error;
        failures += 1;
        const pauseMs = this.#source.pauseMs(failures);
        // A new backup request interrupts the backoff.
        await clock.sleep(pauseMs, AbortSignal.any([signal, this.#wake.signal]));
      }
    }
  }

  #withTest(full: Full): KnownFull {
    const test = this.#options.tester.testOf(full.name);
    if (test === undefined) return { ...full, verifiedAtMs: null };
    const {
      atMs,
      problems: [problem],
    } = test;
    return problem === undefined
      ? { ...full, verifiedAtMs: atMs }
      : { ...full, verifiedAtMs: null, failedTest: { atMs, problem } };
  }

  #need(need: Need): void {
    if (this.#lastFull !== null && need.isMet(this.#lastFull, false)) return;
    this.#needs = [...this.#needs, need];
    this.#wake.abort();
  }

  get #isLogLong(): boolean {
    const { logBytesMax } = this.#options;
    return logBytesMax !== null && this.#logBytes >= logBytesMax;
  }

  #nextAtMs(): number | null {
    const { schedule, clock } = this.#options;
    if (schedule === null || this.#lastFull === null) return null;
    const { startedAtMs } = this.#lastFull.document;
    this.#countedFromMs = Math.min(this.#countedFromMs, startedAtMs, clock.wallMs());
    return schedule.nextMs(this.#countedFromMs);
  }

  /** Returns the reason to take a full backup now, or `null` if no backup is due. */
  #dueReason(): string | null {
    const first = this.#requests[0] ?? this.#needs[0];
    if (first !== undefined) return first.reason;
    if (this.#isLogLong) return `${this.#logBytes} bytes logged since the last full backup`;
    const atMs = this.#nextAtMs();
    return atMs !== null && atMs <= this.#options.clock.wallMs() ? 'scheduled' : null;
  }

  async #pause(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const leftMs = (this.#nextAtMs() ?? Number.POSITIVE_INFINITY) - clock.wallMs();
    const pauseMs = Math.max(1, Math.min(CLOCK_CHECK_MS_MAX, leftMs));
    await clock.sleep(pauseMs, AbortSignal.any([signal, this.#wake.signal]));
  }

  async #takeOne(reason: string, signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const requests = this.#requests;
    this.#requests = [];
    const neededBefore = this.#needs;
    const isNew = requests.length > 0 || !this.#source.hasOffer;
    const onFirst = this.#lastFull === null ? this.#options.onFirstFull : undefined;
    // Only a test that passes ends the failure of the backup before.
    const hasFailed = this.status().lastFull?.failedTest !== undefined;
    const verify =
      hasFailed || onFirst !== undefined || [...neededBefore, ...requests].some((one) => one.verify);
    const bytesBefore = this.#logBytes;
    this.#isTaking = true;
    try {
      const full = await this.#take(reason, requests.length > 0, signal);
      await this.#reportLoss(signal);
      // Keep a backup that fails its test restore. The fault may lie with the scheduler's disk or with this release.
      const failure = verify ? await this.#verify(full, signal) : null;
      const isVerified = verify && failure === null;
      [this.#lastFull, this.#countedFromMs] = [full, Number.POSITIVE_INFINITY];
      this.#logBytes = this.#loggedRevision > revisionOf(full) ? this.#logBytes - bytesBefore : 0;
      this.#problem = failure?.message ?? null;
      const { revision, sizeBytes } = full.document;
      logger.info('a full backup was taken', {
        name: full.name,
        revision,
        sizeBytes,
        reason,
        verified: isVerified,
      });
      this.#needs = this.#needs.filter((need) => !need.isMet(full, isNew && neededBefore.includes(need)));
      if (failure === null) onFirst?.(full);
      else logger.warn('failed to verify a full backup', { problem: failure.message });
      for (const { settle } of requests) settle(failure ?? full);
    } catch (error) {
      this.#problem = `the full backup failed: ${describeError(error)}`;
      if (!signal.aborted) logger.warn('failed to take a full backup', { reason, problem: this.#problem });
      for (const { settle } of requests) settle(error instanceof Error ? error : new Error(String(error)));
      throw error;
    } finally {
      this.work = undefined;
      this.#isTaking = false;
    }
  }

  async #reportLoss(signal: AbortSignal): Promise<void> {
    const { archive, clock, onLoss } = this.#options;
    const problem = this.#lastFull && (await lossOfNewest(archive, this.#lastFull, clock, signal));
    if (problem !== null) onLoss?.(problem);
  }

  /** A routine backup goes to full speed as soon as somebody waits for one, or the archive needs one. */
  #rest(): Rest | undefined {
    const rest = this.#options.pace?.rest;
    return (
      rest &&
      (async () => {
        if (this.#requests.length + this.#needs.length === 0) await rest();
      })
    );
  }

  async #take(reason: string, isRequested: boolean, signal: AbortSignal): Promise<Full> {
    const onProgress = (doneBytes: number, memberUrl: string): void => {
      this.work = { what: 'reading a full backup', memberUrl, doneBytes };
    };

    try {
      if (this.#source.hasOffer && !isRequested) return await this.#source.storeOffer(reason, signal);
      return await this.#source.takeNew(
        { reason, onProgress, rest: isRequested ? undefined : this.#rest() },
        signal,
      );
    } catch (error) {
      if (this.#source.isHeldOff && !this.#needs.includes(REPEAT)) this.#needs = [...this.#needs, REPEAT];
      throw error;
    }
  }

  /** Returns why the backup is not verified, or `null` if it is. Deletes the backup and rejects if it is damaged. */
  async #verify(full: Full, signal: AbortSignal): Promise<ArchiveError | null> {
    const { archive, testRestore, tester, clock } = this.#options;
    const problem = await testRestore(archive, full, signal, ({ step, done }) => {
      this.work = { what: `test restore, ${step}`, doneBytes: done };
    }).catch(async (error: unknown) => {
      if (error instanceof ArchiveError) await dropFull(archive, full, signal);
      throw error;
    });
    const problems =
      problem === null ? [] : [`full backup ${full.name} was stored, but is not verified: ${problem}`];
    const revision = String(revisionOf(full));
    await tester.add({ atMs: clock.wallMs(), full: full.name, revision, proofsCompared: 0, problems });
    return problems[0] === undefined ? null : new ArchiveError('unverified', problems[0]);
  }
}
