import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import type { Shutdown } from './shutdown.ts';

export interface StoreRetryOptions {
  readonly shutdown: Pick<Shutdown, 'stopping' | 'closed' | 'ended'>;
  /** A store that has not answered for so long counts as away. */
  readonly silenceMsMax: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Between two attempts; doubles up to the maximum. */
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 10_000;

/** Repeats what fails because the archive's store is away. */
export class StoreRetry {
  readonly #options: StoreRetryOptions;
  #problem: string | null = null;

  constructor(options: StoreRetryOptions) {
    this.#options = options;
  }

  /** Why the store is away, for people; `null` if it is not. */
  get problem(): string | null {
    return this.#problem;
  }

  /**
   * Repeats `work` until it succeeds. Resolves with `null` if the archiver stops first. Only an `ArchiveStoreError` is a
   * reason to repeat: other errors are passed on.
   */
  async persist<T>(what: string, work: () => Promise<T>): Promise<T | null> {
    const { shutdown, silenceMsMax, clock, logger } = this.#options;
    const { stopping, closed, ended } = shutdown;
    for (let tries = 1; !closed.aborted; tries += 1) {
      const pauseMs = backoffMs(tries, RETRY_FIRST_MS, RETRY_MAX_MS);
      const answered = new AbortController();
      const over = AbortSignal.any([answered.signal, ended]);
      void afterSilence(clock, silenceMsMax, over, (problem) => this.#noteProblem(problem));
      try {
        const result = await work();
        if (this.#problem !== null) logger.info('the archive is written again', { what });
        this.#problem = null;
        return result;
      } catch (error) {
        if (!(error instanceof ArchiveStoreError)) throw error;
        // One attempt is enough then: the next archiver reads the rest from the spool or from a member.
        if (stopping.aborted) return null;
        this.#noteProblem(describeError(error));
      } finally {
        answered.abort();
      }
      await clock.sleep(pauseMs, stopping);
    }
    return null;
  }

  #noteProblem(problem: string): void {
    if (this.#problem === null) this.#options.logger.warn('the archive is not written', { problem });
    this.#problem = problem;
  }
}

/**
 * Reports a problem if `answered` has not aborted after `silenceMsMax`. A store may hang for minutes before it fails, and
 * a mount for ever.
 */
export async function afterSilence(
  clock: Clock,
  silenceMsMax: number,
  answered: AbortSignal,
  onProblem: (problem: string) => void,
): Promise<void> {
  await clock.sleep(silenceMsMax, answered);
  if (!answered.aborted) onProblem(`it has not answered for ${silenceMsMax / 1000} s`);
}
