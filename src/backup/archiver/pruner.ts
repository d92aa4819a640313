import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';

/**
 * Prunes old backups in the background, because deleting many segments is slow. Only one pruning job runs at a time.
 */
export class Pruner {
  readonly #prune: ((signal: AbortSignal) => Promise<void>) | null;
  readonly #logger: Logger;
  #problem: string | null = null;
  #isDue = false;
  #runs: Promise<void> = Promise.resolve();

  /** @param prune the function that deletes old backups, or `null` to keep all backups */
  constructor(prune: ((signal: AbortSignal) => Promise<void>) | null, logger: Logger) {
    this.#prune = prune;
    this.#logger = logger;
  }

  /** The error message from the last pruning attempt, or `null` if it succeeded. */
  get problem(): string | null {
    return this.#problem;
  }

  /** Queues a pruning job behind any job in progress. The job is skipped if `signal` aborts before it starts. */
  soon(signal: AbortSignal): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#runs = this.#runs.then(async () => await this.#run(signal));
  }

  /** Waits for all scheduled pruning to finish. */
  async idle(): Promise<void> {
    await this.#runs;
  }

  async #run(signal: AbortSignal): Promise<void> {
    this.#isDue = false;
    if (signal.aborted) return;
    try {
      await this.#prune?.(signal);
      this.#problem = null;
    } catch (error) {
      if (signal.aborted) return;
      this.#problem = `old backups were not removed: ${describeError(error)}`;
      this.#logger.warn('old backups were not removed', { problem: describeError(error) });
    }
  }
}
