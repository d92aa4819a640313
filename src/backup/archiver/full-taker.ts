import { backoffMs } from '../../base/backoff.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { StreamClient } from '../../etcd/port.ts';
import type { Schedule } from '../../protocol/options/schedule.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap } from '../format/documents.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { dropFull, type Full, lookAtFulls, revisionOf, takeFull, verifyFull } from '../log/full.ts';

export interface KnownFull extends Full {
  /** When all of it was read back; `null` if this archiver has not done so. */
  readonly verifiedAtMs: number | null;
}

export interface FullRequest {
  /** For people. */
  readonly reason: string;
  /** Whether the backup counts only after all of it was read back. */
  readonly verify: boolean;
}

export interface FullTakerOptions {
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly generation: number;
  /** The URL of a member to take a backup of; `null` if none is known. */
  readonly member: (signal: AbortSignal) => Promise<string | null>;
  readonly connect: (url: string) => StreamClient;
  readonly clock: Clock;
  readonly logger: Logger;
  /** `null`: full backups are taken only when they are needed or requested. */
  readonly schedule: Schedule | null;
  /** After so many bytes of log the next full backup is due; `null`: no limit. */
  readonly logBytesMax: number | null;
  /** Called after each full backup, with the signal of {@link FullTaker.run}. */
  readonly onTaken: (signal: AbortSignal) => void;
}

export interface FullTakerStatus {
  readonly lastFull: KnownFull | null;
  /** Why a full backup is needed; `null` if none is. */
  readonly wanted: string | null;
  /** By the schedule; `null` without one. In the past while the backup is in progress or fails. */
  readonly nextAtMs: number | null;
  readonly problem: string | null;
}

/** Between two attempts; doubles up to the maximum, since each may transfer all data. */
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 5 * 60_000;
/** Between two looks at the wall clock, which may jump. */
const LOOK_MS_MAX = 60_000;
/** Of a reason in a full backup. */
const REASON_CHARACTERS_MAX = 300;

/** A need stays until a full backup meets it. */
interface Need extends FullRequest {
  /** @param isLater whether the backup began after the need arose. Its times do not show that, since clocks jump. */
  readonly isMet: (full: Full, isLater: boolean) => boolean;
}
/** A request gets a single attempt. */
interface PendingRequest extends FullRequest {
  readonly settle: (result: Full | Error) => void;
}

/** Takes full backups, one at a time: when one is needed, due or requested. */
export class FullTaker {
  readonly #options: FullTakerOptions;
  #lastFull: KnownFull | null = null;
  #needs: readonly Need[] = [];
  #requests: PendingRequest[] = [];
  #problem: string | null = null;
  /** Ends a pause. */
  #wake = new AbortController();
  /** Bytes of log since the last full backup began, as far as this archiver knows. */
  #logBytes = 0;
  /** The schedule counts from here. A backup that was taken while the clock was ahead delays nothing. */
  #countedFromMs = Number.POSITIVE_INFINITY;

  constructor(options: FullTakerOptions) {
    this.#options = options;
  }

  status(): FullTakerStatus {
    const wanted = this.#needs[0]?.reason ?? null;
    return { lastFull: this.#lastFull, wanted, nextAtMs: this.#nextAtMs(), problem: this.#problem };
  }

  /** Looks for a full backup to which the log, which begins after `base`, can be added. If there is none it is needed. */
  async load(base: bigint, signal: AbortSignal): Promise<void> {
    const { archive, epoch } = this.#options;
    const { sound: fulls } = await lookAtFulls(archive, epoch, signal);
    const newest = fulls.at(-1);
    this.#lastFull = newest === undefined ? null : { ...newest, verifiedAtMs: null };
    const isMet = (full: Full): boolean => revisionOf(full) >= base;
    if (fulls.some(isMet)) return;
    this.#need({ reason: 'the log has to begin from one', verify: false, isMet });
  }

  /** The log lacks revisions, so a full backup must have them. */
  needAfterGap({ reason, from, to }: Gap): void {
    this.#need({
      reason: `revisions ${from} to ${to} are not in the log: ${reason}`,
      verify: false,
      isMet: (full) => revisionOf(full) >= BigInt(to),
    });
  }

  /** No log has users and roles. @param authRevision etcd's counter of their changes */
  needAfterAuthChange(authRevision: bigint): void {
    this.#need({
      reason: `users or roles were changed: auth revision ${authRevision}`,
      verify: false,
      isMet: ({ document }, isLater) =>
        document.authRevision === null ? isLater : BigInt(document.authRevision) >= authRevision,
    });
  }

  /** A verification has failed. */
  needAfterDamage(problem: string): void {
    const reason = `a verification found: ${problem}`.slice(0, REASON_CHARACTERS_MAX);
    this.#need({ reason, verify: true, isMet: (_full, isLater) => isLater });
  }

  /** The log has grown. */
  noteWritten(bytes: number): void {
    const wasDue = this.#isLogLong;
    this.#logBytes += bytes;
    if (this.#isLogLong && !wasDue) this.#wake.abort();
  }

  /** Takes a full backup as soon as possible. Rejects if that attempt fails, or when `signal` aborts. */
  async now(request: FullRequest, signal: AbortSignal): Promise<Full> {
    return await new Promise<Full>((resolve, reject) => {
      const settle = (result: Full | Error): void => {
        signal.removeEventListener('abort', giveUp);
        if (result instanceof Error) reject(result);
        else resolve(result);
      };
      const giveUp = (): void => settle(new ArchiveError('missing', 'the archiver has ended'));
      if (signal.aborted) giveUp();
      signal.addEventListener('abort', giveUp, { once: true });
      this.#requests.push({ ...request, settle });
      this.#wake.abort();
    });
  }

  /** Runs until `signal` aborts. Rejects only because of a bug. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, onTaken } = this.#options;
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
        // The member may lag behind. A need that arose meanwhile is treated the same.
        else throw new ArchiveError('missing', 'the full backup lacks revisions that are needed');
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof CodedError)) throw error;
        failures += 1;
        const pauseMs = backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS);
        // A new request ends the pause.
        await clock.sleep(pauseMs, AbortSignal.any([signal, this.#wake.signal]));
      }
    }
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

  /** Why a full backup has to be taken now; `null` if none has to. */
  #dueReason(): string | null {
    const first = this.#requests[0] ?? this.#needs[0];
    if (first !== undefined) return first.reason;
    if (this.#isLogLong) return `${this.#logBytes} bytes of log since the newest one`;
    const atMs = this.#nextAtMs();
    return atMs !== null && atMs <= this.#options.clock.wallMs() ? 'scheduled' : null;
  }

  async #pause(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const leftMs = (this.#nextAtMs() ?? Number.POSITIVE_INFINITY) - clock.wallMs();
    const pauseMs = Math.max(1, Math.min(LOOK_MS_MAX, leftMs));
    await clock.sleep(pauseMs, AbortSignal.any([signal, this.#wake.signal]));
  }

  async #takeOne(reason: string, signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const requests = this.#requests;
    this.#requests = [];
    const neededBefore = this.#needs;
    const verify = [...neededBefore, ...requests].some((one) => one.verify);
    const bytesBefore = this.#logBytes;
    try {
      const taken = await this.#takeFromMember(reason, signal);
      const full = { ...taken, verifiedAtMs: verify ? await this.#verify(taken, signal) : null };
      [this.#lastFull, this.#countedFromMs] = [full, Number.POSITIVE_INFINITY];
      this.#logBytes -= bytesBefore;
      this.#problem = null;
      const { revision, sizeBytes } = full.document;
      logger.info('a full was taken', { name: full.name, revision, sizeBytes, reason, verified: verify });
      this.#needs = this.#needs.filter((need) => !need.isMet(full, neededBefore.includes(need)));
      for (const { settle } of requests) settle(full);
    } catch (error) {
      this.#problem = `no full: ${describeError(error)}`;
      if (!signal.aborted) logger.warn('a full was not taken', { reason, problem: this.#problem });
      for (const { settle } of requests) settle(error instanceof Error ? error : new Error(String(error)));
      throw error;
    }
  }

  async #takeFromMember(reason: string, signal: AbortSignal): Promise<Full> {
    const { archive, epoch, generation, clock, member, connect } = this.#options;
    const url = await member(signal);
    if (url === null) throw new ArchiveError('missing', 'no member is known');
    const client = connect(url);
    try {
      return await takeFull({ archive, epoch, generation, client, clock, reason }, signal);
    } finally {
      client.close();
    }
  }

  /** Resolves with the time. A damaged backup is removed. */
  async #verify(full: Full, signal: AbortSignal): Promise<number> {
    const { archive, clock } = this.#options;
    try {
      await verifyFull(archive, full, signal);
    } catch (error) {
      if (error instanceof ArchiveError) await dropFull(archive, full, signal);
      throw error;
    }
    return clock.wallMs();
  }
}
