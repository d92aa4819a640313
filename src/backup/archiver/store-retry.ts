import { once } from 'node:events';
import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { isMissing } from '../errors.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import type { Shutdown } from './shutdown.ts';

/** Never rejects. */
type OnMissing = (error: Error) => Promise<void>;

export interface StoreRetryOptions {
  readonly shutdown: Pick<Shutdown, 'stopping' | 'closed' | 'ended'>;
  /** The store is considered unavailable if it has not responded within this time. */
  readonly silenceMsMax: number;
  /**
   * Called if the store no longer holds the archive, as when its mount has vanished. The archiver then only fills the
   * spool, until it is stopped: what comes back may be an older copy, so its log must be opened anew. Without this
   * option, the archiver fails at once.
   */
  readonly onMissing?: OnMissing | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The initial retry delay, which doubles after each failure. */
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 10_000;

/** Retries operations while the archive store is unavailable. */
export class StoreRetry {
  /** Aborts when the archiver stops, or the archive is missing. Nothing may be written under an empty mount point. */
  readonly inUse: AbortSignal;
  readonly #options: StoreRetryOptions;
  readonly #missing = new AbortController();
  #problem: string | null = null;

  constructor(options: StoreRetryOptions) {
    this.#options = options;
    this.inUse = AbortSignal.any([options.shutdown.stopping, this.#missing.signal]);
  }

  /** The reason why the store is unavailable, or `null` if it is available. */
  get problem(): string | null {
    return this.#problem;
  }

  /** Retries `work` on `ArchiveStoreError` and rethrows other errors. Returns `null` if the archiver stops first. */
  async persist<T>(what: string, work: () => Promise<T>): Promise<T | null> {
    const { shutdown, silenceMsMax, onMissing, clock, logger } = this.#options;
    const { stopping, closed, ended } = shutdown;
    for (let tries = 1; !closed.aborted; tries += 1) {
      const pauseMs = backoffMs(tries, RETRY_FIRST_MS, RETRY_MAX_MS);
      const answered = new AbortController();
      // This runs for each write. `AbortSignal.any`, and `abort` without a reason, would cost more than the write.
      const end = (): void => answered.abort('answered');
      ended.addEventListener('abort', end);
      void reportIfUnresponsive(clock, silenceMsMax, answered.signal, (problem) =>
        this.#noteProblem(problem),
      );
      try {
        const result = await work();
        if (this.#problem !== null) logger.info('the archive is writable again', { what });
        this.#problem = null;
        return result;
      } catch (error) {
        if (isMissing(error) && onMissing !== undefined) return await this.#awaitStop(error, onMissing);
        if (!(error instanceof ArchiveStoreError)) throw error;
        // Do not retry during shutdown. The next archiver recovers the revisions from the spool or a member.
        if (stopping.aborted) return null;
        this.#noteProblem(describeError(error));
      } finally {
        ended.removeEventListener('abort', end);
        end();
      }
      await clock.sleep(pauseMs, stopping);
    }
    return null;
  }

  async #awaitStop(missing: Error, onMissing: OnMissing): Promise<null> {
    const { stopping } = this.#options.shutdown;
    this.#noteProblem(missing.message);
    this.#missing.abort();
    if (stopping.aborted) return null;

    const stopped = once(stopping, 'abort');
    void onMissing(missing);
    await stopped;
    return null;
  }

  #noteProblem(problem: string): void {
    if (this.#problem === null) this.#options.logger.warn('cannot write to the archive', { problem });
    this.#problem = problem;
  }
}

/**
 * Calls `onProblem` if the archive store has not responded within `silenceMsMax`. This timer is needed because a
 * request can hang for minutes without failing. On a mounted file system, a request can hang forever.
 */
export async function reportIfUnresponsive(
  clock: Clock,
  silenceMsMax: number,
  answered: AbortSignal,
  onProblem: (problem: string) => void,
): Promise<void> {
  await clock.sleep(silenceMsMax, answered);
  if (!answered.aborted) onProblem(`the archive store has not responded for ${silenceMsMax / 1000} s`);
}
